"""Exporting and importing a history in any format preserves its verdicts and times."""

import os
import pickle
import random

import numpy as np
import pytest

import distlab as dl
from support.tiers import scaled

SEEDS = int(os.environ.get("DISTLAB_SEEDS", scaled(10, 40)))

BIG = 1_700_000_000_000_000_000
"""A time in nanoseconds since 1970, at which floating point has a resolution of 256 ns."""


def by_frame(module):
    return lambda history: dl.History.from_columns(pytest.importorskip(module).DataFrame(history.columns))


ROUND_TRIPS = {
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
    flag = rng.choice([True, False])
    kinds = [("add", element, rng.choice([None, flag])), ("remove", element, flag), ("contains", element, flag)]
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
    """Return ascending times with ties: floats, small integers or nanoseconds since 1970."""
    base, unit = rng.choice([(0.0, 0.5), (0, 1), (BIG, 50), (BIG, 50)])
    clock, found = 0, []
    for _ in range(events):
        clock += rng.choice([0, 0, 1])
        found.append(base + clock * unit)
    return found


def random_history(rng, operation):
    """Return a small random history, with or without keys, ordered by times or by event positions."""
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
        if "completed" not in row:
            row["status"] = "info"
    return in_order(rng, rows)


def in_order(rng, rows):
    """Return the history of ``rows``. Half of the time, add event positions that break the ties between times."""
    initial = rng.choice([None, None, 0])
    try:
        history = dl.History.from_ops(rows, initial=initial)
    except dl.HistoryError:  # operations with the same process name may overlap
        return None
    if rng.random() < 0.5:
        return history
    stamps = []
    for row, op in enumerate(history):
        stamps.append((op.invoked, rng.random(), row, 0))
        if op.completed == op.completed:
            stamps.append((op.completed, rng.random(), row, 1))
    positions = np.full((2, len(history)), -1)
    for position, (_, _, row, end) in enumerate(sorted(stamps)):
        positions[end, row] = position
    columns = {**history.columns, "invoked_index": positions[0], "completed_index": positions[1]}
    try:
        return dl.History.from_columns(columns, initial=initial)
    except dl.HistoryError:  # a tie was broken with a response before its invocation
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
@pytest.mark.usefixtures("bare_verdicts")
@pytest.mark.thorough
def test_every_verdict_survives_every_round_trip(spec):
    outcomes = set()
    for seed in range(SEEDS):
        history = random_history(random.Random(f"{spec} {seed}"), SPECS[spec])
        if history is None:
            continue
        wanted = verdicts(history, spec)
        outcomes.add(wanted["linearizable"])
        for format_name, round_trip in ROUND_TRIPS.items():
            back = round_trip(history)
            assert verdicts(back, spec) == wanted, f"{spec} {seed} {format_name}\n{history.to_jsonl()}"
            assert [(op.invoked, str(op.completed)) for op in back] == [
                (op.invoked, str(op.completed)) for op in history
            ] or format_name == "edn"
            assert back.initial == history.initial
    assert {True, False} <= outcomes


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


@pytest.mark.thorough
@pytest.mark.usefixtures("bare_verdicts")
def test_transactions_survive_every_round_trip():
    outcomes = set()
    for seed in range(SEEDS):
        history = random_transactions(random.Random(seed))
        wanted = verdicts(history, None)
        outcomes |= set(wanted.values())
        for format_name, round_trip in ROUND_TRIPS.items():
            assert verdicts(round_trip(history), None) == wanted, f"{seed} {format_name}\n{history.to_jsonl()}"
    assert {True, False} <= outcomes


@pytest.mark.usefixtures("bare_verdicts")
def test_snapshot_reads_stay_marked():
    rows = [
        ("a", "txn", None, [["w", "x", 1]], None, "ok", 0, 1),
        ("b.past1", "txn", None, [["r", "x", None]], None, "ok", 2, 3),
        ("c", "txn", None, [["r", "x", 1]], None, "ok", 4, 5),
    ]
    plain = dl.History.from_ops(rows)
    history = dl.History.from_columns({**plain.columns, "past": [False, True, False]})
    assert plain.check("strict-serializable").ok is False
    for format_name, round_trip in {
        **ROUND_TRIPS,
        "twice": lambda it: ROUND_TRIPS["edn"](ROUND_TRIPS["jsonl"](it)),
    }.items():
        back = round_trip(history)
        assert back.check("strict-serializable").ok and back.check("serializable").ok, format_name
        assert back.select([1, 0]).check("strict-serializable").ok, format_name
        assert back.columns["past"].tolist() == [False, True, False], format_name
    assert "past" not in history.select([0, 2]).columns


def test_the_order_of_simultaneous_events_survives():
    raft = dl.Raft(3, manual=True)
    raft.campaign("n0").settle()
    raft.propose("n0", ("put", "x", 1))
    raft.settle()
    raft.isolate("n0").campaign("n1").settle()
    raft.propose("n1", ("put", "x", 2))
    raft.settle()
    assert raft.read("n0", mode="local", key="x").result == 1
    assert raft.history.check("linearizable").ok is False
    for format_name, round_trip in ROUND_TRIPS.items():
        assert round_trip(raft.history).check().ok is False, format_name


class Register:
    """A user-defined state machine that distinguishes ``get`` from ``read``."""

    def __init__(self):
        self.value = None

    def apply(self, command):
        kind, *rest = command
        if kind == "put":
            self.value = rest[-1]
            return None
        return self.value if kind == "get" else "no such command"


def test_state_machines_receive_the_original_names_of_kinds():
    rows = [("a", "put", "x", 1, None, "ok", 0, 0), ("b", "put", "x", 2, None, "ok", 0, 0)]
    good = dl.History.from_ops([*rows, ("a", "get", "x", None, 2, "ok", 0, 0)])
    bad = dl.History.from_ops([*rows, ("a", "get", "x", None, 1, "ok", 7, 8), ("a", "get", "x", None, 2, "ok", 9, 9)])
    worse = dl.History.from_ops([*rows, ("a", "read", "x", None, 1, "ok", 7, 8)])
    for format_name, round_trip in ROUND_TRIPS.items():
        assert round_trip(good).check(spec=Register).ok, format_name
        assert round_trip(bad).check(spec=Register).ok is False, format_name
        assert round_trip(worse).check(spec=Register).ok is False, format_name


STALE = [
    ("a", "write", "x", 1, None, "ok", BIG + 100, BIG + 300),
    ("b", "read", "x", None, None, "ok", BIG + 350, BIG + 400),
]


def test_epoch_nanoseconds_keep_their_precision():
    open_ = ("c", "write", "x", 2, None, "info", BIG + 500, None)
    history = dl.History.from_ops([*STALE, open_])
    assert history.check().ok is False
    assert (history[0].invoked, history[1].completed) == (BIG + 100, BIG + 400)
    assert np.isnan(history[2].completed)
    assert history.columns["latency"][:2].tolist() == [200, 50]
    for format_name, round_trip in ROUND_TRIPS.items():
        back = round_trip(history)
        assert back.check().ok is False, format_name
        assert back.to_edn().splitlines()[1].endswith(f":time {BIG + 300}, :distlab {{:client a, :key x}}}}"), (
            format_name
        )
        assert dl.History.from_edn(back.to_edn()).to_edn() == back.to_edn(), format_name


@pytest.mark.parametrize("frame", ["lists", "objects", "pandas", "polars", "dates"])
def test_large_integers_in_columns_with_missing_values(frame):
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


def test_rounded_integers_cause_an_error():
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
    with pytest.raises(dl.HistoryError, match="rounded"):
        dl.History.from_columns(frame)
    assert len(dl.History.from_columns(frame.assign(invoked=[BIG, BIG + 10_000]))) == 2


def test_big_integers_in_a_polars_frame():
    polars = pytest.importorskip("polars")
    big = 2**60
    rows = {"process": [0, 1, 2], "kind": ["write", "write", "read"], "key": ["x"] * 3, "argument": [big, big + 1, None],
            "result": [None, None, big], "invoked": [0, 2, 4], "completed": [1, 3, 5]}  # fmt: skip
    assert dl.History.from_columns(rows).check().ok is False
    assert dl.History.from_columns(polars.DataFrame(rows)).check().ok is False


def test_unknown_columns_are_named():
    with pytest.raises(dl.HistoryError, match="colour"):
        dl.History.from_columns(
            {"process": [0], "kind": ["read"], "invoked": [0], "completed": [1], "colour": [5]}
        ).check()


def test_concatenated_histories_are_ordered_by_time():
    log = "{:process 0 :type :invoke :f :write :value 1 :time 5} {:process 0 :type :ok :f :write :value 1 :time 5}"
    once = dl.History.from_edn(log + log.replace("process 0", "process 1")).columns
    twice = {name: [*once[name], *once[name]] for name in once}
    twice["process"] = ["a", "b", "c", "d"]
    assert len(dl.History.from_columns(twice)) == 4


def test_edn_output_is_readable_by_other_checkers():
    """The log needs no custom tags in ``clojure.edn``, and follows the conventions of Knossos and Elle."""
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
