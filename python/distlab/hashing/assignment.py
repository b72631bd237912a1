"""The owners of keys on a ring whose positions are all given, as in an exercise."""

from __future__ import annotations

import math
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from numbers import Integral
from typing import TYPE_CHECKING, Any, TypeAlias

from .. import units
from .._compat._saved import Savable
from .._core import chord_fingers, chord_route, ring_assignment
from .._support._tables import Block, Explained
from ..course.questions.accepted_forms import NAMED_NUMBERS, showing_form
from ..course.questions.scanner import ARROW, Scanner, plain
from ..errors import ParameterError

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["RingAssignment"]

Positions: TypeAlias = str | float | Mapping[Any, float | Sequence[float]] | Sequence[float]
_Ranges: TypeAlias = dict[Any, list[tuple[float, float]]]
_ChordId: TypeAlias = tuple[int, int]

_LOW_IDS = 2**128
"""Chord's identifiers have up to 160 bits, so the core takes their quotient and remainder by this number."""

_ALLOWED = "finite positions, such as 'A=10, B=40' or '12, 25'"
_SIGN = r"(?<![\w\u00b0)\]])[-+]"  # the dash in "0-25" is not one
_DIGITS = r"0x[0-9a-f]{1,40}|(?:0|[1-9][0-9]{0,48})(?:\.[0-9]{1,15})?"
_DEGREES = r" ?(?:\u00b0|deg(?:rees)?\b)"
_NUMBER = rf"((?:{_SIGN})?(?:{_DIGITS}))(?!\w|\.[0-9])(?:{_DEGREES})?"
_LINK = rf" *(?:{ARROW}|[:=@]|\bat\b(?: positions?)?)"
_KIND = r"(?:server|node|key)s?\b"
_WITH_COLONS = rf"""[^\W\d]\w*+(?::\w++)++(?=["']?{_LINK})"""  # "user:1" is a name only if a position follows
_NAME = rf"""(?:{_KIND} +)?["']?({_WITH_COLONS}|(?!{_KIND})[^\W\d][\w#]*+(?:[-.]\w++)*+|[0-9]++(?={_LINK}))["']?"""
_SEPARATOR = r"[\s,;|(){}\[\]]|and\b"


@dataclass(frozen=True)
class RingAssignment(Explained, Savable):
    """The result of :meth:`HashRing.assign`, after nodes have joined and left. A position without a name is its own.

    Attributes
    ----------
    owners : dict
        The node of each key.
    replicas : dict
        The list of nodes that store each key, its owner first.
    moved : dict
        The old and the new owner of each key whose owner changed.
    ranges : dict
        The ``(start, stop)`` of each node's ranges. They include the end at which the node is, and may wrap around.
    """

    owners: dict[Any, Any]
    replicas: dict[Any, list[Any]] = field(repr=False)
    moved: dict[Any, tuple[Any, Any]]
    ranges: dict[Any, list[tuple[float, float]]] = field(repr=False)
    _nodes: dict[float, Any] = field(repr=False)  # by position
    _keys: dict[Any, float] = field(repr=False)
    _before: dict[Any, list[Any]] | None = field(repr=False)  # the replicas before a change
    _size: int | None = field(repr=False)
    _clockwise: bool = field(repr=False)
    _lowest: int = field(default=0, repr=False)  # the first position of the ring
    _typed: Sequence[tuple[Any, float]] = field(default=(), repr=False, compare=False)  # nodes before wrapping

    def shares(self) -> dict[Any, float]:
        """Return the fraction of the ring that each node owns. It needs the ring's ``size``."""
        size = self._known_size()
        return {
            node: sum((stop - start) % size or size for start, stop in own) / size for node, own in self.ranges.items()
        }

    def fingers(self, node: Any) -> dict[float, Any]:
        """Return Chord's finger table of a node, given by name or position: the successor of each ``node + 2**i``."""
        position, (nodes, bits) = self._position(node), self._chord()
        fingers = chord_fingers(list(nodes), bits, self._id(position))
        return {
            type(position)(_wrapped(high * _LOW_IDS + low, self._size, self._lowest)): nodes[successor]
            for (high, low), successor in fingers
        }

    def route(self, node: Any, key: Any) -> list[Any]:
        """Return the nodes that a Chord lookup visits, from ``node`` to the owner of a key, given by name or position.

        Each hop takes the last finger strictly before the key, or else the successor (Stoica et al. 2003). A number
        that is the name of a node or of a key stands for that node or key, and not for a position.

        Examples
        --------
        >>> import distlab as dl
        >>> ring = dl.hashing.HashRing.assign("1, 8, 14, 21, 32", size=64)
        >>> ring.fingers(8), ring.route(8, key=30)
        ({9: 14, 10: 14, 12: 14, 16: 21, 24: 32, 40: 1}, [8, 21, 32])
        """
        position, (nodes, bits) = self._position(node), self._chord()
        named = [at for name, at in self._keys.items() if str(name) == str(key)]
        target = (
            self._keys.get(key, named[0])
            if named
            else units.whole(key, "key", "a position, or a name in keys", most=2**160)
        )
        return [nodes[visited] for visited in chord_route(list(nodes), bits, self._id(position), self._id(target))]

    def _position(self, node: Any) -> float:
        """Return the only position of a node, and refuse a ring that is not Chord's."""
        if self._known_size().bit_count() != 1 or any(at % 1 for at in self._nodes):
            raise ParameterError("size", self._size, "a power of 2, and nodes at integer positions, for Chord")
        if not self._clockwise:
            raise ParameterError("clockwise", self._clockwise, "True for Chord")
        own = [at for at, name in self._nodes.items() if str(name) == str(node)]
        own = own or [at for at in self._nodes if str(at) == str(node)]
        if len(own) != 1:
            raise ParameterError("node", node, "the position of a node, or the name of one that has a single position")
        return own[0]

    def _chord(self) -> tuple[dict[_ChordId, Any], int]:
        """Return the nodes by their identifiers, and the number of bits of those."""
        return {self._id(at): node for at, node in self._nodes.items()}, self._known_size().bit_length() - 1

    def _id(self, position: float) -> _ChordId:
        """Return the first identifier at or after a position. Only a key can lie between two."""
        return divmod(math.ceil(position) % self._known_size(), _LOW_IDS)

    def plot(self, ax: Axes | None = None) -> Axes:
        """Plot the nodes, their ranges and the keys. It needs the ring's ``size``.

        Crowded positions are spaced evenly, and the plot then says "not to scale".

        Examples
        --------
        >>> import distlab as dl
        >>> len(dl.hashing.HashRing.assign("A=90, B=180", "100", size=360).plot().patches)
        2
        """
        from ..plot.systems import _hashing

        return _hashing.ring_assignment(self, self._known_size(), ax)

    def _known_size(self) -> int:
        if self._size is None:
            raise ParameterError("size", None, "the length of the ring, as in assign(nodes, keys, size=360)")
        return self._size

    def _blocks(self) -> Iterator[Block]:
        for node, at in self._typed:
            if (wrapped := _wrapped(at, self._size, self._lowest)) != at:
                yield f"{node} is at {at} mod {self._size} = {wrapped}"
        rows: list[Sequence[object]] = []
        for key, at in self._keys.items():
            wrapped = _wrapped(at, self._size, self._lowest)
            position = at if wrapped == at else f"{at} mod {self._size} = {wrapped}"
            cells = [_joined(self.replicas[key])]
            if self._before:
                other_change = "a replica" if set(self._before[key]) != set(self.replicas[key]) else ""
                cells = [_joined(self._before[key]), *cells, "yes" if key in self.moved else other_change]
            rows.append((key, position, *cells))
        if rows:
            yield [("key", "position", *(("before", "node", "moved") if self._before else ("node",))), *rows]
        shares = {node: f"{share:.6g}" for node, share in self.shares().items()} if self._size else {}
        interval = "({}, {}]" if self._clockwise else "[{}, {})"
        rows = [("node", "ranges", "share", "keys")]
        for node, own in self.ranges.items():
            keys = _joined([key for key, nodes in self.replicas.items() if node in nodes])
            rows.append((node, " ".join(interval.format(*ends) for ends in own), shares.get(node, "-"), keys))
        yield rows


def assign(nodes: Any, keys: Any, size: Any, copies: Any, add: Any, remove: Any, *, clockwise: bool) -> RingAssignment:
    """Find the replicas of each key, before and after the change."""
    if size is not None:
        size = units.whole(size, "size", "an integer from 1 to 2^160", least=1, most=2**160)
    elif any(isinstance(given, str) and re.search(f"(?i)[0-9]{_DEGREES}", given) for given in (nodes, keys, add)):
        size = 360
    first, joining = _pairs(nodes, "nodes"), _pairs(add, "add")
    typed = first + joining
    lowest = -(size // 2) if size and any(position < 0 for _, position in typed) else 0
    before = _with_nodes({}, first, size, lowest, "nodes")
    if not before:
        raise ParameterError("nodes", nodes, "at least one node")
    after = _with_nodes(_without_nodes(before, remove), joining, size, lowest, "add")
    if not after:
        raise ParameterError("remove", remove, "fewer than all nodes")
    fewest = min(len(set(ring.values())) for ring in (before, after))
    allowed = f"an integer from 1 to {fewest}, the number of nodes before or after the change"
    copies = units.whole(copies, "copies", allowed, least=1, most=fewest)
    positions: dict[Any, float] = {}
    for key, position in _pairs(keys, "keys"):
        if positions.setdefault(key, position) != position:
            raise ParameterError("keys", keys, f"one position for {key!a}")
    wrapped = {key: _wrapped(position, size, lowest) for key, position in positions.items()}
    old, _ = _replicas_and_ranges(before, wrapped, copies, clockwise=clockwise)
    new, ranges = _replicas_and_ranges(after, wrapped, copies, clockwise=clockwise)
    owners = {key: replicas[0] for key, replicas in new.items()}
    moved = {key: (old[key][0], owner) for key, owner in owners.items() if old[key][0] != owner}
    changed = None if before == after else old
    return RingAssignment(owners, new, moved, ranges, after, positions, changed, size, clockwise, lowest, typed)


def _replicas_and_ranges(
    ring: dict[float, Any], keys: dict[Any, float], copies: int, *, clockwise: bool
) -> tuple[dict[Any, list[Any]], _Ranges]:
    """Return the replicas of each key, and the ranges of each node."""
    # Positions are floats, or integers of any size. Only their order matters, so the core gets their ranks.
    positions = sorted({*ring, *keys.values()})
    ranks = {position: rank for rank, position in enumerate(positions)}
    nodes = list(dict.fromkeys(ring.values()))
    numbers = {node: number for number, node in enumerate(nodes)}
    points = [(ranks[position], numbers[node]) for position, node in ring.items()]
    replicas, arcs = ring_assignment(points, [ranks[position] for position in keys.values()], copies, clockwise)
    ranges: _Ranges = {node: [] for node in nodes}
    for start, stop, owner in arcs:
        ranges[nodes[owner]].append((positions[start], positions[stop]))
    return {key: [nodes[number] for number in own] for key, own in zip(keys, replicas, strict=True)}, ranges


def _with_nodes(
    ring: dict[float, Any], nodes: list[tuple[Any, float]], size: int | None, lowest: int, parameter: str
) -> dict[float, Any]:
    ring = dict(ring)
    for node, position in nodes:
        if (other := ring.setdefault(_wrapped(position, size, lowest), node)) != node:
            raise ParameterError(parameter, position, f"different positions for {other!a} and {node!a}")
    return ring


def _without_nodes(ring: dict[float, Any], remove: Any) -> dict[float, Any]:
    known = list(dict.fromkeys(map(str, ring.values())))
    is_list = isinstance(remove, str) and remove not in known
    names = map(str, re.split(",? and |[,;] *", remove) if is_list else _several(remove, "remove"))
    leaving = {name if name in known else re.sub(f"(?i)^{_KIND} +", "", plain(name).strip()) for name in names}
    if not leaving.issubset(known):
        raise ParameterError("remove", remove, f"names among {_joined(known)}")
    return {position: node for position, node in ring.items() if str(node) not in leaving}


def _wrapped(position: float, size: int | None, lowest: int) -> float:
    """Return a position modulo the size, in decimal arithmetic: 370.1 on a ring of 360 is exactly at 10.1."""
    return type(position)(lowest + (Fraction(str(position)) - lowest) % size) if size else position


def _joined(names: Sequence[object]) -> str:
    return ", ".join(map(str, names))


def _several(given: Any, parameter: str) -> list[Any]:
    is_single = isinstance(given, str | bytes) or not hasattr(given, "__iter__")
    return [given] if is_single else list(units.members(given, parameter, "a value, or a list of them"))


def _pairs(given: Any, parameter: str) -> list[tuple[Any, float]]:
    """Return each position with its name."""

    def positions(values: Any) -> Iterator[float]:
        for value in _several(values, parameter) or [values]:
            real = units.number(value, parameter, _ALLOWED, least=-sys.float_info.max)
            yield int(value) if isinstance(value, Integral) else real

    if isinstance(given, str):
        with showing_form(NAMED_NUMBERS, given, lambda text: list(_read(text, parameter))):
            return list(_read(given, parameter))
    if isinstance(given, Mapping):
        return [(name, position) for name, own in given.items() for position in positions(own)]
    values = _several(given, parameter)
    return [(position, position) for position in positions(values)] if values else []


def _read(text: str, parameter: str) -> Iterator[tuple[Any, float]]:
    """Read positions that all have names, or that have none."""
    scanner, names = Scanner(text, parameter), []
    scanner.take(rf"\s*(?:server|node|key)s\b(?:{_LINK})?")
    if not scanner.peek(r"[^\sa-z]*\Z"):
        _refuse_unclear_commas(scanner)
    scanner.has_more(_SEPARATOR)
    has_names = scanner.peek(_NAME)
    if not has_names and scanner.peek(r"[0-9.]+(?:[ ,|]+[-+]?[0-9.]+[ |]*[\n;)]| +[-+]?[0-9.]+,| *\()"):
        raise scanner.error("'=' between a name and its position, or only commas between positions")
    while scanner.has_more(_SEPARATOR):
        if not has_names:
            position = _number(scanner.expect(_NUMBER, "a position such as 12, 58.5 or 0x1F"))
            yield position, position
            continue
        in_token_map = scanner.take(r"tokens?\(([^\W\d]\w*)\)")
        names.append(in_token_map or scanner.expect(_NAME, "a name and its position, as in 'A=10'"))
        name = names[-1][1]
        found = scanner.take(rf"(?:{_LINK}|[,;])?[ |(\[{{]*+{_NUMBER}")
        if not found and re.fullmatch("[NK][0-9]{1,19}", name) and not re.search(r"\b[0-9]", scanner.text):
            yield name, int(name[1:])
        elif not found:
            raise scanner.error("a position after the name, as in 'A=10'")
        while found:
            yield name, _number(found)
            found = scanner.take(rf"(?:[ ,]|and\b)++{_NUMBER}(?!{_LINK})")
    kind, other = ("key", "server|node") if parameter == "keys" else ("node", "key")
    scanner.check_names(names, kind)
    if word := re.search(rf"(?i)(?<![\w:.-])(?:{other})s?\b", scanner.text):
        scanner.doubt(f"what follows {word[0]!a} may be nodes or keys; pass nodes and keys separately", word.start())
    if parameter == "nodes" and len(names) == 1 and re.match(r"\s*[^\W\d]{3,}\b\D+\d+[ ,]+\d", scanner.text):
        advice = f"pass {{{names[0][1]!a}: [...]}}, or leave it out for a node at each position"
        scanner.doubt(f"{names[0][1]!a} may be the only node, or a title; {advice}", 0)


def _refuse_unclear_commas(scanner: Scanner) -> None:
    """Refuse a comma that may be a decimal comma or separate thousands, unless it is in a list such as "[1,500]"."""
    for run in re.finditer(r"[\[{][-+0-9.,]++[\]}]|\b([0-9]++(?:,[-+]?[0-9]++)++)", scanner.text):
        if run[1] and re.fullmatch(r"[0-9]+,[0-9]+|.*,[0-9]{3}\b.*", run[1]):
            raise scanner.error("a space after a comma between positions, and no comma inside one", run.start())


def _number(found: re.Match[str]) -> float:
    return float(found[1]) if "." in found[1] else int(found[1], 0)
