"""Reads the processes, events and messages of a space-time diagram from text."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from difflib import get_close_matches
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from string import digits
from typing import NamedTuple, TypeAlias

from ..course.questions.accepted_forms import DIAGRAM, showing_form
from ..course.questions.scanner import ARROW, Scanner

MAX_EVENTS = 500
MAX_PROCESSES = 50

NAME = r"\w++(?:[.^]\w++)*+['\u2032]*+"
_LABEL = rf"(?:(?:process|node|message) +)?({NAME}) *[:=] *"
_VERB = r"(?:(?P<send>sends?|snd|broadcasts?|multicasts?)|receives?|recv|rcv)"
_TRANSFER = (
    rf"(?:(?P<name>{NAME}) *= *)?(?:{_VERB}|(?P<s>s)(?=\()|r(?=\())(?: *(?P<open>\() *| +)(?!to\b|from\b)"
    rf"(?P<message>{NAME})(?(open) *\))(?: +(?P<aside>\()?(?P<way>to|from) +(?P<peer>{NAME})(?(aside)\)))?"
)
_ANNOTATED = (
    rf"(?P<name>{NAME}) *\( *(?:(?:local|internal)(?: event)?"
    rf"|{_VERB} +(?!to\b|from\b)(?P<message>{NAME})(?: +(?P<way>to|from) +(?P<peer>{NAME}))?) *\)"
)
_TIMELINE = rf"({NAME})(?: *: *| +)(?=(?:-++ *{NAME} *)++-*+>? *(?:[;\n]|\Z))"
_EXAMPLE = "a process such as 'P1: a b c', or a message such as 'a -> d'"
_VERBS = ("send", "receive", "recv", "deliver", "broadcast", "multicast")

_Diagram: TypeAlias = tuple[dict[str, list[str]], list[tuple[str, str]], dict[str, str]]


class _Event(NamedTuple):
    process: str
    name: str
    at: int
    end: int
    sends: str | None = None
    receives: str | None = None
    peer: str | None = None

    @property
    def is_word(self) -> bool:
        """Whether the event is only a name, with nothing that says what it does."""
        return not (self.sends or self.receives) and self.end - self.at == len(self.name)


def direct_causes(processes: dict[str, list[str]], messages: list[tuple[str, str]]) -> dict[str, list[str]]:
    """Return for each event the previous one of its process, and the sends of the messages that it receives."""
    causes: dict[str, list[str]] = {event: [] for events in processes.values() for event in events}
    for cause, event in [pair for events in processes.values() for pair in pairwise(events)] + messages:
        causes[event].append(cause)
    return causes


def read_diagram(text: str) -> _Diagram:
    """Return the events of each process, the messages as (send, receive), and the message of each unreceived send."""
    with showing_form(DIAGRAM, text, _diagram):
        return _diagram(text)


def _diagram(text: str) -> _Diagram:
    scanner = Scanner(text, "trace")
    statements = _Statements(scanner)
    statements.read()
    names, events, arrows = statements.names, statements.events, statements.arrows
    _refuse_peers_as_messages(scanner, names, events)
    receivers = Counter(event.name for event in events if event.name == f"recv({event.receives})")
    events = [e._replace(name=f"{e.name}@{e.process}") if receivers[e.name] > 1 else e for e in events]
    offsets: dict[str, int] = {}
    for event in events:
        if offsets.setdefault(event.name, event.at) != event.at or event.name in names:
            raise scanner.error("a name that no other event or process has", event.at)
    for end in (end for arrow in arrows for end in arrow):
        if end[0] not in offsets:
            raise scanner.error("an event that a process lists, as in 'P1: a b; P2: c d; a -> d'", end.start())
    if not events:
        raise scanner.error(_EXAMPLE)
    processes = {name: [event.name for event in events if event.process == name] for name in names}
    messages = list(dict.fromkeys([(send[0], receive[0]) for send, receive in arrows] + _matched(scanner, events)))
    try:
        TopologicalSorter(direct_causes(processes, messages)).prepare()
    except CycleError as error:
        cycle = error.args[1]
        raise scanner.error(f"no event that precedes itself ({' -> '.join(cycle)})", offsets[cycle[0]]) from None
    received = {send for send, _ in messages}
    lost = [event for event in events if event.sends and event.name not in received]
    linked = {name for message in messages for name in message}
    # Any word can name an event, so a mistyped verb or process is valid text. A pair gives the better advice.
    for at, reading in list(_doubtful_pairs(scanner.text, events, linked)) or _doubtful_names(events, linked):
        scanner.doubt(reading, at)
    return processes, messages, {event.name: " to ".join(filter(None, (event.sends, event.peer))) for event in lost}


def _refuse_peers_as_messages(scanner: Scanner, names: list[str], events: list[_Event]) -> None:
    """Refuse ``send(P2)``, and also ``send(p2)`` or ``send(2)`` if all sends and receipts pair up by such peers."""
    processes = {name[len(name.rstrip(digits)) :]: name for name in names} | {name.lower(): name for name in names}
    transfers = [(event, message) for event in events if (message := event.sends or event.receives)]
    peers = [(event, processes.get(message.lower())) for event, message in transfers]
    sent = Counter((event.process, peer) for event, peer in peers if event.sends)
    received = Counter((peer, event.process) for event, peer in peers if event.receives)
    are_peers = sent == received and all(peer != event.process and not event.peer for event, peer in peers)
    for event, message in transfers:
        if are_peers or message in names:
            example = f"{'send(m1) to' if event.sends else 'recv(m1) from'} {processes[message.lower()]}"
            advice = f"give each message a name of its own, as in '{example}'"
            scanner.doubt(f"{message!a} may be the other process, or the name of a message; {advice}", event.at)


def _resembles_a_verb(word: str) -> bool:
    verbs = [verb for verb in _VERBS if abs(len(verb) - len(word)) <= 2]
    is_other_word = len(word) < 3 or not word.isalpha() or word in ("end", "second")
    return not is_other_word and bool(get_close_matches(word, verbs, 1, 0.75))


def _doubtful_names(events: list[_Event], linked: set[str]) -> Iterator[tuple[int, str]]:
    """Yield the offset and the readings of each local event that may be a process, a send or a receipt."""
    sends = {event.sends: event for event in events if event.sends}
    numbered = any(re.fullmatch("(?i)(?:m|msg)[0-9]+", message) for message in sends)
    sends |= {word[1]: event for event in events if linked and (word := re.fullmatch(r"send_?(\w+)", event.name))}
    lost = "|".join(re.escape(message) for message, send in sends.items() if send.name not in linked)
    for event in (event for event in events if not (event.sends or event.receives)):
        name, process = event.name, event.process
        if name in linked and not event.is_word:
            yield event.at, f"{name} is called local, but is an end of a message; remove that word, or the arrow"
        if name in linked or not event.is_word or event in sends.values():
            continue
        start = f"{name!a} may be a local event of {process}, which then needs another name"
        receipt = lost and re.fullmatch(rf"(?i)(?:(?:r|rcv|rec[a-z]*?|deliver[a-z]*?|g[eo]ts?)_?)?({lost})", name)
        if receipt or (name in sends and len(name) > 1) or (numbered and re.fullmatch("(?i)(?:m|msg)[0-9]+", name)):
            message = receipt[1] if receipt else name
            yield event.at, f"{start}, or a message: write recv({message}) or send({message})"
        elif lost and _resembles_a_verb(name.lower()):
            yield event.at, f"{start}, or a verb: write send(m) or recv(m)"
        elif len(name) == len(process) and name.rstrip(digits) == process.rstrip(digits) != "":
            yield event.at, f"{start}, or a process: write '; {name}:'"


def _doubtful_pairs(text: str, events: list[_Event], linked: set[str]) -> Iterator[tuple[int, str]]:
    """Yield the offset and the readings of each two events that may be the words of one."""
    sent = {event.sends for event in events}
    gaps = [(one, text[one.end : other.at].strip(" "), other) for one, other in pairwise(events)]
    with_commas = {one.process for one, gap, _ in gaps if gap == ","}
    for one, other in ((one, other) for one, gap, other in gaps if not gap and other.is_word):
        words = ascii(text[one.at : other.end])
        start = f"{words} may be two events, which then need other names, or one: write"
        word = one.name.lower() if one.is_word and one.name.isalpha() and one.name not in linked else ""
        is_verb = len(other.name.rstrip(digits)) <= 3 and _resembles_a_verb(word)
        if (len(word) > 1 or word == "r") and other.name in sent:
            yield one.at, f"{start} recv({other.name})"
        elif is_verb and other.name not in linked:
            yield one.at, f"{start} send({other.name}) or recv({other.name})"
        elif word in ("local", "internal") or (one.process in with_commas and re.fullmatch("[a-z]{3,}", other.name)):
            yield one.at, f"{words} may be two events or one; put a comma between them, or write only its name"


class _Statements:
    """Reads the statements of a diagram: its processes, their events, and the arrows between events."""

    def __init__(self, scanner: Scanner) -> None:
        self.scanner = scanner
        self.names: list[str] = []
        self.events: list[_Event] = []
        self.arrows: list[tuple[re.Match[str], re.Match[str]]] = []
        self._spellings: dict[str, str] = {}
        self._process: str | None = None  # the process whose events are being listed
        self._has_arrows: bool | None = None  # whether an arrow follows its latest event; None before the first

    def read(self) -> None:
        """Read the whole text."""
        scanner = self.scanner
        while scanner.has_more(r"[ ,\[\]{}]|and\b|(?<![^\n ])[-*\u2022](?= +\w[\w ]*+(?::|-+>))"):
            self._read_statement()
            if max(len(self.events), len(self.arrows)) > MAX_EVENTS or len(self.names) > MAX_PROCESSES:
                raise scanner.error(f"at most {MAX_PROCESSES} processes, and {MAX_EVENTS} events and arrows")
        for name in (name for name in self.names if name.lower() in ("time", "step", "steps", "events", "processes")):
            scanner.doubt(
                f"{name!a} may be a process or a heading; rename it, or leave it out", scanner.text.index(name)
            )

    def _read_statement(self) -> None:
        scanner, process = self.scanner, self._process
        source = scanner.peek(rf"({NAME}) *{ARROW}")
        if scanner.take(rf"[;|\n]|\.(?=\s)|messages? *[:=]|(?:message +)?(?:m|msg)[0-9]* *[:=] *(?={NAME} *{ARROW})"):
            self._process = None
        elif process is None and (label := scanner.take(_TIMELINE)):
            self._read_timeline(label)
        elif not (process and scanner.peek(_TRANSFER)) and (label := scanner.take(_LABEL)):
            self._begin_process(label)
        elif source and (process is None or self._has_event(source[1])):
            self._read_arrows()
        elif process is None:
            raise scanner.error(_EXAMPLE)
        else:
            self._read_event(process)

    def _has_event(self, name: str) -> bool:
        return any(event.name == name for event in self.events)

    def _add_process(self, label: re.Match[str]) -> None:
        self.scanner.check_case(label[1], self._spellings, label.start())
        if label[1] not in self.names:
            self.names.append(label[1])

    def _read_timeline(self, label: re.Match[str]) -> None:
        """Read the events of a line such as ``P1 --a--b-->``."""
        self._add_process(label)
        while self.scanner.take(r" *-++ *(?=\w)"):
            self.events.append(_event(self.scanner, label[1]))
        self.scanner.take(" *-*>?")

    def _begin_process(self, label: re.Match[str]) -> None:
        """Begin the list of events after ``P1:``, unless the label may name an event or a message."""
        scanner, name = self.scanner, label[1]
        if self._process and name.rstrip(digits) != self._process.rstrip(digits):
            raise scanner.error("';' before a process, or 'a=send(m)' to name an event", label.start())
        self._process, self._has_arrows = name, None
        if "=" in label[0] and self.names and f"{self.names[-1]}:" in scanner.text and scanner.peek(_TRANSFER):
            advice = f"write '{name}:', or put the event on the line of its process"
            scanner.doubt(f"{name} may be a process or an event; {advice}", label.start())
        self._add_process(label)
        if (sent := scanner.peek(rf"({NAME}) *{ARROW}")) and self._has_event(sent[1]):
            raise scanner.error("a new event, or a message named m1, m2, ... or not at all")

    def _read_arrows(self) -> None:
        """Read the messages of a chain such as ``a -> d -> g``."""
        self._process, ends = None, [self.scanner.expect(NAME, "an event")]
        while self.scanner.take(rf" *{ARROW} *"):
            ends.append(self.scanner.expect(NAME, "the event that receives the message"))
        self.arrows += pairwise(ends)

    def _read_event(self, process: str) -> None:
        """Read the next event of a process. Arrows may link its events, but only from the first one on."""
        self.events.append(_event(self.scanner, process))
        is_chained = bool(self.scanner.take(rf" *{ARROW}(?= *\w)"))
        if is_chained and self._has_arrows is False:
            raise self.scanner.error("';' between the events and the messages", self.events[-1].at)
        self._has_arrows = is_chained


def _event(scanner: Scanner, process: str) -> _Event:
    at = scanner.at
    if scanner.peek(rf"{NAME} +(?:sends|receives)\b"):  # this could be one event or two
        raise scanner.error("'a=send(m)' for one event, or 'a, send(m)' for two")
    if found := scanner.take(_TRANSFER) or scanner.take(_ANNOTATED):
        message, is_send = found["message"], found["send"] or found.groupdict().get("s")
        way = "to" if is_send else "from"
        if found["peer"] not in (None, process) and found["way"].lower() != way:
            readings = f"with {found['way']!a}, this may be a send or a receipt"
            scanner.doubt(f"{readings}; write {way!a}, or change the verb", found.start("way"))
        if is_send:
            return _Event(
                process, found["name"] or f"send({message})", at, scanner.at, sends=message, peer=found["peer"]
            )
        return _Event(
            process, found["name"] or f"recv({message})", at, scanner.at, receives=message, peer=found["peer"]
        )
    phrase = r"[a-z]{3,}+(?: +(?!and\b)\w++)++"
    if scanner.peek(rf"{phrase} *,|(?:(?<=,)|(?<=, )){phrase}"):
        raise scanner.error("one word for each event between commas, such as local_step")
    named = scanner.peek(rf"(?P<event>{NAME}) +(?=\w+ +\w){_TRANSFER}")
    if named and (scanner.text.endswith((",", ", "), 0, at) or scanner.text.startswith(",", named.end())):
        example = f"{named['event']}={'send' if named['send'] else 'recv'}({named['message']})"
        scanner.doubt(f"{named[0]!a} may be two events or one; put a comma between them, or write {example}", at)
    pattern = rf"(?!(?:{_VERB}|to|from|then|events?)\b){NAME}(?! *[(\[{{])"
    name = scanner.expect(pattern, "an event such as a, send(m1), recv(m1) or b=send(m1)")
    return _Event(process, name[0], *name.span())


def _matched(scanner: Scanner, events: list[_Event]) -> list[tuple[str, str]]:
    """Pair each ``recv(m)`` with its ``send(m)``."""
    sends: dict[str, _Event] = {}
    for event in events:
        if event.sends and sends.setdefault(event.sends, event) is not event:
            raise scanner.error("a message that no other event sends", event.at)
    messages = []
    for event in events:
        if event.receives is None:
            continue
        if (send := sends.get(event.receives)) is None:
            raise scanner.error(f"a message that is sent, by send({event.receives})", event.at)
        if event.peer not in (None, send.process) or send.peer not in (None, event.process):
            raise scanner.error(f"a message from {send.process} to {send.peer or event.process}", event.at)
        messages.append((send.name, event.name))
    return messages
