"""Reads a schedule of transactions, such as ``r1(X); w2(X); c1``, from text."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from .. import _core
from ..course.questions.accepted_forms import SCHEDULE, showing_form
from ..course.questions.scanner import ARROW, Scanner, plain
from ..errors import ParameterError

MAX_TRANSACTIONS = 50
MAX_OPERATIONS = 200

_UNLOCKS = ("u", "ru", "wu")

# "ul" is left out: it is an unlock in some books, and an update lock in others.
_ACCESSES = {
    "r": "read(?:_item)?|r",
    "w": "write(?:_item)?|w",
    "sl": "(?:read|r|s)[-_]?lock|lock[-_]?s|sl|rl|ls|s",
    "xl": "(?:write|w|x)[-_]?lock|lock[-_]?x|xl|wl|lx|x",
    "l": "lock(?:_item)?|l",
    "u": "unlock(?:_item)?|u",
    "ru": "ru",
    "wu": "wu",
}
_ENDS = {"c": "commit|com|c", "a": "abort|rollback|a", "b": "begin|start|st|b", "e": "end|e"}

_NUMBER = r"_?\{?(?P<number>[0-9]{1,6})(?![0-9])\}?"
_ACCESS = f"(?P<kind>{'|'.join(_ACCESSES.values())})"
_END = f"(?P<kind>{'|'.join(_ENDS.values())})"
_ITEM = r"(?P<item>[^\W\d]\w*+)(?: *[,=] *(?P<value>-?[0-9]++))? *[)\]]"
# A wide gap after "T1:" places the operation in a table, where the order of the text is not that of time.
_PREFIX = rf"T{_NUMBER} ?[:.]? {{0,2}}"
_FORMS = (
    rf"{_ACCESS} ?(?:_?T)?{_NUMBER} *[(\[] *{_ITEM}",
    rf"{_ACCESS} *[(\[] *T?{_NUMBER} *, *{_ITEM}",
    rf"{_PREFIX}{_ACCESS} *[(\[] *{_ITEM}",
    rf"{_END} ?(?:_?T)?{_NUMBER}(?! *[(\[:])",
    rf"{_END} *\( *T?{_NUMBER} *\)",
    rf"{_PREFIX}{_END}s?\b(?! *[(\[])",
)
_ALLOWED = (
    "operations in the order of time, such as r1(X), w2[y], T1:R(X), sl1(X), xl1(X), u1(X), c1 or a2; "
    "or a table with a column or a row for each transaction"
)
_CELL_FORMS = (*_FORMS, rf"{_ACCESS} *[(\[] *{_ITEM}", rf"{_END}\b(?:\(\))?")
_RULES = r"(?:[-+=|: ]*+(?:\n|\Z))*+"
_HEADINGS = r"[ |]*+(?:(?:time|step)[ |]++)?(?:T_?[0-9]{1,6}\b[ |]*+){2,}\n"
_ROW_NAME = r"[ |]*+(T_?([0-9]{1,6}))\b(?: ?:)?"
_ROWS = rf"{_RULES}(?:{_ROW_NAME}(?!.*\bT[0-9]).*+{_RULES})++\Z"
_STEPS = r"[ |]*+(?:(?:time|step)[ |:]++)?(?:(?-i:t)?_?[0-9]{1,6}\b[ |]*+){2,}\n"
_COMPUTATION = r"\w++ *:?= *[\w.]++(?: ?[-+*/\u00d7\u2217] ?[\w.]++)*+(?! \w\b(?!\())|(?:display|print) ?\([^()\n]*\)"


class Action(NamedTuple):
    """An operation of a schedule. Its ``kind`` is r, w, c (commit), a (abort), b (begin), e (end), or about locks."""

    at: int
    kind: str
    transaction: str
    item: str

    def __str__(self) -> str:
        return self.kind + self.transaction[1:] + (f"({self.item})" if self.item else "")


def looks_like_a_schedule(text: str) -> bool:
    """Return whether text begins with an operation such as ``r1(X)`` or ``T1:R(X),``, or with a table's headings."""
    numbered = r"(?:\w++'? *[:=] *)?(?:b[0-9]+[;, ]+)?(?:[rw]|[sxrw]?l)_?[0-9]+ ?[(\[]"
    prefixed = r"T[0-9]+: ?[rw]\(\w+\) *[,;] *T[0-9]"
    return bool(re.match(rf"\s*+(?:{numbered}|{prefixed}|{_HEADINGS})", plain(text[:1000]), re.IGNORECASE))


def transaction_number(name: str) -> int:
    """Return the 1 of ``T1``."""
    return int(name[1:])


def native_schedule(actions: Sequence[Action]) -> _core.TransactionSchedule:
    """Return the core's schedule of some operations."""
    return _core.TransactionSchedule([(step.kind, transaction_number(step.transaction), step.item) for step in actions])


def read_schedule(text: str, parameter: str, *, is_accepted: bool = False) -> list[Action]:
    """Return the operations of a schedule. ``is_accepted`` is as for a :class:`Scanner`."""
    with showing_form(SCHEDULE, text, lambda other: _actions(Scanner(other, parameter))):
        return _actions(Scanner(text, parameter, is_accepted=is_accepted))


def computations(text: str) -> list[str]:
    """Return the local computations of a valid schedule, such as ``A := A + 1``, which are no operations."""
    scanner = Scanner(text, "transactions", is_accepted=True)
    _actions(scanner)
    return scanner.unused


def _actions(scanner: Scanner) -> list[Action]:
    scanner.take(r"[\s$]*+(?:schedule +\w*|[SH][\w{}]*)'* *[:=]")
    actions: list[Action] = []
    spellings: dict[str, str] = {}
    values: dict[int | str, str] = {}  # by the position of a write, or the item for its initial value
    for found, number in _operations(scanner):
        at, parts = found.start(), found.groupdict()
        kind = next(kind for kind, words in (_ACCESSES | _ENDS).items() if re.fullmatch(f"(?i:{words})", found["kind"]))
        action = Action(len(actions), kind, f"T{number}", parts.get("item", ""))
        scanner.check_case(action.item, spellings, at)
        own = [earlier for earlier in actions if earlier.transaction == action.transaction]
        if allowed := _expected_instead(action, own):
            raise scanner.error(allowed, at)
        if kind == "w" and (name := re.fullmatch(rf"(\D+){number}", action.item)):
            writes = [earlier for earlier in actions if earlier.kind == "w"]
            if f"{name[1]}0" in spellings.values() and all(w.item.endswith(w.transaction[1:]) for w in writes):
                raise scanner.error("an item without a version; versions are given as {'T1': 'Rx0 Wx1'}", at)
        if value := parts.get("value"):
            write = action.at if kind == "w" else native_schedule([*actions, action]).last_write(action.at)
            version = action.item if write is None else write
            if values.setdefault(version, value) != value:
                raise scanner.error(f"the latest value, {values[version]} (only a history has stale reads)", at)
        actions.append(action)
        if len(actions) > MAX_OPERATIONS or len({known.transaction for known in actions}) > MAX_TRANSACTIONS:
            raise scanner.error(f"at most {MAX_TRANSACTIONS} transactions and {MAX_OPERATIONS} operations", at)
    if not actions:
        raise scanner.error(_ALLOWED)
    return actions


def _expected_instead(action: Action, own: list[Action]) -> str | None:
    """Describe what is allowed, if an operation cannot follow the earlier ones of its transaction."""
    for earlier in own if action.kind not in _UNLOCKS else ():
        if earlier.kind in "ca" or (earlier.kind == "e" and action.item):
            return f"no operation of {action.transaction} after {earlier}"
    if action.kind == "b" and own:
        return f"the beginning of {action.transaction} before {own[0]}"
    locking = [step for step in own if step.item == action.item and step.kind in ("xl", "u", "wu")]
    if action.kind == "sl" and locking and locking[-1].kind == "xl":
        return f"no downgrade of {locking[-1]}"
    return None


def _operation(scanner: Scanner, forms: Sequence[str], allowed: str) -> re.Match[str]:
    if found := next(filter(None, map(scanner.take, forms)), None):
        return found
    raise scanner.error(allowed)


def _operations(scanner: Scanner) -> Iterable[tuple[re.Match[str], int]]:
    """Return the operations in the order of time, each with the number of its transaction."""
    if heading := scanner.take(rf"{_RULES}({_STEPS})(?={_ROWS})(?={_RULES}[ |]*+(?-i:T))"):
        has_stray = heading[1].count("|") > 2 and re.search(r"\w +\w|\b[0-9].*t", heading[1])  # as in "|0|t1|t2 3|"
        if has_stray or any(int(one) >= int(other) for one, other in pairwise(re.findall("[0-9]+", heading[1]))):
            readings = "time may run from left to right, or as these steps say"
            scanner.doubt(f"{readings}; give each column one step, in rising order", heading.start(1))
        return _rows(scanner)
    if scanner.peek(_RULES + _HEADINGS):
        return _table(scanner)
    start, has_rows = scanner.at, scanner.peek(_ROWS)
    try:
        listed = list(_sequence(scanner))
    except ParameterError:
        if not has_rows:
            raise
        scanner.at = start
        return _rows(scanner)
    if has_rows and len({number for _, number in listed}) == len(listed):
        # Each row has one operation. They are in the order of time, unless a second tab moves one to a later cell.
        return sorted(listed, key=lambda step: max(scanner.raw.count("\t", step[0].start(), step[0].start("kind")), 1))
    if _looks_like_rows(scanner, listed[:MAX_OPERATIONS]):
        advice = "if time runs to the right, begin each row with its name, as in 'T1:', and otherwise use one line"
        scanner.doubt(f"time may run line by line, or to the right; {advice}", start)
    return listed


def _looks_like_rows(scanner: Scanner, listed: Sequence[tuple[re.Match[str], int]]) -> bool:
    """Return whether each transaction has a line of its own, and one leaves room for an operation of a later line."""
    cells = {(scanner.text.count("\n", 0, found.start()), number) for found, number in listed}
    if not 1 < len(cells) == len(dict(cells)) == len({number for _, number in cells}):
        return False
    lines = [line.expandtabs() for line in scanner.raw.split("\n") if line.strip()]
    indents = [len(line) - len(line.lstrip()) for line in lines]
    room = len("r1(X)")
    has_gap = any(" " * room in line.strip() for line in lines[:-1])
    return has_gap or any(earlier - later >= room for earlier, later in pairwise(indents))


def _rows(scanner: Scanner) -> list[tuple[re.Match[str], int]]:
    """Read a table with a row for each transaction, in which time runs to the right."""
    scanner.take(_RULES)
    lines = [line for line in scanner.raw[scanner.at :].split("\n") if "t" in line.lower()]
    # A single mark only separates the names from the operations. Unequal numbers of tabs align, and are no cells.
    tabs = {line.lstrip().count("\t") for line in lines}
    has_cells = all(line.lstrip(" |").count("|") > 1 for line in lines)
    delimiter = "|" if has_cells else "\t" if len(tabs) == 1 and max(tabs) > 1 else None
    placed, indents = [], set()
    while scanner.has_more(_RULES):
        name = scanner.expect(_ROW_NAME, _ALLOWED)
        left, number = name.start(1), int(name[2])
        if left:  # a row that follows the opening quotes of a string lacks its indentation
            indents.add(left - name.start())
        if len(indents) > 1:
            raise scanner.error("the names of the rows below each other", left)
        while scanner.has_more("[-| ,;]") and not scanner.peek("\n"):
            found = _operation(scanner, _CELL_FORMS, "an operation such as read(A), W(A), lock-S(A) or commit")
            before = scanner.raw[left : found.start()]
            if not delimiter and ("\t" in before or before.count("|") > 1):
                raise scanner.error("equally many cells in all rows, or rows aligned with spaces", found.start())
            if int(found.groupdict().get("number", number)) != number:
                raise scanner.error(f"an operation of T{number} in its row", found.start())
            first = before.count(delimiter) if delimiter else len(before)
            placed.append((range(first, first + (1 if delimiter else len(found[0]))), found, name))
    placed.sort(key=lambda cell: cell[0].start)
    for (earlier, _, row), (columns, found, name) in pairwise(placed):
        if row is not name and columns.start in earlier:
            raise scanner.error("one transaction in each column, so that the order is known", found.start())
    return [(found, int(name[2])) for _, found, name in placed]


def _sequence(scanner: Scanner) -> Iterator[tuple[re.Match[str], int]]:
    """Yield each operation of a list, with the number of its transaction."""
    while scanner.has_more(rf"{ARROW}|[\s,;$<>{{}}\u27e8\u27e9]"):
        found = _operation(scanner, _FORMS, _ALLOWED)
        yield found, int(found["number"])


def _table(scanner: Scanner) -> Iterator[tuple[re.Match[str], int]]:
    """Yield each operation of a table, with the number of the transaction that heads its column."""
    scanner.take(_RULES)
    start, end = scanner.expect(_HEADINGS, _ALLOWED).span()
    delimiter = next((mark for mark in "|\t" if mark in scanner.raw[start:end].strip()), None)

    def columns(found: re.Match[str]) -> set[int]:
        before = scanner.raw[: found.start()].rpartition("\n")[2]
        left = len(before.expandtabs())
        return {before.count(delimiter)} if delimiter else set(range(left, left + len(found[0])))

    headings = list(re.compile("[Tt]_?([0-9]+)").finditer(scanner.text, start, end))
    owners: dict[int, re.Match[str]] = {}  # the heading of the operations in each line
    scanner.at -= 1
    steps = list(re.compile(r"\n[ |]*+[Tt]?([0-9]{1,9}+)[.)]?(?= |\||\n)").finditer(scanner.text, scanner.at))
    for earlier, step in pairwise(steps):
        if int(step[1]) < int(earlier[1]):
            raise scanner.error("rows in the order of their steps", step.start(1))
    while scanner.has_more(rf"\n{_RULES}(?:[ |]*+t?[0-9]++[.)]?(?= |\||\n))?|[ |,;]"):
        if computation := scanner.take(_COMPUTATION):
            scanner.unused.append(computation[0])
            if re.search(
                r"(?i)\b(?:read|write|commit|abort|rollback|lock|unlock)\b", computation[0]
            ) and not scanner.peek(r" *[(\[]"):
                readings = f"{computation[0]!a} may be a computation or an operation"
                scanner.doubt(f"{readings}; leave it out, or write it as in read(A)", computation.start())
            continue
        found = _operation(scanner, _CELL_FORMS, "an operation such as read(A), W(A), lock-S(A), A := A + 1 or commit")
        above = [heading for heading in headings if columns(heading) & columns(found)]
        if len(above) != 1 or int(found.groupdict().get("number", above[0][1])) != int(above[0][1]):
            raise scanner.error("an operation below its heading: align them, or put '|' between columns", found.start())
        if owners.setdefault(scanner.text.count("\n", 0, found.start()), above[0]) is not above[0]:
            raise scanner.error("one transaction in each row, so that the order is known", found.start())
        prefix = re.compile(r"T([0-9]+) \Z").search(scanner.raw, 0, found.start())
        if prefix and prefix[1] != above[0][1] and columns(prefix) & columns(above[0]):
            readings = f"T{prefix[1]} may be a step of {above[0][0]}, or the transaction of this operation"
            scanner.doubt(f"{readings}; leave it out, or move the operation to its column", prefix.start())
        yield found, int(above[0][1])
    for earlier, step in pairwise(steps):
        acting = {owners.get(scanner.text.count("\n", 0, row.end())) for row in (earlier, step)} - {None}
        if int(step[1]) == int(earlier[1]) and len(acting) > 1:
            readings = "two transactions share this step, so either may be the earlier"
            scanner.doubt(f"{readings}; give each row a step of its own", step.start(1))
    for heading in headings:
        if heading not in owners.values() or sum(int(other[1]) == int(heading[1]) for other in headings) > 1:
            raise scanner.error("each heading once, with an operation below it", heading.start())
