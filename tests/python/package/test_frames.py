"""Tests that results behave as arrays and data frames in numpy, pandas and polars."""

import copy
import pickle

import numpy as np
import pytest

import distlab as dl
from distlab import hashing, memory, specs
from distlab.frames import alike

pd = pytest.importorskip("pandas")
pl = pytest.importorskip("polars")

REFS = [1, 2, 3, 4, 1, 2, 5, 1, 2, 3, 4, 5]


def raft():
    cluster = dl.Raft(3, seed=7, trace="full", network=dl.Network(loss=0.02))
    cluster.load = cluster.workload(clients=2, rate=200, until="0.6s")
    cluster.at("0.4s").crash("n0").at("0.5s").recover("n0")
    return cluster.run(until="0.6s")


RAFT = raft()
OPS = {
    "numbers": [("a", "write", "x", 1), ("b", "read", "x", None, 1)],
    "cas": [("a", "write", "x", 1), ("b", "cas", "x", [1, 2], True)],
    "text and numbers": [("a", "write", "x", "one"), ("a", "write", 7, 1), ("b", "read", 7, None, 1)],
    "transactions": [("a", "txn", None, [("w", "x", 1), ("r", "y", None)]), ("b", "txn", None, [("append", "z", 1)])],
    "beyond 64 bits": [("a", "write", "x", 2**70), ("b", "read", "x", None, 2**70)],
    "no answer": [{"process": "a", "kind": "write", "key": "x", "argument": 1, "invoked": 0.0}],
    "none": [],
}
HISTORIES = {name: dl.History.from_ops(rows) for name, rows in OPS.items()} | {
    "of a cluster": RAFT.history,
    "of columns": dl.History.from_columns(
        {
            "process": np.array([0, 1]),
            "kind": ["write", "read"],
            "invoked": np.array([0, 1]),
            "completed": np.array([2, 3]),
        }
    ),
    "of a figure": dl.History.parse("[R(x,0) W(y,1)] | [R(y,0) W(x,1)]"),
}


def frames():
    """Yield every kind of column dict that the package returns."""
    for name, history in HISTORIES.items():
        yield f"history: {name}", history.columns, len(history)
    yield "trace", RAFT.trace.columns, len(RAFT.trace)
    yield "load", RAFT.load.columns, len(RAFT.load)
    yield "clock errors", dl.clock_errors(dl.Ntp((1, 2), seed=1), "1min", "10s").of("s1n0"), 7
    ring = hashing.HashRing(4, vnodes=8)
    after = ring.copy()
    after.remove("n1")
    here = hashing.MerkleTree({f"key{i}": i for i in range(100)}, leaves=64)
    wide = hashing.HashRing(4, vnodes=8, bits=128, hash="md5")
    fewer = wide.copy()
    fewer.remove("n1")
    forest = [hashing.MerkleForest(ring, node, {f"k{i}": i for i in range(50)}, copies=2) for node in ring.nodes[:2]]
    for found in (
        ring.load(["a", "b", "c"]),
        ring.moved(after, list(range(100))),
        hashing.movement_plan(ring, after, bytes=10**9),
        hashing.movement_plan(wide, fewer, bytes=10**9),
        hashing.compare(nodes=5, keys=1000, schemes=["ring", "modulo"], repeats=1),
        hashing.dynamo_figure(sizes=[60], strategies=[1, 3], rings=2),
        here.diff(here.like({"key7": 0})),
        forest[0].diff(forest[1]),
        memory.paging.simulate(REFS, 3, outcomes=True),
        memory.paging.simulate(REFS, [3, 4]),
        memory.paging.compare(REFS, frames=[3, 4], policies=["fifo", "lru"]),
        memory.paging.miss_ratio_curve(REFS),
        memory.Mmu(frames=4).replay([0x1000, 0x2000, 0x1000], outcomes=True, latencies=True),
        memory.Mmu(processes=2, S="100us").schedule({0: [4096], 1: [8192]}),
        memory.compare_tlbs(np.array(REFS) << 12, entries=[4, 16], ways=[1, None], frames=50),
        memory.compare_geometries(np.array(REFS) << 12, levels=[2], page_bits=[12, 16], address_bits=32),
    ):
        columns = found.columns()
        yield type(found).__name__, columns, len(next(iter(columns.values())))


FRAMES = [pytest.param(columns, rows, id=name) for name, columns, rows in frames()]


@pytest.mark.parametrize(("columns", "rows"), FRAMES)
def test_pandas_and_polars_make_a_frame_of_columns(columns, rows):
    for make in (pd.DataFrame, pl.DataFrame):
        made = make(columns)
        assert made.shape == (rows, len(made.columns)) and set(made.columns) <= set(columns)
        for name in made.columns:
            if isinstance(columns[name], np.ndarray) and columns[name].dtype.kind in "biuf":
                assert np.array_equal(made[name].to_numpy(), columns[name], equal_nan=columns[name].dtype.kind == "f")


def test_a_frame_has_the_values_of_the_history():
    columns = HISTORIES["cas"].columns
    assert pd.DataFrame(columns)["argument"].tolist() == columns["argument"] == [1, [1, 2]]
    assert pl.DataFrame(columns)["argument"].to_list() == ["1", "[1, 2]"]
    assert pl.DataFrame(columns)["result"].to_list() == [None, True]
    assert pl.DataFrame(HISTORIES["text and numbers"].columns)["argument"].to_list() == ['"one"', "1", None]
    assert pl.DataFrame(HISTORIES["numbers"].columns)["argument"].to_list() == [1, None]


def test_columns_are_a_complete_dict_for_other_callers():
    columns = RAFT.trace.columns
    names = ["time", "kind", "node", "peer", "id", "cause", "label", "kinds", "labels", "names"]
    for it in (
        columns,
        dict(columns),
        {**columns},
        columns.copy(),
        copy.copy(columns),
        pickle.loads(pickle.dumps(columns)),
    ):
        assert (
            list(it) == list(it.keys()) == names == [name for name, _ in it.items()]
            and len(it.values()) == len(it) == 10
        )
    changed = {name: it[5:] if isinstance(it, np.ndarray) else it for name, it in columns.items()}
    assert len(dl.Trace({**changed, "time": changed["time"] + 1}).rows()) == len(RAFT.trace) - 5
    again = pickle.loads(pickle.dumps(RAFT.trace))
    assert again.rows() == RAFT.trace.rows() == list(RAFT.trace) and pd.DataFrame(again.columns).shape == (
        len(again),
        7,
    )


def test_a_trace_that_was_pickled_with_a_plain_dict_is_a_trace():
    old = dl.Trace.__new__(dl.Trace)
    old.__setstate__({"columns": dict(RAFT.trace.columns), "dropped": 0})
    assert pd.DataFrame(old.columns).shape == (len(old), 7)


@pytest.mark.parametrize(
    ("values", "wanted"),
    [
        ([], []),
        ([None, None], [None, None]),
        ([True, None], [True, None]),
        ([1, None, -(2**63)], [1, None, -(2**63)]),
        ([2**64 - 1, 0], [2**64 - 1, 0]),
        ([2**64 - 1, -1], ["18446744073709551615", "-1"]),
        ([2**64], ["18446744073709551616"]),
        ([1, 2.5], [1.0, 2.5]),
        ([2**53 + 1, 2.5], ["9007199254740993", "2.5"]),
        ([10**400, 2.5], ["1" + "0" * 400, "2.5"]),
        ([1, True], ["1", "true"]),
        (["a", None, "é"], ["a", None, "é"]),
        (["a", 1, None], ['"a"', "1", None]),
        ([(1, 2), [3]], ["[1, 2]", "[3]"]),
        ([{"a": None}], ['{"a": null}']),
        ([np.int64(5), 6], [5, 6]),
        ([np.float32(0.5), np.str_("a")], ["0.5", '"a"']),
    ],
)
def test_columns_are_of_one_type_or_text(values, wanted):
    found = alike(values)
    assert found == wanted and list(map(type, found)) == list(map(type, wanted))
    assert pl.Series(found).to_list() == wanted


# --- latencies ----------------------------------------------------------------------------------------------


LATENCY = dl.Latency(np.array([0.1, 0.2, np.nan, 0.6]))
ANSWERED = np.array([0.1, 0.2, 0.6])


def test_a_latency_is_an_array_for_numpy():
    assert np.array_equal(np.asarray(LATENCY), LATENCY.values, equal_nan=True)
    assert np.shares_memory(np.asarray(LATENCY), LATENCY.values) and not np.shares_memory(
        np.array(LATENCY), LATENCY.values
    )
    assert np.asarray(LATENCY, dtype=np.float32).dtype == np.float32 and np.array(LATENCY, dtype=object).dtype == object
    assert LATENCY.__array__(copy=True) is not LATENCY.values and LATENCY.__array__(copy=False) is LATENCY.values
    with pytest.raises(ValueError, match="without a copy"):
        LATENCY.__array__(np.float32, copy=False)
    assert np.concatenate([LATENCY, [1.0]]).shape == (5,) and np.isnan(LATENCY).tolist() == [False, False, True, False]
    assert np.histogram(LATENCY, bins=[0, 0.3, 1])[0].tolist() == [2, 1]
    assert LATENCY[0] == 0.1 and LATENCY[1:].shape == (3,) and LATENCY.shape == (4,) and len(list(LATENCY)) == 4
    again = pickle.loads(pickle.dumps(copy.deepcopy(LATENCY)))
    assert again.tolist()[:2] == [0.1, 0.2] and again.dtype == np.float64 and not hasattr(again, "colour")


@pytest.mark.parametrize("summary", ["mean", "median", "std", "var", "min", "max", "sum"])
def test_summaries_ignore_operations_without_a_response(summary):
    assert getattr(np, summary)(LATENCY) == getattr(np, summary)(ANSWERED)
    assert summary == "median" or getattr(LATENCY, summary)() == getattr(ANSWERED, summary)()


def test_quantiles_are_the_same_by_every_name():
    assert np.percentile(LATENCY, 50) == np.quantile(LATENCY, 0.5) == LATENCY.quantile(0.5) == 0.2
    assert np.array_equal(np.percentile(LATENCY, [50, 99]), np.percentile(ANSWERED, [50, 99]))
    assert np.mean(LATENCY) == LATENCY.mean() == ANSWERED.mean()
    nothing = dl.Latency(np.array([np.nan, np.nan]))
    assert np.isnan([np.mean(nothing), np.percentile(nothing, 99), nothing.mean(), nothing.quantile(0.5)]).all()


def test_arithmetic_and_comparisons_give_arrays():
    for found, wanted in (
        (LATENCY * 1e3, LATENCY.values * 1e3),
        (1 + LATENCY, 1 + LATENCY.values),
        (LATENCY - LATENCY, LATENCY.values - LATENCY.values),
        (-LATENCY, -LATENCY.values),
        (np.log10(LATENCY), np.log10(LATENCY.values)),
        (np.array([1.0, 2, 3, 4]) / LATENCY, np.array([1.0, 2, 3, 4]) / LATENCY.values),
    ):
        assert type(found) is np.ndarray and np.array_equal(found, wanted, equal_nan=True)
    assert LATENCY[LATENCY > 0.15].tolist() == [0.2, 0.6] and (LATENCY == 0.1).tolist() == [True, False, False, False]
    changed = scaled = dl.Latency(np.array([1.0, 2.0]))
    scaled *= 2
    assert scaled is changed and scaled.values.tolist() == [2.0, 4.0]


def test_a_latency_is_a_column():
    assert pd.Series(LATENCY).equals(pd.Series(LATENCY.values))
    for frame in (pd.DataFrame({"s": LATENCY}), pd.DataFrame(LATENCY, columns=["s"])):
        assert np.array_equal(frame["s"], LATENCY.values, equal_nan=True)
    assert (
        pl.Series(LATENCY).dtype == pl.Float64
        and pl.DataFrame({"s": LATENCY, "n": [1, 2, 3, 4]})["s"].sum() is not None
    )
    assert pd.Series(RAFT.load.latency).describe()["count"] == RAFT.load.counts()["ok"]


def test_graphs_and_metrics_are_taken_too():
    graph = dl.explore(specs.TwoPhase(2), graph=True).graph
    edges = {name: getattr(graph, name) for name in ("source", "target", "kind")}
    assert pd.DataFrame(edges).shape == pl.DataFrame(edges).shape == (len(graph.actions), 3)
    assert pd.Series(RAFT.metrics)["delivered"] == RAFT.metrics["delivered"]
