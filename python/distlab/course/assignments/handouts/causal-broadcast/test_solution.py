"""The tests of causal broadcast, from a single message to random faults and model checking."""

import random

import solution

import distlab as dl
from distlab.assignments.testing import model_check, points, require

TIMEOUT = "5s"

SAFETY = ("no_creation", "fifo", "causal", "no_duplication")
RELIABILITY = ("no_creation", "no_duplication", "validity", "agreement")

REORDERING = dl.Network(latency=dl.Exponential("10ms"))


class Application(solution.Member):
    """Your member, with an application that records its broadcasts and deliveries."""

    application_events = ()

    def on_call(self, cx, op, call):
        self.record_application_event(cx, "broadcast", call[1])
        self.broadcast(cx, call[1])
        cx.reply(op)

    def deliver(self, cx, message):
        assert isinstance(message, str), f"deliver() takes the string that was broadcast, but got {message!r}"
        self.record_application_event(cx, "deliver", message)

    def record_application_event(self, cx, kind, message):
        cx.note(f"app {kind} {message}")  # the trace outlives a crash
        self.application_events += ((kind, message),)  # the model checker has no trace


def group(size, seed, network=None):
    return dl.Cluster.of([Application() for _ in range(size)], seed=seed, network=network)


def broadcast(cluster, node, message):
    cluster.call(node, ("broadcast", message))


def chat(cluster, count, gap, first=0):
    """Let random members broadcast ``count`` messages, one every ``gap``."""
    rng = random.Random(cluster.seed)
    for number in range(first, first + count):
        broadcast(cluster, rng.choice([node for node in cluster.nodes if cluster.up(node)]), f"m{number}")
        cluster.run_for(gap)


def has_delivered(cluster, node, message):
    return ("deliver", message) in cluster.node(node).application_events


def delivered_in_time(cluster, node, message):
    assert has_delivered(cluster, node, message), f"{node} has not delivered {message!r} within {TIMEOUT}"
    return True


def wait(cluster, node, message):
    """Run until a member has delivered a message."""
    cluster.run_until(lambda: has_delivered(cluster, node, message), timeout=TIMEOUT)
    require(cluster, delivered_in_time, node, message)


def satisfies(cluster, properties):
    events = {node: [] for node in cluster.nodes}
    for row in cluster.trace:
        if row["kind"] == "note" and row["label"].startswith(("app broadcast ", "app deliver ")):  # not your own notes
            events[row["node"]].append(tuple(row["label"].split(" ", 2)[1:]))
    assert any(events.values()), "no broadcast was recorded"
    verdicts = dl.check_broadcast(events, faulty=[node for node in cluster.nodes if not cluster.up(node)])
    for name in properties:
        if verdicts[name].ok is False:
            raise AssertionError(f"the property {name!r} is violated: {verdicts[name].explanation}")
    return True


def finish(cluster, properties=SAFETY + RELIABILITY):
    """Allow time for the remaining deliveries, and check the whole run."""
    cluster.run_for(TIMEOUT)
    require(cluster, satisfies, properties)


@points(10, runs=20)
def test_every_member_delivers(dl_seed):
    """Every member delivers every message once, its own included, in groups of 1 to 5."""
    cluster = group(1 + dl_seed % 5, dl_seed)
    chat(cluster, 4, gap="50ms")
    finish(cluster, RELIABILITY)


@points(10, runs=5)
def test_unreliable_network(dl_seed):
    """Every member delivers every message once, although the network loses and duplicates messages."""
    cluster = group(3, dl_seed, dl.Network(loss=0.25, duplicate=0.25))
    chat(cluster, 8, gap="200ms")
    finish(cluster, RELIABILITY)


@points(10, runs=5)
def test_messages_of_one_sender_stay_in_order(dl_seed):
    """A burst of messages from one member is delivered in order, although the network reorders it."""
    cluster = group(3, dl_seed, REORDERING)
    for number in range(12):
        broadcast(cluster, "n0", f"m{number}")
    finish(cluster)


@points(15, runs=6)
def test_answer_waits_for_its_question(dl_seed):
    """A member that has missed a question and its answer delivers them in order, before the thanks that follow."""
    cluster = group(4, dl_seed)
    first, second, third, late = random.Random(dl_seed).sample(cluster.nodes, 4)
    cluster.isolate(late)
    broadcast(cluster, first, "question")
    wait(cluster, second, "question")
    broadcast(cluster, second, "answer")
    wait(cluster, third, "answer")
    cluster.run_for("10ms")
    cluster.heal()
    broadcast(cluster, third, "thanks")
    finish(cluster)


@points(10, runs=2)
def test_both_sides_of_a_partition_deliver(dl_seed):
    """Each side of a long partition delivers its own messages, and those of the other side after the repair."""
    cluster = group(4, dl_seed)
    cluster.partition(["n0", "n1"], ["n2", "n3"])
    broadcast(cluster, "n0", "left")
    broadcast(cluster, "n3", "right")
    wait(cluster, "n1", "left")
    wait(cluster, "n2", "right")
    cluster.run_for("20s")
    cluster.heal()
    finish(cluster)


@points(10, runs=2)
def test_message_outlives_its_sender(dl_seed):
    """A message reaches the last member although each member crashes after it has reached only the next one."""
    cluster = group(4, dl_seed)
    cluster.partition(["n0", "n1"], ["n2", "n3"])
    broadcast(cluster, "n0", "news")
    wait(cluster, "n1", "news")
    cluster.crash("n0")
    cluster.run_for("10ms")
    cluster.heal()
    cluster.isolate("n3")
    wait(cluster, "n2", "news")
    cluster.crash("n1")
    cluster.heal()
    finish(cluster)


def sent_at_most(cluster, metric, before, limit, period):
    count, unit = cluster.metrics[metric] - before, "bytes" if metric == "bytes" else "messages"
    assert count <= limit, f"the members sent {count} {unit} {period}, but the limit is {limit}"
    return True


@points(10, runs=1)
def test_cost_is_bounded(dl_seed):
    """The network falls silent, and late broadcasts cost at most three times the bytes of early ones."""
    cluster = group(3, dl_seed, dl.Network(loss=0.1, count_bytes=True))
    chat(cluster, 15, gap="200ms")
    finish(cluster, RELIABILITY)
    early = cluster.metrics
    cluster.run_for(TIMEOUT)
    require(cluster, sent_at_most, "sent", early["sent"], 0, "long after the last delivery")
    chat(cluster, 150, gap="200ms", first=15)
    before = cluster.metrics["bytes"]
    chat(cluster, 15, gap="200ms", first=165)
    finish(cluster, RELIABILITY)
    require(cluster, sent_at_most, "bytes", before, 3 * early["bytes"], "for the last 15 broadcasts")


@points(15, runs=40)
def test_random_faults(dl_seed):
    """Broadcast is reliable and causal under random faults. In half of the runs, a member also crashes."""
    cluster, rng = group(3 + dl_seed % 3, dl_seed, REORDERING), random.Random(dl_seed)
    kinds = rng.sample(["partition", "oneway_cut", "isolate", "lossy", "duplicates", "pause"], 3)
    cluster.nemesis(*(dl.Hazard(kind, every=("50ms", "300ms"), lasts=("50ms", "300ms")) for kind in kinds), until="1s")
    if dl_seed % 2:
        cluster.at(f"{rng.randrange(400, 1000)}ms").crash(rng.choice(cluster.nodes))
    chat(cluster, 20, gap="50ms")
    finish(cluster)


CALLS = {"n0": [("broadcast", "a"), ("broadcast", "b")], "n1": [("broadcast", "c")], "n2": [("broadcast", "d")]}


def all_messages_are_delivered(view):
    return all(has_delivered(view, node, message) for node in view.nodes for message in "abcd")


def deliveries_are_unique_and_causal(view):
    events = {node: view.node(node).application_events for node in view.nodes}
    return dl.check_broadcast(events, require=SAFETY).ok is not False


@points(10, runs=1)
def test_model_checking(dl_seed):
    """Four messages are delivered once and in causal order in the message orders that the model checker tries."""
    model_check(
        group(3, dl_seed),
        calls=CALLS,
        faults=dl.Budget(timeouts=0, duplicates=1),
        always=deliveries_are_unique_and_causal,
        sometimes=all_messages_are_delivered,
        strategy="walks",
        walks=50,
        max_depth=300,
        seed=dl_seed,
    )
