"""Every data type, however it is shipped, reads what its specification says about the updates that it has seen."""

from random import Random
from typing import NamedTuple

import pytest

import distlab as dl
from support.tiers import scaled


class Update(NamedTuple):
    node: str
    operation: str
    arguments: tuple
    past: frozenset  # the indices of the updates that the node had seen


def characters(updates, seen, edits):
    """Return the visible ``(timestamp, character)`` pairs and the clock, by RGA's original algorithm on a list."""
    text, deleted = [], set()
    for index in sorted(seen):
        if index not in edits:
            edits[index] = characters(updates, updates[index].past, edits)
        (node, operation, (position, argument), _), (visible, clock) = updates[index], edits[index]
        if operation == "delete":
            deleted.update(visible[position : position + argument])
            continue
        new = [((clock + i, node), it) for i, it in enumerate(argument, 1)]
        at = text.index(visible[position - 1]) + 1 if position else 0
        while at < len(text) and text[at] > new[0]:
            at += 1
        text[at:at] = new
    return [it for it in text if it not in deleted], max((it[0][0] for it in text), default=0)


def specified(kind, updates, seen):
    if kind == "rga":
        return "".join(it for _, it in characters(updates, seen, {})[0])
    written = {i: updates[i].arguments[0] for i in seen if updates[i].operation != "remove"}
    if kind.endswith("counter"):
        return sum(written.values())
    if kind == "lww-register":
        return written.get(max(seen, default=None))

    def cancels(other, index):
        removes = other.operation == "remove" and other.arguments == (written[index],)
        return {"mv-register": index in other.past, "or-set": removes and index in other.past}.get(kind, removes)

    return {it for index, it in written.items() if not any(cancels(updates[other], index) for other in seen)}


def random_update(kind, value, rng):
    if kind.endswith("counter"):
        return "add", (rng.randint(0 if kind == "g-counter" else -9, 9),)
    if kind.endswith("register"):
        return "set", (rng.randrange(100),)
    if kind == "g-set":
        return "add", (rng.randrange(9),)
    if kind != "rga":
        return (
            ("remove", (rng.choice(sorted(value)),)) if value and rng.random() < 0.4 else ("add", (rng.randrange(4),))
        )
    if len(value) > 1 and rng.random() < 0.4:
        return "delete", (rng.randrange(len(value) - 1), rng.randint(1, 2))
    return "insert", (rng.randint(0, len(value)), "".join(rng.choices("abcdé🙂", k=rng.randint(1, 3))))


@pytest.mark.parametrize("ship", ["state", "delta", "operations"])
@pytest.mark.parametrize("kind", dl.Crdt.kinds)
def test_replicas_read_the_specified_value_across_partitions_and_restarts(kind, ship):
    for seed in range(scaled(2, 40)):
        rng, network = Random(seed), dl.Network(latency=("1ms", "20ms"), duplicate=0.2)
        cluster = dl.Crdt(kind, 4, ship=ship, network=network, seed=seed, check_invariants=True)
        updates, seen = [], dict.fromkeys(cluster.nodes, frozenset())
        for _ in range(20):
            a, b, c, d = rng.sample(cluster.nodes, 4)
            cluster.heal().partition([a, b], [c], [d])
            node = rng.choice([c, d])
            operation, arguments = random_update(kind, cluster.value(node), rng)
            cluster.update(node, operation, *arguments)
            updates.append(Update(node, operation, arguments, seen[node]))
            seen[node] |= {len(updates) - 1}
            seen[a] = seen[b] = seen[a] | seen[b]
            cluster.run_for("300ms").crash(d)
            assert cluster.values() == {it: specified(kind, updates, seen[it]) for it in seen}, f"seed {seed}"
            cluster.recover(d)
        assert cluster.heal().run().values() == dict.fromkeys(seen, specified(kind, updates, range(20))), f"seed {seed}"
