"""The beginnings of the names of tests that `make test` leaves to `make thorough`: tests/thorough.txt."""

from pathlib import Path

LIST = Path(__file__).parents[1] / "thorough.txt"
THOROUGH = tuple(line for line in LIST.read_text().splitlines() if line and not line.startswith("#"))
