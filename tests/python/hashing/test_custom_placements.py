"""Placements written in Python, subclasses of the built-in ones, and the order of Maglev's servers."""

import bisect
import collections
import copy
import hashlib
import pickle

import numpy as np
import pytest

import distlab as dl
from distlab import _core, hashing
from support.tiers import scaled


def position(text):
    return int.from_bytes(hashlib.md5(text.encode()).digest()[:8], "big")


class PlainRing:
    """A ring without a base class."""

    def __init__(self, nodes):
        self.nodes = list(nodes)
        self.points = sorted((position(f"{node}#{i}"), node) for node in self.nodes for i in range(8))

    def lookup(self, key):
        return self.points[bisect.bisect_left(self.points, (position(key), "")) % len(self.points)][1]


class Ring(PlainRing, hashing.Placement):
    def add(self, node):
        self.__init__([*self.nodes, node])

    def remove(self, node):
        self.__init__([name for name in self.nodes if name != node])


class Draining(hashing.HashRing):
    def __init__(self, nodes, drained="c"):
        super().__init__(nodes)
        self.drained = drained

    def lookup(self, key):
        return next(node for node in self.preference_list(key, 2) if node != self.drained)


class ByRemainder(hashing.Placement):
    nodes = ("a", "b", "c")

    def lookup(self, key):
        return self.nodes[key % 2]


def built_in(nodes):
    return hashing.HashRing(nodes, vnodes=8, hash="md5")


def test_a_ring_in_python_gives_the_results_of_the_built_in_one():
    for seed in range(scaled(10, 200)):
        rng = np.random.default_rng(seed)
        nodes = [f"s{number}" for number in rng.permutation(40)[: rng.integers(2, 12)]]
        others, keys = [*nodes[1:], "more"], hashing.sample_keys("words", 200 + seed)
        assert Ring(nodes).load(keys).as_dict() == built_in(nodes).load(keys).as_dict()
        assert hashing.Placement.load(PlainRing(nodes), keys).as_dict() == built_in(nodes).load(keys).as_dict()
        expected = built_in(nodes).moved(built_in(others), keys)
        for found in (Ring(nodes).moved(Ring(others), keys), built_in(nodes).moved(PlainRing(others), keys)):
            assert (found.by_pair(), found.unnecessary) == (expected.by_pair(), expected.unnecessary)
        schemes = {"built-in": built_in(nodes), "object": Ring(nodes), "class": PlainRing}
        columns = hashing.compare(keys=keys, schemes=schemes, repeats=1).columns()
        for name in columns.keys() - {"scheme", "lookup_ns", "size_bytes"}:
            assert len(set(columns[name].tolist())) == 1, (seed, name)


@pytest.mark.parametrize("placement", [Draining(["a", "b", "c"]), ByRemainder()])
def test_the_load_is_that_of_the_own_lookup(placement):
    counted = collections.Counter(placement.lookup(key) for key in range(300))
    for each in (placement, placement.copy(), copy.deepcopy(placement), pickle.loads(pickle.dumps(placement))):
        assert each == placement
        assert each.load(np.arange(300)).as_dict() == {"c": 0, **counted}
    assert placement.names[placement.lookup_many([5])] == [placement.lookup(5)]
    assert (len(placement), list(placement), "a" in placement) == (3, ["a", "b", "c"], True)


def test_the_attributes_of_a_subclass_count_in_equality():
    assert Draining(["a", "b", "c"], "a") != Draining(["a", "b", "c"], "b")


def test_own_weights_set_the_fair_shares():
    placement = ByRemainder()
    placement.weights = {"a": 2}
    assert placement.load(range(8)).fair.tolist() == [4, 2, 2]


def test_a_comparison_mixes_names_classes_and_objects_and_plots_them():
    found = hashing.compare(keys=500, schemes=["ring", hashing.Jump, ByRemainder()], repeats=1)
    assert (found.scheme, found.nodes) == (["ring", "Jump", "ByRemainder"], 3)
    assert np.isnan(found.join_moved).tolist() == [False, False, True]
    assert (found.size_bytes > 0).all()
    assert len(found.plot().child_axes) == 4
    assert ByRemainder().load(range(9)).plot().get_ylabel() == "keys"


def test_a_comparison_changes_no_placement():
    class Counting(hashing.Placement):
        nodes = ["a", "b"]  # noqa: RUF012
        placed = 0

        def lookup(self, key):
            self.placed += 1
            return self.nodes[self.placed % len(self.nodes)]

        def add(self, node):
            self.nodes.append(node)

    placement = Counting()
    assert hashing.compare(keys=100, schemes=[placement]).join_moved[0] > 0.5
    assert (placement.nodes, placement.placed) == (["a", "b"], 0)


def test_the_memory_of_a_ring_includes_the_keys_that_its_lookup_stores():
    class Storing(hashing.HashRing):
        def __init__(self, nodes):
            super().__init__(nodes)
            self.stored = {}

        def lookup(self, key):
            return self.stored.setdefault(key, super().lookup(key))

    plain, storing = hashing.compare(3, 1000, [hashing.HashRing, Storing], repeats=1).size_bytes
    assert storing > plain + 1000 * 32


def test_own_preference_lists_place_the_replicas():
    class Pairs(hashing.HashRing):
        def lookup(self, key):
            return "a"

        def preference_list(self, key, n):
            return ["a", "c"][:n]

    assert Pairs(["a", "b", "c"]).load(range(10), copies=2).as_dict() == {"a": 10, "b": 0, "c": 10}


@pytest.mark.parametrize(
    "read",
    [
        lambda ring: ring.shares(),
        lambda ring: ring.load(range(9), copies=2),
        lambda ring: ring.plot(),
        lambda ring: hashing.movement_plan(ring, ring, bytes=100, send=10),
        lambda ring: hashing.MerkleForest(ring, "a"),
    ],
)
def test_readers_of_the_ranges_refuse_an_own_lookup(read):
    read(hashing.HashRing(["a", "b", "c"], vnodes=2))
    with pytest.raises(dl.ParameterError, match=r"Draining has its own lookup\(\)"):
        read(Draining(["a", "b", "c"]))


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ({"nodes": ["a"], "lookup": lambda self, key: 0}, r"Mine.lookup\(0\): expected one of the names"),
        ({"nodes": ["a"], "lookup": lambda self, key: ["a"]}, "one of the names"),
        ({"nodes": ["a", "a"], "lookup": lambda self, key: "a"}, "none twice"),
        ({"nodes": 3, "lookup": lambda self, key: "a"}, "a list of names"),
        ({"nodes": ["a"], "lookup": lambda self, key: "a", "lookup_many": lambda self, keys: [1]}, "an index"),
        ({"nodes": ["a"]}, r"define lookup\(key\)"),
        ({"lookup": lambda self, key: "a"}, "define nodes"),
    ],
)
def test_mistakes_of_a_placement_are_named(members, message):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=message):
        type("Mine", (hashing.Placement,), members)().load([0])


def test_maglev_does_not_depend_on_the_order_of_its_servers():
    for seed in range(scaled(10, 200)):
        rng = np.random.default_rng(seed)
        weights = {f"s{number}": float(rng.integers(1, 4)) for number in range(rng.integers(2, 30))}
        first = hashing.Maglev(weights, size=1009)
        shuffled = hashing.Maglev({str(name): weights[name] for name in rng.permutation(list(weights))}, size=1009)
        returned = pickle.loads(pickle.dumps(first))
        returned.remove("s0")
        returned.add("s0", weights["s0"])
        for other in (shuffled, returned):
            assert (other.names[other.table] == first.names[first.table]).all()


def test_a_stored_maglev_table_whose_servers_took_turns_as_listed_keeps_its_entries():
    stored = pickle.loads(
        bytes.fromhex(
            "8004951a010000000000008c0d646973746c61622e5f6b657973948c0466696e649493948c1f646973746c61622e68617368696e"
            "672e706c6163656d656e743a5f6c6f6164948594529468028c23646973746c61622e68617368696e672e616c7465726e61746976"
            "65733a4d61676c6576948594529443a7646973746c61622073617665203220706c6163656d656e7420302e392e300a169278c688"
            "5aadfb6f0000000000000028b52ffd206f79030002064d61676c657604587868330203046e616d6506776569676874047261636b"
            "040773657276657273046861736804736565640473697a65c0008001f8038000f60163f5000000000000f03ff08000f60161f500"
            "0000000000f03ff08000f60162f5000000000000f03ff0e001000d94869452942e"
        )
    )
    table = [0, 1, 1, 2, 0, 1, 0, 2, 0, 0, 1, 2, 2]
    assert stored.table.tolist() == pickle.loads(pickle.dumps(stored)).table.tolist() == table
    assert hashing.Maglev(stored.nodes, size=13).table.tolist() != table


def test_a_preference_list_does_not_convert_the_names_of_all_servers(monkeypatch):
    ring = hashing.HashRing(300)
    monkeypatch.delattr(_core.Placement, "nodes")
    assert len(ring.preference_list("key", 2)) == 2 and len(ring) == 300
