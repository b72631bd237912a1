"""The watch for side effects takes a large table as one object, and still sees each change in it."""

from collections import defaultdict, deque
from dataclasses import dataclass
from typing import NamedTuple

import pytest

from distlab._parallel import _reachable
from distlab._parallel._reachable import Snapshot
from distlab._parallel._workers import Declined


@dataclass
class Route:
    hops: list


@dataclass(slots=True)
class Slotted:
    hops: list


class Pair(NamedTuple):
    hops: list


ROWS = {
    "lists": (lambda number: [number], lambda row: row),
    "objects": (lambda number: Route([number]), lambda row: row.hops),
    "slots": (lambda number: Slotted([number]), lambda row: row.hops),
    "named tuples": (lambda number: Pair([number]), lambda row: row.hops),
    "deques": (lambda number: deque([number]), lambda row: row),
    "closures": (lambda number: lambda hops=[number]: hops, lambda row: row()),
}


@pytest.mark.parametrize("kind", ROWS)
def test_a_change_deep_in_a_table_is_seen(kind):
    make, hops_of = ROWS[kind]
    table = defaultdict(list, {number: make(number) for number in range(50)})
    snapshot = Snapshot([table], packs_tables=True)
    snapshot.require_unchanged()
    hops_of(table[30]).append(1)
    with pytest.raises(Declined, match="your code changes"):
        snapshot.require_unchanged()


@pytest.mark.parametrize("kind", ["lists", "objects", "slots", "named tuples"])
def test_a_longer_table_adds_no_watched_object(kind):
    tables = ([ROWS[kind][0](number) for number in range(size)] for size in (20, 2000))
    short, long = (len(Snapshot([table], packs_tables=True)._states) for table in tables)
    assert short == long


def test_a_huge_table_is_declined_before_its_end(monkeypatch):
    seen = []
    monkeypatch.setattr(_reachable, "MAX_REFERENCES", 1000)
    monkeypatch.setattr(_reachable.walker, "attributes_of", lambda value: seen.append(value) or {})
    with pytest.raises(Declined, match="too much data"):
        Snapshot([[Route([]) for _ in range(50_000)]], packs_tables=True)
    assert 0 < len(seen) < 25_000


def test_an_untrusted_object_in_a_table_is_declined(tmp_path):
    with (tmp_path / "log").open("w") as file, pytest.raises(Declined, match="your code uses"):
        Snapshot([[*range(50), file]], packs_tables=True)
