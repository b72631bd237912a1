"""Tests of the Arrow export of histories, traces and latencies, with polars, pyarrow, pandas, duckdb and nanoarrow."""

import gc
import json
import subprocess
import sys
import threading

import numpy as np
import pytest

import distlab as dl
from distlab.arrow import Coded, stream
from support.system import peak_memory_kb

pl = pytest.importorskip("polars")
pa = pytest.importorskip("pyarrow")


class Table:
    """Columns that implement the Arrow C stream interface."""

    def __init__(self, rows, **columns):
        self.rows, self.columns = rows, columns

    def __arrow_c_stream__(self, requested_schema=None):
        return stream(self.columns, self.rows, requested_schema)


def cluster():
    raft = dl.Raft(3, seed=7, trace="full", network=dl.Network(loss=0.05))
    raft.workload(clients=2, rate=200, until="0.6s")
    return raft.run(until="0.6s")


RAFT = cluster()
MIXED = dl.History.from_ops(
    [
        {"process": "a", "kind": "write", "key": "x", "argument": 2**60 + 1, "invoked": 0.0, "completed": 1.0},
        {
            "process": "b",
            "kind": "cas",
            "key": "x",
            "argument": [1, "é"],
            "result": False,
            "invoked": 1.0,
            "completed": 2.0,
        },
        {"process": "ü", "kind": "write", "key": "x", "argument": "1", "invoked": 1.0},
    ]
)


def rows_of(history):
    """Yield the operations as the rows that their table should have."""
    order = [name for name in ("invoked_index", "completed_index") if name in history.columns]
    for number, op in enumerate(history):
        row = op._asdict() | {"latency": op.completed - op.invoked}
        row |= {name: history.columns[name][number] for name in order}
        yield {name: None if isinstance(it, float) and np.isnan(it) else it for name, it in row.items()}


def test_a_history_is_a_table():
    assert pa.table(RAFT.history).to_pylist() == pl.DataFrame(RAFT.history).to_dicts() == list(rows_of(RAFT.history))
    found = pl.DataFrame(MIXED)
    assert found["argument"].to_list() == [str(2**60 + 1), '[1, "é"]', '"1"'] and found["result"].to_list() == [
        None,
        False,
        None,
    ]
    assert found["status"].to_list() == ["ok", "ok", "info"] and found["latency"].to_list() == [1.0, 1.0, None]
    assert found["process"].to_list() == ["a", "b", "ü"]


def test_a_trace_is_a_table_with_words_for_codes():
    assert pa.table(RAFT.trace).to_pylist() == pl.DataFrame(RAFT.trace).to_dicts() == RAFT.trace.rows()


def test_a_latency_is_a_table_of_one_column():
    latency = dl.Latency(np.array([0.5, np.nan]))
    assert pa.table(latency).to_pylist() == [{"latency": 0.5}, {"latency": None}]
    assert pl.DataFrame(latency).shape == (2, 1)


@pytest.mark.parametrize("it", [dl.History.from_ops([]), dl.Trace(cluster().trace.columns), dl.Latency(np.array([]))])
def test_there_may_be_no_rows(it):
    if isinstance(it, dl.Trace):
        it = dl.Trace(
            {name: column[:0] if isinstance(column, np.ndarray) else column for name, column in it.columns.items()}
        )
    assert pa.table(it).num_rows == 0 == pl.DataFrame(it).height


def test_pandas_reads_the_stream():
    pandas = pytest.importorskip("pandas")
    if hasattr(pandas.DataFrame, "from_arrow"):
        assert pandas.DataFrame.from_arrow(MIXED)["kind"].tolist() == ["write", "cas", "write"]
    assert pandas.DataFrame(MIXED)["kind"].tolist() == ["write", "cas", "write"]
    assert pandas.DataFrame(RAFT.trace)["kind"].tolist() == [row["kind"] for row in RAFT.trace]


def test_duckdb_reads_the_stream():
    duckdb = pytest.importorskip("duckdb")
    history, trace = RAFT.history, RAFT.trace
    answered = duckdb.sql("select count(*), count(latency) from history").fetchall()
    assert answered == [(len(history), int(np.isfinite(history.latency).sum()))]
    assert duckdb.sql("select count(*) from trace where kind = 'deliver'").fetchall() == [(len(trace.rows("deliver")),)]


def test_nanoarrow_reads_the_stream():
    nanoarrow = pytest.importorskip("nanoarrow")
    assert nanoarrow.Array(MIXED).to_pylist() == pa.table(MIXED).to_pylist()
    assert nanoarrow.ArrayStream(RAFT.trace).read_all().to_pylist() == RAFT.trace.rows()


VALUES = {
    **{f"{name}": np.array([0, 1, 100], name) for name in ("int8", "uint8", "int16", "uint16", "int32", "uint32")},
    "int64": np.array([2**53 + 1, -(2**63), 2**63 - 1]),
    "uint64": np.array([0, 1, 2**64 - 1], np.uint64),
    "float32": np.array([0.5, 1, np.inf], np.float32),
    "float64": np.array([0.1, 1, -np.inf]),
    "bool": np.array([True, False, True]),
    "text": np.array(["a", "", "日本"]),
    "objects": np.array([1, None, 3], object),
    "masked": np.ma.array([1, 2, 3], mask=[0, 1, 0]),
    "big end first": np.array([1, 2, 3], ">i4"),
    "every other": np.arange(6)[::2],
    "backwards": np.arange(3.0)[::-1],
    "exact": [2**53 + 1, None, 0],
    "unsigned": [2**64 - 1, None, 0],
    "floats": [0.5, None, 1],
    "nothing": None,
    "only none": [None] * 3,
    "words": Coded(np.array([1, 0, 9], np.uint8), ["a b", "ß"]),
}


def test_every_column_type_round_trips():
    found = pa.table(Table(3, **VALUES)).to_pydict()
    for name, given in VALUES.items():
        wanted = ["ß", "a b", None] if name == "words" else [None] * 3 if given is None else list(given)
        wanted = given.tolist() if isinstance(given, np.ndarray) else wanted
        assert found[name] == wanted, name
    assert pl.DataFrame(Table(3, **VALUES)).to_dict(as_series=False) == found
    pa.table(Table(3, **VALUES)).validate(full=True)


def test_random_columns_round_trip():
    rng = np.random.default_rng(5)
    for _ in range(300):
        rows = int(rng.integers(0, 70))
        missing = rng.random(rows) < rng.choice([0, 0.1, 1])
        numbers, texts = (
            rng.integers(-(2**63), 2**63 - 1, rows).tolist(),
            [chr(it) * 3 for it in rng.integers(32, 1000, rows)],
        )
        columns = {
            name: [None if gone else it for it, gone in zip(given, missing, strict=True)]
            for name, given in {"n": numbers, "t": texts, "b": [it > 0 for it in numbers]}.items()
        }
        table = pa.table(Table(rows, **columns))
        table.validate(full=True)
        assert table.to_pydict() == columns


def test_lone_surrogates_are_escaped():
    assert pa.table(Table(2, t=["\ud800", "a"])).to_pydict() == {"t": ["\\ud800", "a"]}


# --- requested schemas --------------------------------------------------------------------------------------


def given(columns, *fields):
    """Return the column types that a consumer gets when it requests `fields`."""
    wanted = pa.schema(fields)
    capsule = Table(2, **columns).__arrow_c_stream__(wanted.__arrow_c_schema__())
    table = pa.RecordBatchReader._import_from_c_capsule(capsule).read_all()
    assert table.to_pydict() == pa.table(Table(2, **columns)).to_pydict()
    return [str(it) for it in table.schema.types]


def test_a_requested_width_is_used_if_every_value_fits():
    assert given({"a": [1, None]}, ("a", pa.int8())) == ["int8"]
    assert given({"a": [1, 200]}, ("a", pa.int8())) == ["int64"]
    assert given({"a": [1, 200]}, ("a", pa.uint8())) == ["uint8"]
    assert given({"a": [-1, 2]}, ("a", pa.uint64())) == ["int64"]
    assert given({"a": [0.5, None]}, ("a", pa.float32())) == ["float"]
    assert given({"a": [0.1, None]}, ("a", pa.float32())) == ["double"]
    assert given({"a": ["x", None]}, ("a", pa.string())) == ["string"]
    assert given({"a": ["x", None]}, ("a", pa.large_string())) == ["large_string"]
    assert given({"a": ["x", None]}, ("a", pa.int64())) == ["large_string"]
    assert given({"a": None, "b": None, "c": None}, ("a", pa.int32()), ("b", pa.string()), ("c", pa.null())) == [
        "int32",
        "string",
        "null",
    ]


def test_a_schema_of_other_columns_is_refused():
    for wanted in (pa.schema([("a", pa.int8())]), pa.schema([("a", pa.int8()), ("c", pa.int8())])):
        with pytest.raises(dl.ParameterError, match="requested_schema"):
            Table(2, a=[1, 2], b=[1, 2]).__arrow_c_stream__(wanted.__arrow_c_schema__())
    for wrong in (5, "a", MIXED.__arrow_c_stream__()):
        with pytest.raises(dl.ParameterTypeError, match="requested_schema"):
            MIXED.__arrow_c_stream__(wrong)


# --- memory -------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_memory_is_freed_however_a_stream_is_consumed():
    big = Table(100_000, n=np.arange(100_000), t=["some text"] * 100_000)  # about 2.5 MB

    def used():
        gc.collect()
        return peak_memory_kb()

    def take():
        big.__arrow_c_stream__()  # never read
        reader = pa.RecordBatchReader.from_stream(big)  # only the schema is read
        assert reader.schema.names == ["n", "t"]
        batch = pa.RecordBatchReader.from_stream(big).read_next_batch()  # not to the end
        one = batch.column(0)  # outlives its table
        del batch
        assert one[99_999].as_py() == 99_999
        assert pl.DataFrame(big).height == 100_000

    for _ in range(10):
        take()
    before = used()
    for _ in range(60):
        take()
    assert used() - before < 100_000  # in kB; leaking everything would take 600 MB


def test_a_stream_is_read_once():
    capsule = MIXED.__arrow_c_stream__()
    reader = pa.RecordBatchReader._import_from_c_capsule(capsule)
    assert reader.read_all().num_rows == 3
    with pytest.raises(StopIteration):
        reader.read_next_batch()
    with pytest.raises(pa.ArrowInvalid):
        pa.RecordBatchReader._import_from_c_capsule(capsule)


def test_a_frame_does_not_change_with_its_source():
    numbers = np.arange(3)
    frame = pl.DataFrame(Table(3, n=numbers))
    numbers[:] = 7
    assert frame["n"].to_list() == [0, 1, 2]


@pytest.mark.thorough
def test_tables_can_be_released_in_any_thread_and_at_exit():
    tables = [pa.table(RAFT.trace) for _ in range(50)]
    threads = [threading.Thread(target=tables.clear) for _ in range(2)]
    for it in threads:
        it.start()
    for it in threads:
        it.join()
    code = "import distlab as dl, polars as pl, pyarrow as pa\nh = dl.History.parse('C1: W(x,1)')\na, b = pl.DataFrame(h), pa.table(h)"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=60).stderr == ""


def test_mixed_values_are_json():
    cells = [1, "1", [1, {"a": None}], None, 2.5, True]
    found = pa.table(Table(6, it=cells)).to_pydict()["it"]
    assert [None if it is None else json.loads(it) for it in found] == cells
