"""The claims about transactions on registers and lists."""

import re
from itertools import pairwise

from .forms import cited, form, verify, with_rows


def reads(txn, key):
    assert txn.status == "ok"
    return [value for how, other, value in txn.argument if (how, other) == ("r", key)]


def writes(txn, key):
    return [value for how, other, value in txn.argument if how != "r" and other == key]


def writers(case, key, value):
    return [txn for txn in case.ops if value in writes(txn, key)]


def read_of(txn, key, shown):
    """Return the values that a transaction read and that are shown in this way. There must be some."""

    def matches(value):
        if isinstance(shown, list) and shown[:1] == ["..."]:
            return len(value) >= len(shown) and value[1 - len(shown) :] == shown[1:]
        return value == shown

    found = [value for value in reads(txn, key) if matches(value)]
    assert found
    return found


def orders(case, key):
    """Return all lists that were read from a key, and its given version order."""
    lists = [value for txn in case.ops if txn.status == "ok" for value in reads(txn, key) if isinstance(value, list)]
    return lists + ([case.versions[key]] if case.versions else [])


def is_before(order, one, other):
    return one in order and other in order[order.index(one) + 1 :]


# --- anomalies without a cycle ---


@form("@ reads % = $, which was never written.", "thin-air read")
def never_written(case, txn, key, value):
    assert not writers(case, key, value)
    assert any(value == seen or (isinstance(seen, list) and value in seen) for seen in reads(txn, key))


@form("@ reads % = $, but $ was never appended to %.", "thin-air read")
def never_appended(case, txn, key, shown, item, same):
    assert key == same and any(item in seen for seen in read_of(txn, key, shown)) and not writers(case, key, item)


@form("@ reads % = $, which only @ wrote, and @ aborted (aborted read).", "G1a")
@form("@ reads % = $, but @, which writes it, was aborted (aborted read).", "G1a")
def one_aborted(case, txn, key, value, writer, *same):
    assert read_of(txn, key, value) and writers(case, key, value) == [writer] and writer.status == "fail"
    assert {*same} <= {writer}


@form("@ reads % = $, which only aborted transactions wrote, such as @ (aborted read).", "G1a")
def all_aborted(case, txn, key, value, writer):
    found = writers(case, key, value)
    assert read_of(txn, key, value) and writer in found and {other.status for other in found} == {"fail"}


@form("@ reads % = $, but @, which appends $ to %, was aborted (aborted read).", "G1a")
def aborted_append(case, txn, key, shown, writer, item, same):
    assert key == same and any(item in seen for seen in read_of(txn, key, shown))
    assert writers(case, key, item) == [writer] and writer.status == "fail"


def committers(case, key, value, reader):
    return [txn for txn in case.ops if txn is not reader and txn.status != "fail" and writes(txn, key)[-1:] == [value]]


@form("@ reads % = $, which @ wrote and then overwrote itself (intermediate read).", "G1b")
@form("@ reads % = $, which is not the last value that @ writes to % (intermediate read).", "G1b")
def intermediate(case, txn, key, value, writer, *same):
    assert read_of(txn, key, value) and value in writes(writer, key)[:-1] and not committers(case, key, value, txn)
    assert {*same} <= {key} and writer is not txn


@form("@ reads % = $, but $ is not the last element that @ appends to % (intermediate read).", "G1b")
def intermediate_list(case, txn, key, shown, item, writer, same):
    assert key == same and any(item in seen for seen in read_of(txn, key, shown)) and item in writes(writer, key)[:-1]


@form("@ reads % = $ before it writes that value, and no other transaction committed it.", "internal")
@form("@ reads % = $, which it writes only after that read.", "internal")
def own_future(case, txn, key, value):
    assert is_before(txn.argument, ("r", key, value), ("w", key, value)) and not committers(case, key, value, txn)


@form("@ reads % = $, but it appends $ only after that read.", "internal")
def own_future_append(case, txn, key, shown, item):
    found = [seen for seen in read_of(txn, key, shown) if item in seen]
    assert any(is_before(txn.argument, ("r", key, seen), ("append", key, item)) for seen in found)


def after_own_writes(txn, key):
    """Yield the value of each read of a key, with the values that the transaction had written to it before."""
    own = []
    for how, _, value in (access for access in txn.argument if access[1] == key):
        if how == "r":
            yield value, list(own)
        else:
            own.append(value)


@form("@ does not see its own write: w(%, $) is followed by r(%, $).", "internal")
def own_write(case, txn, key, written, same, seen):
    assert key == same and written != seen
    assert any((value, own[-1:]) == (seen, [written]) for value, own in after_own_writes(txn, key))


@form("@ writes $ to %, but then reads a different value.", "internal")
def other_value(case, txn, written, key):
    assert any(own[-1:] == [written] != [value] for value, own in after_own_writes(txn, key))


@form("@ has appended $ to %, but then reads % = $, which does not end with them.", "internal")
def own_appends(case, txn, items, key, same, shown):
    found = [value for value, own in after_own_writes(txn, key) if own == items and value[-len(items) :] != items]
    assert key == same and any(value in found for value in read_of(txn, key, shown))


@form("@ reads % = $, in which $ occurs twice, although it was appended once.", "duplicate elements")
def duplicate(case, txn, key, shown, item):
    assert any(seen.count(item) == 2 for seen in read_of(txn, key, shown)) and len(writers(case, key, item)) == 1


@form("@ reads $ from % more often than it was appended.", "duplicate elements")
def too_often(case, txn, item, key):
    assert any(seen.count(item) > len(writers(case, key, item)) > 0 for seen in reads(txn, key))


def torn(case, txn, key, shown, one, first, other, second, rest):
    assert is_before(writes(one, key), first, rest) and second in writes(other, key)
    return [seen for seen in read_of(txn, key, shown) if (first, second) in pairwise(seen)]


@form(
    "@ reads % = $, in which @'s $ is followed by @'s $ and only later @'s $: each has overwritten the other (dirty"
    " write).",
    "G0",
)
def interleaved(case, txn, key, shown, one, first, other, second, same, rest):
    assert one is same and one is not other
    assert any(is_before(seen, second, rest) for seen in torn(case, txn, key, shown, one, first, other, second, rest))


@form(
    "@ reads % = $, in which @'s $ is followed by @'s $, but not $, which @ also appends to %: an intermediate state"
    " was seen (intermediate read).",
    "G1b",
)
def interrupted(case, txn, key, shown, one, first, other, second, rest, same, same_key):
    assert (one, key) == (same, same_key)
    assert any(rest not in seen for seen in torn(case, txn, key, shown, one, first, other, second, rest))


@form("@ reads % = $, in which $ is out of order among the elements that @ appends to %.", "incompatible order")
def reordered(case, txn, key, shown, item, writer, same):
    own = writes(writer, key)
    found = [[value for value in seen if value in own] for seen in read_of(txn, key, shown) if item in seen]
    assert key == same and any(seen.index(item) != own.index(item) for seen in found)


@form(
    "@ reads % = $, but @ reads % = $: at index $, one has $ and the other $. Neither is a prefix of the other.",
    "incompatible order",
)
def incompatible(case, one, key, shown, other, same, other_shown, index, item, other_item):
    assert key == same and item != other_item
    assert any(seen[index : index + 1] == [item] for seen in read_of(one, key, shown))
    assert any(seen[index : index + 1] == [other_item] for seen in read_of(other, key, other_shown))


# --- cycles ---


@form("* (Some reads have more than one possible source; every way to match reads with writes gives a violation.)")
def ambiguous(case, text):
    seen = [(txn, *access[1:]) for txn in case.ops for access in txn.argument if access[0] == "r"]
    assert any(len(committers(case, key, value, txn)) > 1 for txn, key, value in seen)
    verify(case, text)


@form("No order of the writes of * explains the reads: every order leads to a cycle that * forbids.")
def refuted(case, text, model):
    assert model == case.model and all(txn.status != "fail" for txn in cited(case, text))
    assert case.verdict.anomaly == ("G-nonadjacent" if "snapshot" in model or "prefix" in model else "G2-item")


@form("*. Every other order of the writes also has a forbidden cycle.")
@form("*. Every other order of the unread writes also has such a cycle.")
def any_order(case, text):
    verify(case, f"{text}.")


@form(
    "lost update: @ and @ both read * and then write it, so the later write overwrites a value that its transaction"
    " has not seen.",
    "G-single",
)
def lost_update(case, one, other, version):
    key, value = re.fullmatch(r"(?:the initial value of )?(\w)(?: = (\d+))?", version).groups()
    assert one is not other
    for txn in (one, other):
        assert any(seen == (value and int(value)) and not own for seen, own in after_own_writes(txn, key))
        assert txn.status == "ok" and writes(txn, key)


@form("*. The other way round: *.")
def either_way(case, one, other):
    verify(case, f"{one}.")
    clauses(case, other)


def clauses(case, text):
    """Check the clauses of a cycle, and return its edges as (before, after, kind, key)."""
    edges = []
    for clause in re.split(r"; (?!assume)", text):
        clause, kind = re.fullmatch(r"(.*?)(?: \(([a-z-]+)\))?", clause).groups()
        edges.append(edge := verify(case, clause, "dependency"))
        assert kind in (None, edge[2]) and edge[0] is not edge[1] and "fail" not in (edge[0].status, edge[1].status)
    assert all(one[1] is other[0] for one, other in pairwise([*edges, edges[0]]))
    return edges


def adya_name(kinds, inferred):
    """Return the name of a cycle. A write dependency that a read implies stands for an anti-dependency."""
    count = kinds.count("rw") + inferred
    name = "G2-item" if ("rw", "rw") in pairwise([*kinds, kinds[0]]) else "G-nonadjacent"
    name = name if count > 1 else "G-single" if count else "G1c" if "wr" in kinds else "G0"
    return name + ("-realtime" if "real-time" in kinds else "-session" if "session" in kinds else "")


def has_title(title, edges):
    kinds, keys = sorted(edge[2] for edge in edges), {edge[3] for edge in edges}
    others = {*kinds} - {"rw"} if kinds.count("rw") == 1 else {"none"}
    both_write = any(all(writes(txn, edge[3]) for txn in edge[:2]) for edge in edges if edge[2] == "rw")
    return {
        "dirty write": kinds == ["ww", "ww"],
        "lost update": len(edges) == 2 and both_write,
        "write skew": kinds == ["rw", "rw"],
        "non-repeatable read": kinds == ["rw", "wr"] and len(keys) == 1,
        "fractured read": kinds == ["rw", "wr"] and len(keys) == 2,
        "stale read": others in ({"real-time"}, {"session"}),
        "long fork": kinds == ["rw", "rw", "wr", "wr"],
        "causality violation": others <= {"wr", "session"},
        "read skew": kinds.count("rw") == 1,
        "circular information flow": "rw" not in kinds and "wr" in kinds,
    }[title]


def is_forbidden(model, edges):
    """Return False if a level allows every cycle of this shape."""
    kinds = [edge[2] for edge in edges]
    if model.endswith("read-uncommitted"):
        return not {"wr", "rw"} & {*kinds}
    if model.endswith("read-committed"):
        return "rw" not in kinds
    if model == "cursor-stability":
        return "rw" not in kinds or (kinds.count("rw") == 1 and len({edge[3] for edge in edges}) == 1)
    if model.endswith(("serializable", "repeatable-read")):
        return True
    if model.endswith(("snapshot-isolation", "prefix")) and not model.startswith("parallel"):
        return ("rw", "rw") not in pairwise([*kinds, kinds[0]])
    return kinds.count("rw") <= 1


def cycle(case, text):
    name, title, text = re.fullmatch(r"(?:(G[\w-]+)[,:] )?(?:([a-z -]+): )?(.*)", text).groups()
    edges, verdict = clauses(case, text), case.verdict
    assert [(one.row, other.row, kind) for one, other, kind, _ in edges] == [edge[:3] for edge in verdict.edges]
    assert all(with_rows(case, edge[3]) in text for edge in verdict.edges)
    assert verdict.anomaly == adya_name([edge[2] for edge in edges], " sees " in text) and name in (
        None,
        verdict.anomaly,
    )
    assert not title or has_title(title, edges)
    assert is_forbidden(case.model, edges)


@form("@ comes before @ in its session", group="dependency")
@form("@ comes before @ in process *", group="dependency")
def session(case, one, other, *process):
    assert one.in_session_before(other) and {*process} <= {one.process}
    assert re.match("strong-|strict|transactional", case.model)
    return one, other, "session", None


@form("@ had ended before @ began", group="dependency")
@form("@ completed before @ was invoked", group="dependency")
def real_time(case, one, other):
    assert one.precedes(other) and re.match("strict|strong-(?!session)", case.model)
    return one, other, "real-time", None


@form("@ reads % = $, which @ wrote", group="dependency")
def write_read(case, reader, key, value, writer):
    assert read_of(reader, key, value) and writes(writer, key)[-1] == value
    return writer, reader, "wr", key


@form("@ reads % = $, in which the last foreign element is @'s $", group="dependency")
def append_read(case, reader, key, shown, writer, item):
    foreign = [[value for value in seen if value not in writes(reader, key)] for seen in read_of(reader, key, shown)]
    assert item in writes(writer, key) and any(seen[-1:] == [item] for seen in foreign)
    return writer, reader, "wr", key


@form("@ reads the initial value of %, which @ overwrites", group="dependency")
def initial_overwritten(case, reader, key, writer):
    return read_write(case, reader, key, None, writer)


@form("@ reads % = $, which @ is assumed to overwrite", group="dependency")
@form("@ reads % = $, which @ overwrites", group="dependency")
@form("@ reads % = $, which @ overwrites with $", group="dependency")
def read_write(case, reader, key, value, writer, *new):
    assert read_of(reader, key, value) and writes(writer, key) and {*new} <= {writes(writer, key)[-1]}
    assert not case.versions or value is None or is_before(case.versions[key], value, *new)
    return reader, writer, "rw", key


@form("@ reads % = $ and so does not see @'s append of $", group="dependency")
def read_append(case, reader, key, shown, writer, item):
    assert item in writes(writer, key) and any(item not in seen for seen in read_of(reader, key, shown))
    return reader, writer, "rw", key


@form("@ sees @ but reads % from @, so @ wrote % before @", group="dependency")
def inferred_order(case, reader, one, key, other, *same):
    assert same == (one, key, other) and writes(one, key) and writes(other, key)[-1] in reads(reader, key)
    return one, other, "ww", key


@form("@ is assumed to write % before @", group="dependency")
@form("@ wrote % before @, as the reverse is impossible", group="dependency")
def forced_order(case, one, key, other):
    assert writes(one, key) and writes(other, key)
    return one, other, "ww", key


@form("@'s append of $ to % comes before @'s of $", group="dependency")
@form("@'s write of $ to % comes before @'s of $", group="dependency")
def write_write(case, one, first, key, other, second):
    assert first in writes(one, key) and second in writes(other, key)
    known = writes(one, key)  # the writes of one transaction are adjacent
    assert any(item in order and not is_before(order, second, item) for order in orders(case, key) for item in known)
    return one, other, "ww", key


@form("neither @'s write of $ to % nor @'s of $ was read; assume @'s is first", group="dependency")
@form("neither @'s append of $ to % nor @'s of $ was read; assume @'s is first", group="dependency")
def unread(case, one, first, key, other, second, same):
    assert first in writes(one, key) and second in writes(other, key) and same is one
    assert not any({first, second} & {*order} for order in orders(case, key))
    return one, other, "ww", key


@form("@ reads % with @'s $, and then overwrites it with $", group="dependency")
def overwritten_read(case, reader, key, writer, value, new):
    assert writers(case, key, value) == [writer] and is_before(reader.argument, ("r", key, value), ("w", key, new))
    return writer, reader, "ww", key


@form("@ reads % with @'s $ * @'s $", group="dependency")
@form("the version order of % is given with @'s $ * @'s $", group="dependency")
def shown_order(case, *slots):
    *reader, key, one, first, how, other, second = slots
    found = reads(*reader, key) if reader else [case.versions[key]]
    assert first in writes(one, key) and second in writes(other, key)
    is_shown = {"before": is_before, "but without": lambda order, *_: first in order and second not in order}[how]
    assert any(is_shown(order, first, second) for order in found)
    return one, other, "ww", key


form("*.")(cycle)  # the most general form comes last
