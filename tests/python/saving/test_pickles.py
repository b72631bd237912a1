"""Every picklable exported class uses the versioned format with a checksum, so that no corrupt pickle loads."""

import copy
import copyreg
import doctest
import importlib
import inspect
import pickle
import sys

import numpy as np
import pytest

import distlab as dl
from support.namespaces import NAMESPACES
from support.paths import RELEASES
from support.pickles import body

TO_DERIVE_FROM = (dl.Node, dl.Service, dl.Spec, dl.FaultVerbs, dl.hashing.Placement)
"""Base classes for users' own classes, which control their own pickling."""


def exported():
    """Return all documented classes by name."""
    found = {}
    for namespace in NAMESPACES:
        module = importlib.import_module(f"distlab.{namespace}".rstrip("."))
        for name in module.__all__:
            it = getattr(module, name)
            if isinstance(it, type) and it.__module__.split(".")[0] == "distlab" and namespace != "widgets":
                found.setdefault(it, f"{namespace}.{name}".lstrip("."))
    return found


def is_of_a_run(kind):
    """Return whether a class belongs to a running cluster, or can only be created by the simulator."""
    if issubclass(kind, BaseException | dict):
        return False
    if issubclass(kind, dl.Cluster | dl.Here) or "cluster" in inspect.signature(kind).parameters:
        return True
    try:
        return kind.__module__ in ("distlab", "distlab._core") and kind() is None
    except TypeError as error:
        return "cannot create" in str(error)


def held(value, found, depth=0):
    """Record the first instance of each class that is reachable from `value`."""
    found.setdefault(type(value), value)
    parts = []
    if depth < 5:
        parts = dict.values(value) if isinstance(value, dict) else value if isinstance(value, list | tuple) else ()
        parts = [*list(parts)[:50], *getattr(value, "__dict__", {}).values()]
    for part in parts:
        held(part, found, depth + 1)


def instances():
    """Return objects from the pickles of released versions, by class, each with its module of users' classes."""
    found = {}
    for release in sorted(RELEASES.iterdir()):
        sys.path.insert(0, str(release))  # each release has its own module of users' classes
        sys.modules.pop("mine", None)
        of_release = {}
        for path in sorted(release.glob("files/pickles/*.pickle")):
            held(pickle.loads(path.read_bytes()), of_release)
        found |= {kind: (value, sys.modules.get("mine")) for kind, value in of_release.items()}
        sys.path.pop(0)
    return found


def made(kind):
    """Return an instance: with empty fields, from simple arguments, or from the examples in its documentation."""
    parts = getattr(kind, "_fields", ())
    for make in (
        lambda: tuple.__new__(kind, [None] * len(parts)) if parts else kind._made_of({}),
        lambda: kind("word", *(["word"] * (len(inspect.signature(kind).parameters) - 1))),
        lambda: kind(3),
        kind,
    ):
        try:
            pickle.dumps(value := make())
        except Exception:
            continue
        return value
    found = {}
    for test in doctest.DocTestFinder(recurse=False).find(kind, kind.__name__, globs={}):
        doctest.DocTestRunner(verbose=False).run(test, clear_globs=False, out=lambda _: None)
        held(list(test.globs.values()), found)
    return found.get(kind)


EXPORTED = exported()
RELEASED_ONES = instances()


@pytest.mark.parametrize("kind", EXPORTED, ids=EXPORTED.get)
def test_no_flipped_bit_of_a_pickle_loads(kind, monkeypatch):
    if kind in TO_DERIVE_FROM or is_of_a_run(kind):
        return
    value, module = RELEASED_ONES.get(kind, (None, None))
    monkeypatch.setitem(sys.modules, "mine", module)
    value = made(kind) if value is None else value
    assert value is not None, "no instance was created: add an example to the documentation of this class"
    if isinstance(value, BaseException):  # an import of Dask replaces the picklers of all exceptions
        monkeypatch.delitem(copyreg.dispatch_table, type(value), raising=False)
    try:
        whole = pickle.dumps(value)
    except dl.SerializationError:
        return  # the class refuses pickling with an explanation
    assert issubclass(kind, type(pickle.loads(whole)))
    if value is dl.memory.emat:
        return  # pickled by name only
    inside = body(value)
    begin = whole.index(inside)
    assert len(whole) - len(inside) < 150, "the rest has no checksum"
    for place in range(begin, begin + len(inside), max(1, len(inside) // 50)):
        flipped = bytearray(whole)
        flipped[place] ^= 1 << place % 8
        with pytest.raises(dl.DistlabError):
            pickle.loads(bytes(flipped))


def test_copies_are_equal_and_independent():
    plan = dl.Plan([(1, {"crash": {"node": "n0"}})])
    for again in (copy.copy(plan), copy.deepcopy(plan), pickle.loads(pickle.dumps(plan))):
        assert type(again) is dl.Plan
        again += [(2, "heal")]
        assert (len(plan), len(again)) == (1, 2)
    stamp = dl.clocks.Lamport(3, "a")
    assert copy.copy(stamp) == copy.deepcopy(stamp) == pickle.loads(pickle.dumps(stamp)) == stamp


def test_extra_attributes_of_a_tuple_are_kept():
    segments = dl.Tcp().run().segments
    assert segments[0].dst == "b" and segments[0].window == 10_000 and segments[0].arrived == 0.05
    for again in (copy.deepcopy(segments), pickle.loads(pickle.dumps(segments))):
        assert str(again) == str(segments) and [vars(it) for it in again] == [vars(it) for it in segments]
    raft = dl.Raft(3, seed=1)
    assert raft.run_until(raft.client("ann").put("x", 1))
    entry = raft.state(raft.leader)["log"][-1]
    assert entry.session and pickle.loads(pickle.dumps(entry)).session == copy.deepcopy(entry).session == entry.session


def test_nested_values_have_no_header_of_their_own():
    history = [dl.clocks.Lamport(it, "a") for it in range(100)]
    assert pickle.dumps(dl.NodeSummary(facts={"stamps": history})).count(b"distlab save") == 1
    assert pickle.loads(pickle.dumps(dl.NodeSummary(facts={"stamps": history}))).facts["stamps"] == history


def test_latencies_round_trip():
    latency = dl.Latency(np.array([0.1, np.nan]))
    again = pickle.loads(pickle.dumps(latency))
    np.testing.assert_array_equal(again.values, latency.values)
    assert repr(again) == repr(latency)
