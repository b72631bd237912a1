"""Tests that quitting a debugger ends a search or a shrink at once, and is no failure."""

import asyncio
import bdb

import pytest

import distlab as dl


class Debugger:
    """Quits at the stop with a given number, as pdb does after ``q``, and at all later ones."""

    def __init__(self, quits_at, error=bdb.BdbQuit):
        self.stops, self.quits_at, self.error = 0, quits_at, error

    def stop(self, *_):
        self.stops += 1
        if self.stops >= self.quits_at:
            raise self.error
        return True


def maker(in_handler=lambda: None, **tolerance):
    class Forgets(dl.Node):
        def on_start(self, cx):
            self.data = {}

        def on_call(self, cx, op, call):
            in_handler()
            if call[0] == "write":
                self.data[call[1]] = call[2]
            cx.reply(op, self.data.get(call[1]) if call[0] == "read" else None)

    def make(seed):
        cluster = dl.Cluster.of([Forgets()], seed=seed)
        cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, **tolerance)
        return cluster

    return make


@pytest.mark.parametrize("error", [bdb.BdbQuit, pytest.exit.Exception])
@pytest.mark.parametrize("place", ["handler", "invariants", "check"])
def test_quitting_ends_a_swarm(place, error):
    debugger = Debugger(1, error)
    options = {"handler": {}, "invariants": {"invariants": {"stops": debugger.stop}}, "check": {"check": debugger.stop}}
    make = maker(debugger.stop if place == "handler" else lambda: None, load={"rate": 10})
    with pytest.raises(error):
        dl.swarm(make, runs=10, until="1s", **options[place])
    assert debugger.stops == 1


def test_quitting_ends_the_probes_and_control_runs_of_a_run():
    def run(debugger):
        dl.endure(maker(debugger.stop, requests={"n0": [("ping", "x")]})(1), until="1s")

    run(whole := Debugger(10**9))
    for number in range(1, whole.stops + 1):
        with pytest.raises(bdb.BdbQuit):
            run(debugger := Debugger(number))
        assert debugger.stops == number


@pytest.mark.thorough
def test_quitting_ends_a_shrink():
    debugger = Debugger(10**9)
    make = maker(debugger.stop, load={"rate": 30, "keys": 2}, consistent="linearizable")
    failure = dl.swarm(make, until="1s", max_failures=1, strategies=["random"]).failures[0]
    debugger.stops = 0
    failure.shrink()
    for number in range(1, debugger.stops, debugger.stops // 7):
        debugger.stops, debugger.quits_at = 0, number
        with pytest.raises(bdb.BdbQuit):
            failure.shrink()
        assert debugger.stops == number


@pytest.mark.thorough
def test_quitting_on_a_host_ends_a_swarm_after_that_run():
    seeds = []

    async def program():
        await asyncio.sleep(0.01)
        raise bdb.BdbQuit

    def make(seed):
        seeds.append(seed)
        return dl.Hosts({"a": program}, seed=seed)

    with pytest.raises(bdb.BdbQuit):
        dl.swarm(make, runs=3, until="1s")
    assert seeds == [0]
