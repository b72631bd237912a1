"""Digests and checkpoint keys are those that the code of release c4b7668c computes, although modules have moved."""

import pickle
from collections import defaultdict
from functools import partial, wraps
from importlib import import_module

import numpy as np
import pytest

import distlab as dl
from distlab._usercode.digests import identity_of, saved_name
from distlab._usercode.walker import reduced
from distlab.experiments.sweeps._keys import keys_of, parts_of_value


class Counter(dl.Node):
    __slots__ = ("__count", "unset")

    def __init__(self):
        self.__count = 1

    def __call__(self, step=2):
        return self.__count + step


def cyclic():
    shared = [1.5, None]
    outer = {"b": shared, "a": (shared, {3, 1})}
    shared.append(outer)
    return outer


Counter.__module__ = Counter.__init__.__module__ = Counter.__call__.__module__ = "__main__"

VALUES = {
    "cycle": cyclic(),
    "bytes": [b"a", bytearray(b"b"), np.bytes_(b"c"), 10**30],
    "reduced": defaultdict(list, key=[range(3)]),
    "node": Counter(),
    "method": Counter().__call__,
    "classes": [dl.Node, dl.Plan, dl.Hazard, dl.RequestTrace],
    "plan": dl.Plan([(1, "heal")]),
    "hazard": dl.Hazard("crash", every="1s", lasts="2s"),
    "tolerance": dl.Tolerance(load={"rate": 4}),
    "rate": dl.Ramp(1, 5, "2s"),
    "package": dl,
    "modules": [import_module(f"distlab.{name}") for name in ("cluster.faults.plan", "traffic")],
}
KNOWN = {
    "cycle": ("9945234613f6b25f", "d2b6bb8c29e9733227ce605f"),
    "bytes": ("156174adff62f532", "0f9a7b9af91c5df7e61d7810"),
    "reduced": ("e8402c9382031d99", "8b092802a54cf1398b297872"),
    "node": ("bd1d7cd9955ad65f", "3a24ac9c8c3683765f4ddfb1"),
    "method": ("cb5e4ed1c702ba4d", "cc42d581127c764792f0eb41"),
    "classes": ("d9cd8a630bd74808", "189a603ad3aab923378d63f0"),
    "plan": ("2f71319e82464e87", "08a20cc7aed6304d8100f37a"),
    "hazard": ("4596b945037847f2", "f5de38f9f102d8dcdf7fb6b2"),
    "tolerance": ("665f25bde3a0a74c", "974da7a5d77d236ca0e43c34"),
    "rate": ("5a11a54fc8fd1006", "3fe1f6b6299b4022c6e95c35"),
    "package": ("581dfecf032b2365", "106121e2290cee1e016d0b12"),
    "modules": ("ff60d5a5525495a0", "20f992179bbf66f56b01d35f"),
}


def digests(value):
    return identity_of(partial(print, value)), keys_of([{"value": value}])[0]


@pytest.mark.parametrize("name", VALUES)
def test_digests_have_their_known_values(name, monkeypatch):
    monkeypatch.delattr("__main__.__file__", raising=False)  # without workers, the main module is pytest's
    assert digests(VALUES[name]) == KNOWN[name]


def test_a_saved_name_covers_private_and_unassigned_slots():
    assert saved_name(Counter()) == "__main__:Counter#source-3c63c3f7"


@pytest.mark.parametrize("value", [dl.clocks.Lamport(1, "a"), dl.hashing.HashRing(3), dl.Raft(3)], ids=repr)
def test_digests_do_not_cover_the_version_in_the_header_of_saved_bytes(value):
    assert b"distlab save " in pickle.dumps(value)
    assert not [part for part in reduced(value)[1] if isinstance(part, bytes) and part.startswith(b"distlab save ")]


def test_the_package_can_be_pickled_for_a_function_that_uses_it():
    assert pickle.loads(pickle.dumps(dl)) is dl


def test_the_key_of_a_function_of_the_package_is_only_its_name():
    def wrapped(ax):
        return dl.plot.sweep(ax)

    assert parts_of_value(dl.plot.sweep) == ["distlab.plot._sweep.sweep"]
    assert keys_of([{"plot": wraps(dl.plot.sweep)(wrapped)}]) != keys_of([{"plot": dl.plot.sweep}])
