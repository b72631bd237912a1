"""Dynamo's specific guarantees: retention times, sloppy quorums, and the number of siblings."""

import pytest

import distlab as dl

DELAY = dl.Network(latency="1ms")
HOUR, DAY = 3_600, 86_400


def test_two_tabs_that_write_in_turn_leave_two_versions() -> None:
    """A single clock for all siblings would leave twenty. A write with an empty context replaces nothing."""
    shop = dl.Dynamo(3, network=DELAY, check_invariants=True)
    tabs = [shop.client(name) for name in ("ann", "bob")]
    for number in range(20):
        for tab in tabs:
            assert shop.run_until(tab.put("cart", f"{tab.name} {number}"))
            assert shop.run_until(tab.put("blind", f"{tab.name} {number}", context=None))
    found = [tabs[0].get(key) for key in ("cart", "blind")]
    shop.run_for("1s")
    assert sorted(found[0].values) == ["ann 19", "bob 19"]
    assert len(found[1].values) == 40


def test_update_merges_siblings_with_the_chosen_function() -> None:
    shop = dl.Dynamo(3, network=DELAY)
    ann, bob = shop.client("ann"), shop.client("bob")
    for merge, merged in (("union", [[1, 2, 3]]), ("latest", [[2, 3]]), (len, [2])):
        for client, value in ((ann, [1, 2]), (bob, [2, 3])):
            assert shop.run_until(client.put(f"{merge}", value))
        assert shop.run_until(ann.update(f"{merge}", merge))
        assert shop.run_until(read := bob.get(f"{merge}"))
        assert [sorted(it) if isinstance(it, list) else it for it in read.values] == merged


def test_a_substitute_counts_toward_the_quorum_but_not_as_an_owner() -> None:
    shop = dl.Dynamo(3, n=1, network=DELAY)
    ann, (owner,) = shop.client("ann"), shop.preference_list("x")
    shop.crash(owner).run_until(ann.put("x", 1))
    shop.run_until(read := ann.get("x"))
    assert read.values == [1]
    assert [*shop.hints().values()] == [{owner: ["x"]}]
    strict = [ann.get("x", pr=1), ann.put("x", 2, pw=1)]
    shop.run_for("1s")
    assert "ok" not in [op.status for op in strict]


def test_hints_are_kept_for_three_hours_and_tombstones_for_ten_days() -> None:
    """The defaults are those of Cassandra."""
    shop = dl.Dynamo(3, network=DELAY, gossip=None, anti_entropy=None, probe=None)
    ann, owners = shop.client("ann"), shop.preference_list("x")
    shop.run_until(ann.put("gone", 1))
    shop.run_until(ann.delete("gone"))
    shop.crash(owners[2]).run_until(ann.put("x", 1))
    assert shop.run_for(3 * HOUR - 10).hints()
    assert not shop.run_for(20).hints()
    shop.recover(owners[2]).run_for(10 * DAY - 4 * HOUR)
    assert all(shop.versions("gone").values())
    assert not any(shop.run_for(31 * DAY).versions("gone").values())


@pytest.mark.parametrize(("r", "w", "warns"), [(1, 1, True), (2, 2, False)])
def test_repr_warns_that_reads_may_be_stale(r: int, w: int, warns: bool) -> None:
    assert ("r + w <= n" in repr(dl.Dynamo(3, r=r, w=w))) == warns
