"""Goal: a day in the life of an ensemble, as the manual has it: three hosts are set up with certificates, backed up, one loses its
disk, then a majority is gone, a backup is restored, nodes come and go, all are restarted, one is upgraded; clients write all the
while.  They stay connected or come back by themselves, and lose nothing but what the manual says.

Method: the commands of docs/operating.md, backup.md and recovery.md, typed as they are written on machines of their own."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from support.chaos.namespaces import NoNamespaces
from support.day import VENV, Day, Writer
from support.machines import Machines, Wire, own_network
from support.runbook import ADMIN

pytestmark = [
    pytest.mark.process,
    pytest.mark.timeout(400),
    # kazoo leaves the socket open with which it has found nobody inside TLS.
    pytest.mark.filterwarnings("ignore:unclosed <ssl.SSLSocket:ResourceWarning"),
]
ALL_SERVE = "fastzk status --wait 60"
SECRET = "postgres://who-sees-this-data"


@pytest.fixture
def day(disk: Path) -> Iterator[Day]:
    try:
        with own_network(), Machines(5, disk) as machines:
            yield Day(machines)
    except NoNamespaces as missing:
        pytest.skip(str(missing))


def test_a_day_in_the_life_of_an_ensemble(day: Day) -> None:
    with Wire() as wire:
        day.set_up([1, 2, 3])
        day.type(ADMIN, f"fastzk create -p /app/db {SECRET}")
        day.type(ADMIN, "fastzk cert client app")
    assert b"zk1" in wire.seen, "whom a client calls is told before anything is secret"
    assert not [word for word in (b"/app/db", b"/hello", SECRET.encode()) if word in wire.seen]

    with pytest.raises(AssertionError, match="the members are reached inside TLS alone"):
        day.type(1, "fastzk status")

    with closing(Writer(day.machines, 2182, "app")) as writer:
        backed_up = writer.seen_by(1)
        back_up, *restore = day.steps("backup.md")
        day.type(*back_up)

        *disk_lost, replace = day.steps("operating.md", "Replace a host")
        for step in disk_lost:
            day.type(*step)
        writer.go_on()
        assert (writer.lost(), writer.sessions_lost) == ([], 0)

        survived = writer.seen_by(1)
        for number in (2, 3):
            day.machines.services[number].kill9()
        day.follow("recovery.md")
        day.type(ADMIN, ALL_SERVE)
        writer.go_on()
        assert all(name > survived for name in writer.lost())
        assert writer.sessions_lost == 1

        said = [day.type(*step) for step in restore]
        assert said[-3:] == [SECRET, "", "0 created, 0 changed, 0 deleted\n"]
        day.type(ADMIN, ALL_SERVE)
        writer.go_on()
        lost = writer.lost()
        assert lost
        assert lost[0] > backed_up
        assert writer.sessions_lost == 2

        day.set_up([4, 5])
        five, three, *_ = day.follow("operating.md", "Add and remove nodes")
        assert (five.count(":participant"), three.count(":participant")) == (5, 3)
        day.follow("operating.md", "Restart all nodes")
        for _ in range(2):  # and back, by the same commands; here it is the same version, and test_upgrade.py has a former one
            day.upgrade(1, VENV)
        day.type(4, "systemctl enable --now fastzk")
        assert "server.4=" in day.type(*replace)
        day.type(ADMIN, ALL_SERVE)
        writer.go_on()
        assert (writer.lost(), writer.sessions_lost) == ([], 2)
