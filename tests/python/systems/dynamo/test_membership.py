"""Dynamo's tombstones and membership changes, including crashes during a change."""

import pytest

import distlab as dl

DELAY = dl.Network(latency="1ms")
SHORT = {"hint_window": "1s", "grace": "2s"}


def test_an_old_hint_does_not_resurrect_a_deleted_value() -> None:
    """The node with a hint for the key is down while the key is deleted, for much longer than the hint window."""
    shop = dl.Dynamo(list("ABCDEF"), placement="even", anti_entropy="1s", network=DELAY, check_invariants=True, **SHORT)
    key = next(key for key in (f"k{i}" for i in range(100)) if shop.preference_list(key) == ["A", "B", "C"])
    ann = shop.client("ann")
    assert shop.crash("A").run_until(ann.put(key, "milk"))
    assert shop.run_for("200ms").hints() == {"D": {"A": [key]}}
    assert shop.crash("D").recover("A").run_until(ann.delete(key))
    assert any(shop.run_for("20s").versions(key).values()), "the tombstone waits for D"
    shop.recover("D").run_for("20s").run_until(read := ann.get(key))
    assert read.values == []
    assert not any(shop.versions(key).values()), "the tombstone must be removed"
    assert shop.lost() == []


def test_a_removed_tombstone_is_not_reported_as_lost() -> None:
    shop = dl.Dynamo(3, network=DELAY, check_invariants=True, **SHORT)
    ann = shop.client("ann")
    for op in (lambda: ann.put("x", 1, node="n0"), lambda: ann.get("x"), lambda: ann.delete("x", node="n1")):
        assert shop.run_until(op())
    assert not any(shop.run_for("20s").versions("x").values())
    assert shop.lost() == []


def test_a_write_stored_only_on_a_lost_node_is_lost() -> None:
    shop = dl.Dynamo(4, r=1, w=1, hints="off", anti_entropy=None, network=DELAY)
    first, *others = shop.preference_list("x")
    ann = shop.client("ann")
    for node in others:
        shop.crash(node)
    assert shop.run_until(ann.put("x", 1, node=first))
    shop.crash(first)
    for node in others:
        shop.recover(node)
    assert shop.lost() == []
    assert [it.argument for it in shop.leave(first).run_for("30s").lost()] == [1]


@pytest.mark.parametrize("merge", ["union", "latest"])
def test_merging_a_missing_key_writes_nothing(merge: str) -> None:
    shop = dl.Dynamo(3, network=DELAY)
    ann = shop.client("ann")
    for _ in range(2):
        op = ann.update("x", merge)
        shop.run_until(op)
        assert (op.status, op.values) == ("ok", [])
        shop.run_until(ann.put("x", 1))
        shop.run_until(ann.delete("x"))
    assert all(it.argument == 1 for it in shop.history if it.kind == "write")
    op = shop.crash("n1").crash("n2").client("ann").update("x", merge)
    shop.run_until(op)
    assert op.status == "fail"


def test_no_change_waits_for_a_lost_node() -> None:
    shop = dl.Dynamo(4, network=DELAY).crash("n3").join("new").run_for("10s")
    assert shop.view("n0")["joining"] == ["new"]
    shop.leave("n3").run_for("60s")
    assert shop.view("n0")["members"] == ["n0", "n1", "n2", "new"]
    shop.recover("n3").run_for("10s")
    assert shop.view("n0") == {"members": ["n0", "n1", "n2", "new"], "joining": [], "leaving": [], "unreachable": []}


def test_a_node_that_crashes_while_joining_can_be_removed() -> None:
    """The node crashes before any other node has learned of its join."""
    shop = dl.Dynamo(4, network=DELAY).join("new").run_for("1ms").crash("new").leave("new").join("more").run_for("90s")
    assert shop.view("n0")["members"] == ["n0", "n1", "n2", "n3", "more"]


def test_a_node_that_crashes_while_leaving_can_be_removed() -> None:
    shop = dl.Dynamo(5, network=DELAY).leave("n1").run_for("1500ms").crash("n1").run_for("20s")
    assert "n1" in shop.view("n0")["members"]
    shop.leave("n1").run_for("60s")
    assert shop.view("n0")["members"] == ["n0", "n2", "n3", "n4"]
    with pytest.raises(dl.ParameterError, match="one of the members"):
        shop.leave("n1")
