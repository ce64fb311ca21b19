"""Goal: processes that run tests side by side never give their nodes the same ports.

Method: two processes that are told the same number as their own, as two are whose numbers differ by a multiple of sixteen."""

import subprocess
import sys

ASKING = "import os, sys; from fastzk.testing.ensemble import free_ports; os.getpid = lambda: 7; print(*free_ports(9)); input()"


def test_a_port_that_one_process_has_chosen_is_not_given_to_another() -> None:
    command = [sys.executable, "-u", "-c", ASKING]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as first:
        chosen = set(first.stdout.readline().split())
        second = subprocess.run(command, input="\n", capture_output=True, text=True, check=True)
        first.communicate("\n")
    assert len(chosen | set(second.stdout.split())) == 18
