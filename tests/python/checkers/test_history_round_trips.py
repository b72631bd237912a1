"""Whatever way a history goes out and comes back, every verdict on it is the same, and every time."""

import os
import pickle
import random

import numpy as np
import pytest

import distlab as dl
from support.tiers import scaled

SEEDS = int(os.environ.get("DISTLAB_SEEDS", scaled(10, 40)))

BIG = 1_700_000_000_000_000_000
"""Nanoseconds since 1970: floating point is exact only to 256 of them."""


def by_frame(module):
    return lambda history: dl.History.from_columns(pytest.importorskip(module).DataFrame(history.columns))


WAYS = {
    "jsonl": lambda it: dl.History.from_jsonl(it.to_jsonl()),
    "edn": lambda it: dl.History.from_edn(it.to_edn()),
    "columns": lambda it: dl.History.from_columns(it.columns),
    "operations": lambda it: dl.History.from_ops(list(it), initial=it.initial),
    "pandas": by_frame("pandas"),
    "pickle": lambda it: pickle.loads(pickle.dumps(it)),
    "parts": lambda it: it.select(range(len(it))),
}


def register(rng):
    return rng.choice([("write", rng.randrange(1, 3), None), ("read", None, rng.choice([None, 0, 1, 2]))])


def cas_register(rng):
    change = [rng.randrange(3), rng.randrange(3)]
    return rng.choice([register(rng), ("cas", change, rng.choice([True, False, None]))])


def kv(rng):
    several = [
        cas_register(rng),
        ("delete", None, None),
        ("swap", rng.randrange(3), rng.choice([None, 0, 1, 2])),
        ("increment", 1, rng.choice([None, 1, 2])),
        ("get", None, rng.randrange(3)),
    ]
    return rng.choice(several)


def set_(rng):
    element = rng.choice(["a", "b"])
    said = rng.choice([True, False])
    kinds = [("add", element, rng.choice([None, said])), ("remove", element, said), ("contains", element, said)]
    return rng.choice([*kinds, ("read", None, rng.choice([[], ["a"], ["a", "b"]]))])


def counter(rng):
    return rng.choice(
        [("add", rng.randrange(3), None), ("increment", None, rng.choice([None, 1])), ("read", None, rng.randrange(4))]
    )


def queue(rng):
    return rng.choice(
        [("enqueue", rng.randrange(3), None), ("dequeue", None, rng.choice([None, 0, 1])), ("peek", None, 1)]
    )


def stack(rng):
    return rng.choice([("push", rng.randrange(3), None), ("pop", None, rng.choice([None, 0, 1]))])


def mutex(rng):
    owner = rng.choice([None, "p0"])
    kinds = [("acquire", owner, rng.choice([None, True, False])), ("release", owner, rng.choice([None, False]))]
    return rng.choice([*kinds, ("holder", None, None)])


def list_(rng):
    return rng.choice([("append", rng.randrange(2), None), ("read", None, rng.choice([[], [0], [0, 1], [1]]))])


def bank(rng):
    amount = rng.randrange(2)
    kinds = [("transfer", ["a", "b", amount], rng.choice([None, True, False])), ("deposit", amount, None)]
    return rng.choice([*kinds, ("withdraw", amount, rng.choice([None, False])), ("read", None, rng.randrange(3))])


SPECS = {
    "register": register,
    "cas-register": cas_register,
    "kv": kv,
    "set": set_,
    "counter": counter,
    "queue": queue,
    "stack": stack,
    "mutex": mutex,
    "list": list_,
    "bank": bank,
}


def times(rng, events):
    """Times with ties, of the kinds that people have."""
    base, unit = rng.choice([(0.0, 0.5), (0, 1), (BIG, 50), (BIG, 50)])
    clock, found = 0, []
    for _ in range(events):
        clock += rng.choice([0, 0, 1])
        found.append(base + clock * unit)
    return found


def random_history(rng, operation):
    """A few processes, a few operations; from times alone, from events in their order, or with keys."""
    keyed = rng.random() < 0.6
    events, open_, rows = times(rng, rng.choice([3, 5, 8, 16])), {}, []
    for time in events:
        process = rng.randrange(3)
        name = rng.choice([f"p{process}", str(process)]) if process not in open_ else None
        if process in open_:
            open_.pop(process).update(completed=time)
            continue
        kind, argument, result = operation(rng)
        key = rng.choice(["x", 7]) if keyed or kind in ("deposit", "withdraw") else None
        row = {"process": name, "kind": kind, "key": key, "argument": argument, "result": result, "invoked": time}
        open_[process] = row
        rows.append(row)
    for row in rows:
        if "completed" in row and rng.random() < 0.1:
            row["status"] = "fail"
        if row["result"] is False and "completed" in row and rng.random() < 0.3:
            row["status"] = "fail"
    return in_order(rng, rows)


def in_order(rng, rows):
    """The history by its times, or, as often, with an order of events that only the columns know."""
    initial = rng.choice([None, None, 0])
    try:
        history = dl.History.from_ops(rows, initial=initial)
    except dl.HistoryError:  # a process named twice, as "p1" and "1", may overlap
        return None
    if rng.random() < 0.5:
        return history
    stamps = []
    for row, op in enumerate(history):
        stamps.append((op.invoked, rng.random(), row, 0))
        if op.completed == op.completed:
            stamps.append((op.completed, rng.random(), row, 1))
    places = np.full((2, len(history)), -1)
    for place, (_, _, row, end) in enumerate(sorted(stamps)):
        places[end, row] = place
    columns = {**history.columns, "invoked_index": places[0], "completed_index": places[1]}
    try:
        return dl.History.from_columns(columns, initial=initial)
    except dl.HistoryError:  # an answer before its question, at one instant
        return history


def verdicts(history, spec):
    models = history.native.ladder()[0]
    found = {}
    for model in models:
        with_spec = model in ("linearizable", "sequential")
        try:
            found[model] = history.check(model, spec if with_spec else None, shrink=False).ok
        except dl.DistlabError as error:
            found[model] = type(error).__name__
    return found


@pytest.mark.parametrize("spec", SPECS)
@pytest.mark.filterwarnings("ignore::distlab.VacuousWarning")
def test_every_verdict_survives_every_way(spec):
    judged = set()
    for seed in range(SEEDS):
        history = random_history(random.Random(f"{spec} {seed}"), SPECS[spec])
        if history is None:
            continue
        wanted = verdicts(history, spec)
        judged.add(wanted["linearizable"])
        for way, through in WAYS.items():
            back = through(history)
            assert verdicts(back, spec) == wanted, f"{spec} {seed} {way}\n{history.to_jsonl()}"
            assert [(op.invoked, str(op.completed)) for op in back] == [
                (op.invoked, str(op.completed)) for op in history
            ] or way == "edn"
            assert back.initial == history.initial
    assert {True, False} <= judged


def random_transactions(rng):
    rows = []
    lists = rng.random() < 0.5
    for number in range(6):
        accesses = []
        for _ in range(rng.randrange(1, 4)):
            key = rng.choice("xy")
            if lists:
                accesses.append(
                    rng.choice(
                        [["append", key, 10 * number + len(accesses)], ["r", key, rng.choice([[], [0], [0, 10]])]]
                    )
                )
            else:
                accesses.append(
                    rng.choice([["w", key, 10 * number + len(accesses)], ["r", key, rng.choice([None, 0, 10])]])
                )
        begin = rng.randrange(6)
        status = rng.choice(["ok", "ok", "ok", "fail", "info"])
        rows.append((f"p{number}", "txn", None, accesses, None, status, begin, begin + rng.randrange(4)))
    return dl.History.from_ops(rows)


@pytest.mark.filterwarnings("ignore::distlab.VacuousWarning")
def test_transactions_survive_every_way():
    judged = set()
    for seed in range(SEEDS):
        history = random_transactions(random.Random(seed))
        wanted = verdicts(history, None)
        judged |= set(wanted.values())
        for way, through in WAYS.items():
            assert verdicts(through(history), None) == wanted, f"{seed} {way}\n{history.to_jsonl()}"
    assert {True, False} <= judged


@pytest.mark.filterwarnings("ignore::distlab.VacuousWarning")
def test_reads_of_the_past_stay_in_the_past():
    rows = [
        ("a", "txn", None, [["w", "x", 1]], None, "ok", 0, 1),
        ("b.past1", "txn", None, [["r", "x", None]], None, "ok", 2, 3),
        ("c", "txn", None, [["r", "x", 1]], None, "ok", 4, 5),
    ]
    plain = dl.History.from_ops(rows)
    history = dl.History.from_columns({**plain.columns, "past": [False, True, False]})
    assert plain.check("strict-serializable").ok is False
    for way, through in {**WAYS, "twice": lambda it: WAYS["edn"](WAYS["jsonl"](it))}.items():
        back = through(history)
        assert back.check("strict-serializable").ok and back.check("serializable").ok, way
        assert back.select([1, 0]).check("strict-serializable").ok, way
        assert back.columns["past"].tolist() == [False, True, False], way
    assert "past" not in history.select([0, 2]).columns


def test_order_survives_where_all_happens_at_one_instant():
    raft = dl.Raft(3, manual=True)
    raft.campaign("n0").settle()
    raft.propose("n0", ("put", "x", 1))
    raft.settle()
    raft.isolate("n0").campaign("n1").settle()
    raft.propose("n1", ("put", "x", 2))
    raft.settle()
    assert raft.read("n0", mode="local", key="x").result == 1
    assert raft.history.check("linearizable").ok is False
    for way, through in WAYS.items():
        assert through(raft.history).check().ok is False, way


class Register:
    """A state machine of one's own, which tells `get` from `read`."""

    def __init__(self):
        self.value = None

    def apply(self, command):
        kind, *rest = command
        if kind == "put":
            self.value = rest[-1]
            return None
        return self.value if kind == "get" else "no such command"


def test_machines_of_ones_own_hear_the_same_words():
    rows = [("a", "put", "x", 1, None, "ok", 0, 0), ("b", "put", "x", 2, None, "ok", 0, 0)]
    good = dl.History.from_ops([*rows, ("a", "get", "x", None, 2, "ok", 0, 0)])
    bad = dl.History.from_ops([*rows, ("a", "get", "x", None, 1, "ok", 7, 8), ("a", "get", "x", None, 2, "ok", 9, 9)])
    worse = dl.History.from_ops([*rows, ("a", "read", "x", None, 1, "ok", 7, 8)])
    for way, through in WAYS.items():
        assert through(good).check(spec=Register).ok, way
        assert through(bad).check(spec=Register).ok is False, way
        assert through(worse).check(spec=Register).ok is False, way


STALE = [
    ("a", "write", "x", 1, None, "ok", BIG + 100, BIG + 300),
    ("b", "read", "x", None, None, "ok", BIG + 350, BIG + 400),
]


def test_nanoseconds_since_1970_are_told_apart():
    open_ = ("c", "write", "x", 2, None, "info", BIG + 500, None)
    history = dl.History.from_ops([*STALE, open_])
    assert history.check().ok is False
    assert (history[0].invoked, history[1].completed) == (BIG + 100, BIG + 400)
    assert np.isnan(history[2].completed)
    assert history.columns["latency"][:2].tolist() == [200, 50]
    for way, through in WAYS.items():
        back = through(history)
        assert back.check().ok is False, way
        assert back.to_edn().splitlines()[1].endswith(f":time {BIG + 300}, :distlab {{:client a, :key x}}}}"), way
        assert dl.History.from_edn(back.to_edn()).to_edn() == back.to_edn(), way


@pytest.mark.parametrize("frame", ["lists", "objects", "pandas", "polars", "dates"])
def test_whole_numbers_beside_gaps(frame):
    rows = [
        *STALE,
        ("c", "write", "x", 2**60, None, "ok", BIG + 600, None),
        ("d", "write", "x", 2**60 + 1, None, "ok", BIG + 700, None),
    ]
    names = ("process", "kind", "key", "argument", "result", "status", "invoked", "completed")
    columns = {name: [row[i] for row in rows] for i, name in enumerate(names)}
    columns["status"] = [0, 0, 2, 2]
    match frame:
        case "objects":
            columns = {name: np.array(column, dtype=object) for name, column in columns.items()}
        case "pandas":
            pandas = pytest.importorskip("pandas")
            columns = pandas.DataFrame(columns).assign(
                **{name: pandas.array(columns[name], dtype="Int64") for name in names[6:]}
            )
            columns["argument"] = pandas.array([1, None, 2**60, 2**60 + 1], dtype="Int64")
        case "polars":
            columns = pytest.importorskip("polars").DataFrame(columns)
        case "dates":
            columns["invoked"] = np.array(columns["invoked"], dtype="datetime64[ns]")
            columns["completed"] = np.array([BIG + 300, BIG + 400, "NaT", "NaT"], dtype="datetime64[ns]")
    history = dl.History.from_columns(columns)
    assert history.check().ok is False
    assert [op.argument for op in history][2:] == [2**60, 2**60 + 1]
    assert dl.History.from_edn(history.to_edn()).check().ok is False


def test_what_a_gap_has_rounded_is_refused_or_named():
    pandas = pytest.importorskip("pandas")
    frame = pandas.DataFrame(
        {
            "process": [0, 1],
            "kind": ["write", "read"],
            "argument": [2**60 + 1, None],
            "invoked": [0, 1],
            "completed": [1, 2],
        }
    )
    with pytest.raises(dl.HistoryError, match="row 0: argument.*Int64"):
        dl.History.from_columns(frame)
    frame = frame.assign(argument=[1, 2], invoked=[BIG, BIG + 1], completed=[BIG + 1, None])
    with pytest.warns(UserWarning, match="rounded"):
        dl.History.from_columns(frame)


def test_big_integers_in_a_polars_frame():
    polars = pytest.importorskip("polars")
    big = 2**60
    rows = {"process": [0, 1, 2], "kind": ["write", "write", "read"], "key": ["x"] * 3, "argument": [big, big + 1, None],
            "result": [None, None, big], "invoked": [0, 2, 4], "completed": [1, 3, 5]}  # fmt: skip
    assert dl.History.from_columns(rows).check().ok is False
    assert dl.History.from_columns(polars.DataFrame(rows)).check().ok is False


def test_unknown_columns_are_named():
    with pytest.warns(UserWarning, match="colour"):
        dl.History.from_columns({"process": [0], "kind": ["read"], "invoked": [0], "completed": [1], "colour": [5]})


def test_two_histories_in_one_frame_go_by_their_times():
    log = "{:process 0 :type :invoke :f :write :value 1 :time 5} {:process 0 :type :ok :f :write :value 1 :time 5}"
    once = dl.History.from_edn(log + log.replace("process 0", "process 1")).columns
    twice = {name: [*once[name], *once[name]] for name in once}
    twice["process"] = ["a", "b", "c", "d"]
    with pytest.warns(UserWarning, match="the times say the order"):
        assert len(dl.History.from_columns(twice)) == 4


def test_what_others_read():
    """Only what `clojure.edn` reads without being told of tags, and what Knossos and Elle mean by it."""
    history = dl.History.from_ops(
        [
            ("a", "write", "x", 1),
            ("b", "cas", "x", [5, 6], False),
            ("a", "cas", "x", [1, 2], True),
            ("b", "acquire", "m", "b", False),
        ]
    )
    lines = history.to_edn().splitlines()
    assert "#" not in history.to_edn()
    assert ":type :ok, :process 0, :f :write, :value [x 1]" in lines[1]
    assert ":type :fail, :process 1, :f :cas, :value [x [5 6]]" in lines[3]
    assert ":type :ok, :process 0, :f :cas, :value [x [1 2]]" in lines[5]
    assert ":type :fail, :process 1, :f :acquire, :value [m b]" in lines[7]
    assert [op.result for op in dl.History.from_edn(history.to_edn())] == [None, False, True, False]
