"""Reads reference strings, page tables and the contents of frames as textbooks print them."""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from ..course.questions.accepted_forms import FRAMES, REFERENCES, showing_form
from ..course.questions.scanner import ARROW, Scanner, plain

_REFERENCE = r"(?:(0x[0-9a-f]{1,16}|[0-9]{1,19})|([a-z][0-9]*+))(?:(?<=[0-9])([rw])| ?\(([rw])\))?(?![\w(])"
_A_PAGE = "a page such as 7, 0x1F or A, or a write such as 7w or A(w)"


class References(NamedTuple):
    """A reference string: all numbers or all names, and which of them write; None if none is marked."""

    pages: list[int] | list[str]
    writes: list[bool] | None


def read_references(text: str, *, are_addresses: bool, parameter: str = "refs") -> References:
    """Read a reference string. Without any separator, each character is a page."""
    with showing_form(REFERENCES, text, lambda other: _references(other, parameter, are_addresses=are_addresses)):
        return _references(text, parameter, are_addresses=are_addresses)


def _references(text: str, parameter: str, *, are_addresses: bool) -> References:
    scanner = Scanner(text, parameter)
    scanner.take(r"\s*+(?:(?:(?:page|reference|ref|string|sequence)s?[ -]?)+[:=](?!>)\s*+)?")
    is_packed = not are_addresses and scanner.peek(r"(?:[0-9]++|[a-z]++)\.?\Z")
    separator = rf"{ARROW}|[\s,;|\[\]{{}}()<>]|(?<= )and\b"
    if scanner.peek(r"\w++(?:(?:-| - )\w++){2,}\.?\Z"):  # elsewhere, a dash could be a sign or a range
        separator = "[ -]"
    _refuse_ambiguous_layout(scanner, are_addresses=are_addresses)
    found: list[re.Match[str]] = []
    spellings: dict[str, str] = {}
    while scanner.has_more(separator) or not found:
        found.append(reference := scanner.expect("(?:([0-9])|([a-z]))()()" if is_packed else _REFERENCE, _A_PAGE))
        scanner.check_case(reference[2] or "", spellings, reference.start())
    _refuse_stray_names(scanner, found, are_addresses=are_addresses)
    marks = [(reference[3] or reference[4] or "").lower() for reference in found]
    writes = [mark == "w" for mark in marks] if any(marks) else None
    words = [reference[1] or reference[2] for reference in found]
    _doubt_names(scanner, found, words)
    if any(reference[2] for reference in found):
        return References(words, writes)
    return References([int(word, 16 if "x" in word.lower() else 10) for word in words], writes)


def _refuse_ambiguous_layout(scanner: Scanner, *, are_addresses: bool) -> None:
    """Raise an error if the separators or the digits allow two readings."""
    if re.search("[0-9][,;]? +[0-9]", scanner.text) and (group := re.search(r"[0-9],[0-9]{3}\b", scanner.text)):
        raise scanner.error("numbers without commas inside, and the same separator between all", group.start())
    if empty := re.search(r"(?:[,;]\s*+|\A\s*+)(?=[,;])|\| *+(?=\|)", scanner.text):
        raise scanner.error("a page in each cell", empty.end())
    if repeat := re.search(r"(?<![a-zA-Z])[)\]}](?=[0-9]| *x *[0-9])", scanner.text):
        raise scanner.error("each reference written out, without a number of repetitions", repeat.end())
    if are_addresses and (padded := re.search(r"\b0[0-9]", scanner.text)):
        raise scanner.error("a decimal address without leading zeros, or one such as 0x1F", padded.start())
    is_column = not are_addresses and scanner.peek(r"[\s\[{(<]*+[0-9]++(?: *+\n\s*+[0-9]++)++[\s\]})>]*+\.?\Z")
    if is_column and (digits := re.search("[0-9]{4}", scanner.text)):  # one large page, or a wrapped line of pages
        raise scanner.error("commas between the pages, or a single line if each digit is a page", digits.start())


def _refuse_stray_names(scanner: Scanner, found: list[re.Match[str]], *, are_addresses: bool) -> None:
    """Raise an error for letters that are unlikely to name pages."""
    named = [reference for reference in found if reference[2]]
    are_kinds = all(name[2][0] in "rwRW" for name in named) and any(reference[0][-1].isdigit() for reference in found)
    if named and (are_addresses or are_kinds):
        raise scanner.error("a number such as 7 or 0x1F, or a write such as 7w", named[0].start())
    for name in named if len(named) < len(found) else ():
        if not re.fullmatch("[a-fA-F][0-9]*", name[2]):  # such as the l or O of a scanned page
            raise scanner.error("only numbers, or only letters", name.start())


def _doubt_names(scanner: Scanner, found: list[re.Match[str]], words: list[str]) -> None:
    """Refuse names that may be kinds of access, or a number of repetitions."""
    if len(words) > 3 and {word.lower() for word in words[::2]} == {"r", "w"}:
        advice = f"pass a list of pages, or type {words[1]}(w) for a write"
        scanner.doubt(f"R and W may be pages, or reads and writes; {advice}", found[0].start())
    elif len(words) > 2 and re.fullmatch("x[0-9]+", words[-1]) and "".join(words[:-1]).isalpha():
        scanner.doubt(f"{words[-1]} may be a page or a repetition; rename it, or write it out", found[-1].start())


_HEADINGS = {
    "frame": r"(?:physical[ _])?(?:page[ _])?frame|physical(?:[ _]page)?|pfn|ppn",
    "page": r"(?:virtual[ _]|logical[ _])?page|virtual|vpn|index",
    "valid": r"valid(?:[-/]invalid)?|present(?:/absent)?|resident|in memory|v",
    "unused": r"referenced?|ref|accessed|used?|modif(?:y|ied)|dirty|r|m|d",
}
_HEADING = "|".join(rf"(?P<{role}>{words})(?![a-z])" for role, words in _HEADINGS.items())
_PAGE_PREFIX = "page +|vpn? *(?=[0-9])"
_FRAME_PREFIX = "frame +|p[fp]n? *(?=[0-9])"
_GAP = r'[ ,;|"]*+'
_RULE = r'[-+=|:,;" ]*+(?:\n|\Z)'
_ABSENT = r"-++(?!\w)|(?:x|i|invalid|none|(?:on )?disk|n/a)\b"
_CELL = rf"{_ABSENT}|\w++"
_BITS = dict.fromkeys(("1", "v", "y", "yes", "true", "valid"), True)
_BITS |= dict.fromkeys(("0", "i", "n", "no", "false", "invalid", "-"), False)

_Row = dict[str, re.Match[str]]


def read_entries(scanner: Scanner, base: int | None) -> list[tuple[int, int, int]]:
    """Return the page, the frame and the offset in the text of each valid entry of a page table."""
    scanner.take(r"\s*+(?:page table *:?\s*+)?")
    rows = _pairs(scanner) if scanner.peek(rf"[{{\[(]|(?:{_PAGE_PREFIX})?\w++ *(?:{ARROW}|[:=])") else _rows(scanner)
    if not rows:
        raise scanner.error("a page and its frame")
    # Books number the rows 0, 1, ... 10, 11 even beside frames in another base.
    is_counted = all("page" not in row or row["page"][0] == str(index) for index, row in enumerate(rows))
    entries, seen = [], set()
    for index, row in enumerate(rows):
        page = index if is_counted else number(scanner, row["page"], base)
        at = min(cell.start() for cell in row.values())
        if page in seen:
            raise scanner.error("one entry for each page", at)
        seen.add(page)
        is_valid = (
            _BITS[row["valid"][0].lower()] if "valid" in row else not re.fullmatch(_ABSENT, row["frame"][0].lower())
        )
        if is_valid:
            entries.append((page, number(scanner, row["frame"], base), at))
        elif not re.fullmatch(_ABSENT, row["frame"][0].lower()):
            scanner.unused.append(f"the frame {row['frame'][0]!a} of the invalid page {page}")
    return entries


def number(scanner: Scanner, cell: re.Match[str], base: int | None) -> int:
    """Read a number. Without a base, leading zeros are refused, since they suggest that it is not decimal."""
    try:
        return int(cell[0], 0 if base is None or cell[0].lower().startswith("0x") else base)
    except ValueError:
        allowed = f"a number in base {base}" if base else "a number such as 12, 0xC or 0b1100 (or pass base=16 or 2)"
        raise scanner.error(allowed, cell.start()) from None


def _pairs(scanner: Scanner) -> list[_Row]:
    rows = []
    while scanner.has_more(r"[\s,;{}\[\])]"):
        comma = "," if scanner.take(r"\( *") else ""
        scanner.take(_PAGE_PREFIX)
        page = scanner.expect(r"\w+", "a page")
        scanner.expect(rf" *(?:{ARROW}|[:={comma}]) *(?:{_FRAME_PREFIX})?", "an arrow to the frame, as in '0 -> 4'")
        rows.append({"page": page, "frame": scanner.expect(_CELL, "a frame, or '-'")})
    return rows


def _rows(scanner: Scanner) -> list[_Row]:
    scanner.take(rf"(?:{_RULE})*+{_GAP}")
    roles: list[str] = []
    allowed = "a line of headings: frame, and any of page, valid, referenced and dirty"
    # "page frame" is one heading if the pages have another, and otherwise two.
    if scanner.take(r"page +(?=frame(?!.*(?:page|vpn)))"):
        roles.append("page")
    while heading := scanner.take(rf"(?:{_HEADING})(?:[ _]?(?:number|num|no\b\.?|bit|#|\?))?{_GAP}"):
        if heading.lastgroup in roles and heading.lastgroup != "unused":
            raise scanner.error(f"{allowed}, each once", heading.start())
        roles.append(str(heading.lastgroup))
        scanner.unused += [f"the column {heading['unused']!a}"] if heading["unused"] else []
    if roles and ("frame" not in roles or not scanner.peek("\n")):
        raise scanner.error(allowed)
    if not roles and scanner.peek(r"\w+ *,[\w, -]*\Z"):
        raise scanner.error("pairs such as '0 -> 5, 1 -> 6' (or pass the frames as a list, without quotes)")
    if roles and "page" not in roles and (blank := scanner.peek(r"\W*+(?s:.*?)\n(?= *\n)")):
        raise scanner.error("'-' for a page that is not in memory, and no empty row", blank.end())
    rows = []
    scanner.take(r"\n(?=.*(?:---|===))" + _RULE)
    # Without a column of pages, a row of dashes is an absent page, and not a rule.
    while scanner.has_more(_RULE if "page" in roles or not roles else r"\s"):
        row = {}
        for role in roles or ("page", "frame"):
            scanner.take(_GAP)
            row[role] = cell = scanner.expect(_CELL, "a value or '-' in each column")
            if role in ("valid", "unused") and cell[0].lower() not in _BITS:
                raise scanner.error("a bit: 1 or 0", cell.start())
        scanner.expect(rf"{_GAP}(?:\n|\Z)| *;", "the end of the row, or headings such as 'page valid frame' above it")
        rows.append(row)
    return rows


_LOAD = r"(?:load(?:ed|ing)?|arrival)"
_USE = r"(?:ref(?:erenced?|\.)?|access(?:ed)?|used?)"
_FRAME_HEADINGS = {
    "loaded": rf"time (?:of )?{_LOAD}|{_LOAD}(?:[ _]time(?! of)| at)?",
    "used": rf"time (?:of )?(?:last )?{_USE}|(?:last[ _])?{_USE}[ _]time(?! of)|last[ _]{_USE}",
    "referenced": r"referenced?|ref|accessed|used?|r|u",
    "modified": r"modif(?:y|ied)|dirty|m|d",
    "frame": _HEADINGS["frame"],
    "page": _HEADINGS["page"],
}
_FRAME_HEADING = "|".join(rf"(?P<{role}>{words})(?![a-z])" for role, words in _FRAME_HEADINGS.items())


def read_frames(text: str) -> dict[str, list[Any]]:
    """Read the pages in memory, as a list or a table. Return the columns, named as in ``_FRAME_HEADINGS``."""
    with showing_form(FRAMES, text, _frames):
        return _frames(text)


def _frames(text: str) -> dict[str, list[Any]]:
    scanner = Scanner(text, "initial")
    scanner.take(rf"(?:{_RULE})*+{_GAP}")
    if not scanner.peek(r"[^\n:=]*(?:page|vpn|frame)[^\n:=]*\n"):
        listed = _listed_frames(plain(text))
        if scanner.peek(r"\W*+\w++[^\w\n]++\w.*+\n"):
            raise scanner.error("pages on one line, or headings such as 'page loaded R M' above a table")
        return listed
    columns: dict[str, list[Any]] = {}
    if not scanner.peek(r".*(?:page(?! +frame)|vpn)") and scanner.take("page +"):  # "page frame" as two headings
        columns["page"] = []
    while heading := scanner.take(rf"(?:{_FRAME_HEADING})\.?(?:[ _-]?(?:number|no\b\.?|bit|#|\([rmud]\)))*{_GAP}"):
        if heading.lastgroup in columns:
            raise scanner.error("each heading once", heading.start())
        columns[str(heading.lastgroup)] = []
    if "page" not in columns or not scanner.peek("\n"):
        raise scanner.error("a line of headings: page, and any of frame, loaded, last used, R and M")
    while scanner.has_more(_RULE) or not columns["page"]:
        for role, column in columns.items():
            scanner.take(_GAP)
            cell = scanner.expect(r"\w{1,19}\b", "a value in each column")
            value = _frame_cell(scanner, cell, role)
            if role in ("page", "frame") and value in column:
                raise scanner.error(f"each {role} once", cell.start())
            column.append(value)
        scanner.expect(rf"{_GAP}(?:\n|\Z)", "the end of the row")
    return columns


def _listed_frames(text: str) -> dict[str, list[Any]]:
    """Read a list of pages, in which a dash is a free frame. In "1 - 2 - 3", dashes only separate."""
    cells = re.findall(r"[^\s,;|\[\]]+", text)
    held = [frame for frame, cell in enumerate(cells) if cell.lower() not in ("-", "--", "_", "empty", "free")]
    columns: dict[str, list[Any]] = {}
    if not re.fullmatch(r"\w++(?: - \w++){2,}", text.strip()) and len(held) < len(cells):
        if not held:
            return {"page": []}
        if all(re.fullmatch(_REFERENCE, cells[frame], re.IGNORECASE) for frame in held):
            text, columns["frame"] = f"[{' '.join(cells[frame] for frame in held)}]", held
    columns["page"], writes = _references(text, "initial", are_addresses=False)
    return columns | {"modified": writes} if writes else columns


def _frame_cell(scanner: Scanner, cell: re.Match[str], role: str) -> int | str:
    if role in ("referenced", "modified"):
        if cell[0].lower() not in _BITS:
            raise scanner.error("a bit: 1 or 0 (the heading of a time is 'last used')", cell.start())
        return _BITS[cell[0].lower()]
    is_name = role == "page" and re.fullmatch("[a-zA-Z][0-9]*", cell[0])
    return cell[0] if is_name else number(scanner, cell, 10)
