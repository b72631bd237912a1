"""Histories: import, export and the validation of their input."""

import json
import pickle
import warnings

import numpy as np
import pytest

import distlab as dl

ROWS = [
    {"process": "a", "kind": "write", "key": "x", "argument": 1, "invoked": 0.0, "completed": 2.0},
    {"process": "b", "kind": "read", "key": "x", "result": 1, "invoked": 1.0, "completed": 3.0},
    {"process": "a", "kind": "cas", "key": "x", "argument": [1, 2], "status": "info", "invoked": 4.0},
    {"process": "b", "kind": "write", "key": "y", "argument": 5, "status": "fail", "invoked": 4.0, "completed": 5.0},
]


def described(history):
    return [f"{history[i].process}: {history.describe(i)}" for i in range(len(history))]


WANTED = ["a: write(x, 1)", "b: read(x) -> 1", "a: cas(x, [1, 2]) unknown", "b: write(y, 5) failed"]


@pytest.mark.usefixtures("bare_verdicts")
def test_from_operations_in_every_form():
    assert described(dl.History.from_ops(ROWS)) == WANTED
    tuples = [("a", "write", "x", 1), ("b", "read", "x", None, 1, "ok", 1, 3)]
    assert described(dl.History.from_ops(tuples)) == WANTED[:2]
    operations = list(dl.History.from_ops(ROWS))
    assert isinstance(operations[0], dl.Operation)
    assert described(dl.History.from_ops(operations)) == WANTED
    assert dl.History.from_ops([]).check().ok


@pytest.mark.usefixtures("bare_verdicts")
def test_operations_without_times_are_sequential():
    history = dl.History.from_ops([("a", "write", "x", 1), ("b", "read", "x", None, 0)], initial=0)
    assert history.check("linearizable").ok is False
    assert history.check("sequential").ok is True


@pytest.mark.parametrize("frame", ["dict", "lists", "pandas", "polars"])
def test_from_columns_and_frames(frame):
    columns = {
        "process": np.array([0, 1, 0]),
        "kind": ["write", "read", "read"],
        "key": np.array([7, 7, 7]),
        "value": np.array([3, 3, 3]),
        "status": np.array([0, 0, 2]),
        "invoked": np.array([0.0, 1.0, 6.0]),
        "completed": np.array([2.0, 3.0, np.nan]),
    }
    match frame:
        case "lists":
            columns = {name: list(column) for name, column in columns.items()}
        case "pandas":
            columns = pytest.importorskip("pandas").DataFrame(columns)
        case "polars":
            columns = pytest.importorskip("polars").DataFrame(columns)
    history = dl.History.from_columns(columns)
    assert described(history) == ["0: write(7, 3)", "1: read(7) -> 3", "0: read(7) unknown"]
    assert history.check().ok


def test_transactions_in_flat_arrays():
    a = np.array
    history = dl.History.from_transactions(
        process=a([0, 1, 2]),
        status=a([0, 0, 2]),
        invoked=a([0, 1, 2]),
        completed=a([5, 6, 7]),
        starts=a([0, 2, 4, 5]),
        function=a([2, 1, 3, 0, 5]),
        key=a([1, 2, 1, 2, 2]),
        value=a([10, 20, 0, 20, 0]),
        list_starts=a([0, 1]),
        elements=a([10]),
    )
    assert described(history) == [
        "0: txn[append(1, 10) w(2, 20)]",
        "1: txn[r(1, [10]) r(2, 20)]",
        "2: txn[r(2, ?)] unknown",
    ]
    with pytest.raises(dl.HistoryError, match="starts"):
        dl.History.from_transactions(
            process=a([0]),
            invoked=a([0]),
            completed=a([1]),
            starts=a([0, 9]),
            function=a([0]),
            key=a([1]),
            value=a([1]),
        )


def test_transactions_as_operations():
    ops = [
        {"process": 0, "kind": "txn", "argument": [["w", "x", 1], ["r", "y", None]], "invoked": 0, "completed": 1},
        {
            "process": 1,
            "kind": "txn",
            "argument": [["r", "x", None]],
            "result": [["r", "x", 1]],
            "invoked": 0,
            "completed": 1,
        },
        {"process": 2, "kind": "txn", "argument": [["append", "z", 1], ["r", "z", [1]]], "invoked": 0, "completed": 1},
    ]
    history = dl.History.from_ops(ops)
    assert described(history) == ["0: txn[w(x, 1) r(y, null)]", "1: txn[r(x, 1)]", "2: txn[append(z, 1) r(z, [1])]"]


@pytest.mark.parametrize(
    "text",
    [
        "C1: W(x,1) R(x,nil)? | C2: cas(x,1,2) W(y,abc)!",
        "C1: [R(x,0) W(y,1)] [append(z,2) R(z)]? | C2: [W(x,7)]!",
        "C1: L(m) enqueue(q,1) dequeue(q)=1 U(m)",
    ],
)
def test_edn_jsonl_and_pickle_preserve_the_operations(text):
    history = dl.History.parse(text)
    words = [history.describe(i) for i in range(len(history))]
    by_jsonl = dl.History.from_jsonl(history.to_jsonl(), initial=0)
    by_pickle = pickle.loads(pickle.dumps(history))
    assert described(by_jsonl) == described(by_pickle) == described(history)
    by_edn = dl.History.from_edn(history.to_edn())
    assert sorted(by_edn.describe(i) for i in range(len(by_edn))) == sorted(words)
    assert by_pickle == history


def test_edn_preserves_real_time_order():
    history = dl.History.parse("a: W(x,1)@[0,2] W(x,2)@[2,2] | b: R(x,1)@[2,3] R(x,2)@[3,4]")
    back = dl.History.from_edn(history.to_edn())
    for model in ("linearizable", "sequential"):
        assert back.check(model).ok == history.check(model).ok


def test_files(tmp_path):
    history = dl.History.from_ops(ROWS)
    history.to_jsonl(tmp_path / "h.jsonl")
    history.to_edn(tmp_path / "h.edn")
    assert described(dl.History.from_jsonl(tmp_path / "h.jsonl")) == WANTED
    assert len(dl.History.from_edn(str(tmp_path / "h.edn"))) == 4


def test_events_as_porcupine_takes_them():
    events = [
        ("call", 0, "a", "write", "x", 1),
        ("call", 1, "b", "read", "x", None),
        ("return", 1, 1),
        ("call", 2, "c", "write", "x", 2),
        ("return", 0, None),
    ]
    history = dl.History.from_events(events)
    assert described(history) == ["a: write(x, 1)", "b: read(x) -> 1", "c: write(x, 2) unknown"]
    with pytest.raises(dl.HistoryError, match="event 1"):
        dl.History.from_events([("call", 0, "a", "write", "x", 1), ("return", 5, 1)])
    with pytest.raises(dl.HistoryError, match="event 0"):
        dl.History.from_events([("came", 0)])


@pytest.mark.parametrize(
    ("rows", "named"),
    [
        ([("a", "write", "x", 1, None, "ok", 0, 3), ("a", "read", "x", None, 1, "ok", 2, 4)], "operation 1"),
        ([("a", "write", "x", 1, None, "ok", 3, 1)], "before it is invoked"),
        ([("a", "write", "x", 1, None, "maybe", 0, 1)], "row 0: status"),
        ([("a", 7)], "row 0: kind"),
        (["nonsense"], "row 0"),
        ([{"kind": "read", "colour": "blue"}], "colour"),
        ([("a", "write", "x", 1, None, "ok", "soon", 1)], "row 0: invoked"),
        ([("a", "txn", None, [["jump", "x", 1]], None, "ok", 0, 1)], "row 0: transaction"),
        ([("a", "read", "x", None, None, "ok", float("inf"), 1)], "row 0: invoked"),
    ],
)
def test_invalid_rows_are_named(rows, named):
    with pytest.raises(dl.HistoryError) as caught:
        dl.History.from_ops(rows)
    assert named in str(caught.value)
    assert isinstance(caught.value, ValueError)


@pytest.mark.parametrize(
    ("read", "text", "named"),
    [
        (dl.History.parse, "C1: W(x,1)\nC2: frob", "line 2, column 5"),
        (dl.History.from_edn, "{:process 0 :type :ok\n :f [", "line 2, column 5"),
        (dl.History.from_edn, "[1 2]", "line 1, column 2"),
        (dl.History.from_jsonl, '{"kind": "read"}\n{"kind": read}', "line 2, column 10"),
        (dl.History.from_jsonl, '{"kind": 3}', "line 1: kind"),
    ],
)
def test_syntax_errors_name_line_and_column(read, text, named):
    with pytest.raises(dl.HistoryError) as caught:
        read(text)
    assert named in str(caught.value)


def test_invalid_columns_are_refused():
    fine = {"process": [0], "kind": ["read"], "invoked": [0], "completed": [1]}
    assert len(dl.History.from_columns(fine)) == 1
    for wrong in ({"kind": ["read", "read"]}, {"status": ["perhaps"]}, {"invoked": ["a"]}, {"key": [1, 2]}):
        with pytest.raises(dl.HistoryError):
            dl.History.from_columns(fine | wrong)
    with pytest.raises(dl.HistoryError, match="no column invoked"):
        dl.History.from_columns({"process": [0], "kind": ["read"], "completed": [1]})


def test_select_returns_a_sub_history():
    history = dl.History.from_ops(ROWS)
    assert described(history.select([1, 0])) == [WANTED[1], WANTED[0]]
    with pytest.raises(dl.HistoryError, match="rows"):
        history.select([9])
    with pytest.raises(dl.HistoryError, match="row"):
        history.describe(9)


def test_rows_are_chosen_by_number_or_by_a_mask():
    history = dl.History.from_ops(ROWS)
    fine = history.columns["status"] == 0
    for mask in (fine, fine.tolist()):
        assert described(history.select(mask)) == WANTED[:2]
    assert described(history.select(np.array([3, 0]))) == [WANTED[3], WANTED[0]]
    for wrong in ([-1], [0, 0], [True], [0.5], [4], "ab", 5):
        with pytest.raises((dl.HistoryError, dl.ParameterTypeError), match="^rows: expected"):
            history.select(wrong)
    with pytest.raises(dl.HistoryError, match="^row: expected rows from 0 to 3, "):
        history.describe(-1)
    with pytest.raises(dl.ParameterTypeError, match=r"^index: .* select\(rows\)"):
        history[0:1]


class Largest:
    """A register that keeps the largest number."""

    def initial(self):
        return 0

    def step(self, state, op):
        return (True, max(state, op.argument)) if op.kind == "write" else (op.result == state, state)


def test_sub_histories_keep_the_original_values():
    values = [9.5, 2**70, (1, 2), {"a": 1}, "9.5"]
    history = dl.History.from_ops([("a", "write", "x", value) for value in values])
    part = history.select([4, 3, 2, 1, 0])
    assert [op.argument for op in part] == values[::-1]
    history = dl.History.from_ops([("a", "write", "x", 9.5), ("a", "write", "x", 3), ("b", "read", "x", None, 3)])
    assert history.select(range(2)).check(spec=Largest()).ok
    verdict = history.check(spec=Largest())
    assert verdict.counterexample[0].argument == 9.5 and verdict.counterexample.check(spec=Largest()).ok is False


def test_numpy_values_survive_json():
    a = np.array
    columns = {
        "process": a([1]),
        "kind": ["write"],
        "key": a([7]),
        "argument": a([3]),
        "invoked": [0],
        "completed": [1],
    }
    history = dl.History.from_columns(columns)
    assert dl.History.from_jsonl(history.to_jsonl()) == history


@pytest.mark.parametrize("status", [True, False, np.True_])
def test_booleans_are_refused_as_status(status):
    """As a number, True would be the code for ``fail``."""
    row = {"process": "a", "kind": "read", "key": "x", "result": 1, "status": status, "invoked": 0, "completed": 1}
    columns = {name: [value, 0] if name == "status" else [value] * 2 for name, value in row.items()}
    as_json = f'{{"kind": "read", "status": {str(bool(status)).lower()}, "invoked": 0, "completed": 1}}'
    for read, given in (
        (dl.History.from_ops, [row]),
        (dl.History.from_columns, columns),
        (dl.History.from_columns, {**columns, "status": np.array([status, status])}),
        (dl.History.from_jsonl, as_json),
        (dl.History.from_jsonl, as_json.replace("true", "1") + "\n" + as_json),
    ):
        with pytest.raises(dl.HistoryError, match="status: expected ok or fail or info, got .*(True|False)"):
            read(given)


def test_a_failed_operation_needs_no_completion_time():
    rows = [("a", "write", "x", 1, None, "fail", 0, None), ("b", "read", "x", None, 1, "ok", 5, 6)]
    names = ("process", "kind", "key", "argument", "result", "status", "invoked", "completed")
    history = dl.History.from_ops(rows)
    by_columns = dl.History.from_columns({name: [row[i] for row in rows] for i, name in enumerate(names)})
    for it in (history, by_columns, dl.History.from_jsonl(history.to_jsonl()), dl.History.from_edn(history.to_edn())):
        assert (it[0].status, it.check().anomaly) == ("fail", "aborted read")
    again = dl.History.from_ops([*rows, ("a", "write", "x", 2, None, "ok", 7, 8)])
    assert again.counts() == {"ok": 2, "fail": 1, "info": 0}


@pytest.mark.parametrize(
    ("spec", "kinds", "value", "wrong"),
    [
        ("register", ["write", "get"], [1, 1], 2),
        ("cas-register", ["write", "cas", "read"], [1, [1, 2], 2], 1),
        ("counter", ["increment", "increment", "read"], [1, 1, 2], 3),
        ("queue", ["enqueue", "enqueue", "dequeue"], [1, 2, 1], 2),
        ("stack", ["push", "push", "pop"], [1, 2, 2], 1),
        ("list", ["append", "append", "read"], [1, 2, [1, 2]], [2, 1]),
    ],
)
def test_the_value_field_is_the_argument_or_the_result(spec, kinds, value, wrong):
    for last, ok in ((value[-1], True), (wrong, False)):
        rows = [{"kind": kind, "key": "x", "value": it} for kind, it in zip(kinds, [*value[:-1], last], strict=True)]
        times = {"invoked": range(0, 2 * len(rows), 2), "completed": range(1, 2 * len(rows), 2)}
        columns = {name: [row[name] for row in rows] for name in rows[0]} | {"process": [0] * len(rows)} | times
        for history in (dl.History.from_ops(rows), dl.History.from_columns(columns)):
            assert history.check(spec=spec).ok is ok


def test_the_value_field_is_refused_for_a_swap():
    row = {"process": "a", "kind": "swap", "key": "x", "value": 2, "invoked": 0, "completed": 1}
    for read, given in ((dl.History.from_ops, [row]), (dl.History.from_columns, {name: [row[name]] for name in row})):
        with pytest.raises(dl.HistoryError, match="row 0: value: expected argument and result"):
            read(given)


def test_missing_times_among_given_ones_are_refused():
    late = ("a", "write", "x", 1, None, "ok", 1000, 1001)
    with pytest.raises(dl.HistoryError, match="row 1: invoked: expected a time"):
        dl.History.from_ops([late, {"process": "b", "kind": "read", "key": "x", "result": 1}])
    with pytest.raises(dl.HistoryError, match="row 0: invoked: expected a time"):
        dl.History.from_ops([{"process": "b", "kind": "read", "completed": 5}])


def test_initial_values_by_key():
    """All registers must have the same initial value, but bank accounts need not."""
    edn = "{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 5}"
    for read, given in (
        (dl.History.parse, "R(x,5)"),
        (dl.History.from_ops, [("a", "read", "x", None, 5)]),
        (dl.History.from_edn, edn),
        (
            dl.History.from_jsonl,
            '{"process": 0, "type": "invoke", "f": "read"}{"process": 0, "type": "ok", "value": 5}',
        ),
    ):
        with pytest.raises(dl.ParameterError, match="^initial: expected the same initial value"):
            read(given, initial={"x": 5, "y": 6}).check()
        history = read(given, initial={"x": 5, "y": 5})
        for it in (history, history.select([0]), *(round_trip(history) for round_trip in (by_json, by_edn))):
            assert it.check().ok
    accounts = dl.History.from_ops([("a", "withdraw", "ann", 5, True)], initial={"ann": 5, "bob": 0})
    assert accounts.check().ok and by_json(accounts).check().ok and by_edn(accounts).check().ok


def by_json(history):
    return dl.History.from_jsonl(history.to_jsonl())


def by_edn(history):
    return dl.History.from_edn(history.to_edn())


NUMBERS = [1.5, -0.25, 2**70, -(2**63) - 1, 1e300, "1.5", "1180591620717411303424", [1.5, "1.5"]]


@pytest.mark.parametrize("number", NUMBERS, ids=str)
def test_numbers_of_all_sizes_differ_from_strings(number):
    history = dl.History.from_ops([("a", "write", "x", number), ("a", "read", "x", None, number)])
    for it in (history, by_json(history), by_edn(history), history.select([0, 1])):
        assert it[0].argument == number and it.check().ok
    for other in NUMBERS:
        mixed = dl.History.from_ops([("a", "write", "x", number), ("a", "read", "x", None, other)])
        assert mixed.check().ok is (other == number)
    reason = dl.History.from_ops([("a", "read", "x", None, number)]).check().reason
    assert reason.isprintable() and "x" in reason


def test_numbers_in_text():
    history = dl.History.parse("C1: W(x,9.5) W(x,2) | C2: R(x,9.5)@[9,10]")
    assert history[0].argument == 9.5 and history.check(spec=Largest()).ok
    assert dl.History.parse("W(x,1.2.3) W(x,-7)")[0].argument == "1.2.3"


@pytest.mark.parametrize("key", [("t", 5), [1, [2]], 1.5, 2**70])
def test_keys_of_any_kind_survive_edn(key):
    rows = [
        ("a", "write", key, 1),
        ("a", "cas", key, [1, 2], True),
        ("a", "increment", key, 3),
        ("a", "read", key, None, 5),
    ]
    history = dl.History.from_ops(rows)
    back = by_edn(history)
    assert described(back) == described(history) and back.check().ok


def test_counters_beyond_64_bits():
    most = 2**63 - 1
    rows = [("a", "write", "x", most), ("a", "increment", "x", 1), ("a", "read", "x", None, 2**63)]
    assert dl.History.from_ops(rows).check().ok
    rows = [("a", "add", "x", 3 * 2**62), ("a", "decrement", "x", 2**63), ("a", "read", "x", None, 2**62)]
    assert dl.History.from_ops(rows).check(spec="counter").ok


FLAT = {"process": 2, "invoked": 2, "completed": 2, "starts": 3, "function": 3, "key": 3, "value": 3}


@pytest.mark.parametrize("name", [*FLAT, "status"])
def test_flat_arrays_of_uneven_length_are_named(name):
    fine = {name: np.arange(length) for name, length in FLAT.items()} | {"function": np.ones(3, dtype=int)}
    fine |= {"completed": np.array([5, 6]), "starts": np.array([0, 1, 3]), "status": np.zeros(2, dtype=int)}
    assert len(dl.History.from_transactions(**fine)) == 2
    with pytest.raises(
        dl.HistoryError, match=name if name not in ("invoked", "completed", "function") else "expected|equally"
    ):
        dl.History.from_transactions(**{**fine, name: fine[name][:-1]})
    if name != "status":
        with pytest.raises(dl.HistoryError, match=name):
            dl.History.from_transactions(**{key: it for key, it in fine.items() if key != name})


def test_a_transaction_is_a_list_of_accesses():
    with pytest.raises(dl.HistoryError, match="row 0: transaction: expected a list of accesses, got 5"):
        dl.History.from_ops([("a", "txn", None, 5)])


def test_a_cluster_records_its_history():
    raft = dl.Raft(3, seed=1)
    raft.run_until(raft.client("alice").put("x", 1))
    raft.run_until(raft.client("bob").get("x"))
    history = raft.history
    assert described(history) == ["alice: write(x, 1)", "bob: read(x) -> 1"]
    assert described(pickle.loads(pickle.dumps(history))) == described(history)
    assert "2 operations" in history._repr_html_()


@pytest.mark.parametrize("make", [lambda: dl.Transactions(2, seed=1), lambda: dl.Spanner(seed=1)])
def test_transactions_come_back_from_json_as_they_were(make):
    cluster = make()
    cluster.workload(clients=2, rate=50, until="1s")
    history = cluster.run_for("3s").history
    text = history.to_jsonl()
    for source in (text, "[" + ",".join(text.splitlines()) + "]"):
        again = dl.History.from_jsonl(source)
        assert again == history
        assert list(again) == list(history)


@pytest.mark.parametrize("form", ["ops", "jsonl", "columns"])
def test_a_result_without_a_completion_time_is_reported(form):
    def read(result):
        op = {"process": "b", "kind": "read", "key": "x", "result": result, "invoked": 2, "completed": None}
        if form == "columns":
            return dl.History.from_columns({name: [value] for name, value in op.items()})
        return dl.History.from_ops([op]) if form == "ops" else dl.History.from_jsonl(json.dumps(op) + "\n")

    with pytest.raises(dl.HistoryError, match=r"row 0 \(1 in all\): there is a result"):
        read(7).check()
    with warnings.catch_warnings(action="error"):
        assert read(None)[0].status == "info"
