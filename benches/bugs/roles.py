"""The shared parts of the systems: dispatch by kind, durable attributes, and short scripts."""

import copy
import itertools
from functools import partial

import distlab as dl

DISK = dl.Disk(sync="1ms")
"""The disk of scripts that crash a node during a sync. Swarms keep the default disk."""
PREFIX_SEEDS = range(8)
"""Enough seeds of the variation `partial_writes` that one of them keeps only the first of two writes."""


class Role(dl.Node):
    """Calls ``got_KIND`` for a message and ``after_KIND`` for a timer. ``save`` writes the ``durable`` attributes."""

    durable = {}

    def on_start(self, cx):
        for name, value in (copy.deepcopy(self.durable) | (cx.disk or {})).items():
            setattr(self, name, value)
        self.start(cx)

    def start(self, cx):
        pass

    def save(self, cx):
        cx.write({name: getattr(self, name) for name in self.durable})

    def on_message(self, cx, sender, msg):
        getattr(self, f"got_{msg[0]}")(cx, sender, *msg[1:])

    def on_timer(self, cx, name):
        kind, *arguments = (name,) if isinstance(name, str) else name
        getattr(self, f"after_{kind}")(cx, *arguments)


def pick(correct, planted):
    """Return the class with the planted bug if it replaces this role, and otherwise the correct class."""
    return planted if planted and issubclass(planted, correct) else correct


class Script:
    """A cluster in manual mode. A step that the state does not allow does nothing."""

    def __init__(self, make, planted):
        self.cluster = make(0, planted, manual=True, check_invariants=True)
        self.held = set()

    def flying(self, **filters):
        return [it["id"] for it in self.cluster.pending(kind="message", **filters) if it["id"] not in self.held]

    def call(self, node, *request):
        return self.cluster.call(node, request)

    def deliver(self, *path):
        """Deliver the messages from each node of the path to the next."""
        for src, dst in itertools.pairwise(path):
            for it in self.flying(src=src, dst=dst):
                self.cluster.deliver(it)

    def talk(self, *nodes):
        """Deliver the messages among these nodes until there are none. All others are lost."""
        while found := self.flying(src=nodes, dst=nodes):
            self.cluster.deliver(found[0])
        self.lose()

    def lose(self):
        for it in self.flying():
            self.cluster.drop(it)

    def hold(self, src, dst):
        """Keep the messages on a link in flight, and return a function that delivers them."""
        found = self.flying(src=src, dst=dst)
        self.held.update(found)

        def release():
            self.held.difference_update(found)
            for it in found:
                self.cluster.deliver(it)

        return release

    def timer(self, node, kind):
        """Fire the timers of this kind that are set."""
        for it in self.cluster.pending(kind="timer", dst=node, label=kind):
            self.cluster.deliver(it["id"])

    def restart(self, node):
        self.cluster.crash(node).recover(node)

    def linearizable(self):
        self.cluster.history.check("linearizable").raise_if_bad()


class DiskScript(Script):
    """A script in which a write stays unsynced until `sync` or `talk`. With `prefix_seed`, a crash may keep some."""

    def __init__(self, make, planted, prefix_seed=None):
        super().__init__(partial(make, disk=DISK), planted)
        if prefix_seed is not None:
            dl.Plan(variations={"partial_writes": prefix_seed}).apply(self.cluster)

    def sync(self, *nodes):
        while found := self.cluster.pending(kind="sync", dst=nodes):
            self.cluster.deliver(found[0]["id"])

    def talk(self, *nodes):
        """Sync the disks of these nodes and deliver the messages among them until none is left. Others are lost."""
        self.sync(*nodes)
        while found := self.flying(src=nodes, dst=nodes):
            self.cluster.deliver(found[0])
            self.sync(*nodes)
        self.lose()


def assert_converges(cluster, entry):
    """Run for 5 s without faults, and compare a status entry on the nodes that report it."""
    cluster.run_for("5s")
    values = {name: status[entry] for name in cluster.nodes if entry in (status := cluster.status(name))}
    assert all(value == next(iter(values.values())) for value in values.values()), f"{entry} differs: {values}"
