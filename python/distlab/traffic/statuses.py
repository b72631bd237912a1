"""Reads the outcomes in one column of a log, and tells whether each of its values has only one reading."""

from __future__ import annotations

import re
from collections.abc import Iterable
from enum import IntEnum
from itertools import islice
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._core import Cells
from ..errors import ParameterError, ParameterTypeError
from .columns import is_missing, plain_name, words_in
from .records import Column

__all__ = [
    *("ABSENT", "FAILED", "MESSAGE", "OK", "OUTCOMES", "REJECTED", "UNKNOWN", "UNREADABLE", "UPSTREAM", "Source"),
    *("STATE", "WORD", "StatusColumn", "are_termination_states", "is_exit_code", "source_of", "success_values"),
]

OK, FAILED, UNKNOWN, ABSENT, UNREADABLE, REJECTED, MESSAGE, WORD = range(8)
"""The meanings of a cell. The first three are the outcomes of a workload's requests.

``REJECTED`` is a response such as 404. ``MESSAGE`` is text in a column of errors that does not itself name a failure.
``WORD`` is such text without a space, which may as well be a remark on a success, such as ``cached``.
"""

OUTCOMES = bytes.maketrans(
    bytes([ABSENT, UNREADABLE, REJECTED, MESSAGE, WORD]), bytes([UNKNOWN, UNKNOWN, OK, FAILED, FAILED])
)
"""The table that translates meanings to outcomes."""


class Source(IntEnum):
    """The kind of status column, inferred from its name. A lower value has a higher priority."""

    HTTP = 0
    STATUS = 1  # of any protocol, or of something other than the request
    HISTORY = 2  # the outcomes themselves, as numbers or words
    GRPC = 3
    SUCCESS = 4
    RELATED = 5  # such as the status of an upstream server
    ERROR = 6  # flags, codes or messages; a blank is a success
    TERMINATION = 7  # HAProxy's session state at disconnection


_EXIT_CODE = "(exit|return|ret)(code|status)|rc"
_NAMES = {
    Source.HTTP: "(http|sc|elb|downstream|edgeresponse|(http)?response)status(code)?|httpcode|(http)?responsecode",
    Source.GRPC: "(rpc)?grpc(status|code|statuscode|statusnumber)",
    Source.STATUS: "status(code)?",
    Source.SUCCESS: "(is|was)?(ok|success|successful|succeeded)",
    Source.RELATED: f".*(status|statuscode|(resp|response|http|return|result)code)|code|result|outcome|{_EXIT_CODE}",
    Source.ERROR: "(is|has)?(err|error|exception|failed|failure|timedout)(message|msg|type|code)?|errno",
    Source.TERMINATION: "(haproxy)?terminationstate",
}
UPSTREAM = re.compile("upstream|origin|target|backend", re.IGNORECASE)
_OTHER_SUBJECT = re.compile(
    "order|payment|invoice|booking|ship|deliver|ticket|subscription|account|user|customer|cache|health"
)
"""Matches the name of a status that may not be the request's, as ``order_status``."""

_HTTP = {*range(100, 104), *range(200, 209), *range(300, 309), *range(400, 452), *range(460, 465), *range(494, 531)}
_HTTP |= {561, 598, 599}
"""The statuses that standards and common proxies assign."""

_NO_RESPONSE = (408, 444, 460, 499, 504)
"""The statuses of a request for which the client or a proxy has stopped waiting, or has closed the connection."""

_GRPC = {"ok": 200, "cancelled": 499, "unknown": 504, "invalidargument": 400, "deadlineexceeded": 504}
_GRPC |= {"notfound": 404, "alreadyexists": 409, "permissiondenied": 403, "resourceexhausted": 429}
_GRPC |= {"failedprecondition": 400, "aborted": 409, "outofrange": 400, "unimplemented": 501, "internal": 500}
_GRPC |= {"unavailable": 503, "dataloss": 500, "unauthenticated": 401}
"""An HTTP status with the same outcome for each gRPC code, in the order of their numbers."""

_WORDS = _GRPC | dict.fromkeys(("success", "successful", "succeeded", "pass", "passed", "completed", "done"), 200)
_WORDS |= dict.fromkeys(("fail", "failed", "failure", "error", "ko"), 500)
_WORDS |= dict.fromkeys(("timeout", "timedout", "canceled"), 504)
_WORDS |= dict.fromkeys(("noerror", "noerrors"), 200)
_ONLY_GRPC = _GRPC.keys() - {"ok", "cancelled", "unknown", "aborted"}
_FLAGS = {"true": True, "yes": True, "false": False, "no": False}
_LETTERS = {word[0]: flag for word, flag in _FLAGS.items()}
_NUMBERS = {Source.GRPC: [*_GRPC.values()], Source.SUCCESS: [500, 200], Source.HISTORY: [200, 500, 504]}
"""An HTTP status for each number from 0, where those are no HTTP statuses."""

_EMPTY = {"", "null", "none", "nan", "<na>", "na", "n/a", "nil", "<nil>"}
_PLACEHOLDER = re.compile(
    r"\W*(?:null|none|nil|nat|n[./]a|empty|blank|undefined|unset|void)\W*|\\n|[-\u2013\u2014~._/'\"()[\]{}]+"
)
_NUMBER = re.compile(  # nginx lists all its tries
    r"(?:[-\d]+(?:, | : ))*(-?\d{1,3})(?:\.0+| ([a-z][a-z '-]*))?", re.ASCII
)
_FAILURE = re.compile(
    r"\w(?:error|exception)|^(?:error|exception)(?:$|:)|fail|time[d _-]*out|refused|reset|denied|unavailable|pointer"
    r"|unreachable|exceeded|exhausted|invalid|internal|abort|cancel|broken|closed|panic|fatal|overload|too many|cannot"
    r"|unable|expected|\b(?:not|bad|down|full|lost|eof|5\d\d)\b|not_?found|no (?:route|such|healthy|space)"
)
"""Matches text that names a failure."""

_GOOD = r"(?:[ez]?ok(?:ay)?|success(?:ful(?:ly)?)?|succeeded|good|fine|normal|none(?! type| of)|200)"
_NO_FAILURE = re.compile(
    rf"^(?:{_GOOD}|warn(?:ing)?|info|ignored)\b|(?<!\bnot )(?<!\bno )(?<!\bnon )\b{_GOOD}$|^e? ?0+$"
    r"|^(?:no|nothing|false|off|error free|erfolg(?:reich)?|\u6210\u529f|\u6b63\u5e38)$"
    r"|^(?:kein|aucun|sin|sem|geen|nessun)e?(?:$| err| fehler| fout)"
    r"|(?:^not(?: an)?|\b(?:no|without|zero|0)) ?(?:err|fail|exc|prob|issue|fault|time|applicable|set$)"
)
"""Matches text in a column of errors that may say that there was none."""

_MANY_TEXTS = 200
"""With more distinct values, a column of errors has free text. Searching all of it would double the time to read."""

_DETAIL = re.compile("[13-9]")
"""Matches the addresses and IDs that make such messages differ. Neither 0 nor 200 has these digits."""

STATE = re.compile(r"(--|[CSPLRIDUKcs][RQCHDLT-])([NIDVEOU-][NIUPRD-])?")
"""Matches a termination state of HAProxy: the cause, the phase, and in HTTP mode two letters about cookies."""


def source_of(name: Any) -> Source | None:
    """Return what a column with this name says about outcomes, or None."""
    parents, _, last = str(name).rpartition(".")
    names = plain_name(name, "status"), plain_name(last, "status")
    source = next((it for it, pattern in _NAMES.items() if any(re.fullmatch(pattern, name) for name in names)), None)
    return source if source is None or not UPSTREAM.search(parents) else max(source, Source.RELATED)


def is_exit_code(name: Any) -> bool:
    """Return whether a column's name is that of a program's or a function's result, of which 0 is often a success."""
    return re.fullmatch(_EXIT_CODE, plain_name(str(name).rpartition(".")[2], "status")) is not None


def are_termination_states(cells: Iterable[Any]) -> bool:
    """Return whether the first cells of a column are HAProxy's termination states, and cannot be anything else."""
    texts = {str(cell).strip('" ') for cell in islice(cells, 100) if not is_missing(cell)}
    return all(map(STATE.fullmatch, texts)) and any(len(text) == 4 or text == "--" for text in texts)


def success_values(success: Any) -> frozenset[str]:
    """Validate the option ``success``, and return its values in the form in which cells are compared with them."""
    allowed, scalar = 'the values that mean success, such as ["OK", 0]', (str, int, float, np.generic)
    values = [success] if isinstance(success, scalar) else units.members(success, "success", allowed)
    if not all(value is None or isinstance(value, scalar) for value in values):
        raise ParameterTypeError("success", success, allowed)
    if not values:
        raise ParameterError("success", success, allowed)
    return frozenset(_comparable(str(value)) for value in values)


def _comparable(text: str) -> str:
    text = text.strip().casefold()
    return "" if text in _EMPTY else re.sub(r"(?<=\d)\.0+$", "", text)


class StatusColumn:
    """Collects the meaning of each cell of a column, with one byte for each row.

    ``successes`` are the values that the user has declared to be successes.

    Attributes
    ----------
    forms : dict of str to str
        An example of each form of value so far. The methods that read a value list the forms.
    unreadable : list of str
        The first distinct values without a meaning.
    """

    def __init__(self, source: Source, rows_before: int, successes: frozenset[str] | None = None) -> None:
        self.source, self.forms, self.unreadable = source, dict[str, str](), list[str]()
        self._successes, self._known = successes, dict[str, int]()
        self._parts = [np.full(rows_before, self._meaning("") if rows_before else OK, np.uint8)]

    def add(self, column: Column) -> None:
        """Append rows."""
        texts, rows = _distinct(column)
        known, is_message = self._known, np.zeros(len(texts), bool)
        if len(known) > 10_000:  # each value may be different
            known.clear()
        if self.source == Source.ERROR and self._successes is None:
            first = max(_MANY_TEXTS - len(known), 0)
            is_message[first:] = np.fromiter(map(_DETAIL.search, texts[first:]), bool)
        others = [texts[index] for index in np.flatnonzero(~is_message).tolist()]
        known |= {text: self._meaning(text) for text in others if text not in known}
        meanings = np.full(len(texts), FAILED, np.uint8)
        meanings[~is_message] = [known[text] for text in others]
        self._parts.append(meanings.take(rows))

    def examples(self) -> str:
        """Return some values for a message: unreadable ones, if there are any."""
        return ", ".join(ascii(text[:40]) for text in self.unreadable or islice(self._known, 3))

    def example_of(self, meaning: int) -> str:
        """Return a recent value with a meaning, for a message."""
        return ascii(next((text for text, own in self._known.items() if own == meaning), self.forms["text"])[:40])

    def meanings(self) -> NDArray[np.uint8]:
        """Return the meaning of each row."""
        return np.concatenate(self._parts)

    def has(self, *forms: str) -> bool:
        """Return whether a value has one of these forms."""
        return not self.forms.keys().isdisjoint(forms)

    def is_sure(self, name: Any, *, is_http: bool, is_named: bool = False) -> bool:
        """Return whether the column has outcomes by a definition, or because each value has only one reading."""
        has, plain = self.has, plain_name(str(name).rpartition(".")[2], "status")
        if self.source == Source.ERROR:
            return self._are_errors_sure(is_flag=plain.startswith(("is", "has", "failed", "timedout")))
        if self.source in (Source.GRPC, Source.HISTORY, Source.TERMINATION):
            return has("success", "word", "grpc", "aborted", "2xx", "code")
        if self.source == Source.HTTP and not plain.startswith("response"):  # DNS has response codes too
            return True
        is_of_other = not (is_named or has("2xx")) and any(map(_OTHER_SUBJECT.match, words_in(name)))
        if is_of_other or (has("aborted") and not has("grpc")):
            return False
        if (is_named or self.source <= Source.STATUS) and (has("2xx") or (is_http and has("code"))):
            return True  # a warning counts the values that are no HTTP statuses
        if self.unreadable or (has("unassigned") and not (is_http and has("2xx"))):
            return False
        if self.source <= Source.STATUS and is_http and not has("success", "word", "grpc"):
            return not (has("zero") and has("minus one"))  # a proxy writes one of them, and a C function both
        if has("zero", "minus one"):  # outside of HTTP, 0 is often a success
            return has("2xx")
        return has("2xx", "success") or (has("code", "word", "grpc") and not has("dash"))

    def _are_errors_sure(self, *, is_flag: bool) -> bool:
        has = self.has
        if is_flag and has("false") and has("text"):
            return False
        if self.unreadable or (has("letter") and has("blank") and not has("true")):  # "F" among blanks may be "failed"
            return False
        marks = tuple(f"{cell} " for cell, meaning in self._known.items() if meaning == OK and cell.strip())
        texts = (cell for cell, meaning in self._known.items() if meaning >= MESSAGE)
        # Text may be a further flag, another word for success, or a success with a remark.
        if has("text") and (has("success", "letter", "true") or any(text.startswith(marks) for text in texts)):
            return False
        # Unknown values are errors only by contrast with the rows that have none.
        return has("blank", "false") if has("text", "number") else bool(self.forms.keys() - {"blank"})

    def _meaning(self, cell: str) -> int:
        text = cell.strip().casefold()
        if self.source == Source.TERMINATION:
            form, meaning = ("blank", ABSENT) if text in _EMPTY or text == "-" else _termination(cell.strip('" '))
        elif self.source != Source.ERROR:
            form, meaning = self._status(text)
        else:
            form, meaning = _error(cell, text.rstrip("."))
        if self._successes is not None:
            if _comparable(text) in self._successes:
                form, meaning = "declared", OK
            elif form != "blank" and (meaning != UNKNOWN or form in ("zero", "minus one")):
                meaning = FAILED
        self.forms.setdefault(form, cell)
        if meaning == UNREADABLE and len(self.unreadable) < 3:
            self.unreadable.append(cell)
        return meaning

    def _status(self, text: str) -> tuple[str, int]:
        """Return the form and the meaning of a status.

        The forms of HTTP statuses are "2xx", "code" and "unassigned", and those of words "success", "grpc", "aborted"
        and "word". "zero", "minus one" and "dash" may stand for a missing response.
        """
        if text in _EMPTY or (text == "-" and self.source > Source.STATUS):
            return "blank", ABSENT
        if match := _NUMBER.fullmatch(text):
            return self._number(int(match[1]), match[2] or "")
        if text == "-" or text.endswith((", -", " : -")):
            return "dash", UNKNOWN
        if text.startswith("non http response code"):  # JMeter
            return "code", UNKNOWN
        word = re.sub("[ _-]", "", text)
        flags = _FLAGS | _LETTERS if self.source == Source.SUCCESS else _FLAGS if self.source <= Source.STATUS else {}
        if word in flags:
            return ("success", OK) if flags[word] else ("word", FAILED)
        if (code := 504 if word == "info" and self.source == Source.HISTORY else _WORDS.get(word)) is None:
            return "other", UNREADABLE
        # In gRPC, "aborted" is a conflict that the server reports. Elsewhere it is a failure.
        form = "success" if code == 200 else "grpc" if word in _ONLY_GRPC else word if word == "aborted" else "word"
        return form, _of_http(code)

    def _number(self, number: int, phrase: str) -> tuple[str, int]:
        if codes := _NUMBERS.get(self.source):
            if 0 <= number < len(codes) and (not phrase or _WORDS.get(phrase.replace(" ", "")) == codes[number]):
                return "success" if codes[number] == 200 else "word", _of_http(codes[number])
        elif number in (0, -1) and not phrase:  # as Envoy, HAProxy, CloudFront and k6 write it
            return "minus one" if number else "zero", UNKNOWN
        if number < 100 or (number < 300 and _FAILURE.search(phrase)):
            return "other", UNREADABLE
        return "unassigned" if number not in _HTTP else "2xx" if number // 100 == 2 else "code", _of_http(number)


def _of_http(code: int) -> int:
    """Return the meaning of an HTTP status."""
    return (
        UNKNOWN if code in _NO_RESPONSE else FAILED if code >= 500 or code == 429 else REJECTED if code >= 400 else OK
    )


def _error(cell: str, text: str) -> tuple[str, int]:
    """Return the form and the meaning of a value in a column of errors. ``text`` is the cell in lower case.

    The forms without an error are "blank", "false", "letter" (f or n) and "success". The others are "true", "failure"
    for a value that names one, "number" and "text".
    """
    if text in _EMPTY or _PLACEHOLDER.fullmatch(text):
        return "blank", OK
    if (flag := _FLAGS.get(text, _LETTERS.get(text))) is not None:
        return ("true", FAILED) if flag else ("letter" if text in _LETTERS else "false", OK)
    if re.fullmatch(r"(0x)?0+([.,]0+)?", text):
        return "false", OK
    if match := re.fullmatch(r"(-?\d{1,20})([.,]0+)?", text):
        number = int(match[1])
        if number == 200:  # an HTTP status, or the number of an error
            return "other", UNREADABLE
        return "failure" if number == 1 or 500 <= number < 505 else "number", FAILED
    words = words_in(cell)
    if _WORDS.get("".join(words)) == 200 and text[0] != "!":
        return "success", OK
    is_failure = _FAILURE.search(text) is not None
    is_denied = _NO_FAILURE.search(" ".join(words)) and not (is_failure and len(words) > 3)
    if is_denied or re.fullmatch(r"\?+|-?\d*[.,]\d+(e-?\d+)?", text):  # a fraction is the error of a measurement
        return "other", UNREADABLE
    return ("failure", FAILED) if is_failure else ("text", MESSAGE if " " in text else WORD)


def _termination(state: str) -> tuple[str, int]:
    """Return the form and the meaning of a termination state, by section 8.5 of HAProxy's configuration manual."""
    if not STATE.fullmatch(state):
        return "other", UNREADABLE
    cause, phase = state[0], state[1]
    if cause in "-L":  # a normal end, or HAProxy's own response, such as a redirect
        return "success", OK
    if cause == "P" and phase in "RT":  # a denied or invalid request, which gets a whole response such as 403
        return "word", REJECTED
    # As with 499 and 504, the client has left, or HAProxy has stopped waiting for a server that has the request.
    return "word", UNKNOWN if cause in "Cc" or (cause == "s" and phase not in "QC") else FAILED


def _distinct(column: Column) -> tuple[list[str], NDArray[Any]]:
    """Return the distinct values of a column as text, and the index of each row's value."""
    if isinstance(column, np.ndarray) and column.dtype.kind == "i" and 0 <= column.min() <= column.max() < 1_000:
        is_used = np.bincount(column.astype(np.intp, copy=False)) > 0  # faster than sorting
        return list(map(str, np.flatnonzero(is_used).tolist())), (np.cumsum(is_used) - 1).astype(np.int16)[column]
    if isinstance(column, np.ndarray) and column.dtype.kind in "iufb":
        numbers = np.unique(column)
        return list(map(str, numbers.tolist())), np.searchsorted(numbers, column)
    return (column if isinstance(column, Cells) else Cells(map(str, column))).distinct()
