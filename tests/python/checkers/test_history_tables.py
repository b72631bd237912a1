"""Histories are read from CSV and data frames with the meaning of their cells, or their checks are refused."""

import gzip
import io
import pickle

import numpy as np
import pandas as pd
import polars as pl
import pytest

import distlab as dl
from distlab.cli.check import main

HEAD = "process,kind,key,argument,result,invoked,completed\n"
FRESH = HEAD + "ann,write,x,1,ok,0,1\nbob,read,x,,1,2,3\nann,write,x,2,ok,4,5\nbob,read,x,,2,6,7\n"
STALE = FRESH.replace(",2,6,7", ",1,6,7")


def by_pandas(text, **options):
    return dl.History.from_columns(pd.read_csv(io.StringIO(text), **options))


READERS = {
    "csv": dl.History.from_csv,
    "pandas": by_pandas,
    "pandas as text": lambda text: by_pandas(text, dtype=str),
    "polars": lambda text: dl.History.from_columns(pl.read_csv(io.StringIO(text))),
}
ROUND_TRIPS = {
    "jsonl": lambda history: dl.History.from_jsonl(history.to_jsonl()),
    "edn": lambda history: dl.History.from_edn(history.to_edn()),
    "to_pandas": lambda history: dl.History.from_columns(history.to_pandas()),
    "DataFrame": lambda history: dl.History.from_columns(pd.DataFrame(history), history.initial),
    "polars": lambda history: dl.History.from_columns(pl.DataFrame(history)),
    "polars, csv": lambda history: dl.History.from_csv(pl.DataFrame(history).write_csv()),
    "polars, csv, pandas": lambda history: by_pandas(pl.DataFrame(history).write_csv()),
    "pandas, csv": lambda history: dl.History.from_csv(history.to_pandas().to_csv()),
    "pandas, csv, pandas": lambda history: by_pandas(history.to_pandas().to_csv()),
    "columns, csv": lambda history: dl.History.from_csv(pd.DataFrame(history.columns).to_csv()),
}


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("change", [str, str.upper, str.title])
def test_headings_and_kinds_may_be_in_any_case(reader, change):
    assert [READERS[reader](change(text)).check().ok for text in (FRESH, STALE)] == [True, False]


@pytest.mark.parametrize(
    "change",
    [
        lambda text: text.replace(",", ";").replace(";6;7", ";5,5;7"),
        lambda text: text.replace(",", "\t").replace("\n", "\r\n"),
        lambda text: "Run 7\n\n" + text.replace(",", " , ").rstrip(),
        lambda text: text.replace("ann,write,x,2", HEAD + "ann,write,x,2"),
        lambda text: text.replace(",7\n", ',"1,250.75"\n').replace("x,2,", "x,2E+00,"),
        lambda text: gzip.compress(text.encode("utf-16")),
    ],
)
def test_files_of_other_programs_are_read(change):
    assert [dl.History.from_csv(change(text)).check().ok for text in (FRESH, STALE)] == [True, False]


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("form", ["2025-05-01 12:00:0{}", "2025-05-01T12:00:00.00000000{}Z", "170000000000000000{}"])
def test_times_may_be_dates_or_nanoseconds(reader, form):
    text = HEAD + "a,write,x,1,,{},{}\nb,read,x,,,{},{}\n"
    for times, is_ok in ((0, 1, 2, 3), False), ((0, 2, 1, 3), True):
        history = READERS[reader](
            text.format(*map(form.format, times)) + f"b,read,x,,1,{form.format(8)},{form.format(9)}"
        )
        assert history.check().ok is is_ok


@pytest.mark.parametrize("route", ROUND_TRIPS)
@pytest.mark.parametrize(
    ("text", "is_ok"),
    [
        ("A: R(x)0 W(x)1 R(x)1", True),
        ("A: W(x)1 W(x)a W(x)2 R(x)2", True),
        ("A: W(x)1 W(x)a R(x)1", False),
        ("A: W(x)1.5 R(x)1.5 W(x)true R(x)true", True),
        ("A: W(x)1 cas(x,1,2)=true cas(x,1,3)=false R(x)2", True),
        ("A: add(s,a) add(s,1) contains(s,1)=true contains(s,2)=false", True),
        ("A: append(l,1) append(l,2) read(l)=[1,2]", True),
        ("A: [W(x,1) W(y,a)] [R(x,1) R(y,a)]", True),
    ],
)
def test_verdicts_survive_exports(route, text, is_ok):
    history = dl.History.parse(text, None if "R(x)0" in text else "unset", times="lockstep")
    if "add" in text or "append" in text:
        history.initial = None
    model = "serializable" if "[W" in text else "linearizable"
    assert history.check(model).ok is is_ok
    assert ROUND_TRIPS[route](history).check(model).ok is is_ok


@pytest.mark.parametrize("route", ["jsonl", "edn", "to_pandas", "polars"])
@pytest.mark.parametrize("values", [["1", "2"], ["1", "a"], ["007", "7"], ["1", 1], ["1", [1]], [2**60, 2**60 + 1]])
def test_typed_exports_keep_each_value(route, values):
    rows = [row for value in values for row in (("a", "write", "x", value), ("a", "read", "x", None, value))]
    back = ROUND_TRIPS[route](dl.History.from_ops(rows[:-1]))
    assert [back[0].argument, back[2].argument, back[1].result] == [*values, values[0]]


@pytest.mark.parametrize("route", sorted(ROUND_TRIPS.keys() - {"DataFrame"}))
def test_exports_keep_the_order_of_simultaneous_events(route):
    columns = {"process": ["a", "b"], "kind": ["write", "read"], "value": [1, None], "invoked": [0, 0]}
    history = dl.History.from_columns(
        columns | {"completed": [0, 0], "invoked_index": [0, 2], "completed_index": [1, 3]}
    )
    assert ROUND_TRIPS[route](history).check().ok is False


def test_appended_digits_stay_text():
    assert dl.History.from_csv(HEAD + "a,append,x,1,,0,1\na,append,x,2,,2,3\na,get,x,,12,4,5", "").check().ok


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("argument,result", "input,output", "'input' or 'output' may be the argument or result"),
        ("key", "register", "'register' may be the key"),
        (",ok,4", ",timeout,4", "'timeout' of a write may mean that it failed"),
        ("argument", "Value", None),
        ("bob,read,x,,1,2", ",read,x,,1,2", "process is missing"),
    ],
)
def test_a_doubtful_column_stops_checks_but_not_latencies(reader, old, new, problem):
    history = pickle.loads(pickle.dumps(READERS[reader](STALE.replace(old, new))))
    assert history.latency.values.tolist() == [1, 1, 1, 1]
    if problem is None:
        assert history.check().ok is False
        return
    for check in history.check, history.classify, history.staleness, history.select([0, 1]).check:
        with pytest.raises(dl.HistoryError, match=problem):
            check()


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("x,1,ok", "x,01,ok", "'01' and 1 are equal as numbers"),
        (",2,3\n", ",2\n", "line 3: expected 7 cells"),
        ("bob,read,x,,1", 'bob,read,"x,,1', "line 3: .*stray quote"),
        ("invoked", "start", "No line has process, kind, invoked, completed"),
        (",7\n", ',"1,250"\n', "1,250 is 1.250 or 1250"),
        ("key", "Result", "result is repeated"),
    ],
)
def test_a_damaged_file_is_refused(old, new, problem):
    with pytest.raises(dl.HistoryError, match=problem):
        dl.History.from_csv(FRESH.replace(old, new))


def test_names_in_two_cases_stop_a_check_unless_both_keys_are_written():
    for old, new in ("bob,read,x,,1,6", "Bob,read,x,,1,6"), ("bob,read,x,,1,6", "bob,read,X,,,6"):
        with pytest.raises(dl.HistoryError, match="or two"):
            dl.History.from_csv(STALE.replace(old, new)).check()
    assert dl.History.from_csv(STALE.replace("x,2", "X,2")).check().ok


def test_the_command_reads_csv_and_ignores_a_column_on_request(tmp_path, capsys):
    def status(text, *flags):
        (tmp_path / "history").write_text(text)
        return main([str(tmp_path / "history"), "--no-report", *flags])

    assert [status(text) for text in (FRESH, STALE, FRESH.replace(",", "\t"))] == [0, 1, 0]
    with_node = FRESH.replace("\n", ",n1\n").replace("completed,n1", "completed,Node")
    assert status(with_node) == 254
    assert "'Node' may be the status" in capsys.readouterr().err
    assert status(with_node, "--ignore", "node") == 0
    assert status(with_node, "--ignore", "result") == 254


@pytest.mark.parametrize("text", ["P1: W(X)1 | P2: R(x)0", "P1: W(x)1 | p1: R(x)0", "[W(X,1)] | [R(x,0)]"])
def test_typed_names_that_differ_in_case_are_refused(text):
    with pytest.raises(dl.HistoryError, match="or two. Write them alike"):
        dl.History.parse(text)
    assert len(dl.History.parse("P1: L(X) W(x)1 U(X)")) == 3


def test_operations_without_times_have_no_latencies():
    for history in dl.History.parse("A: W(x)1"), dl.History.from_ops([("a", "write", "x", 1)]):
        with pytest.raises(dl.HistoryError, match="without times"):
            _ = history.latency


@pytest.mark.parametrize("way", [way for way in ROUND_TRIPS if way != "DataFrame"])  # which lists the operations
def test_no_export_gives_a_verdict_to_a_history_with_two_readings(way):
    history = dl.History.from_csv(STALE.replace(HEAD, HEAD.replace("result", "returned")))
    with pytest.raises(dl.HistoryError, match="'returned' may be the result"):
        ROUND_TRIPS[way](history).check()


@pytest.mark.parametrize("word", ["NA", "none", "n/a"])
def test_a_written_word_for_no_value_may_be_text(word):
    text = HEAD + f"bob,read,x,,{word},0,1\nann,write,x,{word},ok,2,3\nann,write,x,1,ok,4,5\n"
    with pytest.raises(dl.HistoryError, match=f"row 1 .*'{word}' may be that text"):
        dl.History.from_csv(text).check()
    assert not dl.History.from_csv(text.replace(word, f'"""{word}"""')).check().ok
    assert dl.History.from_csv(text.replace(word, "null")).check().ok
    assert dl.History.from_csv(FRESH.replace(",,", f",{word},")).check().ok


@pytest.mark.parametrize("digits", [6, 10])
def test_the_dates_of_a_spreadsheet_give_a_verdict_but_no_latencies(digits):
    rows = [row.split(",") for row in STALE.splitlines()[1:]]
    serial = [[*row[:5], *(f"{45_778.5 + int(time) / 86_400:.{digits}f}" for time in row[5:])] for row in rows]
    history = dl.History.from_csv(HEAD + "\n".join(map(",".join, serial)))
    assert history.check().ok is False
    with pytest.raises(dl.HistoryError, match="if it is a spreadsheet's date"):
        history.latency.mean()


def test_the_readings_of_a_monotonic_clock_are_no_dates():
    times = 45_778.123456789 + 1.23457e-5 * np.arange(8)
    history = dl.History.from_ops([("p", "write", "x", 1, None, "ok", *pair) for pair in times.reshape(4, 2)])
    assert history.latency.max() == pytest.approx(1.23457e-5)


def test_a_date_with_the_year_last_is_refused_with_both_readings():
    with pytest.raises(dl.HistoryError, match="2025-05-01 or 2025-01-05"):
        dl.History.from_csv(HEAD + "ann,write,x,1,ok,01/05/2025 12:00:00,01/05/2025 12:00:01")
    with pytest.raises(dl.ParameterError, match="year first, such as 2025-05-13, got"):
        dl.RequestTrace.read(io.StringIO("time,key\n13.05.2025 12:00:00,a\n"))
