"""The claims about linearizability and sequential consistency."""

import json
import re
from dataclasses import replace
from itertools import pairwise

from .forms import cited, form, verify, with_rows
from .objects import OBSERVERS, Op, initial_state, reachable, step

INSERTIONS = ("write", "swap", "add", "append", "enqueue", "push")


def writers(case, key, value):
    """Return all operations that store a value or an element, including those that failed."""

    def stores(op):
        if op.kind == "delete":
            return value is None
        return op.argument[1] == value if op.kind == "cas" else op.kind in INSERTIONS and op.argument == value

    assert case.spec not in ("own", "counter", "bank"), "the values of these objects are not written"
    return [op for op in case.on(key) if stores(op)]


def sources(case, key, value):
    return [op for op in writers(case, key, value) if not op.is_void]


def observed(case, op):
    """Return the keys and the values or elements that an operation saw."""
    assert op.status == "ok"
    if op.kind != "scan":
        return [(op.key, value) for value in [op.result, *(op.result if isinstance(op.result, list) else ())]]
    found = dict(op.result)
    keys = [key for key in "xy" if key >= op.key and (len(found) < op.argument or key <= max(found))]
    return [(key, found.get(key)) for key in keys]


@form("@ reads $ from %, which was never written.", "read from nowhere", "thin-air read")
def never_written(case, read, value, key):
    if read.kind == "txn":
        verify(case, f"<{read.row}> reads {key} = {value}, which was never written.")
        return
    assert (key, value) in observed(case, read) and value is not None and not writers(case, key, value)


@form("@ reads $ from %, which was written only by the failed @.", "aborted read")
def one_failed_write(case, read, value, key, write):
    assert (key, value) in observed(case, read) and writers(case, key, value) == [write] and write.is_void


@form("@ reads $ from %, which was written only by failed operations, such as @.", "aborted read")
def failed_writes(case, read, value, key, write):
    assert (key, value) in observed(case, read) and write in writers(case, key, value)
    assert len(writers(case, key, value)) > 1 and not sources(case, key, value)


@form("@ returned before @ began.", "read from the future", "taken before it was put in")
def from_the_future(case, read, write):
    all_sources = (sources(case, *cell) for cell in observed(case, read))
    assert any(write in found and all(map(read.precedes, found)) for found in all_sources)


@form("@ cannot be explained: @ had already overwritten the value.", "stale read")
def overwritten(case, read, write):
    value = next(value for key, value in observed(case, read) if key == write.key)
    earlier = [op for op in sources(case, write.key, value) if not read.precedes(op)]
    assert write.kind not in OBSERVERS and not write.is_void and write.precedes(read)
    assert (earlier or value is None) and all(op.precedes(write) for op in earlier)


@form("@ misses @, which completed before the read was invoked.", "stale read")
def misses(case, read, write):
    assert write.status == "ok" and write.key == read.key and write.precedes(read)
    if case.spec == "siblings":
        verify(case, f"<{read.row}> does not cover <{write.row}>", "coverage")
        return
    assert (read.key, write.argument) not in observed(case, read)
    assert not any(op.argument == write.argument and not op.is_void for op in case.on(read.key, "remove"))


def only_source(case, op):
    """Return the value that a read or write has, and check that it was written at most once."""
    value = op.result if op.kind == "read" else op.argument
    assert len(sources(case, op.key, value)) == (value is not None)
    return op.key, value


@form("@ is stale: @ took effect before this read began*.", "stale read")
def stale_initial(case, read, write, proof):
    assert only_source(case, read) == (write.key, None) and write.kind == "write"
    assert re.fullmatch(r"(, as <\d+> shows)?", proof)
    (witness,) = cited(case, proof) or [write]
    assert only_source(case, witness) == only_source(case, write) and witness.precedes(read)


@form("@ is stale: @ took effect after @ returned and before this read began*.", "stale read")
def stale(case, read, write, start, proof):
    assert only_source(case, start) == only_source(case, read) != only_source(case, write) and start.precedes(write)
    assert re.fullmatch(r"(, as <\d+> shows)?", proof) and write.kind == "write" and write.key == read.key
    (witness,) = cited(case, proof) or [write]
    assert only_source(case, witness) == only_source(case, write) and witness.precedes(read)


@form(
    "% had $ both before and after $, although each was written once: @ returned before @ began, and @ returned before"
    " @ began.",
    "stale read",
)
def two_values(case, key, one, other, start, after, before, read):
    assert only_source(case, start) == only_source(case, read) == (key, one) and one != other
    assert only_source(case, after) == only_source(case, before) == (key, other)
    assert start.precedes(after) and before.precedes(read)
    assert case.offender.completed == max(after.completed, read.completed)


def object_of(case, op):
    """Return the operations on the same object that a legal order must or may contain."""
    is_whole = case.spec == "bank" or any(other.kind == "scan" for other in case.ops)
    return [other for other in case.ops if other.counts and (is_whole or other.key == op.key)]


def states_before(case, ops, op):
    """Return the states that the object can have as ``op`` returns, if ``op`` has not taken effect."""
    begun = [other for other in ops if other is not op and not op.precedes(other)]
    required = [other for other in begun if other.completed <= op.completed]
    return reachable(case.spec, required, [other for other in begun if other not in required])


def show(case, state, key):
    value = dict(state).get(key)
    if case.spec == "bank":
        return ", ".join(f'"{account}": {balance}' for account, balance in state)
    if case.spec == "mutex":
        return f"{key} held by {value}" if value else "free"
    if case.spec in ("queue", "stack"):
        seen = [op.result for op in case.on(key, "dequeue", "pop", "peek")]
        return f"[{', '.join(str(item) if item in seen else 'an unobserved element' for item in value or ())}]"
    return json.dumps((value or 0) if case.spec == "counter" else list(value or ()) if case.spec == "set" else value)


def is_unobserved(case, op):
    value = op.argument[1] if op.kind == "cas" else op.argument
    seen = [other.result for other in case.on(op.key, "read", "swap", "dequeue", "pop", "peek") if other.status == "ok"]
    expected = [other.argument[0] for other in case.on(op.key, "cas") if other.counts]
    return op.status == "info" and op.kind in (*INSERTIONS, "cas", "delete") and value not in seen + expected


@form("@ cannot be explained: before it returned, * can *.", "stale read", "not linearizable")
@form("@ has no valid linearization point: before it returned, * can *.", "stale read", "not linearizable")
def states(case, op, name, text):
    ops = object_of(case, op)
    if name == f"{op.key}, without its other elements,":
        ops = [other for other in ops if other.argument == op.argument]
    else:
        assert name == ("the balances" if case.spec == "bank" else op.key)
    if case.verdict.anomaly == "stale read":
        earlier = [states_before(case, ops, other) for other in ops if other.completed <= op.invoked]
        assert any(step(case.spec, state, op) is not None for state in {initial_state(case.spec)}.union(*earlier))
    assert not states_before(case, ops, replace(op)), "with the operation itself, there must be no legal order"
    if text != (text := text.removesuffix(", apart from indeterminate updates that nothing observed")):
        assert any(is_unobserved(case, other) for other in ops)
        ops = [other for other in ops if not is_unobserved(case, other)]
    match = re.fullmatch(r"only have been (.*)|have been (.*), among others", text)
    possible = {with_rows(case, show(case, state, op.key)) for state in states_before(case, ops, op)}
    listed = [state.removeprefix("...") for state in (match[1] or match[2]).split(" or ")]
    if case.spec == "set":
        listed = [json.dumps(sorted(json.loads(state))) for state in listed]
    assert match[2] or all(state.endswith(tuple(listed)) for state in possible), possible
    if not isinstance(op.completed, int):  # with ties, the moment of the return is not exact
        assert all(any(state.endswith(end) for state in possible) for end in listed), possible


def has_order(case, ops, precedes=Op.precedes):
    required = [op for op in ops if op.status == "ok"]
    return bool(reachable(case.spec, required, [op for op in ops if op not in required], precedes))


@form("@ cannot be explained: the operations up to its return have no legal order.", "not linearizable")
def first_violation(case, op):
    def changes(other):
        return (other.kind, other.status, other.result) != ("dequeue", "ok", None)

    def up_to(end):
        begun = [other for other in object_of(case, op) if other.invoked <= end]
        pending = [replace(other, status="info") for other in begun if other.completed > end and changes(other)]
        return [other for other in begun if other.completed <= end] + pending

    assert not has_order(case, up_to(op.completed))
    assert isinstance(op.completed, int) or has_order(case, up_to(op.completed - 1e-9))


@form(
    "@ cannot be explained: the updates and the reads up to its return have no legal order that respects the order of"
    " each process.",
    "no sequential order",
)
def first_wrong_read(case, read):
    is_read = {op: op.kind in ("read", "scan", "contains") for op in case.ops if op.counts}
    earlier = [op for op in is_read if not is_read[op] or op.completed < read.completed]
    tied = [op for op in is_read if is_read[op] and op.completed == read.completed]
    assert read in tied and has_order(case, earlier, Op.in_session_before)
    assert not has_order(case, earlier + tied, Op.in_session_before)


@form("The operations have no legal order that respects *. The search got no further than @.")
def no_order(case, order, op):
    kinds = {"real time": "not linearizable", "the order of each process": "no sequential order"}
    assert case.verdict.anomaly == kinds[order] and op.counts
    precedes = Op.precedes if order == "real time" else Op.in_session_before
    assert not has_order(case, [other for other in case.ops if other.counts], precedes)


@form("Each of these operations must come before the next: *.", "cycle")
def forced_cycle(case, text):
    named, edges = cited(case, text), case.verdict.edges
    assert [op.row for op in named] == [edge[0] for edge in edges[:8]] + [edges[0][0]]
    assert all(one[1] == other[0] for one, other in pairwise([*edges, edges[0]]))
    for before, after, kind, why in edges:
        assert verify(case, with_rows(case, why), "order", case.ops[before], case.ops[after]) == kind


@form("comes earlier in the same process", group="order")
def session_edge(case, before, after):
    return before.in_session_before(after) and "session"


@form("completed before @ was invoked", group="order")
def real_time_edge(case, before, after, named):
    return case.model == "linearizable" and named is after and before.precedes(after) and "real-time"


@form("is read by @", group="order")
def read_edge(case, before, after, named):
    return (
        named is after and before.kind != "read" and (after.key, after.result) == (before.key, before.argument) and "wr"
    )


@form("comes before @", group="order")
def write_edge(case, before, after, read):
    return before.key == after.key == read.key and read.result == after.argument and "ww"


@form("reads the initial value", group="order")
@form("reads @, which is older", group="order")
def overwrite_edge(case, before, after, source=None):
    return before.key == after.key and before.result == (source and source.argument) != after.argument and "rw"


# --- queues and stacks ---


def takers(case, put):
    return [op for op in case.on(put.key, "dequeue", "pop") if op.result == put.argument or op.status == "info"]


@form("@ and @ both removed an element that was inserted once.", "taken twice")
def taken_twice(case, one, other):
    assert one is not other and observed(case, one) == observed(case, other)
    assert len(sources(case, one.key, one.result)) == 1


@form("@ returns an element that was never inserted.", "taken from nowhere")
@form("@ returns an element of which every insertion failed: @.", "taken from nowhere")
def never_inserted(case, take, failed=None):
    found = writers(case, take.key, take.result)
    assert not sources(case, take.key, take.result) and (failed in found if failed else not found)


@form("@ returned no element, but at least one was present throughout the operation: *.", "not empty")
def not_empty(case, take, text):
    puts = [put for item in text.split(", then ") for put in sources(case, take.key, int(item))]
    assert take.result is None and len(puts) == len(text.split(", then "))
    until = take.invoked
    for put in puts:
        assert min(op.completed for op in [put, *takers(case, put)]) <= until
        until = min((op.invoked for op in takers(case, put)), default=float("inf"))
    assert until >= take.completed


@form("@ returned before @ began, but @ returned before @ began.", "out of order")
@form("@ returned before @ began, but @ returned although the first element was never dequeued.", "out of order")
def out_of_order(case, first, second, take, late=None):
    assert first.precedes(second) and takers(case, second) == [take]
    assert takers(case, first) == ([late] if late else []) and (not late or take.precedes(late))


@form(
    "The times of * on the stack overlap, but none of them can have been below all others: each was pushed after"
    " another one, or popped before another one.",
    "not last in, first out",
)
def not_nested(case, text):
    items = [int(item) for item in text.removesuffix(", ...").split(", ")]
    if text.endswith("..."):
        pushed = [op.argument for op in case.ops if op.kind == "push" and op.row in case.verdict.culprits]
        assert set(items) < set(pushed)
        items = pushed
    puts = [put for item in items for put in sources(case, case.offender.key, item)]

    def is_above(put, other):
        is_pushed_later = any(op.precedes(put) for op in [other, *takers(case, other)])
        ends = [other, *takers(case, other)]
        return is_pushed_later or any(
            not takers(case, other) or any(map(take.precedes, ends)) for take in takers(case, put)
        )

    assert all(any(is_above(put, other) for other in puts if other is not put) for put in puts)
    assert not has_order(case, [op for put in puts for op in [put, *takers(case, put)]])
