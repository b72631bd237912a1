"""Dynamo's promises that have a number or a name: what is kept for how long, who answers, and which versions stay."""

import pytest

import distlab as dl

DELAY = dl.Network(latency="1ms")
HOUR, DAY = 3_600, 86_400


def test_two_tabs_that_write_in_turn_leave_two_versions() -> None:
    """One clock for all versions of a key would leave twenty. Who says that it has read nothing replaces nothing."""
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


def test_versions_are_merged_as_one_wants() -> None:
    shop = dl.Dynamo(3, network=DELAY)
    ann, bob = shop.client("ann"), shop.client("bob")
    for merge, merged in (("union", [[1, 2, 3]]), ("latest", [[2, 3]]), (len, [2])):
        for client, value in ((ann, [1, 2]), (bob, [2, 3])):
            assert shop.run_until(client.put(f"{merge}", value))
        assert shop.run_until(ann.update(f"{merge}", merge))
        assert shop.run_until(read := bob.get(f"{merge}"))
        assert [sorted(it) if isinstance(it, list) else it for it in read.values] == merged


def test_whoever_stands_in_answers_but_is_no_owner() -> None:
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
    """As in Cassandra."""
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


@pytest.mark.parametrize(("r", "w", "says"), [(1, 1, True), (2, 2, False)])
def test_a_store_says_that_its_reads_may_be_stale(r: int, w: int, says: bool) -> None:
    assert ("r + w <= n" in repr(dl.Dynamo(3, r=r, w=w))) == says
