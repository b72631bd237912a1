"""The claims about eventual consistency, and about the invariants of Jepsen's set and bank tests."""

from itertools import combinations

from .forms import form, verify
from .objects import OBSERVERS
from .single_objects import sources, writers


def check_final(case, key, read):
    """Check that a read is the last of its process, and follows all successful updates of its key."""
    ops = [op for op in case.on(key) if op.status == "ok"]
    later = [op for op in ops if read.in_session_before(op) and op.kind == "read"]
    assert read in ops and read.kind in OBSERVERS and not later
    assert all(op.precedes(read) for op in ops if op.kind not in OBSERVERS)


def reads_of(case, key):
    """Return the successful reads by invocation. In a tie, one whose process was busy until then is the later."""

    def start(read):
        return read.invoked, sum(op.in_session_before(read) and op.completed == read.invoked for op in case.ops)

    return sorted((op for op in case.on(key, "read") if op.status == "ok"), key=start)


@form("After the last successful write to %, the final reads of two * differ: @ and @.", "no convergence")
def final_reads_differ(case, key, _, one, other):
    assert one.process != other.process and one.result != other.result
    check_final(case, key, one)
    check_final(case, key, other)


# --- counters and sets ---


@form("After the last update, the final read of % by @ returns $, but the count must be $*.", "no convergence")
def wrong_count(case, key, read, returned, count, rest):
    known, unknown = (
        [op.argument for op in case.on(key, "increment") if op.status == status] for status in ("ok", "info")
    )
    note = f", and no subset of the indeterminate updates ({len(unknown)}) explains the difference"
    check_final(case, key, read)
    assert read.result == returned and count == sum(known) and rest == (note if unknown else "")
    assert all(
        count + sum(some) != returned for size in range(len(unknown) + 1) for some in combinations(unknown, size)
    )


def finds(read, item):
    assert read.status == "ok"
    return item in read.result if read.kind == "read" else {item: read.result}[read.argument]


@form("@ reads the element $ before any add of it that did not fail was invoked.", "future read")
def added_later(case, read, item):
    adds = sources(case, read.key, item)
    assert finds(read, item) and adds and all(map(read.precedes, adds))


@form("@ reads the element $ more than once in one response.", "duplicate elements")
def repeated_element(case, read, item):
    assert read.result.count(item) > 1


@form("@ reads the element $, which was never added.", "thin-air read")
@form("@ reads the element $, but every add of it failed.", "aborted read")
def never_added(case, read, item):
    assert finds(read, item) and not sources(case, read.key, item)
    assert bool(writers(case, read.key, item)) == (case.verdict.anomaly == "aborted read")


def check_not_removed(case, key, item):
    assert not any(op.argument == item and not op.is_void for op in case.on(key, "remove"))


@form(
    "The element $ vanished: @ had read it, but the last read of % by the same process, @, lacks it, and no later read"
    " returns it.",
    "lost element",
)
def vanished(case, item, earlier, key, read):
    reads = reads_of(case, key)
    assert {earlier, read} <= {*reads} and earlier.in_session_before(read) and finds(earlier, item)
    assert not any(read.in_session_before(op) for op in reads) and not finds(read, item)
    assert not any(finds(op, item) for op in reads if read.precedes(op))
    check_not_removed(case, key, item)


@form(
    "After the last update, the final read of % by @ finds $, but the final read of % by @ does not.", "no convergence"
)
def sets_differ(case, key, one, item, same, other):
    assert key == same and finds(one, item) and not finds(other, item)
    check_final(case, key, one)
    check_final(case, key, other)


@form("@ added", group="knowledge")
@form("@ had added before", group="knowledge")
def known_from_add(case, read, item, add):
    assert add in sources(case, read.key, item) and add.status == "ok" and add.precedes(read)


@form("@ had read before", group="knowledge")
def known_from_read(case, read, item, earlier):
    assert earlier.key == read.key and earlier.kind in OBSERVERS and finds(earlier, item) and earlier.precedes(read)


def check_lost(case, read, item, why):
    assert not finds(read, item)
    verify(case, why, "knowledge", read, item)
    check_not_removed(case, read.key, item)


@form("After the last update, the final read of % by @ lacks $, which *.", "lost element")
def lost_element(case, key, read, item, why):
    check_final(case, key, read)
    check_lost(case, read, item, why)


# --- set-full ---


def outcomes(case, key, item):
    """Yield the outcomes of an element, by their definitions in the manual."""
    reads, adds = reads_of(case, key), sources(case, key, item) or writers(case, key, item)
    having = [read for read in reads if finds(read, item) and not all(map(read.precedes, adds))]
    witnesses = having + [add for add in adds if add.status == "ok"]
    missing = [read for read in reads if not finds(read, item) and any(op.precedes(read) for op in witnesses)]
    if any(read.result.count(item) > 1 for read in having):
        yield "duplicated"
    if reads and reads[-1] in having:
        yield from ("stable", "stale") if missing else ("stable",)
    else:
        yield "lost" if reads and reads[-1] in missing else "never read"


@form("*. Elements: $ stable, of which * stale*; * lost*; $ never read; * duplicated*.")
def tally(case, text, stable, stale, stale_items, lost, lost_items, never_read, duplicated, duplicated_items):
    found = {outcome: [] for outcome in ("stable", "stale", "lost", "never read", "duplicated")}
    for key, item in {(op.key, op.argument) for op in case.ops if op.kind == "add"}:
        for outcome in outcomes(case, key, item):
            found[outcome].append(str(item))
    assert case.model == "set-full"
    assert [*map(len, found.values())] == [stable, int(stale), int(lost), never_read, int(duplicated)], found
    for outcome, listed in ("stale", stale_items), ("lost", lost_items), ("duplicated", duplicated_items):
        assert sorted(listed.strip(" ()").replace(",", "").split()) == sorted(found[outcome])
    verify(case, f"{text}.")


@form("The last read of %, by @, lacks $, which *.", "lost element")
def lost_in_last_read(case, key, read, item, why):
    assert read is reads_of(case, key)[-1]
    check_lost(case, read, item, why)


# --- bank ---


def total(balances):
    return sum(balance or 0 for _, balance in balances)


def accounts(case):
    if isinstance(case.initial, dict):
        return set(case.initial)
    transferred = {account for op in case.on(None, "transfer") for account in op.argument[:2]}
    return transferred | {account for account, _ in reads_of(case, None)[0].result}


def breaks_invariant(case, read):
    given = total(case.initial.items()) if isinstance(case.initial, dict) else case.initial
    balances = dict(read.result)
    if not set(balances) <= accounts(case) or None in balances.values():
        return True
    is_overdrawn = case.model == "bank" and any(balance < 0 for balance in balances.values())
    return is_overdrawn or total(read.result) != (given or total(reads_of(case, None)[0].result))


@form("*. Of the $ reads, $ violate the invariant.")
def wrong_reads(case, text, count, wrong):
    reads = reads_of(case, None)
    assert (count, wrong) == (len(reads), sum(breaks_invariant(case, read) for read in reads))
    verify(case, f"{text}.")


def balances_of(case, read):
    """Return the balances of a read, which must be among the first that violate the invariant."""
    wrong = [op for op in reads_of(case, None) if breaks_invariant(case, op)]
    assert read in wrong and read.invoked == wrong[0].invoked
    return dict(read.result)


@form("@ has the account $, which is neither in the first read, @, nor in a transfer.", "unexpected account")
@form("@ has the account $, which is not among the initial accounts.", "unexpected account")
def unexpected_account(case, read, account, *first):
    assert [*first] == ([] if isinstance(case.initial, dict) else reads_of(case, None)[:1])
    assert account in set(balances_of(case, read)) - accounts(case)


@form("@ has no balance for the account $.", "nil balance")
def nil_balance(case, read, account):
    assert balances_of(case, read)[account] is None


@form("@ has the total $, but the first read, @, has $.", "wrong total")
def changed_total(case, read, found, first, expected):
    assert case.initial is None and first is reads_of(case, None)[0]
    assert total(balances_of(case, read).items()) == found != expected == total(first.result)


@form("@ has the total $, but the initial total is $.", "wrong total")
def wrong_total(case, read, found, expected):
    assert expected == (total(case.initial.items()) if isinstance(case.initial, dict) else case.initial)
    assert total(balances_of(case, read).items()) == found != expected


@form("@ has a negative balance for the account $ (the model bank-negative-balances allows that).", "negative balance")
def negative_balance(case, read, account):
    assert case.model == "bank" and balances_of(case, read)[account] < 0
