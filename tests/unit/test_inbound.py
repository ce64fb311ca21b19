"""Goal: of what arrives in a node's name, what is new is taken, what is old or another's is not, and nobody is unheard for ever.

Method: heads of messages in the orders in which a network may bring them."""

import pytest

from fastzk.transport.inbound import HEARD_S, SUCCESSION_S, Heard, Inbound

UID = 7


def test_holes_and_repeats_are_seen() -> None:
    inbound = Inbound()
    heard = [inbound.on_message(UID, 5, sequence, 0.0) for sequence in (1, 2, 2, 4, 3, 5)]
    assert heard == [Heard.NEXT, Heard.NEXT, Heard.ECHO, Heard.BEHIND_A_HOLE, Heard.ECHO, Heard.NEXT]


def test_a_new_process_replaces_the_old_one_whose_echo_is_dropped() -> None:
    inbound = Inbound()
    assert inbound.on_message(UID, 5, 9, 0.0) is Heard.NEXT
    assert inbound.on_message(UID, 6, 1, 0.1) is Heard.NEXT
    assert inbound.on_message(UID, 5, 10, 0.2) is Heard.ECHO
    assert inbound.on_message(UID, 6, 2, 0.3) is Heard.NEXT


@pytest.mark.parametrize("late_s", [0.0, 1.0])
def test_the_living_is_heard_again_after_the_last_words_of_the_dead(late_s: float) -> None:
    """A node that has just started may hear the new process first: it must not take it for the echo from then on."""
    inbound = Inbound()
    assert inbound.on_message(UID, 6, 1, 0.0) is Heard.NEXT
    assert inbound.on_message(UID, 5, 30, late_s) is Heard.NEXT
    heard = [inbound.on_message(UID, 6, sequence, late_s + sequence / 10) for sequence in range(2, 40)]
    first = heard.index(Heard.BEHIND_A_HOLE)
    assert (first + 2) / 10 == pytest.approx(HEARD_S, abs=0.11)
    assert set(heard[first + 1 :]) == {Heard.NEXT}


def test_another_directory_takes_the_number_only_of_who_is_silent() -> None:
    inbound = Inbound()
    assert inbound.on_message(UID, 5, 1, 0.0) is Heard.NEXT
    assert inbound.on_message(8, 6, 1, SUCCESSION_S / 2) is Heard.STRANGER
    assert inbound.on_message(8, 6, 2, SUCCESSION_S + 0.1) is Heard.NEXT
    assert inbound.on_message(UID, 5, 2, SUCCESSION_S + 0.2) is Heard.STRANGER


def test_whom_the_log_puts_in_its_place_is_heard_at_once_though_the_former_one_goes_on() -> None:
    """A node that had missed the farewell took ten seconds to hear the only one with whom it was a majority."""
    inbound = Inbound()
    inbound.on_message(UID, 5, 1, 1.0)
    inbound.replace(UID, 8)
    assert inbound.on_message(UID, 5, 2, 1.1) is Heard.NEXT
    assert inbound.on_message(8, 6, 1, 1.1) is Heard.STRANGER, "one directory at a time"
    assert inbound.on_message(9, 7, 1, 1.2) is Heard.STRANGER
    assert inbound.on_message(8, 6, 2, 1.3) is Heard.NEXT
    assert inbound.on_message(UID, 5, 3, 1.4) is Heard.STRANGER


@pytest.mark.parametrize(("is_cut", "heard"), [(False, Heard.BEHIND_A_HOLE), (True, Heard.STRANGER)])
def test_the_last_words_of_the_former_one_do_not_keep_its_successor_out(is_cut: bool, heard: Heard) -> None:
    """They come over another connection than the one whose end is its farewell, and may be later."""
    inbound = Inbound()
    inbound.on_message(UID, 5, 1, 1.0)
    inbound.replace(UID, 8)
    assert inbound.on_message(8, 6, 1, 1.1) is Heard.NEXT
    inbound.close()
    assert inbound.on_message(UID, 5, 2, 5.0) is not Heard.STRANGER
    if is_cut:
        inbound.replace(8, UID)
    assert inbound.on_message(8, 6, 2, 8.0) is heard


@pytest.mark.parametrize(
    ("changes", "heard"),
    [
        ([(0, 8)], Heard.NEXT),
        ([(UID, 9), (9, 8)], Heard.NEXT),
        ([(UID, 8), (8, UID)], Heard.STRANGER),  # the entry was cut
        ([(9, 8)], Heard.STRANGER),  # of long ago
    ],
)
def test_only_the_last_successor_of_who_is_listened_to_need_not_wait(changes: list[tuple[int, int]], heard: Heard) -> None:
    inbound = Inbound()
    inbound.on_message(UID, 5, 1, 1.0)
    for former, named in changes:
        inbound.replace(former, named)
    assert inbound.on_message(8, 6, 1, 1.1) is heard


def test_whom_the_log_names_waits_only_while_another_speaks_without_a_pause() -> None:
    """After a start nobody knows whom it has replaced."""
    inbound = Inbound(named=8)
    for tenth in range(1, 30):
        assert inbound.on_message(UID, 5, tenth, tenth / 10) is Heard.NEXT
        assert inbound.on_message(8, 6, tenth, tenth / 10 + 0.05) is Heard.STRANGER
    assert inbound.on_message(9, 7, 1, 3.5) is Heard.STRANGER
    assert inbound.on_message(8, 6, 30, 3.5) is Heard.NEXT
    assert inbound.on_message(UID, 5, 30, 5.0) is Heard.STRANGER


def test_an_old_log_keeps_out_the_new_directory_no_longer_than_it_is_old() -> None:
    """It names the replaced one, which still runs, and gets in when the new one pauses."""
    inbound = Inbound(named=UID)
    assert inbound.on_message(8, 6, 1, 1.0) is Heard.NEXT
    assert inbound.on_message(UID, 5, 1, 1.0 + inbound.pause_s(UID)) is Heard.NEXT
    assert inbound.on_message(8, 6, 2, 5.0) is Heard.STRANGER
    inbound.replace(UID, 8)
    assert inbound.on_message(8, 6, 3, 5.1) is Heard.BEHIND_A_HOLE
    assert inbound.on_message(UID, 5, 2, 8.0) is Heard.STRANGER


def test_whom_the_log_names_is_no_echo_after_the_last_words_of_the_former_one() -> None:
    """It was let in after its pause, and not heard for two seconds all the same, in which two elections failed."""
    inbound = Inbound(named=8)
    assert inbound.on_message(8, 6, 1, 1.0) is Heard.NEXT
    inbound.close()
    assert inbound.on_message(UID, 5, 9, 1.1) is Heard.NEXT
    assert inbound.on_message(8, 6, 2, 1.2) is Heard.STRANGER
    assert inbound.on_message(8, 6, 3, 1.2 + inbound.pause_s(8)) is Heard.BEHIND_A_HOLE
    assert inbound.on_message(8, 6, 4, 1.8) is Heard.NEXT
    assert inbound.on_message(UID, 5, 10, 1.9) is Heard.STRANGER
