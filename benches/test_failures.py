"""Message rate of SWIM, and the time to test the fault models of all systems."""

import distlab as dl

MESSAGES = 200_000


def test_swim(benchmark, rate):
    """Each of 50 members pings one other member per second, for 2,000 seconds."""

    def setup():
        return (dl.Swim(50, seed=3, trace="off").run_for("100s"),), {}

    benchmark.pedantic(lambda swim: swim.run_for("2000s"), setup=setup, rounds=10)
    rate(MESSAGES, "messages per second")


def test_promises(benchmark):
    """Test every system within its fault model and just outside it, and shrink the failing plans."""
    benchmark.pedantic(dl.promises, rounds=1)
