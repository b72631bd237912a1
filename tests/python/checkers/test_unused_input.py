"""A reader of histories refuses a verdict that could depend on what it ignores or assumes."""

import json

import numpy as np
import pytest

import distlab as dl
from distlab.cli.check import main

COLUMNS = {"process": ["a", "b"], "kind": ["write", "read"], "key": ["x", "x"], "invoked": [0, 2], "completed": [1, 3]}
WRITE = {"process": "a", "kind": "write", "key": "x", "argument": 1, "invoked": 0, "completed": 1}
EVENTS = [
    {"process": 0, "type": "invoke", "f": "write", "value": 1, "time": 10},
    {"process": 0, "type": "ok", "f": "write", "value": 1, "time": 20},
    {"process": "nemesis", "type": "info", "f": "start"},
    {"process": 1, "type": "invoke", "f": "read", "value": None, "time": 30, "index": 3},
    {"process": 1, "type": "ok", "f": "read", "value": 1, "time": 40, "node": "n1"},
]
TABLE = "0\t:invoke\t:write\t1\n0\t:fail\t:write\t1\n1\t:invoke\t:read\tnil\n"


def readers(field, lines):
    """Return a reader of EDN and one of JSON, for the events without a field in some lines."""
    events = [{k: v for k, v in event.items() if k != field or n not in lines} for n, event in enumerate(EVENTS, 1)]
    text = "\n".join(map(json.dumps, events))
    edn = text.replace(":", "").replace("null", "nil")
    return lambda: dl.History.from_edn(edn), lambda: dl.History.from_jsonl(text)


@pytest.mark.parametrize(
    ("field", "lines", "problem"),
    [
        ("time", [2, 4], r"line 2, column 1: .*no :time.*\(2 in all"),
        ("value", [5], "line 5, column 1: .*no :value"),
        ("value", [1, 2], "line 2, column 1: .*no :value"),
    ],
)
def test_an_event_that_lacks_a_field_is_reported(field, lines, problem):
    for read in readers(field, lines):
        if field == "time":
            assert read().check().ok
            with pytest.raises(dl.HistoryError, match=problem):
                read().latency.mean()
        else:
            with pytest.raises(dl.HistoryError, match=problem):
                read().check()


@pytest.mark.parametrize(("field", "lines"), [("time", []), ("time", [1, 2, 4, 5]), ("value", [2]), ("value", [4, 5])])
def test_fields_that_a_log_may_omit_are_not_reported(field, lines):
    assert [len(read()) for read in readers(field, lines)] == [2, 2]


def test_a_skipped_line_that_may_be_an_event_is_reported(tmp_path, capsys):
    log = "INFO  starting\n" + "".join(f"INFO  jepsen.util - {line}\n" for line in TABLE.splitlines())
    assert dl.History.from_edn(log) == dl.History.from_edn(f"; a comment\n{TABLE}")
    cut_off = TABLE.replace("1\t:invoke\t:read\tnil", "1\tinv")
    for text, line in (f"{log}INFO  jepsen.util - 1\t:o", 5), (cut_off, 3), (f"2 invoke write 5\n{TABLE}", 1):
        with pytest.raises(dl.HistoryError, match=f"line {line}, column 1: this line is not an event"):
            dl.History.from_edn(text).check()
    (tmp_path / "history").write_text(text)
    assert main([str(tmp_path / "history"), "--no-report"]) == 254
    assert "line 1, column 1" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("columns", "problem"),
    [
        ({"res": [1, 1], "stat": [0, 1]}, "'res' or 'stat' may be"),
        ({"value": [1, 1], "argument": [2, None], "result": [None, 2]}, "value and argument differ"),
        ({"invoked_ns": [5, 6]}, "both or neither"),
        ({"process": ["a", None]}, "row 1 .*the process is missing"),
        ({"process": np.array([np.nan, 1])}, "row 0 .*the process is missing"),
        ({"argument": [1, 1]}, "no read has its value as result"),
        ({"result": [1, 1]}, "no write has its value as argument"),
        ({}, "no read has a value"),
    ],
)
def test_ignored_columns_and_cells_are_reported(columns, problem):
    with pytest.raises(dl.HistoryError, match=problem):
        dl.History.from_columns(COLUMNS | columns).check()


@pytest.mark.parametrize(
    "columns",
    [
        {"completed": [1, "soon"]},
        {"completed": [None, "soon"], "invoked": np.array([0, 2], "datetime64[s]")},
        {"invoked_ns": [5, None], "completed_ns": [6, 9]},
        {"invoked_ns": [5, "z"], "completed_ns": [6, 9]},
        {"past": [False, "false"]},
        {"question": [False, "no"]},
        {"stamp": [1, "a"]},
    ],
)
def test_an_unusable_cell_is_refused_with_its_row(columns):
    with pytest.raises(dl.HistoryError, match=f"row 1: {next(iter(columns))}"):
        dl.History.from_columns(COLUMNS | columns)


def test_an_empty_cell_does_not_exempt_a_read_from_real_time():
    assert "past" not in dl.History.from_columns(COLUMNS | {"past": [np.nan, np.nan]}).columns


def test_a_repeated_column_or_field_is_refused():
    pandas = pytest.importorskip("pandas")
    with pytest.raises(dl.HistoryError, match="key is repeated"):
        dl.History.from_columns(pandas.DataFrame(COLUMNS)[[*COLUMNS, "key"]])
    later = json.dumps(WRITE | {"process": "b"}).replace("}", ', "argument": 2}')
    with pytest.raises(dl.HistoryError, match=r"line 2.*'argument' twice"):
        dl.History.from_jsonl(f"{json.dumps(WRITE)}\n{later}\n")


@pytest.mark.parametrize(
    ("row", "problem"),
    [
        ({"kind": "read", "invoked": 0, "completed": 1}, "process is missing"),
        ({"process": "b", "kind": "read", "invoked": 0, "latency": 1}, "a latency, but no time"),
        (WRITE | {"process": "b", "value": 2}, "value and argument differ"),
    ],
)
def test_ignored_and_assumed_fields_of_a_row_are_reported(row, problem):
    with pytest.raises(dl.HistoryError, match=f"row 1 .*{problem}"):
        dl.History.from_ops([WRITE, row]).check()


def test_a_misspelled_array_of_transactions_is_reported():
    arrays = {"process": [0], "invoked": [0], "completed": [1], "starts": [0, 1], "function": [1], "key": [0]}
    with pytest.raises(dl.HistoryError, match="stauts"):
        dl.History.from_transactions(**{k: np.array(v) for k, v in (arrays | {"value": [1], "stauts": [1]}).items()})


def test_the_steps_of_a_table_are_not_ignored():
    with pytest.raises(dl.ParameterError, match=r"line 3.*order of their steps"):
        dl.validate("time | T1   | T2\nt2   | R(A) |\nt1   |      | W(A)")
