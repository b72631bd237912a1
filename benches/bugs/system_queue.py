"""A message broker with a journal and two partitions, each with its own write cache and file, and two consumers.

Safety: an offset that a producer or a consumer has seen always has the same message, since the broker reveals only
synced messages and trims the journal only when all caches are flushed. Any nodes may lose power. Recovery: a consumer
polls from its own offsets and registers again when its session has expired, so it receives every message.

Each bug is modelled on the description in its report, not on the project's code.
"""

from harness import Bug
from roles import DiskScript, Role, assert_converges, pick

import distlab as dl

CONSUMERS, PARTITIONS = ["c0", "c1"], (0, 1)
CACHE_MESSAGES = 6


class Broker(Role):
    durable = {"journal": [], "files": [[], []], "members": []}

    def start(self, cx):
        self.caches, self.parked = [[], []], {}  # parked: consumer -> the offsets of its long poll
        for partition, offset, value in self.journal:
            if offset >= len(self.files[partition]):
                self.caches[partition].append(value)
        for consumer in self.members:
            cx.arm(("expiry", consumer), "800ms")
        cx.arm("checkpoint", "500ms")

    def messages(self, partition):
        return self.files[partition] + self.caches[partition]

    def status(self):
        return {"offsets": [len(self.files[partition]) + len(self.caches[partition]) for partition in PARTITIONS]}

    def on_call(self, cx, op, call):
        _, _, value = call
        partition = value % len(PARTITIONS)
        offset = len(self.messages(partition))
        self.caches[partition].append(value)
        self.journal.append((partition, offset, value))
        self.save(cx)
        cx.reply(op, (partition, offset))
        for consumer in sorted(self.parked):
            self.serve(cx, consumer, self.parked.pop(consumer))
        if len(self.caches[partition]) >= CACHE_MESSAGES:
            self.flush_full_cache(cx, partition)

    def flush(self, cx, partition):
        self.files[partition], self.caches[partition] = self.messages(partition), []
        self.save(cx)

    def flush_full_cache(self, cx, partition):
        self.flush(cx, partition)

    def trim_journal(self, cx):
        self.journal = []
        self.save(cx)

    def after_checkpoint(self, cx):
        if self.journal:
            for partition in PARTITIONS:
                self.flush(cx, partition)
            self.trim_journal(cx)
        cx.arm("checkpoint", "500ms")

    def got_register(self, cx, sender):
        self.members = sorted({*self.members, sender})
        self.save(cx)
        cx.arm(("expiry", sender), "800ms")
        cx.send(sender, ("registered",))

    def after_expiry(self, cx, consumer):
        self.members.remove(consumer)
        self.parked.pop(consumer, None)
        self.save(cx)

    def got_poll(self, cx, sender, offsets):
        if sender not in self.members:
            return cx.send(sender, ("expired",))
        cx.arm(("expiry", sender), "800ms")
        self.serve(cx, sender, offsets)

    def serve(self, cx, consumer, offsets):
        batch = [
            (partition, offset, value)
            for partition, first in enumerate(offsets)
            for offset, value in enumerate(self.messages(partition)[first:], first)
        ]
        if batch:
            return self.dispatch(cx, consumer, batch)
        self.parked[consumer] = offsets

    def dispatch(self, cx, consumer, batch):
        cx.send(consumer, ("batch", batch))

    @dl.invariant
    def one_message_per_offset(view, memory, replies):
        seen = [(*reply.result, reply.request[2]) for reply in replies if reply.outcome == "ok"]
        if view.changed in CONSUMERS and (consumer := view.node(view.changed)):
            seen += consumer.batch
        for partition, offset, value in seen:
            first = memory.setdefault((partition, offset), value)
            assert first == value, f"offset {offset} of partition {partition} has the messages {first} and {value}"
        return True


class Consumer(Role):
    durable = {"offsets": [0, 0]}

    def start(self, cx):
        self.registered, self.batch = False, []
        self.after_tick(cx)

    def status(self):
        return {"offsets": list(self.offsets)}

    def after_tick(self, cx):
        cx.send("broker", ("poll", self.offsets) if self.registered else ("register",))
        cx.arm("tick", "200ms")

    def got_registered(self, cx, sender):
        self.registered = True
        self.after_tick(cx)

    def got_expired(self, cx, sender):
        self.registered = False

    def got_batch(self, cx, sender, batch):
        self.batch = [message for message in batch if message[1] >= self.offsets[message[0]]]
        if self.batch:
            for partition, offset, _ in self.batch:
                self.offsets[partition] = offset + 1
            self.save(cx)
            self.after_tick(cx)


def make(seed, planted=None, **options):
    nodes = {"broker": pick(Broker, planted)()} | {name: pick(Consumer, planted)() for name in CONSUMERS}
    cluster = dl.Cluster.of(nodes, seed=seed, **options)
    cluster.tolerance = dl.Tolerance(hazards="all", most_down=3, load={"rate": 30, "reads": 0}, alike=("offsets",))
    return cluster


check = None


class DispatchesUnsynced(Broker):
    """Consumers can read messages that are not yet synced (RocketMQ issue 8239)."""

    def dispatch(self, cx, consumer, batch):
        cx.send(consumer, ("batch", batch), at_once=True)


def dispatches_unsynced(planted):
    s = DiskScript(make, planted)
    s.talk("broker", "c0")
    s.call("broker", "write", "x", 2), s.deliver("broker", "c0"), s.restart("broker")
    s.call("broker", "write", "x", 4), s.sync("broker")


class TrimsAfterOneFlush(Broker):
    """Flushing one full cache trims the journal before the other is flushed (BookKeeper pull request 3329)."""

    def flush_full_cache(self, cx, partition):
        self.flush(cx, partition)
        self.trim_journal(cx)


def trims_after_one_flush(planted):
    s = DiskScript(make, planted)
    for value in [1, *range(2, 2 * CACHE_MESSAGES + 1, 2)]:
        s.call("broker", "write", "x", value), s.sync("broker")
    s.restart("broker"), s.call("broker", "write", "x", 3), s.sync("broker")


class RegistersOnlyAtStart(Consumer):
    """A node whose session has expired keeps polling, and never registers again (RisingWave issue 10336)."""

    def got_expired(self, cx, sender):
        pass


def registers_only_at_start(planted):
    cluster = make(0, planted).run(until="1s").isolate("c0", duration="1s").run_for("2s")
    cluster.call("broker", ("write", "x", 1))
    assert_converges(cluster, "offsets")


BUGS = {
    2: Bug("dispatches_unsynced", DispatchesUnsynced, dispatches_unsynced),
    7: Bug("trims_after_one_flush", TrimsAfterOneFlush, trims_after_one_flush),
    12: Bug("registers_only_at_start", RegistersOnlyAtStart, registers_only_at_start),
}
