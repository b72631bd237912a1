"""With log shipping, shadow masters serve reads only from log records that all of them have."""

import pytest

import distlab as dl


def test_a_shadow_does_not_show_a_record_that_the_other_one_lacks():
    gfs = dl.Gfs(shadows=2, seed=1, check_invariants=True).install({"/old": b"text"}).run_for("5s")
    gfs.cut("master", "shadow1").client("ann").rename("/old", "/new")
    gfs.run_for("0.1s").crash("master")
    assert [gfs.status(it)["log"] for it in ("shadow0", "shadow1")] == [2, 1]
    bob = gfs.client("bob")
    old, new = bob.read("/old", 0, 9), bob.stat("/new")
    assert gfs.run_until(old) and gfs.run_until(new)
    assert (old.result, new.reason) == (b"text", "missing")


def test_a_promoted_shadow_applies_the_records_that_waited():
    gfs = dl.Gfs(shadows=2, seed=1, check_invariants=True).run_for("1s")
    gfs.cut("master", "shadow1").client("ann").create("/new")
    assert gfs.run_for("0.1s").crash("master").promote("shadow0").files == ["/new"]


def test_shadows_show_a_record_once_it_is_committed():
    gfs = dl.Gfs(shadows=3, seed=1)
    assert gfs.run_until(gfs.client("ann").create("/new"))
    found = gfs.crash("master").client("bob").stat("/new")
    assert gfs.run_until(found) and found.status == "ok"


def test_a_deposed_master_does_not_show_a_record_that_only_it_has():
    gfs = dl.Gfs(shadows=1, seed=1, check_invariants=True).install({"/old": b"text"}).run_for("5s")
    gfs.cut("master", "shadow0").client("ann").rename("/old", "/new")
    gfs.run_for("0.1s").crash("ann").promote("shadow0").run_for("5s")
    assert gfs.status("master")["role"] == "shadow"
    read = gfs.client("bob").read("/new", 0, 9)
    assert gfs.run_until(read) and read.reason == "missing"


@pytest.mark.thorough
@pytest.mark.parametrize("shadows", [2, 3])
def test_swarms_with_several_shadows_pass(shadows):
    assert dl.swarm(lambda seed: dl.Gfs(shadows=shadows, seed=seed), runs=20).ok
