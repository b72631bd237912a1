"""The default display of operations, traces and diagrams in a notebook."""

import re
import time

import numpy as np
import pytest

import distlab as dl
from support.system import cpu_since


def test_repr_of_an_operation_shows_request_and_result():
    raft = dl.Raft(3, seed=1)
    alice = raft.client("alice")
    asked = alice.put("x", 1)
    assert repr(asked) == "<Op 0 of alice: write('x', 1), pending>"
    raft.run_until(asked)
    read = alice.get("x")
    raft.run_until(read)
    assert repr(read) == "<Op 1 of alice: read('x') -> 1, ok>"
    long = alice.put("k" * 1_000, list(range(1_000)))
    assert len(repr(long)) < 140


def test_repr_of_a_failed_operation_shows_the_reason():
    bank = dl.Bank(2, seed=1, every=0)
    poor = bank.transfer("n0", "n1", 1_000)
    bank.run_until(poor)
    assert repr(poor).endswith("fail: insufficient, balance 100>")
    mutex = dl.MutualExclusion(3, seed=1)
    outside = mutex.release("n0")
    mutex.run_until(outside)
    assert repr(outside).endswith("fail: it does not hold what it was asked to acquire>")
    stock = dl.Transactions(2, seed=1)
    trade = [("get", "A"), ("put", "A", 1), ("put", "B", 2)]
    ops = [stock.client(name).transaction(trade) for name in ("alice", "bob")]
    stock.run_for("1s")
    lost = next(op for op in ops if op.status == "fail")
    assert repr(lost).endswith("fail: stale>")
    assert "['w', 'B', 2]" in repr(lost)


def test_a_trace_is_a_table():
    raft = dl.Raft(3, seed=7, trace="full").run_for("1s")
    html = raft.trace._repr_html_()
    assert html.count("<tr>") == 21
    assert "append_entries" in html
    assert "the last 20 of them" in html
    assert dl.Cluster.of([{"echo": {}}], trace="off").trace._repr_html_().count("<tr>") == 1


def test_rows_are_filtered_before_they_are_built():
    n = 1_300_000
    rng = np.random.default_rng(7)
    kinds = list(dl.Raft(1).trace.columns["kinds"])
    kind = rng.choice([kinds.index("send"), kinds.index("deliver")], n).astype(np.uint8)
    kind[[5, 70_000]] = kinds.index("crash")
    columns = {
        "time": np.arange(n) / 1e6,
        "kind": kind,
        "node": np.zeros(n, np.uint32),
        "id": np.arange(n),
        "peer": np.full(n, 0xFFFF_FFFF, np.uint32),
        "cause": np.zeros(n),
        "label": np.zeros(n, np.uint32),
        "kinds": kinds,
        "labels": ["x"],
        "names": ["a"],
    }
    trace = dl.Trace(columns)
    hundredth = dl.Trace({name: column[: n // 100] for name, column in columns.items()})
    begin = time.process_time()
    hundredth.rows()
    unfiltered = 100 * cpu_since(begin)
    begin = time.process_time()
    rows = trace.rows(kind="crash")
    assert time.process_time() - begin < unfiltered / 4
    assert [row["id"] for row in rows] == [5, 70_000]
    assert rows[0] == {"time": 5e-6, "id": 5, "cause": 0, "kind": "crash", "label": "x", "node": "a", "peer": None}


def test_filtered_rows_match_the_full_trace():
    trace = dl.Raft(3, seed=7, trace="full").run_for("1s").trace
    rows = trace.rows()
    assert len(rows) == len(trace)
    assert trace.rows("note") == [row for row in rows if row["kind"] == "note"]
    assert trace.rows(label="request_vote") == [row for row in rows if row["label"] == "request_vote"]
    assert trace.rows("send", "request_vote")
    assert trace.rows(label="never") == []
    with pytest.raises(dl.ParameterError, match="kind: expected one of 'start', .* got 'foo'"):
        trace.rows(kind="foo")


def test_a_diagram_without_messages_shows_a_hint():
    pytest.importorskip("matplotlib").use("Agg")
    raft = dl.Raft(3, seed=1).run_for("1s")
    ax = raft.trace.plot()
    assert any('trace="full"' in " ".join(it.get_text().split()) for it in ax.texts)
    assert 'trace="full"' in dl.spacetime(raft).payload["notice"]
    full = dl.Raft(3, seed=1, trace="full")
    assert dl.spacetime(full).payload["notice"] is None  # nothing has been sent yet
    assert full.run_for("1s").trace.gap is None


def test_a_run_can_be_repeated_with_another_trace_level():
    raft = dl.Raft(5, seed=7, network=dl.Network(loss=0.05))
    raft.workload(clients=3, rate=100, until="3s")
    raft.at("1s").crash("n0").at("1.5s").recover("n0").at("2s").do(lambda it: it.partition(["n0"], ["n1"]))
    raft.run(until="2.2s").crash("n2").run_for("0.3s")
    again = raft.again()
    assert (again.now, again.fingerprint) == (raft.now, raft.fingerprint)
    assert again.trace.rows("send")
    assert again.run_for("1s").fingerprint == raft.run_for("1s").fingerprint
    assert len(raft.again(trace="off").trace) == 0
    with pytest.raises(dl.ParameterError, match="it was loaded from a file"):
        dl.load(dl.Raft(3).save()).again()
    fork = raft.fork(seed=9).run_for("1s")
    assert fork.again().fingerprint == fork.fingerprint != raft.run_for("1s").fingerprint


@pytest.fixture
def busy():
    """Return the space-time diagram of a run with more annotations and faults than there is room to label."""
    matplotlib = pytest.importorskip("matplotlib")
    matplotlib.use("Agg")
    raft = dl.Raft(5, seed=3, trace="full", network=dl.Network(latency=("2ms", "9ms")))
    raft.nemesis("crash", "partition", "lossy", until="5s")
    yield raft.run(until="6s").trace.plot(limit=100_000)
    matplotlib.pyplot.close("all")


def test_labels_in_a_diagram_neither_overlap_nor_are_clipped(busy):
    figure = busy.get_figure()
    figure.draw_without_rendering()
    boxes = [it.get_window_extent() for it in busy.texts if it.get_text().strip() and it.get_visible()]
    assert len(boxes) > 12
    for i, one in enumerate(boxes):
        assert figure.bbox.x0 <= one.x0
        assert one.x1 <= figure.bbox.x1
        assert figure.bbox.y0 <= one.y0
        assert one.y1 <= figure.bbox.y1 + 1
        for other in boxes[:i]:
            width = min(one.x1, other.x1) - max(one.x0, other.x0)
            height = min(one.y1, other.y1) - max(one.y0, other.y0)
            assert width <= 1 or height <= 2.5, (one, other)


def test_the_caption_counts_omitted_labels(busy):
    assert any(re.search(r"\d+ (notes?|faults?).*: see dl.plot.sequence", text.get_text()) for text in busy.texts)


def test_keys_with_digits_do_not_run_into_values():
    pytest.importorskip("matplotlib").use("Agg")
    verdict = dl.History.parse("[R(k3,0) R(y,0) W(k3,27)] | [R(k3,0) R(y,0) W(y,9)]").check("serializable")
    words = [it.get_text() for it in verdict.plot().texts]
    assert "C1\nR(k3,0) Ry0 W(k3,27)" in words


def test_interactive_views_are_discoverable():
    assert {"player", "spacetime", "plot", "Raft"} <= set(dir(dl))
