"""Random histories of a faulty store, with repeated values and with failed and indeterminate operations."""

import itertools
import math
import random

from .objects import Op, execute, initial_state

KINDS = {
    "register": ("read", "write"),
    "own": ("read", "write"),
    "cas-register": ("read", "read", "write", "cas"),
    "kv": ("read", "read", "write", "cas", "swap", "delete"),
    "kv with scans": ("scan", "scan", "read", "write", "write", "delete"),
    "kv with appends": ("read", "append"),
    "counter": ("read", "increment"),
    "set": ("read", "read", "add", "add", "remove", "contains"),
    "set that grows": ("read", "add"),
    "set without reads": ("add", "remove", "contains", "contains"),
    "list": ("read", "append"),
    "queue": ("enqueue", "dequeue"),
    "queue with peeks": ("enqueue", "enqueue", "dequeue", "peek"),
    "stack": ("push", "pop"),
    "mutex": ("acquire", "release"),
    "bank": ("read", "transfer"),
}
"""The operations of each kind of history. The first word is the specification."""


class Draw:
    """The random choices for one history."""

    def __init__(self, seed, *, may_repeat=True):
        self.rng = rng = random.Random(seed)
        self.keys = rng.choice(["x", "xy"])
        self.repeats = may_repeat and rng.random() < 0.5
        self.is_coarse = rng.random() < 0.15
        self.statuses = ["ok"] * rng.choice([4, 10, 40]) + ["fail", "info"]
        self.staleness = rng.choice([0.15, 0.4, 0.8])
        self.values = itertools.count(1)
        self.size = rng.randint(4, 11)

    def value(self):
        return self.rng.randint(1, 3) if self.repeats else next(self.values)

    def old(self, states):
        return self.rng.choice(states) if self.rng.random() < self.staleness else states[-1]

    def ops(self, size=None):
        """Return operations with processes, statuses and times, in order of invocation."""
        rng, ops, fresh = self.rng, [], itertools.count(4)
        clients = [[f"c{number}", 0] for number in range(rng.randint(2, 4))]
        longest, now = rng.choice([1, 3, 6]), 0
        for row in range(size or self.size):
            client = rng.choice(clients)
            now = max(now + rng.random() * 2, client[1] + 0.01)
            client[1] = now + 0.01 + rng.random() * longest
            invoked, completed = (math.floor(now), math.floor(client[1])) if self.is_coarse else (now, client[1])
            op = Op(
                client[0], "", rng.choice(self.keys), None, None, rng.choice(self.statuses), invoked, completed, row
            )
            if op.status == "info":
                op.completed, client[0] = math.inf, f"c{next(fresh)}"
            ops.append(op)
        return ops

    def garble(self, result):
        """Return the result, or rarely one that the store never had."""
        if self.rng.random() > 0.06 or isinstance(result, bool):
            return result
        if not isinstance(result, list):
            return self.rng.randint(1, 5)
        return self.rng.choice([result[::-1], result[1:], [*result, self.rng.randint(1, 5)]])


def of_objects(seed, family):
    """Return operations on objects of a specification."""
    draw, spec = Draw(seed), family.split()[0]
    rng, states, ops = draw.rng, [initial_state(spec)], draw.ops()
    for op in ops:
        op.kind = rng.choice(KINDS[family])
        if op.kind == "cas":
            op.argument = [dict(draw.old(states)).get(op.key) or 1, draw.value()]
        elif op.kind == "transfer":
            op.key, op.argument = None, [*rng.sample("xy", 2), rng.randint(1, 3)]
        elif op.kind in ("scan", "remove", "contains", "increment"):
            op.argument = rng.randint(1, 2)
        elif op.kind in ("write", "swap", "add", "append", "enqueue", "push"):
            op.argument = draw.value()
        after, result = execute(spec, draw.old(states), op)
        if op.status == "ok":
            result = draw.garble(result) if op.kind in ("read", "dequeue", "pop") else result
            if isinstance(result, list) and spec == "set":
                result = sorted(set(result))
            op.result = (result or None) if spec == "kv" and op.kind == "read" else result
        if op.status == "ok" or rng.random() < 0.5:
            states.append(after)
    return ops


def of_growing_sets(seed):
    """Return adds and reads, of which some return an element twice."""
    ops, rng = of_objects(seed, "set that grows"), random.Random(seed)
    for op in ops:
        if op.result and rng.random() < 0.05:
            op.result = [*op.result, rng.choice(op.result)]
    return ops


def of_accounts(seed):
    """Return transfers and reads of all accounts, with the initial balances, only their total, or neither."""
    draw = Draw(seed)
    rng, states, ops = draw.rng, [dict.fromkeys(range(3), 3)], draw.ops()
    for op in ops:
        op.kind, op.key = rng.choice(["read", "transfer"]), None
        if op.kind == "transfer":
            source, target, amount = op.argument = [*rng.sample(range(3), 2), rng.randint(1, 3)]
            if op.status != "fail":
                states.append(states[-1] | {source: states[-1][source] - amount, target: states[-1][target] + amount})
        elif op.status == "ok":
            account = rng.randrange(3)
            errors = [{}] * 8 + [{account: draw.old(states)[account]}] * 4 + [{account: None}, {3: 0}]
            balances = draw.old(states) | rng.choice(errors)
            op.result = [[*pair] for pair in balances.items() if rng.random() < 0.97]
    return ops, rng.choice([None, 9, states[0]])


def of_registers(seed):
    """Return reads and writes, where a read returns the value of any write to its key."""
    draw = Draw(seed)
    ops = draw.ops(draw.size + 3)
    is_monotonic, seen = draw.rng.random() < 0.5, set()  # then only the stronger models are violated
    for op in ops:
        op.kind = draw.rng.choice(["read", "write"])
        op.argument = draw.value() if op.kind == "write" else None
    for op in ops:
        if op.kind == "read" and op.status == "ok":
            horizon = op.row + (4 if draw.rng.random() < 0.15 else 0)
            writes = [other for other in ops[:horizon] if other.kind == "write" and other.key == op.key]
            values = [other.argument for other in writes if other.status != "fail" or draw.rng.random() < 0.2]
            op.result = draw.old([None, *values]) if draw.rng.random() < 0.98 else 9
            if is_monotonic:
                latest = {write.process: write.argument for write in writes if write.status != "fail"}
                fresh = [value for value in latest.values() if (op.process, value) not in seen]
                op.result = draw.rng.choice(fresh or [*latest.values()] or [None])
                seen.add((op.process, op.result))
    return ops


def with_locks(seed):
    """Return reads and writes, most of them in critical sections."""
    rng, ops = random.Random(seed), []
    for number, op in enumerate(of_registers(seed)[:7]):
        start = 6 * number - rng.choice([0] * 15 + [3])
        op.invoked, op.completed = start + 2.1, math.inf if op.status == "info" else start + 2.9
        process = op.process = op.process if start == 6 * number else f"c{20 + number}"
        if rng.random() < 0.3 or op.status == "info":
            ops.append(op)
            continue
        acquire = Op(process, "acquire", "l", None, rng.random() < 0.95, "ok", start + 0.2, start + 1.1)
        ops += [acquire, op, Op(process, "release", "l", None, None, "ok", start + 4.7, start + 5.3)]
    ops.sort(key=lambda op: op.invoked)
    for row, op in enumerate(ops):
        op.row = row
    return ops


def of_siblings(seed):
    """Return reads and writes of a multi-value store. The result of a write lists the values that it replaced."""
    draw = Draw(seed)
    states, ops = [{"x": [], "y": []}], draw.ops()
    for op in ops:
        seen = draw.old(states)[op.key]
        op.kind = draw.rng.choice(["read", "write"])
        if op.kind == "write":
            op.argument, op.result = draw.value(), seen if op.status == "ok" else None
            kept = [value for value in draw.old(states)[op.key] if value not in seen]
            states.append(states[-1] | {op.key: sorted({*kept, op.argument})})
        elif op.status == "ok":
            op.result = draw.garble(seen)
    return ops


def of_transactions(seed, family):
    """Return transactions on ``"lists"``, on ``"registers"``, or on registers with known ``"versions"``."""
    draw = Draw(seed, may_repeat=family == "registers")
    rng, states, ops = draw.rng, [{}], draw.ops()
    is_dirty, empty = rng.random() < 0.3, [] if family == "lists" else None
    for op in ops:
        op.kind, op.key, op.argument = "txn", None, []
        snapshot, written = draw.old(states), {}
        for _ in range(rng.randint(1, 3)):
            key = rng.choice(draw.keys)
            snapshot = draw.old(states) if rng.random() < 0.15 else snapshot
            current = (snapshot if rng.random() < 0.02 else snapshot | written).get(key, empty)
            if rng.random() < 0.5:
                seen = draw.garble(current) if is_dirty else current
                op.argument.append(("r", key, seen if op.status == "ok" else None))
                continue
            value = draw.value()
            written[key] = [*(states[-1] | written).get(key, []), value] if family == "lists" else value
            op.argument.append(("append" if family == "lists" else "w", key, value))
            if is_dirty:
                states.append(states[-1] | written)
        if op.status != "fail":
            states.append(states[-1] | written)
    for _ in range(rng.choice([0, 0, 1, 2])):  # makes transactions read from later ones, and mixes their writes
        one, other = rng.sample(ops, 2)
        if one.status == other.status:
            at, to = rng.randrange(len(one.argument)), rng.randrange(len(other.argument))
            one.argument[at], other.argument[to] = other.argument[to], one.argument[at]
    return ops


def version_order(ops):
    """Return the written values of each key, in the order in which they were drawn."""
    writes = [access for op in ops if op.status != "fail" for access in op.argument if access[0] == "w"]
    return {key: sorted(value for _, other, value in writes if other == key) for key in "xy"}
