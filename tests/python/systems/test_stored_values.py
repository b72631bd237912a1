"""Key-value stores and transactional systems store any data, which keeps its type."""

import enum
import pickle
import random
from collections import Counter, OrderedDict
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import pytest

import distlab as dl
from distlab._core import stored_value
from support.tiers import scaled


@dataclass(frozen=True)
class Item:
    name: str
    price: float


class Point(NamedTuple):
    x: int
    y: int


class Size(enum.IntEnum):
    LARGE = 9


MARKED = "\0\ufdd0"  # the prefix with which the core marks values
SCALARS = [True, 7, 2**63, -(2**70), 1.5, 2.0, -0.0, 1e300, float("inf"), "", "1.5", b"", bytes(range(256))]
SCALARS += [f"{MARKED}#1.5", f"{MARKED}tuple", Item("tea", 2.5), Point(1, 2), Size.LARGE, (), (1, "a"), frozenset({3})]
VALUES = [*SCALARS, {}, set(), {"tea": 1, "milk": 2.5}, {1, 2}, [f"{MARKED}dict"], dl.Content(b"abc")]
VALUES += [[1.5, (None, [b"x"])], {(1, 2): {"deep": [Item("rye", 1.0), {4}]}, None: None}]


def typed(value):
    """Return a form of a value that is equal only if all types, and the order of dicts, are equal too."""
    if isinstance(value, dict | list | tuple | set | frozenset):
        items = [typed(it) for it in (value.items() if isinstance(value, dict) else value)]
        return type(value), sorted(items, key=repr) if isinstance(value, set | frozenset) else items
    return type(value), repr(value)


def done(cluster, op):
    assert cluster.run_until(op) and op.status == "ok", op
    return op


def put(cluster, key, value):
    client = cluster.client("ann")
    if isinstance(cluster, dl.TwoPhaseCommit):
        return client.transaction({"db0": [("put", key, value)]})
    return client.transaction([("put", key, value)]) if hasattr(client, "transaction") else client.put(key, value)


def get(cluster, key):
    client = cluster.client("bob")
    if isinstance(cluster, dl.TwoPhaseCommit):
        return done(cluster.run_for("100ms"), client.transaction({"db0": [("get", key)]})).answers[0]
    if hasattr(client, "transaction"):
        return done(cluster, client.transaction([("get", key)])).result[0]
    read = done(cluster, client.get(key))
    return read.values[0] if isinstance(cluster, dl.Dynamo) else read.result


SYSTEMS = [dl.Dynamo, dl.Spanner, dl.Raft, dl.Paxos, dl.Transactions, dl.TwoPhaseCommit, dl.Pbft]
SYSTEMS += [dl.PrimaryBackup, dl.Chain]


@pytest.mark.parametrize("system", SYSTEMS)
def test_values_keep_their_type_in_reads_histories_and_saves(system):
    cluster = system(seed=1, check_invariants=True)
    for number, value in enumerate(VALUES):
        done(cluster, put(cluster, f"k{number}", value))
    for copy in (dl.load(cluster.save()), cluster):
        assert typed([get(copy, f"k{number}") for number in range(len(VALUES))]) == typed(VALUES)
    history = cluster.history
    written = [op.argument[0][2] if op.kind == "txn" else op.argument for op in history][: len(VALUES)]
    assert typed(written) == typed(VALUES)
    model = "strict-serializable" if history[0].kind == "txn" else "linearizable"
    for form in (history, pickle.loads(pickle.dumps(history)), dl.History.from_jsonl(history.to_jsonl())):
        verdict = form.check(model, history.spec)
        assert verdict.ok, verdict.reason


def random_value(rng, depth, *, hashable=False):
    kind = rng.choice([None, tuple, frozenset] + [list, set, dict] * (not hashable)) if depth else None
    if kind is None:
        return rng.choice([None, *SCALARS])
    count = rng.randrange(4)
    if kind is dict:
        return {random_value(rng, depth - 1, hashable=True): random_value(rng, depth - 1) for _ in range(count)}
    return kind(random_value(rng, depth - 1, hashable=hashable or kind in (set, frozenset)) for _ in range(count))


def test_random_values_keep_their_type():
    for seed in range(scaled(300, 20_000)):
        value = random_value(random.Random(seed), 4)
        assert typed(stored_value(value)) == typed(value), seed


def test_subclasses_and_numpy_values_become_built_in_types():
    ordered = OrderedDict(a=1, b=2)
    ordered.move_to_end("a")
    given = [np.float32(0.5), np.float64(0.25), np.int64(3), np.bool_(True), np.arange(2), Counter("aa"), ordered]
    assert typed(stored_value(given)) == typed([0.5, 0.25, 3, True, [0, 1], {"a": 2}, {"b": 2, "a": 1}])


@pytest.mark.parametrize("system", [dl.Dynamo, dl.Spanner, dl.Raft])
def test_other_objects_are_refused(system):
    cluster, cycle = system(), {}
    cycle["self"] = cycle
    with pytest.raises(dl.ParameterTypeError, match=r"^(value|ops).*dataclass.*got 1j"):
        put(cluster, "k", {"a": [1j]})
    with pytest.raises(dl.ParameterError, match="nested at most 100 levels"):
        put(cluster, "k", cycle)
    assert len(cluster.history) == 0


@pytest.mark.parametrize("system", [dl.Dynamo, dl.Spanner, dl.Raft])
def test_a_replay_writes_the_value_as_it_was(system):
    cluster, cart = system(seed=1), {"tea": [1.5], "at": (1, b"x")}
    done(cluster, put(cluster, "k", cart))
    cart["tea"].append(2)
    assert get(cluster, "k")["tea"] == [1.5]
    exec(cluster._run_record().replay, again := {})
    assert again["cluster"].fingerprint == cluster.fingerprint


def test_a_stale_read_of_a_dict_is_found():
    shop = dl.Dynamo(2, r=1, w=1, hints="off", seed=1)
    ann, bob = shop.client("ann"), shop.client("bob")
    done(shop, ann.put("k", {"tea": 0.5}, w=2))
    done(shop.partition(["n0", "ann"], ["n1", "bob"]), ann.put("k", {"tea": 1.5}, node="n0"))
    done(shop, bob.get("k", node="n1"))
    assert [it.missed[0].argument for it in shop.staleness()] == [{"tea": 1.5}]


@pytest.mark.parametrize(
    ("one", "other", "merged"),
    [
        ({"milk": 2, "tea": 1}, {"milk": 2.5, "rye": 1}, {"milk": 2.5, "tea": 1, "rye": 1}),
        (
            {"a": {"n": 9, "l": [1]}, "s": "x"},
            {"a": {"n": 1, "l": [2]}, "s": "x"},
            {"a": {"n": 9, "l": [1, 2]}, "s": "x"},
        ),
        ({"name": "ann"}, {"name": "bob"}, {"name": ["ann", "bob"]}),
        ({1, 2}, {2, 3}, {1, 2, 3}),
        ((1, 2), [2, 0.5], [1, 2, 0.5]),
        ([{"a": 1, "b": 2}], [{"b": 2, "a": 1}, b"x"], [{"a": 1, "b": 2}, b"x"]),
        ({"a": 1}, Point(1, 2), [{"a": 1}, Point(1, 2)]),
    ],
)
def test_siblings_are_merged_by_their_type(one, other, merged):
    shop = dl.Dynamo(3, check_invariants=True, seed=1)
    ann, bob = shop.client("ann"), shop.client("bob")
    for key, merge, wanted in (("u", "union", merged), ("l", "latest", other), ("f", tuple, (one, other))):
        done(shop, ann.put(key, one)), done(shop, bob.put(key, other))
        done(shop, ann.update(key, merge))
        assert typed(done(shop, bob.get(key)).values) == typed([wanted])
    assert (shop.lost(), shop.staleness(), shop.history.check("causal").ok) == ([], [], True)


def test_cas_compares_as_python_does():
    raft = dl.Raft(3, seed=1)
    ann = raft.client("ann")
    for held, expect in [
        ({"a": 1, "b": [2.0]}, {"b": [2], "a": 1}),
        ({"a": 1}, {"a": 2}),
        ({1, 2}, frozenset({2, 1})),
        (1.5, "1.5"),
        (b"x", "b'x'"),
        (Item("tea", 1.5), Item("tea", 1.5)),
    ]:
        done(raft, ann.put("k", held))
        assert raft.run_until(cas := ann.cas("k", expect, 0)) and cas.result == (held == expect), held
    assert raft.history.check("linearizable").ok


@pytest.mark.parametrize(
    ("held", "item", "longer"),
    [
        (None, 1.5, [1.5]),
        (None, b"x", [b"x"]),
        (None, Item("tea", 1.5), [Item("tea", 1.5)]),
        ((1,), {"a": 1}, (1, {"a": 1})),
        ("a", 1.5, None),
        (1.5, "a", None),
        (b"a", b"b", None),
        ({"a": 1}, 1, None),
        ({1}, 2, None),
    ],
)
def test_append_extends_only_sequences(held, item, longer):
    raft, bank = dl.Raft(3, seed=1), dl.Transactions(seed=1)
    done(raft, put(raft, "k", held)), done(bank, put(bank, "k", held))
    appends = raft.client("ann").append("k", item), bank.client("ann").transaction([("append", "k", item)])
    for cluster, append in zip((raft, bank), appends, strict=True):
        assert cluster.run_until(append) and append.status == ("ok" if longer else "fail")
        assert typed(get(cluster, "k")) == typed(longer or held)
    assert raft.history.check("linearizable").ok


def test_commands_of_a_state_machine_stay_lists():
    class Echo:
        def apply(self, command):
            return (command, type(command).__name__)

    raft = dl.Raft(3, machine=Echo, seed=1)
    assert done(raft, raft.client("ann").apply(("add", "x", 1))).result == [["add", "x", 1], "list"]
    assert raft.history[0].kind == "add"
    with pytest.raises(dl.ParameterTypeError, match="command"):
        raft.client("ann").apply(b"add")


def test_an_edited_disk_keeps_its_values():
    bank = dl.Transactions(1, seed=1)
    done(bank, put(bank, "k", VALUES))
    server = bank.nodes[0]
    bank.run_for("1s").edit(server, disk=bank._world.state(server)[1])
    assert typed(bank.value("k")) == typed(VALUES)


def test_the_model_checker_shows_and_replays_values():
    shop = dl.Dynamo(2, gossip=None, anti_entropy=None, probe=None)
    carts = {shop.client("ann").name: {"tea": 1.5}, shop.client("bob").name: (Item("rye", 2.0), b"x")}
    calls = {name: [{"dynamo": {"put": {"key": "x", "value": cart}}}] for name, cart in carts.items()}

    def lacks_a_cart(view):
        record = view.state("n0")["disk"]["dynamo"]["copies"].get("x", {"siblings": []})
        return any(cart not in [it["value"] for it in record["siblings"]] for cart in carts.values())

    found = shop.explore(calls=calls, faults=dl.Budget(timeouts=0), invariants=[lacks_a_cart])
    assert found.violation is not None
    held = [it.value for it in found.violation.replay().versions("x")["n0"]]
    assert sorted(map(typed, held), key=repr) == sorted(map(typed, carts.values()), key=repr)


def test_an_interactive_transaction_buffers_copies_and_deletes():
    bank, cart = dl.Spanner(seed=1, check_invariants=True), {"tea": (1.5, b"x")}
    done(bank, put(bank, "old", 1))
    with bank.client("ann").begin() as txn:
        txn.put("cart", cart)
        cart["rye"] = 1
        txn.delete("old")
        assert (txn.get("cart"), txn.get("old")) == ({"tea": (1.5, b"x")}, None)
        with pytest.raises(dl.ParameterTypeError, match="^value"):
            txn.put("bad", object())
    assert done(bank, bank.client("bob").read(["cart", "old"])).result == [{"tea": (1.5, b"x")}, None]
    assert bank.history.check("strict-serializable").ok


def test_a_snapshot_read_finds_a_deleted_value():
    bank = dl.Spanner(seed=1)
    ann = bank.client("ann")
    written = done(bank, put(bank, "k", 1.5))
    done(bank, ann.transaction([("delete", "k")]))
    assert [done(bank, ann.read("k", at=at)).result for at in (written.stamp, None)] == [[1.5], [None]]
    assert [it.value for it in bank.versions("k")] == [1.5, None]


@pytest.mark.parametrize(("seen", "ok"), [([2, 3], True), ((2, 3), True), ([1], False), ([2], False), (None, False)])
def test_a_list_that_is_written_whole_is_the_value_of_a_register(seen, ok):
    accesses = [("w", "x", [1]), ("w", "x", [2, 3]), ("r", "x", seen)]
    history = dl.History.from_ops([("ann", "txn", None, [it]) for it in accesses])
    assert history.check("strict-serializable").ok is ok


def test_a_deleted_key_is_not_listed():
    bank = dl.Transactions(seed=1)
    done(bank, bank.client("ann").put(x=1, y=0))
    done(bank, bank.client("ann").transaction([("delete", "x"), ("delete", "missing")]))
    assert bank.run_for("1s").values() == {"y": 0}


@pytest.mark.parametrize("operation", [("delete", "x"), ("add", "count", 1)], ids=["delete", "add"])
@pytest.mark.parametrize("system", [dl.Spanner, dl.Transactions])
def test_transactions_are_serializable_under_crashes(system, operation):
    for seed in range(scaled(2, 30)):
        rng, bank = random.Random(seed), system(seed=seed, check_invariants=True)
        clients = [bank.client(f"c{number}") for number in range(3)]
        for number in range(25):
            value = rng.choice([{"n": number + 0.5}, [number], (number, b"x")])
            ops = [rng.choice([("get", key), ("put", key, value)]) for key in "xy"]
            client = rng.choice(clients)
            client.transaction([("get", "x"), *ops, operation] if rng.random() < 0.5 else ops)
            bank.run_for(rng.uniform(0, 0.03))
            if rng.random() < 0.2:
                node = rng.choice([client.name, rng.choice(bank.nodes)])
                bank.crash(node).run_for("10ms").recover(node)
        verdict = bank.run_for("30s").history.check("strict-serializable")
        assert verdict.ok and bank.history.counts()["ok"], (seed, verdict.reason)
