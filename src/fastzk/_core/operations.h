/* Every operation: what clients may ask for, and what stands in the log.
 *
 * To add one, add its row.  The core's constants, and whom it takes an operation from, are made of the rows; an operation without a
 * row is refused.  What else a new one needs, tests/unit/test_codes.py finds missing.
 *
 *     READ      a client's; its worker answers it from the arena, or hands it to the engine, which does
 *     WRITE     a client's; its worker passes it on, the leader logs it, every node applies it
 *     LOCAL     a client's; its worker alone answers it
 *     PART      of a client's multi; never alone
 *     SESSION   a worker's, about a session of its clients; logged and applied as a write is
 *     LEADER    the leader's own; nobody else may send it
 *
 * The bodies: wire/records.py, and of what is logged docs/internals/records.md.  Codes travel and lie in the log: none is ever
 * renumbered. */
#ifndef FASTZK_OPERATIONS_H
#define FASTZK_OPERATIONS_H

#include <stdint.h>

#define OPERATIONS(ROW)                                                          \
    /*  name                            code  from     answered or applied by */ \
    ROW(OPCODE_CREATE,                     1, WRITE,   create_perform)           \
    ROW(OPCODE_DELETE,                     2, WRITE,   operation_perform)        \
    ROW(OPCODE_EXISTS,                     3, READ,    answer_znode)             \
    ROW(OPCODE_GET_DATA,                   4, READ,    answer_znode)             \
    ROW(OPCODE_SET_DATA,                   5, WRITE,   operation_perform)        \
    ROW(OPCODE_GET_ACL,                    6, READ,    answer_znode)             \
    ROW(OPCODE_SET_ACL,                    7, WRITE,   operation_perform)        \
    ROW(OPCODE_GET_CHILDREN,               8, READ,    answer_znode)             \
    ROW(OPCODE_SYNC,                       9, WRITE,   sync)                     \
    ROW(OPCODE_PING,                      11, LOCAL,   request)                  \
    ROW(OPCODE_GET_CHILDREN2,             12, READ,    answer_znode)             \
    ROW(OPCODE_CHECK,                     13, PART,    judge_check)              \
    ROW(OPCODE_MULTI,                     14, WRITE,   multi_apply)              \
    ROW(OPCODE_CREATE2,                   15, WRITE,   create_perform)           \
    ROW(OPCODE_RECONFIG,                  16, WRITE,   take_reconfigs)           \
    ROW(OPCODE_CHECK_WATCHES,             17, LOCAL,   answer_watch)             \
    ROW(OPCODE_REMOVE_WATCHES,            18, LOCAL,   answer_watch)             \
    ROW(OPCODE_CREATE_CONTAINER,          19, WRITE,   create_perform)           \
    ROW(OPCODE_DELETE_CONTAINER,          20, LEADER,  reap_apply)               \
    ROW(OPCODE_CREATE_TTL,                21, WRITE,   create_perform)           \
    ROW(OPCODE_MULTI_READ,                22, READ,    multi_read)               \
    ROW(OPCODE_AUTH,                     100, LOCAL,   ask)                      \
    ROW(OPCODE_SET_WATCHES,              101, READ,    rewatch_judge)            \
    ROW(OPCODE_SASL,                     102, LOCAL,   ask)                      \
    ROW(OPCODE_GET_EPHEMERALS,           103, READ,    own_ephemerals)           \
    ROW(OPCODE_GET_ALL_CHILDREN_NUMBER,  104, READ,    answer_znode)             \
    ROW(OPCODE_SET_WATCHES2,             105, READ,    rewatch_judge)            \
    ROW(OPCODE_ADD_WATCH,                106, LOCAL,   answer_watch)             \
    ROW(OPCODE_WHO_AM_I,                 107, READ,    identities_tell)          \
    ROW(OPCODE_ADD,                      200, WRITE,   judge_add)                \
    ROW(OPCODE_EPOCH,                      0, LEADER,  pass_by)                  \
    ROW(OPCODE_CREATE_SESSION,           -10, SESSION, create_session_apply)     \
    ROW(OPCODE_CLOSE_SESSION,            -11, SESSION, close_session_apply)      \
    ROW(OPCODE_ATTACH_SESSION,           -12, SESSION, attach_session_apply)     \
    ROW(OPCODE_IDENTIFY,                 -13, SESSION, identify)                 \
    ROW(OPCODE_CONFIG,                   -14, LEADER,  config_apply)             \
    ROW(OPCODE_MEMBERS,                  -15, LEADER,  pass_by)                  \
    ROW(OPCODE_REJOIN,                   -16, LEADER,  apply_rejoin)             \
    ROW(OPCODE_RECONFIGURED,             -17, LEADER,  reconfigured)             \
    ROW(OPCODE_CLOCK,                    -18, LEADER,  mark_apply)               \
    ROW(OPCODE_RULES,                    -19, LEADER,  mark_apply)               \
    ROW(OPCODE_ROOM,                     -20, LEADER,  mark_apply)               \
    ROW(OPCODE_PART,                     -21, SESSION, part_apply)               \
    ROW(OPCODE_WHOLE,                    -22, SESSION, apply_whole)

enum { OPERATION_UNKNOWN, OPERATION_READ, OPERATION_WRITE, OPERATION_LOCAL, OPERATION_PART, OPERATION_SESSION, OPERATION_LEADER };

#define OPERATION_CODE(name, code, kind, function) name = code,
enum { OPERATIONS(OPERATION_CODE) };
#undef OPERATION_CODE

/* Whom an operation may come from, and what becomes of it: OPERATION_*. */
static inline int operation_kind(int32_t op) {
#define OPERATION_CASE(name, code, kind, function) \
    case name:                                     \
        return OPERATION_##kind;
    switch (op) { OPERATIONS(OPERATION_CASE) }
#undef OPERATION_CASE
    return OPERATION_UNKNOWN;
}

#endif
