"""Recorded requests are read from arrays, tables and CSV files, and replayed as they were recorded."""

import csv
import gzip
import io
import random
from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

import distlab as dl
from support.tables import pa, pd, pl
from support.tiers import scaled

TIMES, KEYS, KINDS, CLIENTS = [0.0, 0.25, 1.5], ["a b", "é,1", "007"], ["update", "read", "read"], ["ann", "bob", "ann"]
COLUMNS = {"time": TIMES, "key": KEYS, "kind": KINDS, "client": CLIENTS}
TRACE = dl.RequestTrace(TIMES, KEYS, KINDS, CLIENTS)
TEXT = 'time,key,kind,client\n0,a b,update,ann\n0.25,"é,1",read,bob\n1.5,007,read,ann\n'
NOON = datetime(2024, 5, 1, 12)


def read(content, **options):
    return dl.RequestTrace.read(io.BytesIO(content.encode() if isinstance(content, str) else content), **options)


def replayed(cluster, **options):
    load = cluster.workload(**options)
    cluster.run_for("5s")
    return [(it.invoked, it.key, it.kind, it.process.partition("/")[0]) for it in load.history]


def test_every_source_gives_the_recorded_requests(tmp_path):
    (path := tmp_path / "requests.csv").write_text(TEXT, encoding="utf-8")
    rows, frame = list(zip(*COLUMNS.values(), strict=True)), pd.DataFrame(COLUMNS)
    sources = [TRACE, path, str(path), io.StringIO(TEXT), COLUMNS, rows[::-1], iter(rows), np.array(rows)]
    sources += [frame[::-1], pl.DataFrame(COLUMNS), pa.table(COLUMNS), frame.to_records(), frame.to_dict("records")]
    sources += [frame.set_index("time"), frame.drop(columns="time").set_index(pd.to_timedelta(TIMES, unit="s"))]
    sources += [gzip.open(io.BytesIO(gzip.compress(TEXT.encode())))]  # noqa: SIM115
    expected = [(1, "a b", "write", "ann"), (1.25, "é,1", "read", "bob"), (2.5, "007", "read", "ann")]
    for source in sources:
        assert replayed(dl.Dynamo(3), trace=source, start=1) == expected, source


@pytest.mark.parametrize(
    ("times", "options"),
    [
        (np.array([0, 250, 1500], np.uint16), {"unit": "ms"}),
        (["0", "250ms", " 1.5 s"], {}),
        (["0", "250", "1.5s"], {"unit": "ms"}),
        ([timedelta(seconds=it) for it in TIMES], {}),
        (pd.to_timedelta(TIMES, unit="s"), {}),
        ([1_714_564_800.1 + it for it in TIMES], {}),
        ([1_714_564_800_000_000_001 + int(it * 1e9) for it in TIMES], {"unit": "ns"}),
        ([NOON + timedelta(seconds=it) for it in TIMES], {}),
        (pd.Series([NOON.replace(tzinfo=UTC) + timedelta(seconds=it) for it in TIMES]), {}),
        (np.datetime64(NOON) + np.array([0, 250, 1500], "m8[ms]"), {}),
        (["2024-05-01T12:00:00Z", "2024-05-01 14:00:00.25+02:00", "2024-05-01 12:00:01.5 UTC"], {}),
        (["12:59:59", "12:59:59.25", "13:00:00.5"], {}),
        (["0 days 00:00:00", "0 days 00:00:00.250000", "0 days 00:00:01.500000"], {}),
        ([-1, -0.75, 0.5], {"origin": "first"}),
        ([60, 60.25, 61.5], {"origin": "1min"}),
        ([0, 2.5, 15], {"speed": 10}),
    ],
)
def test_every_form_of_time_is_read(times, options):
    assert dl.RequestTrace(times, **options).times.tolist() == TIMES


def test_numbers_keep_their_distance_from_the_origin_and_ties_keep_their_order():
    assert dl.RequestTrace([NOON], origin="2024-05-01 11:59").times.tolist() == [60]
    trace = dl.RequestTrace([3, 2] * 20, keys=np.arange(40))
    assert trace.times[0] == 2 and trace.keys == [str(it) for it in (*range(1, 40, 2), *range(0, 40, 2))]


@pytest.mark.parametrize(
    "content",
    [
        "\ufeff" + TEXT.replace("\n", "\r\n"),
        TEXT.replace("\n", "\r").rstrip(),
        TEXT.encode("utf-16"),
        "Requests by time\n# exported 2024-05-01\n\n" + TEXT.replace("ann\n", "ann\n\n,,,\n# a comment\n"),
        "# " + TEXT,
        'sep=;\n"Time (s)";KEY;Op;User ID\n0;a b;SET;ann\n0,25;é,1;GET;bob\n1,5;007;get;ann;\n',
        "size\tclientId\tmethod\tarrival_time_ms\tobject\n1\tann\tGET\t1500\t007\n\tbob\tHEAD\t250\té,1\n3\tann\tPUT\t0\ta b\n",
        't key op user\n0  "a b" w ann\n250ms é,1 r bob\n1.5s 007 r ann\n',
        'time , key , kind , client\n0 , a b , update , ann\n0.25, "é,1", read, bob\n1.5, 007, read, ann\n',
    ],
)
def test_every_form_of_file_gives_the_same_trace(content):
    assert read(content) == TRACE


def test_columns_are_chosen_by_name_or_position():
    assert read("0\n0.25\n1.5\n") == read("when\n0\n0.25\n1.5\n", time="when") == dl.RequestTrace(TIMES)
    assert read(TEXT.partition("\n")[2], time=0, key=1, kind=2, client=3) == read(TEXT, time=0) == TRACE
    assert read(TEXT.encode("cp1252"), encoding="cp1252", key=None) == TRACE.without("keys")
    assert read("t,user,op\n1,ann,DELETE", key="user", rename={"delete": "put"}) == dl.RequestTrace([1], ["ann"], ["w"])


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("", ", line 1: the file has no requests"),
        ("time,key\n", ", line 1: the file has a header, but no requests"),
        ("1,a\n2,b\n", ", line 1: the file has several columns and no header"),
        (
            'key,time\n"a\nb",1\n\nc,soon\n',
            r", line 5, column 2 \(time\): expected a number or a duration .* got 'soon'",
        ),
        ("time\n1\nnan\n", r", line 3, column 1 \(time\): expected a finite time"),
        ("time,key\n1,a\n#DIV/0!,b\n", ", line 3, column 1"),
        ("time\n45425.5\n45425.6\n", ', line 2, .* pass origin="first"'),
        ("time\n1\n-1\n", ", line 3, .* not before the origin"),
        ("time\n17145648000\n", ', line 2, .* pass unit="ms"'),
        ("time\n1\n1e30\n", ", line 3, .* at most 100 years"),
        ("time\n01/02/2024 12:00\n", ", line 2, .* 2024-02-01 or 2024-01-02"),
        ("time\n2024-05-01T12:00Z\n2024-05-01T12:01\n", ", line 3, .* with a time zone"),
        ("time\n23:59:59\n00:00:01\n", ", line 3, .* midnight"),
        ("time;key\n0,5;a\n1.234;b\n", ", line 3, .* decimal comma"),
        ("time,key\n1,a\n2,\n", r", line 3, column 2 \(key\): expected text"),
        ("time,key\n1,a\n2\n", ", line 3: expected 2 columns separated by ',', got 1"),
        ("time,key\n1,a\n2,5,b\n", ", line 3: expected 2 columns"),
        ('time,key\n1,"a\n2,b\n', ", line 2: this row is not valid CSV"),
        (b"time,key\n1,a\n2,\xe9\n", " is not UTF-8 text in line 3"),
    ],
)
def test_an_error_names_the_file_the_line_and_the_column(content, message, tmp_path):
    (path := tmp_path / "requests.csv").write_bytes(content.encode() if isinstance(content, str) else content)
    with pytest.raises(dl.TraceError, match=f"requests.csv{message}") as caught:
        dl.Raft(3).workload(trace=path)
    assert f" line {caught.value.line}" in message


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: read("when,key\n1,a\n"), "time: there is no column of arrival times; .* are 'when', 'key'"),
        (lambda: read("date,time\n2024-05-01,0.25\n"), "time: both 'date' and 'time'"),
        (lambda: read(TEXT, key="url"), "key: there is no column 'url'"),
        (lambda: read(TEXT, key=4), "key: expected the name of a column, or its position from 0 to 3"),
        (lambda: dl.RequestTrace([]), "times: expected from 1 to"),
        (lambda: dl.RequestTrace([1, None]), r"times\[1\]: "),
        (lambda: dl.RequestTrace(np.array(["2024", "NaT"], "M8[s]")), r"times\[1\]: "),
        (lambda: dl.RequestTrace([1, 2], keys=["a"]), "keys: expected 2 values"),
        (lambda: dl.RequestTrace([1, 2], keys=["a", ["b"]]), r"keys\[1\]: expected text"),
        (lambda: dl.RequestTrace([1], origin=NOON), 'origin: expected "first", or a number'),
        (lambda: dl.Raft(3).workload(trace=TRACE, rate=5), "rate: .* is not allowed, since the trace has the times"),
        (lambda: dl.Raft(3).workload(trace=TRACE, keys=5), "keys: .* is not allowed, since the trace has the keys"),
        (lambda: dl.Workload(["c"], trace=TRACE, reads=1), "reads: 1 is not allowed, since the trace has the kinds"),
        (lambda: dl.Raft(3).workload(trace="full"), "trace: there is no file 'full'"),
        (lambda: dl.Gfs().workload(trace=TRACE), r"trace: it has keys and kinds, .*without\('keys', 'kinds'\)"),
        (lambda: dl.Raft(3, machine="queue").workload(trace=TRACE), "trace.kinds: expected operations of a queue"),
        (lambda: dl.Spanner().workload(trace=[(1, "a", "read"), (2, "a", "scan")]), "trace.kinds: .*scan"),
        (lambda: dl.Dsm(2, variables={"x": ("P", 0)}).workload(trace=TRACE), "trace.keys: expected names of variables"),
    ],
)
def test_invalid_input_is_refused(make, message):
    with pytest.raises(dl.ParameterError, match=f"^{message}"):
        make()


@pytest.mark.thorough
def test_random_files_are_read_exactly_and_damaged_ones_are_read_or_refused():
    refused = 0
    for seed in range(scaled(150, 5_000)):
        rng, file = random.Random(seed), io.StringIO()
        words = ["x" + "".join(rng.choices('ab,;"\n\t #é|', k=3)) + "y" for _ in range(3)]
        rows = [(rng.randrange(10**6), rng.choice(words), rng.choice(["read", "update"])) for _ in range(5)]
        form = rng.choice([lambda ms: ms / 1000, lambda ms: f"{ms}ms", lambda ms: NOON + timedelta(milliseconds=ms)])
        quoting, ending = rng.choice([csv.QUOTE_ALL, csv.QUOTE_MINIMAL]), rng.choice(["\n", "\r\n"])
        writer = csv.writer(file, delimiter=rng.choice(",;\t|"), quoting=quoting, lineterminator=ending)
        writer.writerows([("time", "key", "op"), *((form(ms), *rest) for ms, *rest in rows)])
        trace, rows = read(file.getvalue(), origin="first"), sorted(rows, key=lambda it: it[0])
        found = list(zip(trace.times.tolist(), trace.keys, trace.kinds, strict=True))
        assert found == [((ms - rows[0][0]) / 1000, *rest) for ms, *rest in rows], seed

        damaged = bytearray(file.getvalue().encode())
        for _ in range(rng.randint(1, 4)):
            at, junk = (
                rng.randrange(len(damaged) + 1),
                [b"", b"e999", b"9" * 19, b"-", b"\0", b"\xff", *b'" , \n # : . \r'.split(b" ")],
            )
            damaged[at : at + rng.choice([0, 1, 12])] = rng.choice(junk)
        try:
            times = read(bytes(damaged)).times
        except dl.ParameterError:
            refused += 1
        else:
            assert times[0] >= 0 and (np.diff(times) >= 0).all(), seed
    assert 0 < refused < seed


@pytest.mark.slow
def test_a_million_rows_are_replayed_in_order(tmp_path):
    order = np.random.default_rng(1).permutation(1_000_000).tolist()
    (path := tmp_path / "large.csv").write_text("time_us,key\n" + "".join(f"{it},user{it % 999}\n" for it in order))
    found = replayed(dl.Dynamo(3), trace=path, limit=2_000)
    assert [it[:2] for it in found] == [(it / 1e6, f"user{it % 999}") for it in range(2_000)]


def test_what_is_not_recorded_is_generated():
    found = replayed(dl.Dynamo(3), clients=2, trace=range(4), keys=dl.Sequential(3), reads=1, until=3)
    assert found == [(0, "k0", "read", "c0"), (1, "k1", "read", "c1"), (2, "k2", "read", "c0")]


def test_recorded_clients_keep_their_names_or_share_the_given_ones():
    def clients(cluster, recorded, **options):
        return [it[3] for it in replayed(cluster, trace={"t": range(4), "user": recorded}, **options)]

    assert clients(dl.Dynamo(3), [7, 8, 9, 7]) == ["7", "8", "9", "7"]
    assert clients(dl.Dynamo(3), [7, 8, 9, 8], clients=2) == ["c0", "c1", "c0", "c1"]
    assert clients(dl.Dynamo(3), ["x", "c0", "y", "x"], clients=2) == ["c1", "c0", "c1", "c1"]
    assert clients(dl.Bank(3, every=0), ["n2", "n2", "n0", "n2"]) == ["n2", "n2", "n0", "n2"]


def test_state_machines_shared_memory_and_transactions_take_recorded_operations():
    raft = dl.Raft(3, machine="counter")
    load = raft.workload(trace={"t": [1, 2, 3], "op": ["add", "add", "read"]})
    assert raft.run(until=4) and load.history[2].result == 2

    dsm = dl.Dsm(2, variables={"x": ("P", 0), "y": ("P", 1)}, protocol="ivy")
    found = replayed(dsm, trace=[(1, "y", "write", "m1"), (2, "x", "read", "m1"), (3, "y", "read", "m0")])
    assert found == [(1, "y", "write", "m1"), (2, "x", "read", "m1"), (3, "y", "read", "m0")]

    bank = dl.Transactions(2)
    replayed(bank, trace=[(1, "ann", "transfer"), (2, "ann", "transfer"), (3, "bob", "transfer")])
    assert bank.values() == {"ann": -1, "bob": 1}


def test_a_history_can_be_replayed_on_another_system():
    original = replayed(raft := dl.Raft(3), rate=20, limit=20)
    assert replayed(dl.Dynamo(3), trace=dl.RequestTrace.from_columns(raft.history, client=None)) == original
