"""Asynchronous log shipping from a fixed primary to two replicas. A replica behind the retained log gets a snapshot.

Safety: a replica is never ahead of the primary, and has the same data at the same index, since the primary ships only
synced entries and a snapshot is installed in one write. Any nodes may lose power. Recovery: entries and snapshots are
sent again until each replica has caught up. Availability: writes succeed while the replicas are down.

Each bug is modelled on the description in its report, not on the project's code.
"""

from harness import Bug
from roles import PREFIX_SEEDS, DiskScript, Role, assert_converges, pick

import distlab as dl

REPLICAS = ["r0", "r1"]
RETAINED_ENTRIES = 10


class Store(Role):
    durable = {"applied": 0, "data": {}}

    def status(self):
        return {"applied": self.applied}


class Primary(Store):
    durable = Store.durable | {"log": []}

    def start(self, cx):
        self.positions, self.installing = dict.fromkeys(REPLICAS, self.applied), set()
        self.after_heartbeat(cx)

    def base(self):
        """Return the number of entries that precede the retained log."""
        return self.applied - len(self.log)

    def on_call(self, cx, op, call):
        _, key, value = call
        self.data[key], self.applied = value, self.applied + 1
        self.log = [*self.log, (key, value)][-RETAINED_ENTRIES:]
        self.save(cx)
        cx.reply(op)
        self.after_heartbeat(cx)

    def after_heartbeat(self, cx):
        for replica in REPLICAS:
            if replica not in self.installing:
                first = max(self.positions[replica], self.base())
                self.ship(cx, replica, ("entries", first, self.log[first - self.base() :]))
        cx.arm("heartbeat", "100ms")

    def ship(self, cx, replica, message):
        cx.send(replica, message)

    def got_position(self, cx, sender, applied):
        self.positions[sender] = applied
        if applied < self.base() and sender not in self.installing:
            self.installing.add(sender)
            cx.send(sender, ("snapshot", self.applied, self.data))
            self.await_snapshot(cx, sender)

    def await_snapshot(self, cx, replica):
        cx.arm(("snapshot_timeout", replica), "500ms")

    def after_snapshot_timeout(self, cx, replica):
        self.installing.discard(replica)

    def got_installed(self, cx, sender, applied):
        self.positions[sender] = applied
        self.installing.discard(sender)
        cx.disarm(("snapshot_timeout", sender))

    @dl.invariant
    def replicas_follow_primary(view):
        if primary := view.node("primary"):
            for name in REPLICAS:
                if (replica := view.node(name)) and replica.applied >= primary.applied:
                    assert replica.applied == primary.applied, f"{name} is ahead of the primary"
                    assert replica.data == primary.data, f"{name} has other data at index {primary.applied}"
        return True


class Replica(Store):
    def got_entries(self, cx, sender, first, entries):
        if first <= self.applied < first + len(entries):
            self.data.update(entries[self.applied - first :])
            self.applied = first + len(entries)
            self.save(cx)
        cx.send(sender, ("position", self.applied))

    def got_snapshot(self, cx, sender, applied, data):
        if applied > self.applied:
            self.install(cx, applied, data)
        cx.send(sender, ("installed", self.applied))

    def install(self, cx, applied, data):
        self.applied, self.data = applied, data
        self.save(cx)


def make(seed, planted=None, **options):
    nodes = {"primary": pick(Primary, planted)()} | {name: pick(Replica, planted)() for name in REPLICAS}
    cluster = dl.Cluster.of(nodes, seed=seed, **options)
    cluster.tolerance = dl.Tolerance(
        hazards="all",
        most_down=3,
        load={"rate": 30, "keys": 20, "reads": 0},
        alike=("applied",),
        serves_despite={"crash": {Replica: 2}},
    )
    return cluster


check = None


class IndexBeforeSnapshot(Replica):
    """Installing a snapshot writes the applied index first, and the data separately (CubeFS issue 3160)."""

    def install(self, cx, applied, data):
        self.applied = applied
        self.save(cx)
        self.data = data
        self.save(cx)


def index_before_snapshot(planted):
    for seed in PREFIX_SEEDS:
        s = DiskScript(make, planted, seed)
        for value in range(RETAINED_ENTRIES + 1):
            s.call("primary", "write", "x", value)
        s.talk("primary"), s.timer("primary", "heartbeat"), s.deliver("primary", "r0", "primary", "r0")
        s.restart("r0")


class WaitsForSnapshotForever(Primary):
    """Replication to a replica pauses until it confirms its snapshot, without a timeout (Dgraph pull request 2707)."""

    def await_snapshot(self, cx, replica):
        pass


def waits_for_snapshot_forever(planted):
    cluster = make(0, planted).crash("r0")
    for value in range(RETAINED_ENTRIES + 1):
        cluster.call("primary", ("write", "x", value))
    cluster.run_for("1s").recover("r0").run_until(lambda: cluster.node("primary").installing)
    assert_converges(cluster.crash("r0", duration="100ms"), "applied")


class ShipsBeforeSync(Primary):
    """The primary sends log entries between their write and their sync (MySQL bug 70669)."""

    def ship(self, cx, replica, message):
        cx.send(replica, message, at_once=True)


def ships_before_sync(planted):
    s = DiskScript(make, planted)
    s.call("primary", "write", "x", 1), s.deliver("primary", "r0"), s.restart("primary")


BUGS = {
    4: Bug("index_before_snapshot", IndexBeforeSnapshot, index_before_snapshot),
    9: Bug("waits_for_snapshot_forever", WaitsForSnapshotForever, waits_for_snapshot_forever),
    13: Bug("ships_before_sync", ShipsBeforeSync, ships_before_sync),
}
