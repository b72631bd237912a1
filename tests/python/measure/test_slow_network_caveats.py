"""Caveats of timeouts below the round trip."""

import pytest

import distlab as dl


def kinds(source):
    return [caveat.kind for caveat in source.caveats]


COMMIT = {"vote_timeout": "100ms", "prepare_timeout": "200ms"}


@pytest.mark.parametrize(
    ("system", "latency", "stated"),
    [
        (dl.Dynamo, "30ms", {"timeout": "50ms"}),
        (dl.Pbft, "300ms", {"timeout": "500ms", "retry": "250ms"}),
        (dl.TwoPhaseCommit, "80ms", COMMIT),
        (dl.ThreePhaseCommit, "80ms", COMMIT),
    ],
)
@pytest.mark.parametrize("has_crash", [False, True])
def test_only_a_stated_timeout_below_the_round_trip_is_a_caveat(system, latency, stated, has_crash):
    def run(**options):
        cluster = system(network=dl.Network(latency=latency), seed=1, **options)
        load = cluster.workload(4, rate=5, until="12s")
        if has_crash:
            cluster.at("10s").crash(cluster.nodes[1])
        cluster.run(until="20s")
        return load

    short = run(**stated)
    assert "short timeout" in kinds(short) and "short timeout" in kinds(short._cluster.history.latency)
    assert "short timeout" not in kinds(run())


@pytest.mark.parametrize("system", [dl.Dynamo, dl.TwoPhaseCommit])
@pytest.mark.parametrize("cause", ["crash", "loss"])
def test_timeouts_that_a_fault_explains_are_not_short(system, cause):
    cluster = system(network=dl.Network(loss=0.1 * (cause == "loss")), seed=1)
    load = cluster.workload(4, rate=50, until="4s")
    if cause == "crash":
        cluster.at("1s").crash(cluster.nodes[1])
    notes = cluster.run(until="5s").metrics["notes"]
    assert notes.keys() & {"unreachable", "vote timeout"} and "short timeout" not in kinds(load)


def test_view_changes_that_depose_an_equivocating_primary_are_not():
    pbft = dl.Pbft(7, equivocate=True)
    load = pbft.workload(4, rate=50, until="4s")
    assert pbft.run(until="5s").metrics["notes"]["wants another view"] > 3 and "short timeout" not in kinds(load)
