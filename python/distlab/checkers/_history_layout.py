"""Reads the times and the processes of a typed history from its layout and its headings."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import count, pairwise
from typing import NamedTuple

from ..errors import HistoryError

__all__: list[str] = []

_GROUP = r"\[(?:[^\[\]]|\[(?:[^\[\]]|\[[^\[\]]*+\])*+\])*+\]"
_VALUE = rf"(?:{_GROUP}|-?\w++(?:[.-]\w++)*+|-(?![-|>]))"
_RESULT = rf"[ \t]*+(?:=|->|\u2192)[ \t]*+{_VALUE}"
_ACCESS = rf"(?i:r|w|read|write|get|put)\([^(),=]*+\){_VALUE}(?!\()|[RWrw][^\W\d]++\d++(?![\w(])"
_CALL = rf"\b(?:\w++\([^()]*+\){_RESULT}|{_ACCESS}|\w++\([^()]*+\))"
_TOKEN = re.compile(
    rf"\b(?P<label>\w[\w./-]{{0,99}}+) *+:"
    rf"|(?P<operation>(?:{_CALL}|(?!\[ *+[-\u2013\u2014\u2500]){_GROUP}(?<!--\]))[?!]?)(?P<times>@[ \t]*+{_GROUP})?"
    r"|\b(?P<name>\w[\w./]{0,99}+) *+[|\u2502\u251c]"
)
_ASCII = str.maketrans(
    dict.fromkeys("\u2013\u2014\u2500\u2501\u2550", "-")
    | dict.fromkeys("\u2502\u2503\u251c\u2524\u2523\u252b\u255e\u2561\u253c", "|")
    | dict.fromkeys("\u2190\u25c0\u25c4\u25c2\u25c1\u27f5", "<")
    | dict.fromkeys("\u2192\u25b6\u25ba\u25b8\u25b7\u27f6\u2794\u27a4", ">")
)
"""The replacements for typeset dashes, box-drawing characters and arrows."""

_AXIS = re.compile(r"(?:[-=+|:<>\[\]\s]|\b(?:time|process|client|t?\d++)\b)*+", re.IGNORECASE)
_HEADING = re.compile(r"\s*+\|(?: *+[^\W\d]++ *+\|){2,}+\n[\s|:]*+--[-|:\s]*+\Z")  # of a table in Markdown
_EMPTY_BAR = re.compile(r"[|<\[+]([-=]++)(?=[|>\]+])")

# The patterns below apply to a sketch: a line in ASCII, with "o" for each character of an operation and "n" of a name.
_END_MARK = re.compile(r"[|<\[\]]")
_OPENING = re.compile(r"[|<\[]([- \t]*+)\Z")
_CLOSING = re.compile(r"([- \t]*+)[|>\]]")
_TIMELINE = re.compile(r"[n\s]*+\|[-o\s]*+>")
_DRAWING = re.compile(r"[-|<>]|\[(?=-)|(?<=-)\]")


class Place(NamedTuple):
    """The first and the last column of an operation, and where it is in the text.

    ``process`` is the name of its row in a table, and otherwise None. ``offset`` is the index after it in its line.
    """

    first: int
    last: int
    process: str | None
    line: int
    offset: int
    has_times: bool


class _Bar(NamedTuple):
    """The indices of the inside of a bar in its line, and those of the marks at its ends: two, or one if it is open."""

    line: int
    start: int
    end: int
    marks: tuple[int, ...]


def _ascii(line: str) -> str:
    """Replace the typeset dashes, borders and arrows of a line."""
    return line if line.isascii() else line.translate(_ASCII)


def _operations_in(line: str) -> list[str]:
    """Return the operations of a line, without their times."""
    return [token["operation"] for token in _TOKEN.finditer(line) if token["operation"]]


def _tokens(lines: Sequence[str]) -> dict[int, list[re.Match[str]]]:
    """Return the names and operations of each line that is not empty."""
    found = {number: list(_TOKEN.finditer(line)) for number, line in enumerate(lines) if line}
    if len(found) == 1 and "-|" not in max(lines):
        return found
    # In a later cell or bar of a row, a word before "|" is a mistyped operation, and not the name of a client.
    return {number: row[:1] + [token for token in row[1:] if not token["name"]] for number, row in found.items()}


def _bar(sketch: str, number: int, start: int, end: int) -> _Bar | None:
    """Return the bar around the operation ``sketch[start:end]``, or None if it has none."""
    previous = max(sketch.rfind("o", 0, start), 0)
    opening, closing = _OPENING.search(sketch, previous, start), _CLOSING.match(sketch, end)
    # A mark with a space on this side, and dashes up to the next operation on the other, belongs to that operation.
    if opening and opening[1][:1].isspace() and re.fullmatch("o[- ]*-", sketch[previous : opening.start()]):
        opening = None
    if closing and closing[1][-1:].isspace() and re.match("-[- ]*o", sketch[closing.end() :]):
        closing = None
    if opening and closing:
        return _Bar(number, opening.start(1), closing.end(1), (opening.start(), closing.end(1)))
    if opening and opening[1][:1] == "-" and (rest := re.match(r"(?: ?-++)?+(?![- ]*+o)", sketch[end:])):
        return _Bar(number, opening.start(1), end + rest.end(), (opening.start(),))
    is_closed = closing and closing[1][-1:] == "-" and closing[0][-1] != ">"  # an arrow ends the line of a process
    if closing and is_closed and not re.fullmatch("o[- ]*", sketch[previous:start]):
        first = len(sketch[:start].removesuffix(" ").rstrip("-")) if sketch.endswith(("-", "- "), 0, start) else start
        return _Bar(number, first, closing.end(1), (closing.end(1),))
    return None


class Layout:
    """The places of the operations of a text, in the order in which the parser of the notation reads them."""

    def __init__(self, text: str, tab_size: int = 8, *, has_cells: bool = False) -> None:
        self._given = [line.partition("//")[0].rstrip() for line in text.split("\n")]
        self._lines = ["" if _AXIS.fullmatch(_ascii(line)) else line for line in self._given]
        top = next((number for number, line in enumerate(self._given) if line), 0)
        if _HEADING.match("\n".join(self._given[top : top + 2])):
            self._lines[top] = ""
        self._tab_size = tab_size
        self._tokens = _tokens(self._lines)
        self._operations = {
            (number, token.start()): token
            for number, tokens in self._tokens.items()
            for token in tokens
            if token["operation"]
        }
        self.is_drawn = len(self._tokens) > 1
        """Whether there are several lines, whose columns can be compared."""
        self._sketches = {number: self._sketch(number) for number in self._tokens}
        marked = self._operations.items() if any(map(_END_MARK.search, self._sketches.values())) else ()
        self._bars = {at: bar for at, token in marked if (bar := _bar(self._sketches[at[0]], at[0], *token.span()))}
        self.has_bars = any("-" in self._sketches[bar.line][bar.start : bar.end] for bar in self._bars.values())
        """Whether some operation has a bar of dashes. Without dashes, the mark "|" has other meanings."""
        self.is_named = all(tokens and not tokens[0]["operation"] for tokens in self._tokens.values())
        """Whether each line begins with a name."""
        has_borders = self.is_drawn and any(sketch.lstrip("n \t")[:1] == "|" for sketch in self._sketches.values())
        # If each line is one client, "|" does not start the next client, but a cell or a bar.
        self._has_rows = (self.is_named or self.has_bars or has_borders) and all(
            token["operation"] for tokens in self._tokens.values() for token in tokens[1:]
        )
        if not (self._has_rows or self.has_bars):
            self._bars = {}
        is_table, self.may_have_cells = self._unnamed_cells()
        """Whether rows without names could be those of a table, which they are read as only if that is certain."""
        self._separator = None if self.has_bars else "|" if is_table or has_cells else self._cell_separator()
        self._shift = self._first_line_shift()
        self._unused_bars = self._attach_bars_below()
        self._names = self._row_names()
        self.places = list(self._places())

    def _sketch(self, number: int) -> str:
        """Return a line in ASCII, with "o" for each character of an operation and "n" for each of a name."""
        sketch = _ascii(self._lines[number])
        for token in self._tokens[number]:
            start, end = token.span()
            # The "|" after a name may open a bar, unless it only separates the names of all rows from the drawing.
            if token["name"] and (
                "|" in sketch[end:] or any(row[0].end() != end for row in self._tokens.values() if row)
            ):
                end -= 1
            sketch = sketch[:start] + ("o" if token["operation"] else "n") * (end - start) + sketch[end:]
        return sketch

    def _unnamed_cells(self) -> tuple[bool, bool]:
        """Return whether rows without names certainly have cells rather than bars, and whether they may have."""
        rows = [sketch.split("|") for sketch in self._sketches.values()]
        if self.has_bars or not self._has_rows or any("n" in sketch for sketch in self._sketches.values()):
            return False, False
        is_rectangular = len(set(map(len, rows))) == 1
        is_flush = len({row[0] for row in rows if "o" not in row[0]}) == 1
        # Bars alternate with gaps, so the first is never empty, and every second piece of a row has no operation.
        starts_empty = any(len(row) > 2 and "o" not in row[0] + row[1] for row in rows)
        fills_gap = any("o" in gap for row in rows for gap in row[::2])
        is_table = is_rectangular and (starts_empty or (is_flush and fills_gap))
        return is_table, starts_empty or (is_flush and (is_rectangular or fills_gap))

    def _cell_separator(self) -> str | None:
        """Return the separator if the text is a table whose cells need not be aligned."""
        if self._has_rows and any(token["name"] for tokens in self._tokens.values() for token in tokens):
            return "|"
        if self._has_rows and not self.is_named:  # without names, nothing shows where the first cell begins
            return None
        rows = [self._lines[number][tokens[0].end() :] for number, tokens in self._tokens.items() if tokens]
        if any(re.search("   |--|\u2500|\u2502", row) for row in rows):
            return None
        marks = "|\t" if self._has_rows else "\t"
        return next((mark for mark in marks if any(mark in row for row in rows)), None)

    def _attach_bars_below(self) -> list[_Bar]:
        """Give the operations the bars on the lines below them, if all then have one. Return the unused bars."""
        found, attached = [], {}
        for number in (number for number, line in enumerate(self._given) if line and not self._lines[number]):
            bars = self._empty_bars(number)
            found += bars
            spans = [(self._column(number, bar.start), self._column(number, bar.end), bar) for bar in bars]
            for token in self._tokens.get(number - 1, ()):
                at, (left, right) = (number - 1, token.start()), (self._column(number - 1, i) for i in token.span())
                below = [bar for first, end, bar in spans if first < right and left < end]
                if token["operation"] and len(below) == 1 and at not in self._bars:
                    attached[at] = below[0]
        is_unique = len(set(attached.values())) == len(attached)
        if attached and is_unique and len(attached) + len(self._bars) == len(self._operations):
            self._bars, self.has_bars, self._separator = self._bars | attached, True, None
        return list(set(found).difference(self._bars.values()))

    def _empty_bars(self, number: int) -> list[_Bar]:
        """Return the bars of a line without operations, unless it is the time axis or a rule of a table.

        An open bar has no inside, and neither has ``|--->``, which may be the line of a process.
        """
        line = _ascii(self._given[number])
        is_table = self._separator == "|" or (not self.has_bars and "|" in "".join(self._sketches.values()))
        if is_table or "time" in line.lower():
            return []
        is_between = min(self._tokens, default=number) < number < max(self._tokens, default=number)
        bars = [_Bar(number, *bar.span(1), (bar.start(), bar.end())) for bar in _EMPTY_BAR.finditer(line)]
        is_connected = all(one.end + 1 == other.start for one, other in pairwise(bars))
        is_axis = is_connected and (line.endswith("+") or (not is_between and (len(bars) != 1 or line.endswith(">"))))
        if "|" in line and (is_between or "-" in line) and (not bars or re.fullmatch(r"\s*\|-+>", line)):
            bars = [_Bar(number, 0, 0, (line.index("|"),))]
        left, right = self._column(number, len(line) - len(line.lstrip())), self._column(number, len(line))
        spans_all = all(
            left <= self._column(row, start) and self._column(row, token.end()) <= right
            for (row, start), token in self._operations.items()
        )
        return [] if is_axis and spans_all else bars

    def _row_names(self) -> dict[int, str]:
        """Return the process of each line, if each is one. One without a name never joins one that has a name."""
        rows = {number: tokens[0] for number, tokens in self._tokens.items() if tokens and self._has_rows}
        names = {number: token["label"] or token["name"] for number, token in rows.items()}
        taken = set(names.values())
        for position, number in enumerate(names, 1):
            if not names[number]:
                names[number] = next(f"C{index}" for index in count(position) if f"C{index}" not in taken)
                taken.add(names[number])
        return names

    def _column(self, number: int, index: int) -> int:
        return len(self._given[number][:index].expandtabs(self._tab_size)) + (0 if number else self._shift)

    def _first_line_shift(self) -> int:
        """Return the indentation that the first line lacks if it follows the opening quotes of a string."""
        labels = [tokens[0] for tokens in self._tokens.values() if tokens and tokens[0]["label"]]
        if not (self.is_drawn and self.is_named and self._has_rows and self._lines[0] and labels) or labels[0].start():
            return 0
        if len({label.end() for label in labels}) == 1:  # names that are aligned on the right
            return 0
        return min((len(label.string[: label.start()].expandtabs(self._tab_size)) for label in labels[1:]), default=0)

    def _places(self) -> Iterator[Place]:
        width, column = max(map(len, self._lines)) + 1, self._column
        beginnings = {column(bar.line, bar.start) for bar in self._bars.values() if self.has_bars}
        for (number, start), token in self._operations.items():
            if self._separator is not None:
                head = self._tokens[number][0]
                *earlier, cell = self._sketches[number][0 if head["operation"] else head.end() : start].split(
                    self._separator
                )
                first = len(earlier) * width + len(cell.lstrip())
                last = first + len(token[0]) - 1
            elif bar := self._bars.get((number, start)):
                first, last = column(bar.line, bar.start), column(bar.line, bar.end - 1)
                # A bar that opens one column before this one closes overlaps it, although their insides do not.
                last += last + 1 in beginnings and bar.end in bar.marks
            else:
                first, last = column(number, start), column(number, token.end() - 1)
            yield Place(first, last, self._names.get(number), number, token.end(), bool(token["times"]))

    def doubts(self) -> Iterator[str]:
        """Yield a message for each kind of mark that gave no times, or only assumed ones."""
        used = {(bar.line, mark) for bar in self._bars.values() for mark in bar.marks}
        borders = {tuple(mark.start() for mark in re.finditer(r"\|", sketch)) for sketch in self._sketches.values()}
        unused = [(bar.line, bar.marks[0]) for bar in self._unused_bars]
        # Only in a table can dashes fill an empty cell. A "|" before a name separates it from the drawing.
        pattern = r"[<\[\]]|(?<![n>])\|(?!\s*n|<)" if self.has_bars else r"[<\[\]]|\|(?=--)|(?<=--)\|"
        for number, sketch in self._sketches.items() if self._separator != "|" or len(borders) > 1 else ():
            if not ("o" in sketch and _TIMELINE.fullmatch(sketch)):
                unused += [(number, mark.start()) for mark in re.finditer(pattern, sketch)]
        is_pending = {at for at, token in self._operations.items() if token["operation"].endswith("?")}
        open_bars = [at for at, bar in self._bars.items() if bar.end not in bar.marks and at not in is_pending]
        open_bars += [at for at, bar in self._bars.items() if bar.start - 1 not in bar.marks]
        problems = {
            "this bar or mark belongs to no operation ({} in all). Draw each operation inside a bar of "
            "its own, as in |--W(x,1)--|": set(unused) - used,
            "the bar of this operation is open, so it may end with its dashes or never ({} in all). Close it, or "
            "write W(x,1)? for an operation that never completed": set(open_bars),
        }
        for problem, positions in problems.items():
            if positions:
                line, index = min(positions)
                yield f"line {line + 1}, column {index + 1}: {problem.format(len(positions))}"

    def first_dashes(self) -> tuple[int, int] | None:
        """Return the line and index of the first operation that has a bar, or that dashes follow."""
        for (number, start), token in self._operations.items():
            has_bar = self.has_bars and (number, start) in self._bars
            if has_bar or re.match(r"--++(?!\w)", self._sketches[number][token.end() :]):
                return number, start
        return None

    def notation(self, *, with_times: bool) -> str:
        """Return the text without bars, rules and cell borders, optionally with the columns as times."""
        lines, has_separators = [list(line) for line in self._lines], not (self._has_rows or self.has_bars)
        for bar in (bar for bar in self._bars.values() if lines[bar.line]):
            for mark in bar.marks:
                lines[bar.line][mark] = " "
        for number, tokens in self._tokens.items():
            cells = lines[number]
            for drawn in _DRAWING.finditer(self._sketches[number]):
                cells[drawn.start()] = "|" if drawn[0] == "|" and has_separators else " "
            for token in (token for token in tokens if not token["operation"]):
                cells[token.end() - 1] = ":"
                if token is not tokens[0] and self.has_bars:
                    cells[token.start()] = f"|{cells[token.start()]}"
            if with_times and number in self._names and tokens[0]["operation"]:
                cells[0] = f"{self._names[number]}: {cells[0]}"
        for place in self.places if with_times else ():
            lines[place.line][place.offset - 1] += f"@[{place.first},{place.last}] "
        return "\n".join(map("".join, lines))

    def times(self, given: Sequence[tuple[float, float]]) -> list[tuple[float, float]]:
        """Return the interval of each operation. One without times is placed among those whose times are ``given``."""
        timed = [(place, *times) for place, times in zip(self.places, given, strict=True) if place.has_times]
        if not timed:
            return [(place.first, place.last) for place in self.places]
        moments = sorted({moment for _, *times in timed for moment in times})
        gap = min((later - earlier for earlier, later in pairwise(moments)), default=1)
        step, found = gap / (max(place.last for place in self.places) + 2), []
        for place, times in zip(self.places, given, strict=True):
            after = max((end for other, _, end in timed if other.last < place.first), default=moments[0] - gap)
            beside = [begin for other, begin, _ in timed if other.first <= place.last and place.first <= other.last]
            own = after + step * (place.first + 1), max([after + step * (place.last + 1), *beside])
            found.append(times if place.has_times else own)
        return found


# --- headings, which say whether the processes are the rows or the columns ---------------------------------

_TIME = r"(?i:time|steps?|t|round|order|when|#)"
_PROCESS = r"(?i:process(?:es|or)?|proc|client|thread|node|user|replica|server|site|session|cpu|core|name|who|p?id)s?"
_STEP = r"(?i:t_?|time *|step *)?([0-9]{1,18}(?:\.[0-9]+)?)\.?"
_ORDINALS = "before earlier early first second third fourth fifth sixth after later late last".split()  # noqa: SIM905
_CAPTION = rf"{_STEP}|{_TIME}|(?i:{'|'.join(_ORDINALS)}|then|next|op(?:eration)?s?|events?|actions?|history)"
_TWO_FORMS = "Head a column for each process as in '| Time | P1 | P2 |', or begin each row with a name as in 'P1:'"


class _Row(NamedTuple):
    """A line that has a word, with its number from 1, and its pieces between the marks "|"."""

    line: int
    text: str
    cells: list[str]

    @property
    def filled(self) -> list[str]:
        return list(filter(None, self.cells))


def _rows(text: str) -> list[_Row]:
    rows = []
    for number, line in enumerate(text.split("\n"), 1):
        cells = [cell.strip() if _ascii(cell).strip("- \t") else "" for cell in re.split("[|\u2502\u2503]", line)]
        if re.search(r"\w", line):
            rows.append(_Row(number, line.strip(), [cell.removesuffix(":") for cell in cells]))
    return rows


def _all_match(pattern: str, words: Collection[str]) -> bool:
    return all(re.fullmatch(pattern, word) for word in words)


def headings(text: str) -> tuple[str, ...]:
    """Return the lines that have words, but no operation."""
    return tuple(row.text for row in _rows(text) if not _operations_in(row.text))


def has_process_columns(text: str) -> bool:
    """Return whether the first line names processes, and the other lines name at most their steps."""
    rows = _rows(text)
    if len(rows) < 2 or len(rows[0].filled) < 2 or _operations_in(rows[0].text):
        return False
    names = [cell for cell in rows[0].filled if not re.fullmatch(_TIME, cell)]
    if not _all_match(r"\w[\w ]*", names) or _all_match(_CAPTION, names):
        return False
    first_cells = [row.filled[0].partition(":")[0] for row in rows[1:]]
    labels = [cell for cell in first_cells if not _operations_in(cell)]
    if labels and re.fullmatch(_PROCESS, rows[0].filled[0]):
        return False
    return _all_match(rf"{_STEP}.*|(?i:{'|'.join(_ORDINALS)})", labels)


def by_process(text: str) -> str:
    """Convert a table with a column for each process to the notation. The operations of a row are concurrent."""
    heading, *rows = _rows(text)
    if len(set(heading.filled)) < len(heading.filled):
        raise HistoryError(f"line {heading.line}", heading.text, "a different process above each column")
    converted, last_step = [""] * rows[-1].line, -1.0
    width = 2 * max(len(_operations_in(cell)) for row in rows for cell in row.cells)
    for index, row in enumerate(rows):
        where = f"line {row.line}"
        if len(row.cells) != len(heading.cells):
            raise HistoryError(where, row.text, f"a cell below each heading, with every '|' of {heading.text!a}")
        if sum(len(_operations_in(cell)) > 1 for cell in row.cells) > 1:
            raise HistoryError(where, row.text, "one operation in each cell, so that their order is known")
        for name, cell in (pair for pair in zip(heading.cells, row.cells, strict=True) if pair[1]):
            operations = _operations_in(cell)
            if not name or (re.fullmatch(_TIME, name) and not (name == "T" and operations)):
                if not (step := re.fullmatch(_STEP, cell)) or float(step[1]) <= last_step:
                    raise HistoryError(where, cell, "the number of a later step, or a process above this column")
                last_step = float(step[1])
            elif "".join(cell.split()) != "".join("".join(operations).split()):
                raise HistoryError(where, cell, f"only operations of {name!a}, or the heading 'Time' above steps")
            for position, operation in enumerate(operations):
                begin = index * width + 2 * position
                end = begin + 1 if position + 1 < len(operations) else (index + 1) * width - 1
                converted[row.line - 1] += f"{'_'.join(name.split())}: {operation}@[{begin},{end}] | "
    return "\n".join(converted)


def heading_doubts(text: str, processes: Collection[str]) -> Iterator[str]:
    """Yield a message for each heading or axis that may contradict the reading of the rows as ``processes``."""
    has_names = all(name in text for name in processes)
    rows = _rows(text)
    has_bars = any("--" in _ascii(row.text) for row in rows if _operations_in(row.text))
    for row in (row for row in rows if not _operations_in(row.text)):
        words = re.findall(r"\w+", row.text.lower())
        steps = [float(step[1]) for word in words if (step := re.fullmatch(_STEP, word))]
        steps = steps or [_ORDINALS.index(word) for word in words if word in _ORDINALS]
        numbered = re.findall(r"(?i)\b(?:process|client) [0-9]+", row.text)
        start = f"line {row.line}: {row.text!a}"
        if len(numbered) > 1:
            raise HistoryError(f"line {row.line}", row.text, f"'| {' | '.join(numbered)} |' above cells of operations")
        is_rising = all(one < other or (one, other) == (9, 0) for one, other in pairwise(steps))  # a ruler wraps at 9
        is_ruler = re.search("[0-9]{10}", row.text)
        is_on_top = row is rows[0] and not (has_names or has_bars or is_ruler)
        may_number_processes = is_on_top and _all_match("[0-9]", words) and (len(words) < 5 or "|" in row.text)
        if not (is_rising or is_ruler) or re.fullmatch("[^>]*<-[^>]*", _ascii(row.text)):
            yield f"{start} suggests that time does not run to the right. Put the columns in the order of time"
        elif may_number_processes or _may_name_processes(row, processes, has_names=has_names):
            yield f"{start} may name the processes, or they are the rows {', '.join(processes)}. {_TWO_FORMS}"


def _may_name_processes(heading: _Row, processes: Collection[str], *, has_names: bool) -> bool:
    corner, *captions = heading.filled
    if not has_names:
        is_axis = _all_match(_CAPTION, re.findall(r"\w+", heading.text))
        return not (is_axis or re.fullmatch(r"\S+ *:", heading.text))  # the notation refuses a title
    if not captions:
        return False
    if re.fullmatch(_PROCESS, corner):
        return _all_match(_STEP, processes) and not _all_match(_CAPTION, captions)
    if _all_match(rf"(?!T){_STEP}", processes):
        return not (_all_match("t[0-9]+", captions) and _all_match("[0-9]+", processes))
    is_axis = _all_match(_CAPTION, re.findall(r"\w+", " ".join(captions)))
    return not (is_axis or _all_match("[PpC][0-9]+", processes))
