"""A primary, a synchronous standby, and a monitor that probes both, after pg_auto_failover. A copy has the whole state.

Safety: in the modes "catchup" and "sync" every response waits for the standby's disk, and only in "sync" may the
monitor promote the standby. Any nodes may lose power. Availability: requests succeed while one server is down or has a
hung disk, or one link is cut, since the monitor then promotes the standby or lets the primary work "solo".

Each bug is modelled on the description in its report, not on the project's code.
"""

from harness import Bug
from roles import DiskScript, Role, pick

import distlab as dl

OTHER = {"p0": "p1", "p1": "p0"}
FIRST = {"version": 1, "primary": "p0", "mode": "sync"}
STALLED_PROBES = 4


class Monitor(Role):
    durable = FIRST

    def start(self, cx):
        self.reports = {}  # server -> the last state of replication that it reported in this version and sweep
        self.after_probe(cx)
        cx.arm("sweep", "450ms")

    def after_probe(self, cx):
        for server in OTHER:
            cx.send(server, ("probe", self.version, self.primary, self.mode))
        cx.arm("probe", "100ms")

    def got_healthy(self, cx, sender, version, replication):
        if version == self.version:
            self.reports[sender] = replication

    def after_sweep(self, cx):
        primary, mode = self.primary, self.mode
        if primary not in self.reports:
            if mode == "sync" and OTHER[primary] in self.reports:
                primary = OTHER[primary]  # the mode stays, so the old primary can take over again
        elif self.standby_has_failed():
            mode = "solo"
        elif self.reports[primary] == "streaming":
            mode = "catchup" if mode == "solo" else "sync"
        if (primary, mode) != (self.primary, self.mode):
            self.version, self.primary, self.mode = self.version + 1, primary, mode
            self.save(cx)
        self.start(cx)

    def standby_has_failed(self):
        return self.reports[self.primary] == "stalled"


class Server(Role):
    roles = ("primary", "standby")
    durable = FIRST | {"serial": 0, "data": {}}

    def start(self, cx):
        self.role = "primary" if self.primary == cx.id else "standby"
        self.waiting, self.silent_probes, self.replication = [], 0, "starting"

    def got_probe(self, cx, sender, version, primary, mode):
        if version > self.version:
            for _, op, _ in self.waiting:
                cx.reply(op, None, outcome="info")
            self.version, self.primary, self.mode, self.serial = version, primary, mode, int(primary == cx.id)
            self.save(cx)
            self.start(cx)
        if self.role == "primary":
            self.silent_probes += 1
            if self.silent_probes >= STALLED_PROBES:
                self.replication = "stalled"
            self.replicate(cx)
        self.report(cx, sender)

    def report(self, cx, monitor):
        self.save(cx)  # the response waits for this write, so a hung disk fails the probe
        cx.send(monitor, ("healthy", self.version, self.replication))

    def on_call(self, cx, op, call):
        if self.role != "primary":
            return cx.reply(op, None, outcome="fail")
        kind, key, *value = call
        result = self.data.get(key) if kind == "read" else None
        if kind == "write":
            self.data[key] = value[0]
        self.serial += 1
        self.save(cx)
        self.replicate(cx)
        if self.mode == "solo":
            return cx.reply(op, result)
        self.waiting.append((self.serial, op, result))

    def replicate(self, cx):
        cx.send(OTHER[cx.id], ("copy", self.version, self.serial, self.data))

    def got_copy(self, cx, sender, version, serial, data):
        if version == self.version:
            if serial > self.serial:
                self.serial, self.data = serial, data
                self.save(cx)
            self.acknowledge(cx, sender)

    def acknowledge(self, cx, primary):
        cx.send(primary, ("copied", self.version, self.serial))

    def got_copied(self, cx, sender, version, serial):
        if version == self.version:
            self.silent_probes, self.replication = 0, "streaming"
            while self.waiting and self.waiting[0][0] <= serial:
                cx.reply(*self.waiting.pop(0)[1:])


def make(seed, planted=None, **options):
    nodes = {name: pick(Server, planted)() for name in OTHER} | {"monitor": pick(Monitor, planted)()}
    cluster = dl.Cluster.of(nodes, seed=seed, **options)
    cluster.tolerance = dl.Tolerance(
        hazards="all",
        most_down=3,
        load={"rate": 40, "keys": 2},
        consistent="linearizable",
        serves_despite={"crash": {Server: 1}, "disk_full": {Server: 1}, "cut": 1, "oneway_cut": 1},
    )
    return cluster


check = None


def assert_serves(cluster, fault):
    cluster.run_for("5s")
    writes = [cluster.call(server, ("write", "x", 1)) for server in OTHER]
    cluster.run_for("2s")
    assert any(write.status == "ok" for write in writes), f"no write succeeds while {fault}"


class TrustsOwnProbes(Monitor):
    """The standby counts as failed only if the monitor cannot reach it (pg_auto_failover issue 997)."""

    def standby_has_failed(self):
        return OTHER[self.primary] not in self.reports


def trusts_own_probes(planted):
    assert_serves(make(0, planted).run(until="1s").cut("p0", "p1", oneway=True), "the standby receives no copies")


class ProbeSkipsDisk(Server):
    """The health check never touches the disk, so a primary with a hung disk keeps its role (LavinMQ issue 2151)."""

    def report(self, cx, monitor):
        cx.send(monitor, ("healthy", self.version, self.replication), at_once=True)


def probe_skips_disk(planted):
    assert_serves(make(0, planted).run(until="1s").disk_full("p0"), "the primary's disk hangs")


class StandbyAcksBeforeSync(Server):
    """The standby acknowledges a copy before its sync (as the followers did before d-engine's pull request 447)."""

    def acknowledge(self, cx, primary):
        cx.send(primary, ("copied", self.version, self.serial), at_once=True)


def standby_acks_before_sync(planted):
    s = DiskScript(make, planted)
    s.call("p0", "write", "x", 1), s.sync("p0"), s.deliver("p0", "p1", "p0")
    s.restart("p1"), s.cluster.crash("p0"), s.talk("monitor", "p1")
    s.timer("monitor", "sweep"), s.talk("monitor", "p1")
    for _ in range(STALLED_PROBES):
        s.timer("monitor", "probe"), s.talk("monitor", "p1")
    s.timer("monitor", "sweep"), s.talk("monitor", "p1")
    s.call("p1", "read", "x"), s.sync("p1"), s.linearizable()


BUGS = {
    3: Bug("trusts_own_probes", TrustsOwnProbes, trusts_own_probes),
    6: Bug("probe_skips_disk", ProbeSkipsDisk, probe_skips_disk),
    14: Bug("standby_acks_before_sync", StandbyAcksBeforeSync, standby_acks_before_sync),
}
