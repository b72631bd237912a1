"""Atomic broadcast after Zab, on three servers. Election and discovery are one round, and reads go through the log.

Safety: a server acknowledges each epoch once, and only to a candidate whose history is as recent as its own. A follower
writes the new leader's history, then its current epoch, and then acknowledges NEWLEADER, which commits that history.
Any servers may lose power. Availability: requests succeed while two servers are up and connected.

Each bug is modelled on the description in its report, not on the project's code.
"""

from harness import Bug
from roles import PREFIX_SEEDS, DiskScript, Role, pick

import distlab as dl

SERVERS = ["z0", "z1", "z2"]


class Server(Role):
    roles = ("leader",)
    durable = {"accepted_epoch": 0, "current_epoch": 0, "log": []}

    def start(self, cx):
        self.peers, self.waiting, self.committed = [name for name in SERVERS if name != cx.id], {}, 0
        self.become(cx, "looking")
        cx.arm("election", ("300ms", "600ms"))

    def become(self, cx, role):
        for op in self.waiting.values():
            cx.reply(op, None, outcome="info")
        self.role, self.acked, self.waiting, self.established = role, {}, {}, False

    def status(self):
        return {"role": self.role, "term": self.accepted_epoch, "entries": len(self.log)}

    def after_election(self, cx):
        cx.arm("election", ("300ms", "600ms"))
        if self.role != "leader":
            self.accept(cx, self.accepted_epoch + 1, "candidate")
            for peer in self.peers:
                cx.send(peer, ("newepoch", self.accepted_epoch, (self.current_epoch, len(self.log))))

    def accept(self, cx, epoch, role):
        self.become(cx, role)
        self.accepted_epoch = epoch
        self.save(cx)

    def got_newepoch(self, cx, sender, epoch, history):
        if epoch > self.accepted_epoch:
            self.accept(cx, epoch, "looking")
            if history >= (self.current_epoch, len(self.log)):
                cx.arm("election", ("300ms", "600ms"))
                self.vote(cx, sender)

    def vote(self, cx, candidate):
        cx.send(candidate, ("ackepoch", self.accepted_epoch))

    def got_ackepoch(self, cx, sender, epoch):
        if self.role == "candidate" and epoch == self.accepted_epoch:
            self.role, self.current_epoch = "leader", epoch
            self.save(cx)
            self.after_heartbeat(cx)

    def after_heartbeat(self, cx):
        if self.role == "leader":
            for peer in self.peers:
                if peer in self.acked:
                    cx.send(peer, ("propose", self.current_epoch, self.acked[peer], self.log[self.acked[peer] :]))
                else:
                    cx.send(peer, ("newleader", self.current_epoch, self.log))
            cx.arm("heartbeat", "100ms")

    def got_newleader(self, cx, sender, epoch, log):
        if epoch < self.accepted_epoch:
            return cx.send(sender, ("rejoin", self.accepted_epoch))
        self.become(cx, "follower")
        cx.arm("election", ("300ms", "600ms"))
        if (epoch, len(log)) > (self.current_epoch, len(self.log)):
            self.accepted_epoch = epoch
            self.adopt(cx, epoch, log)
        self.acknowledge_leader(cx, sender)

    def adopt(self, cx, epoch, log):
        self.log = log
        self.save(cx)
        self.current_epoch = epoch
        self.save(cx)

    def acknowledge_leader(self, cx, leader):
        cx.send(leader, ("ack", self.current_epoch, len(self.log)))

    def got_propose(self, cx, sender, epoch, offset, entries):
        if self.role != "follower" or epoch != self.current_epoch or offset > len(self.log):
            return cx.send(sender, ("rejoin", self.accepted_epoch))
        cx.arm("election", ("300ms", "600ms"))
        if missing := entries[len(self.log) - offset :]:
            self.log += missing
            self.save(cx)
        cx.send(sender, ("ack", epoch, len(self.log)))

    def got_rejoin(self, cx, sender, epoch):
        self.acked.pop(sender, None)
        if epoch > self.accepted_epoch:
            self.accept(cx, epoch, "looking")

    def got_ack(self, cx, sender, epoch, count):
        if self.role == "leader" and epoch == self.current_epoch:
            self.acked[sender] = max(count, self.acked.get(sender, 0))
            self.committed, self.established = max(count, self.committed), True
            for index in [index for index in self.waiting if index < count]:
                _, (kind, key, *_) = self.log[index]
                writes = (call[2] for _, call in reversed(self.log[:index]) if call[:2] == ("write", key))
                cx.reply(self.waiting.pop(index), next(writes, None) if kind == "read" else None)

    def on_call(self, cx, op, call):
        if not self.established:
            return cx.reply(op, None, outcome="fail")
        self.waiting[len(self.log)] = op
        self.log.append((self.current_epoch, call))
        self.save(cx)
        self.after_heartbeat(cx)

    @dl.invariant
    def one_leader_per_epoch(view, memory):
        if (node := view.node(view.changed)) and node.role == "leader":
            first = memory.setdefault(node.current_epoch, view.changed)
            assert first == view.changed, f"{first} and {view.changed} lead epoch {node.current_epoch}"
        return True

    @dl.invariant
    def leader_has_committed_entries(view, memory):
        if (node := view.node(view.changed)) and node.role == "leader":
            count, entry, epoch = memory.get("committed", (0, None, 0))
            if count and node.current_epoch >= epoch:
                assert node.log[count - 1 : count] == [entry], f"{view.changed} leads without committed entry {count}"
            if node.committed > count:
                memory["committed"] = (node.committed, node.log[node.committed - 1], node.current_epoch)
        return True


def make(seed, planted=None, **options):
    cluster = dl.Cluster.of({name: pick(Server, planted)() for name in SERVERS}, seed=seed, **options)
    cluster.tolerance = dl.Tolerance(
        hazards="all",
        most_down=3,
        load={"rate": 60, "keys": 2},
        consistent="linearizable",
        alike=("entries",),
        serves_despite={"crash": 1, "isolate": 1},
    )
    return cluster


check = None


def elect(s, candidate, voter):
    """Let a server campaign up to three times. If it wins, NEWLEADER stays in flight."""
    for _ in range(3):
        if s.cluster.status(candidate)["role"] != "leader":
            s.lose(), s.timer(candidate, "election"), s.sync(candidate), s.deliver(candidate, voter)
            s.sync(voter), s.deliver(voter, candidate), s.sync(candidate)


class EpochBeforeHistory(Server):
    """A follower writes its current epoch before the leader's history (ZOOKEEPER-4643)."""

    def adopt(self, cx, epoch, log):
        self.current_epoch = epoch
        self.save(cx)
        self.log = log
        self.save(cx)


def epoch_before_history(planted):
    for seed in PREFIX_SEEDS:
        s = DiskScript(make, planted, seed)
        elect(s, "z0", "z1"), s.talk("z0", "z1")
        s.call("z0", "write", "x", 1), s.talk("z0", "z1")
        s.restart("z0"), elect(s, "z0", "z2"), s.deliver("z0", "z2")
        s.restart("z2"), elect(s, "z2", "z1")


class AcksLeaderBeforeSync(Server):
    """A follower acknowledges NEWLEADER while the history is still being written (ZOOKEEPER-4646)."""

    def acknowledge_leader(self, cx, leader):
        cx.send(leader, ("ack", self.current_epoch, len(self.log)), at_once=True)


def acks_leader_before_sync(planted):
    s = DiskScript(make, planted)
    elect(s, "z0", "z1"), s.talk("z0", "z1")
    s.call("z0", "write", "x", 1), s.talk("z0")
    s.restart("z0"), elect(s, "z0", "z1"), s.deliver("z0", "z1", "z0")
    s.restart("z1"), elect(s, "z1", "z2")


class VotesBeforeSync(Server):
    """A vote leaves before it is durable (found in the review of Valkey's Raft, pull request 3887)."""

    def vote(self, cx, candidate):
        cx.send(candidate, ("ackepoch", self.accepted_epoch), at_once=True)


def votes_before_sync(planted):
    s = DiskScript(make, planted)
    s.timer("z0", "election"), s.timer("z2", "election"), s.sync("z0", "z2")
    s.deliver("z0", "z1", "z0"), s.restart("z1")
    s.deliver("z2", "z1"), s.sync("z1"), s.deliver("z1", "z2")


BUGS = {
    1: Bug("epoch_before_history", EpochBeforeHistory, epoch_before_history),
    8: Bug("acks_leader_before_sync", AcksLeaderBeforeSync, acks_leader_before_sync),
    11: Bug("votes_before_sync", VotesBeforeSync, votes_before_sync),
}
