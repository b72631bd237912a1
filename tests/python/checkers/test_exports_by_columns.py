"""Traces, histories and loads reach files and pandas by columns, with the same result as row by row."""

import json
import subprocess
import sys

import pandas as pd
import pytest

import distlab as dl
from distlab._support import _exports
from support.platforms import about


@pytest.fixture(scope="module")
def run():
    raft = dl.Raft(["a b", 'ü"', "%s"], seed=2, trace="full", network=dl.Network(loss=0.05, duplicate=0.05))
    load = raft.workload(4, rate=200)
    raft.at("0.6s").crash("a b", duration="0.2s").run(until="1s")
    return raft, load


def test_to_pandas_equals_the_constructor_of_pandas(run):
    raft, load = run
    for table in raft.trace, raft.history, load:
        by_rows = pd.DataFrame(table)
        pd.testing.assert_frame_equal(table.to_pandas()[list(by_rows)], by_rows)
    pd.testing.assert_frame_equal(raft.node_load().to_pandas(), pd.DataFrame(raft.node_load().columns))


def test_a_data_frame_is_a_copy(run):
    trace = run[0].trace
    frame = trace.to_pandas()
    frame.loc[0, ["time", "id"]] = 7
    assert trace.columns["time"][0] == trace.columns["id"][0] == 0


def test_an_empty_table_keeps_its_columns():
    raft = dl.Raft(3)
    assert list(raft.history.to_pandas()) == list(dl.Operation._fields)
    assert raft.workload().to_pandas().shape == (0, 5)


def test_the_lines_of_a_trace_are_those_of_its_rows(run):
    trace = run[0].trace
    assert trace.to_jsonl() == "".join(json.dumps(row) + "\n" for row in trace.rows())


def test_the_events_for_perfetto_are_written_as_json_writes_them(run):
    text = run[0].trace.to_perfetto()
    assert text == json.dumps(json.loads(text))


@pytest.mark.parametrize("other", [1, 1.5, "x", None, [1]])
@pytest.mark.parametrize("value", ['a\n", \u2028é%s', True, 2**70, 1e-7, [1, [2]], {"a": {"b": None}}])
def test_each_value_of_a_history_is_written_alike_in_any_column(value, other):
    history = dl.History.from_ops(
        [("p", "write", "k", it, None, "ok", at, at + 1) for at, it in enumerate([value, other])]
    )
    lines = [json.dumps(op._asdict(), ensure_ascii=False) + "\n" for op in history]
    assert history.to_jsonl() == "".join(lines)


@pytest.mark.parametrize("export", ["trace.to_jsonl", "trace.to_shiviz", "trace.to_perfetto", "history.to_jsonl"])
def test_batches_and_files_do_not_change_the_text(run, export, monkeypatch, tmp_path):
    table, method = export.split(".")
    write = getattr(getattr(run[0], table), method)
    whole = write()
    monkeypatch.setattr(_exports, "BATCH", 7)
    assert write(tmp_path / "file") is None
    assert (tmp_path / "file").read_bytes() == whole.encode() == write().encode()


UNDER_A_LIMIT = """
import resource, sys, pandas, distlab as dl
raft = dl.Raft(3, seed=1, trace="full")
load = raft.workload(8, rate=2_000, reads=0.9)
trace, history = raft.run(until="1s").trace, raft.history
trace.to_pandas(), trace.to_shiviz()
trace = raft.run(until="15s").trace
history = raft.set_trace("off").run(until="100s").history
history.native
limit = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize() + (30 << 20)
resource.setrlimit(resource.RLIMIT_CORE, (0, 0)), resource.setrlimit(resource.RLIMIT_AS, (limit, -1))
trace.to_jsonl(sys.argv[1]), history.to_jsonl(sys.argv[1])
for task in (trace.to_jsonl, trace.to_shiviz, trace.to_perfetto, trace.to_pandas, trace.rows, history.to_jsonl,
             history.to_edn, history.to_pandas, lambda: list(history), load.to_pandas):
    try:
        task()
    except dl.OutOfMemory:
        continue
    print(task)
"""


@about("resource.prlimit")
@pytest.mark.thorough
def test_under_a_limit_files_are_written_and_larger_results_are_refused(tmp_path):
    command = [sys.executable, "-W", "ignore", "-c", UNDER_A_LIMIT, tmp_path / "file"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, ""), done.stderr
