"""Bodies of session_entries.pxd."""

from fastzk._core.apply.blocks cimport SESSION_BODY_MIN
from fastzk._core.apply.changes cimport change_delete
from fastzk._core.apply.late_entries cimport past_end_session, past_may_have_ended, past_rules
from fastzk._core.apply.operation cimport ENTRY_IGNORED, pass_by
from fastzk._core.apply.parts cimport parts_drop
from fastzk._core.apply.session_bodies cimport is_password, is_session_body
from fastzk._core.apply.worker_messages cimport answer_open, item_close, outbox_of, outbox_result, outbox_session
from fastzk._core.codes cimport (
    ERR_MARSHALLING, ERR_OK, ERR_SESSION_EXPIRED, ERR_SESSION_MOVED, ERR_SYSTEM, PASSWORD_SIZE)
from fastzk._core.memory.arena cimport arena_change, arena_use_reserve, arena_write_begin, arena_write_end
from fastzk._core.memory.capacity cimport room_is_left_for_a_session
from fastzk._core.memory.layout cimport ITEM_RESULT, buffer_append, buffer_be32, item_t, load_be32
from fastzk._core.tree.namespace cimport session_create, session_find, session_remove
from fastzk._core.tree.session_results cimport results_begin, results_end
from fastzk._core.tree.session_table cimport session_identify
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef enum:
    REMEMBER = 1                # cxid of a create whose session's results are to be remembered, or of an attach that goes on so
    RULES_WITH_STEPS = 3        # of a session's end


cdef int create_session_apply(arena_t *a, outbox_t *out, buffer_t *changes, const entry_t *entry,
                              const moment_t *now) noexcept nogil:
    cdef uint32_t timeout_ms
    cdef const char *password
    cdef ref_t ref
    if not is_session_body(entry):
        return pass_by(a, out, entry, now, ERR_MARSHALLING)
    if session_find(a, entry.session_id):
        return pass_by(a, out, entry, now, ENTRY_IGNORED)
    if past_rules(a) and past_may_have_ended(a, entry.session_id, entry.attach_zxid):
        return pass_by(a, out, entry, now, ERR_SESSION_MOVED)
    if not room_is_left_for_a_session(a, past_rules(a)):
        return pass_by(a, out, entry, now, ERR_SYSTEM)
    timeout_ms = load_be32(entry.body)
    password = entry.body + 4
    arena_write_begin(a)
    arena_use_reserve(a)
    ref = session_create(a, entry.session_id, timeout_ms, <const uint8_t *>password, now.zxid, entry.serial)
    if ref and not session_identify(a, ref, entry.body + SESSION_BODY_MIN, entry.body_size - SESSION_BODY_MIN):
        session_remove(a, ref)
        ref = 0
    if ref and entry.cxid == REMEMBER and not results_begin(a, ref):
        session_remove(a, ref)
        ref = 0
    arena_write_end(a, now.zxid, now.index, now.time_ms)
    if ref == 0:
        outbox_result(out, entry, now.zxid, ERR_SYSTEM)
        return ERR_SYSTEM
    change_tell(changes, SESSION_CREATED, entry.session_id, now.zxid, timeout_ms)
    answer_session(out, entry, now, timeout_ms, password, entry.cxid == REMEMBER)
    return ERR_OK


cdef int attach_session_apply(arena_t *a, outbox_t *out, buffer_t *changes, const entry_t *entry,
                              const moment_t *now) noexcept nogil:
    cdef const session_t *session
    cdef session_t *changed
    cdef uint32_t timeout_ms
    cdef ref_t ref
    if not is_session_body(entry):
        return pass_by(a, out, entry, now, ERR_MARSHALLING)
    ref = session_find(a, entry.session_id)
    if ref == 0:
        return pass_by(a, out, entry, now, ERR_SESSION_EXPIRED)
    session = see_session(a, ref)
    if is_over(session):
        return pass_by(a, out, entry, now, ENTRY_IGNORED)   # who asks is told when the session has gone
    if not is_password(<const char *>session.password, entry.body + 4):
        return pass_by(a, out, entry, now, ERR_SESSION_EXPIRED)
    if session.attach_nonce == entry.serial:
        return pass_by(a, out, entry, now, ENTRY_IGNORED)
    if past_rules(a) and entry.attach_zxid < session.attach_zxid:
        return pass_by(a, out, entry, now, ERR_SESSION_MOVED)
    timeout_ms = load_be32(entry.body)
    arena_write_begin(a)
    arena_use_reserve(a)
    if a.header.gathered:
        parts_drop(a, entry.session_id)
    if entry.cxid != REMEMBER:
        results_end(a, ref)                     # for good: another client may speak now, which counts xids from 1 again
    if not session_identify(a, ref, entry.body + SESSION_BODY_MIN, entry.body_size - SESSION_BODY_MIN):
        arena_write_end(a, now.zxid, now.index, now.time_ms)
        outbox_result(out, entry, now.zxid, ERR_SYSTEM)
        return ERR_SYSTEM
    changed = <session_t *>arena_change(a, ref, sizeof(session_t))
    changed.attach_zxid = now.zxid
    changed.attach_nonce = entry.serial
    changed.last_serial = 0
    changed.timeout_ms = timeout_ms
    arena_write_end(a, now.zxid, now.index, now.time_ms)
    change_tell(changes, SESSION_ATTACHED, entry.session_id, now.zxid, timeout_ms)
    answer_session(out, entry, now, timeout_ms, entry.body + 4, see_session(a, ref).results != 0)
    outbox_session(out, now.zxid, entry.session_id, now.zxid)
    return ERR_OK


cdef int close_session_apply(arena_t *a, outbox_t *out, buffer_t *changes, ref_t ref, const entry_t *entry,
                             const moment_t *now, uint64_t piece) noexcept nogil:
    cdef const session_t *session = see_session(a, ref)
    cdef uint64_t left = piece if past_rules(a) >= RULES_WITH_STEPS else session.ephemeral_count
    cdef bint is_first = not is_over(session)
    arena_write_begin(a)
    arena_use_reserve(a)
    out.ending_id = entry.session_id
    while session.first_ephemeral != 0 and left:
        change_delete(a, out, now, session.first_ephemeral)
        left -= 1
    out.ending_id = 0
    if a.header.gathered:
        parts_drop(a, entry.session_id)
    if is_first and entry.serial == 0:          # it has expired: its connection ends, and a close on its way is not answered
        outbox_session(out, now.zxid, entry.session_id, now.zxid)
    if session.first_ephemeral != 0:
        (<session_t *>arena_change(a, ref, sizeof(session_t))).timeout_ms = 0
        arena_write_end(a, now.zxid, now.index, now.time_ms)
        change_tell(changes, SESSION_ENDING, entry.session_id, entry.attach_zxid, 0)
        return ERR_OK
    session_remove(a, ref)
    past_end_session(a, entry.session_id, now.zxid)
    arena_write_end(a, now.zxid, now.index, now.time_ms)
    change_tell(changes, SESSION_CLOSED, entry.session_id, entry.attach_zxid, 0)
    if entry.serial != 0:
        outbox_result(out, entry, now.zxid, ERR_OK)
    outbox_session(out, now.zxid, entry.session_id, 0)
    return ERR_OK


cdef void change_tell(buffer_t *changes, uint32_t kind, uint64_t session_id, uint64_t attach_zxid,
                      uint32_t timeout_ms) noexcept nogil:
    cdef session_change_t change
    change.session_id = session_id
    change.attach_zxid = attach_zxid
    change.timeout_ms = timeout_ms
    change.kind = kind
    buffer_append(changes, &change, sizeof(change))


cdef void answer_session(outbox_t *out, const entry_t *entry, const moment_t *now, uint32_t timeout_ms, const char *password,
                         bint is_remembered) noexcept nogil:
    """The result of a create or attach: the new attachment, the timeout, the password, and in event whether all
    results since the session began are remembered."""
    cdef buffer_t *items = outbox_of(out, entry)
    cdef size_t place
    if items is NULL:
        return
    place = answer_open(items, ITEM_RESULT, now.zxid, entry, ERR_OK)
    (<item_t *>(items.data + place)).attach_zxid = now.zxid
    (<item_t *>(items.data + place)).event = is_remembered
    buffer_be32(items, timeout_ms)
    buffer_append(items, password, PASSWORD_SIZE)
    item_close(items, place)
