"""The failure of a seeded test shrinks on the hardware of its run, and its artifacts repeat it there."""

import pytest

import distlab as dl
from distlab.plot import _failure_sequence
from support.inner_pytest import runner

pytest_plugins = ["pytester"]

TEST = """
import distlab as dl

def all_are_up(view):
    return all(map(view.up, view.nodes))

def test_it(dl_seed):
    cluster = dl.Raft(3, seed=dl_seed, check_invariants=[all_are_up])
    {}
"""

CRASHES = "dl.Hazard('crash', every='0.3s', lasts='0.1s')"
PLAN = "[(0.5, {'pause': {'node': 'n1'}}), (0.6, {'resume': {'node': 'n1'}}), (1, {'crash': {'node': 'n0'}})]"


@pytest.mark.parametrize(
    ("body", "hardware"),
    [
        (f"cluster.nemesis({CRASHES}, until='2s'); cluster.run(until='2s')", "lan"),
        (f"dl.endure(cluster, {PLAN}, invariants=[all_are_up])", "ideal"),
        (f"dl.endure(cluster, dl.Plan({PLAN}, hardware='lan'), invariants=[all_are_up])", "lan"),
    ],
    ids=["plain", "endure", "plan with costs"],
)
def test_the_artifacts_of_a_shrunk_failure_name_its_hardware(pytester, monkeypatch, body, hardware):
    monkeypatch.setattr(_failure_sequence, "can_draw", lambda: False)  # a diagram takes most of the time
    pytester.makepyfile(test_it=TEST.format(body))
    pytester.syspathinsert()
    runner(pytester, monkeypatch)("--dl-artifacts=kept", "--dl-seed=1").assert_outcomes(failed=1)
    (folder,) = (pytester.path / "kept").iterdir()
    plan = dl.Plan.load(folder / "plan.json")
    assert (plan.hardware, len(plan.episodes)) == (hardware, 1)

    with pytest.raises(dl.InvariantViolation, match="all_are_up") as first:
        exec((folder / "replay.py").read_text(), replay := {})
    assert f"hardware {hardware!r}" in repr(replay["cluster"])
    cluster = dl.Raft(3, seed=1)
    with pytest.raises(dl.InvariantViolation, match="all_are_up") as second:
        dl.endure(cluster, plan, invariants=[replay["all_are_up"]])
    assert f"hardware {hardware!r}" in repr(cluster)
    assert first.value.time == second.value.time
