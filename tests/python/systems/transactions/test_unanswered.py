"""An unanswered read-modify-write has written an unknown value, which later transactions may read."""

import pytest

import distlab as dl

MODELS = ["read-committed", "snapshot-isolation", "serializable", "strict-serializable"]

UNKNOWN = [("r", "x", None), ("w", "x", None)]


def on_participants(ops):
    return {"db0": ops}


SYSTEMS = {
    "TwoPhaseCommit": (dl.TwoPhaseCommit, on_participants),
    "ThreePhaseCommit": (dl.ThreePhaseCommit, on_participants),
    "Transactions": (dl.Transactions, list),
    "Spanner": (dl.Spanner, list),
}


@pytest.mark.parametrize(("system", "work"), SYSTEMS.values(), ids=SYSTEMS)
def test_a_read_of_an_unanswered_add_is_consistent(system, work):
    check_unanswered(system, work, ("add", "x", 5))


@pytest.mark.parametrize("system", [dl.Transactions, dl.Spanner])
def test_a_read_of_an_unanswered_take_is_consistent(system):
    check_unanswered(system, list, ("take", "x", -5))


def check_unanswered(system, work, operation):
    """Crash a client whose operation has turned 10 into 15, just before it gets the response, and read the result."""
    cluster = system(seed=1).run_for("2s")
    assert cluster.run_until(cluster.client("ann").transaction(work([("put", "x", 10)])))
    add = cluster.run_for("1s").client("bob").transaction(work([operation]))
    while True:  # stop just before the response arrives
        ahead = cluster.fork()
        ahead.step()
        if list(ahead.history)[-1].status == "ok":
            break
        cluster.step()
    cluster.crash("bob").run_for("2s")
    read = cluster.client("cat").transaction(work([("get", "x")]))
    assert cluster.run_until(read) and add.status != "ok"
    history = cluster.history
    assert list(history)[-1].argument[0][2] == 15
    assert [model for model in MODELS if not history.check(model).ok] == []


def is_consistent(*transactions):
    """Check a sequence of transactions, given as pairs of accesses and status, for strict serializability."""
    ops = [
        (f"p{at}", "txn", None, accesses, None, status, at, at + 0.5)
        for at, (accesses, status) in enumerate(transactions)
    ]
    return dl.History.from_ops(ops).check("strict-serializable").ok


def test_an_unknown_write_may_repeat_an_overwritten_value():
    writes = [([("w", "x", 5)], "ok"), ([("w", "x", 4)], "ok")]
    assert is_consistent(*writes, (UNKNOWN, "info"), ([("r", "x", 5)], "ok"))
    assert not is_consistent(*writes, ([("r", "x", 5)], "ok"))


@pytest.mark.parametrize(
    "writer",
    [
        (UNKNOWN, "fail"),
        ([("w", "x", None)], "info"),
        ([("r", "y", None), ("w", "x", None)], "info"),
        ([("r", "y", None), ("w", "y", None)], "info"),
        ([*UNKNOWN, ("w", "x", 3)], "info"),
    ],
)
def test_other_writes_do_not_explain_a_read(writer):
    assert not is_consistent(writer, ([("r", "x", 5)], "ok"))


def test_an_unknown_write_does_not_explain_an_earlier_read():
    assert not is_consistent(([("r", "x", 5)], "ok"), (UNKNOWN, "info"))


def test_a_stale_read_is_found_after_an_unknown_write_was_overwritten():
    seen, overwritten = ([("r", "x", 5)], "ok"), ([("w", "x", 7)], "ok")
    assert not is_consistent((UNKNOWN, "info"), seen, overwritten, seen)
