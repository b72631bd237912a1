"""The claims about causal consistency, views, session guarantees, release consistency and siblings."""

from itertools import pairwise

from .forms import cited, form, verify
from .single_objects import sources, writers


def returns(read, write):
    is_same = (read.key, read.result) == (write.key, write.argument)
    return is_same and (read.kind, read.status, write.kind) == ("read", "ok", "write") and not write.is_void


def is_link(case, one, other):
    """Return whether the model directly orders two operations."""
    if one.is_void or other.is_void:
        return False
    if one.in_session_before(other):
        return True
    if "release" in case.model:
        is_handover = other.kind == "acquire" and one.invoked <= other.completed
        return one.kind == "release" and (is_handover or (case.model == "release" and one.precedes(other)))
    if case.model in ("pram", "causal-memory") and one.kind == other.kind == "write" and one.key == other.key:
        return any(returns(read, other) for read in case.ops)
    return returns(other, one)


def check_path(case, *path):
    assert all(one is other or is_link(case, one, other) for one, other in pairwise(path))


def reaches(case, one, other):
    found = [one]
    for op in found:
        found += [after for after in case.ops if after not in found and is_link(case, op, after)]
    return other in found


@form(
    "Some reads have more than one possible source, and every way to match reads with writes violates the model. For"
    " example: *"
)
def ambiguous(case, example):
    assert any(len(sources(case, op.key, op.result)) > 1 for op in case.ops if op.kind == "read")
    verify(case, example)


@form("Each of these operations must come before the next one, and the last before the first: &.", "cyclic causality")
def causal_cycle(case, path):
    check_path(case, *path, path[0])


@form("@ returns the initial value, but @ causally precedes it: &.", "stale read of the initial value")
@form("@ returns the initial value, but @ must come before it: &.", "stale read of the initial value")
def initial_after_write(case, read, write, path):
    assert (read.kind, read.result, write.kind, write.key) == ("read", None, "write", read.key)
    check_path(case, write, *path, read)


@form(
    "@ returns a value that was overwritten in its causal past: @ comes after @ (via &) and before the read (via &).",
    "stale read",
)
def overwritten(case, read, write, source, to_write, to_read):
    assert returns(read, source) and (write.kind, write.key) == ("write", read.key) and write is not source
    check_path(case, source, *to_write, write, *to_read, read)


@form("@ would have to come before @, but * did not run it earlier: &.", "impossible view")
def impossible_view(case, target, op, process, path):
    assert case.is_process(process, op) and target.process == op.process and not target.in_session_before(op)
    check_path(case, target, *path, op)


@form("No single order of the writes explains all reads: *.", "conflicting orders of writes")
@form("No order of the writes explains the reads of *: *.", "impossible view")
def write_cycle(case, *texts):
    steps = [verify(case, step, "step") for step in texts[-1].split("; ")]
    assert all(one[1] is other[0] for one, other in pairwise([*steps, steps[0]]))
    assert [(one.row, other.row) for one, other, *_ in steps] == [edge[:2] for edge in case.verdict.edges]
    assert all(case.is_process(process, read) for process in texts[:-1] for step in steps for read in step[2:])


@form("@ comes before @", group="step")
def causal_step(case, one, other):
    assert one.in_session_before(other) or returns(other, one)
    return one, other


@form("@ must come before @, because @ returned the latter with the former in its past", group="step")
@form("@ must come before @, because @ returned the latter with the former in its causal past", group="step")
def forced_step(case, one, other, read):
    assert returns(read, other) and (one.kind, one.key) == ("write", read.key) and reaches(case, one, read)
    return one, other, read


# --- session guarantees ---


@form("@ returns the initial value, but the * had *.")
@form("@ returns the older @, but the * had *.")
def session(case, read, *rest):
    *source, subject, text = rest
    assert case.verdict.anomaly == f"no {case.model}"
    write = verify(case, f"the {subject} had {text}", "visibility", read)
    assert (write.kind, write.key) == ("write", read.key) and not write.is_void
    if not source:
        assert read.result is None
    elif "became visible" in text:
        seen = [op for op in case.ops if returns(cited(case, text)[1], op)]
        assert returns(read, source[0]) and any(op is source[0] or source[0].in_session_before(op) for op in seen)
    else:
        assert returns(read, source[0]) and source[0].in_session_before(write)


def had_read(case, op, write):
    return any(returns(read, write) and (read is op or read.in_session_before(op)) for read in case.ops)


@form("the same process had already executed @", group="visibility")
@form(
    "the same process had already executed @, after the older write became visible to it through @", group="visibility"
)
def own_write(case, read, write, through=None):
    assert case.model == "read-your-writes" and write.in_session_before(read)
    assert not through or through.in_session_before(write)
    return write


@form("the process had read @ before", group="visibility")
def read_before(case, read, write):
    assert case.model == "monotonic-reads" and had_read(case, read, write)
    return write


@form("the process had read @, which follows @ in its session", group="visibility")
def written_before(case, read, later, write):
    assert case.model == "monotonic-writes" and had_read(case, read, later) and write.in_session_before(later)
    return write


@form("the process had read @, whose writer had read @ before", group="visibility")
def read_by_writer(case, read, later, write):
    assert case.model == "writes-follow-reads" and had_read(case, read, later) and had_read(case, later, write)
    return write


# --- release consistency ---


@form("@ returns a value that was written only after it completed (@).", "read from the future")
def written_later(case, read, write):
    assert returns(read, write) and all(map(read.precedes, sources(case, read.key, read.result)))


@form("@ returns the initial value, but @ overwrote that and happens before the read: &.", "stale read")
def hidden_initial(case, read, write, path):
    initial_after_write(case, read, write, path)


@form("@ returns the value of @, but @ overwrote that (it follows &) and happens before the read: &.", "stale read")
def hidden_write(case, read, source, write, to_write, to_read):
    overwritten(case, read, write, source, to_write, to_read)


def last_lock_op(case, process, before):
    ops = [op for op in case.on("l") if op.process == process and not op.is_void and op.invoked < before]
    return ops[-1] if ops else None


@form("@ releases a lock that its process does not hold.", "lock not held")
def not_held(case, release):
    last = last_lock_op(case, release.process, release.invoked)
    assert release.kind == "release" and (not last or last.kind == "release")


@form("@ acquires a lock that is still held after @.", "lock held twice")
def held_twice(case, second, first):
    assert first.kind == second.kind == "acquire" and not second.is_void
    assert (
        last_lock_op(case, first.process, second.invoked if first.process == second.process else second.completed)
        is first
    )


# --- siblings ---


def covered(case, op):
    """Return the writes that a read may have returned, and those that they may have replaced."""
    found = [op]
    for current in found:
        if current.result is None:  # it does not list what it replaced
            more = [write for write in case.on(op.key, "write") if write.row < current.row]
        else:
            more = [write for value in current.result for write in sources(case, op.key, value)]
        found += [write for write in more if write not in found and not current.precedes(write) and not write.is_void]
    return found[1:]


@form("@ does not cover @", group="coverage")
def lacks(case, read, write):
    assert (read.kind, read.key, write.kind) == ("read", write.key, "write") and write not in covered(case, read)


def seen_by_process(case, op):
    reads = [read for read in case.ops if read is op or read.in_session_before(op)]
    return [write for read in reads if (read.kind, read.status) == ("read", "ok") for write in covered(case, read)]


@form("@ misses @, which completed before @ was invoked.", "write missing before a later one")
def missing_before_later(case, read, write, later):
    lacks(case, read, write)
    assert write.precedes(later) and later in covered(case, read)


@form("@ misses @, which @ had seen before.", "new, then old")
def new_then_old(case, read, write, other):
    lacks(case, read, write)
    assert write in covered(case, other) and (other.kind != "read" or other.precedes(read))


@form("@ misses @, which @ has seen; each read misses a write that the other covers.", "reads in no order")
def reads_in_no_order(case, read, write, other):
    lacks(case, read, write)
    assert write in covered(case, other) and set(covered(case, read)) - set(covered(case, other))


def sibling_past(case, op):
    found = []
    for current in (todo := [op]):
        before = [other for other in case.ops if other.in_session_before(current) and not other.is_void]
        before += covered(case, current) if current.status == "ok" else []
        todo += (new := [other for other in dict.fromkeys(before) if other not in found])
        found += new
    return found


@form("@ misses @, which *.")
def misses_sibling(case, read, write, why):
    lacks(case, read, write)
    seen = seen_by_process(case, read)
    model, holds = {
        "the same process had executed before": ("read-your-writes", write.in_session_before(read)),
        "its process had seen before": ("monotonic-reads", write in seen),
        "precedes, in its session, a write that the process has seen": (
            "monotonic-writes",
            any(map(write.in_session_before, seen)),
        ),
        "had been seen by the writer of a value that the process has seen": (
            "writes-follow-reads",
            any(write in seen_by_process(case, later) for later in seen),
        ),
        "happened before the read": ("causal", write in sibling_past(case, read)),
    }[why]
    assert holds and case.verdict.anomaly == f"no {model}"


@form("@ is in its own causal past.", "cyclic causality")
def own_past(case, op):
    assert op in sibling_past(case, op)


@form("@ returns a value that was never written.", "value out of nowhere")
def sibling_from_nowhere(case, read):
    assert any(not writers(case, read.key, value) for value in read.result)


@form("@ returns the value of @, but that write failed.", "value out of nowhere")
def failed_sibling(case, read, write):
    assert write.argument in read.result and write.key == read.key and not sources(case, read.key, write.argument)


@form("@ returns the value of @, but that write was invoked only after the read completed.", "value out of nowhere")
def late_sibling(case, read, write):
    found = sources(case, read.key, write.argument)
    assert write.argument in read.result and write in found and all(map(read.precedes, found))
