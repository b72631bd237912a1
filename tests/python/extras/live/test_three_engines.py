"""The simulator, the model checker and a live cluster show handlers the same things under the same scripted faults."""

from collections import Counter

import numpy as np
import pytest

import distlab as dl
from support.witnesses import TIMEOUT, Witness

NODES = ("a", "b")


def call(node, *commands):
    return ("call", node, commands)


def send(sender, receiver, *commands):
    return call(sender, ("send", receiver, commands))


WAIT = ("wait",)
RESTART = [("crash", "a"), ("recover", "a")]
WATCH = call("b", ("watch", "a"))

# Each script has its steps, and the logs of the nodes at its end.
SCRIPTS = {
    "restarts keep the disk, lose timers and count incarnations": (
        [WATCH, call("a", ("write", 7), ("arm", "lost", TIMEOUT)), *RESTART, *RESTART, *RESTART, WAIT],
        {"a": [("start", 7)], "b": [("start", None), ("down", "a", 1), ("down", "a", 2), ("down", "a", 3)]},
    ),
    "a wipe loses the disk but not the incarnation": (
        [WATCH, call("a", ("write", 7)), ("wipe", "a"), ("recover", "a"), *RESTART],
        {"a": [("start", None)], "b": [("start", None), ("down", "a", 1), ("down", "a", 2)]},
    ),
    "timers that expire in a pause can be cancelled and armed again": (
        [
            call("a", ("arm", "cancelled", TIMEOUT), ("arm", "kept", TIMEOUT), ("arm", "moved", TIMEOUT)),
            ("pause", "a"),
            send("b", "a", ("disarm", "cancelled"), ("arm", "moved", TIMEOUT)),
            WAIT,
            ("resume", "a"),
            WAIT,
        ],
        {"a": [("start", None), ("message", "b", None), ("timer", "kept"), ("timer", "moved")], "b": [("start", None)]},
    ),
    "a partition and a crash lose messages": (
        [
            ("partition", ["a"], ["b"]),
            send("b", "a", ("write", "across the partition")),
            ("heal",),
            send("b", "a", ("write", "after it")),
            call("a"),  # its response waits for the sync, which a live crash could otherwise precede
            ("crash", "a"),
            send("b", "a", ("write", "while down")),
            ("recover", "a"),
            send("a", "b"),
        ],
        {"a": [("start", "after it")], "b": [("start", None), ("message", "a", None)]},
    ),
}


def witnesses():
    return dl.Cluster.of({name: Witness() for name in NODES}, disk=dl.Disk(sync="1ms"))


def execute(cluster, step):
    verb, *arguments = step
    if verb == "call":
        assert cluster.run_until(cluster.call(*arguments), timeout="60s")
    elif verb == "wait":
        cluster.run_for(1.1 * TIMEOUT)
    else:
        getattr(cluster, verb)(*arguments)


def logs(cluster):
    """Return the logs of the nodes that are running."""
    running = [name for name in NODES if cluster.up(name) and not cluster._world.is_paused(name)]
    return {name: list(getattr(cluster.node(name), "log", ())) for name in running}


def in_the_simulator(cluster, steps):
    """Yield the logs after each step."""
    for step in steps:
        execute(cluster, step)
        yield logs(cluster.run_for("10ms"))


class GraphWalk:
    """Follows a script through the model checker's graph of all states, without the simulator.

    The model has neither time nor pauses: a paused node takes no steps, and a timer may fire once the script has waited.
    """

    def __init__(self, cluster, steps):
        count = Counter(step[0] for step in steps)
        calls = {name: [step[2] for step in steps if step[:2] == ("call", name)] for name in NODES}
        faults = dl.Budget(crashes=count["crash"], partitions=count["partition"])
        crashable = None if faults.crashes == 0 else ["a"]
        self.graph = cluster.explore(calls=calls, faults=faults, crashable=crashable, always=bool, graph=True).graph
        self.state, self.paused, self.due = 0, set(), set()

    def edges(self):
        for edge in np.flatnonzero(self.graph.source == self.state):
            action = self.graph.actions[edge]
            kind, fields = (action, {}) if isinstance(action, str) else next(iter(action.items()))
            yield kind, fields.get("node", fields.get("to")), fields, self.graph.target[edge]

    def take(self, is_wanted):
        target = next((target for *action, target in self.edges() if is_wanted(*action)), None)
        self.state = self.state if target is None else target
        return target is not None

    def settle(self):
        def is_prompt(kind, node, fields):
            return kind in ("deliver", "drop", "sync", "notice") and node not in self.paused

        def is_due(kind, node, fields):
            return kind == "fire" and node not in self.paused and (node, fields["timer"]) in self.due

        while self.take(is_prompt) or self.take(is_due):
            pass

    def execute(self, step, armed):
        verb, *arguments = step
        if verb == "wait":
            self.due |= armed
        elif verb in ("pause", "resume"):
            self.paused ^= {arguments[0]}
        else:
            wanted = ("cut", None) if verb == "partition" else (verb, arguments[0] if arguments else None)
            assert self.take(lambda kind, node, fields: (kind, node) == wanted), step
        self.settle()
        nodes = self.graph.states[self.state]
        return {name: nodes[name]["log"] for name in NODES if nodes[name]["up"] and name not in self.paused}


def in_the_model_checker(steps):
    """Yield the logs after each step. The model has no wipes, so it starts from a simulation of the last one."""
    start = max((index + 1 for index, step in enumerate(steps) if step[0] == "wipe"), default=0)
    cluster = witnesses()
    yield from in_the_simulator(cluster, steps[:start])
    walk = GraphWalk(cluster, steps[start:])
    waits = 0
    for step in steps[start:]:
        waits += step == WAIT
        names = ("lost", "cancelled", "kept", *(["moved"] if waits > 1 else []))
        yield walk.execute(step, {("a", name) for name in names})


@pytest.mark.thorough
def test_the_portrait_of_a_live_node_is_not_read_before_its_start():
    with witnesses().live() as cluster:
        cluster.crash("a").pause("a").recover("a")
        assert cluster.node_summary("a").badge == ""
        assert cluster.resume("a").run_until(lambda: cluster.node_summary("a").badge == "1", timeout="60s")


@pytest.mark.parametrize("script", SCRIPTS)
def test_the_three_engines_agree_after_every_step(script):
    steps, final = SCRIPTS[script]
    simulated = list(in_the_simulator(witnesses(), steps))
    assert simulated[-1] == final
    assert list(in_the_model_checker(steps)) == simulated
    with witnesses().live() as cluster:
        for step, expected in zip(steps, simulated, strict=True):
            execute(cluster, step)
            cluster.run_until(lambda expected=expected: logs(cluster) == expected, timeout="20s")
            assert logs(cluster) == expected, step
