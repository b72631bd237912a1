"""A healthy run has no caveat, whatever its system, network, costs and workload."""

import random

import pytest

import distlab as dl
from support.catalogue import ALONE, SYSTEMS, WITH_WORKLOAD
from support.jobs import with_job
from support.tiers import slow

pytestmark = pytest.mark.filterwarnings("ignore::distlab.NoEffectWarning")


def healthy_run(seed):
    """Return a run without faults and far below its capacity, which may be stopped under load."""
    draw = random.Random(seed)
    name = draw.choice([*WITH_WORKLOAD, *["M/G/n"] * 8])
    options = {"seed": seed}
    if draw.random() < 0.5:
        is_fifo = name == "MutualExclusion" or draw.random() < 0.5
        options["network"] = dl.Network(
            latency=draw.choice([("0.2ms", "2ms"), "2ms", dl.Exponential("1ms")]), fifo=is_fifo
        )
    if name in ALONE:
        options |= draw.choice([{}, {"hardware": "datacenter"}, {"service": "50us"}])
    rate = draw.choice([10, 20, 40])
    if name == "M/G/n":
        work = draw.choice(["10ms", dl.Exponential("10ms"), ("1ms", "19ms")])
        cluster = dl.LoadBalancer(servers := draw.randint(1, 8), work=work, **options)
        rate = 100 * servers * draw.uniform(0.1, 0.7)
    else:
        cluster = with_job(SYSTEMS[name](**options))
    is_closed = draw.random() < 0.25
    load = {"think": dl.Exponential("50ms")} if is_closed else {"rate": rate}
    start, length = draw.choice([0, 1]), draw.choice([3, 5, 10])
    if name == "Synod":  # several proposers duel
        load["clients"] = ["p0"]
    if name == "TrueTime":  # the uncertainty, and so the wait, grows for 30 s between two polls
        load, length = {"rate": 2}, 600
    cluster.workload(start=start, until=start + length, **load)
    return cluster.run(until=start + length + draw.choice([0, 2]))


@pytest.mark.parametrize("seeds", [range(40), slow(range(40, 540))], ids=str)
def test_a_healthy_run_has_no_caveat(seeds):
    runs = ((seed, healthy_run(seed)) for seed in seeds)
    assert not {seed: run.caveats for seed, run in runs if run.caveats or not run.history.counts()["ok"]}
