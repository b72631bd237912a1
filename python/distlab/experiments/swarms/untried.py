"""The report of what no run of a swarm did, and the doubts for what no further run would do either."""

from __future__ import annotations

import ast
import linecache
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ... import units
from ..._compat._saved import Savable, savable
from ..._support._tables import table
from ..._usercode.syntax import function_at
from ...cluster.faults.groups import MIN_NODES, MULTI_NODE
from ...cluster.faults.tolerance import CRASHES, EVERY_HAZARD
from ..services.blind_spots import unaffected_by_power_loss
from ._lines import Lines
from ._own_hazards import OwnHazard
from ._tried import DOWN, PLANNED, TimerKind, Tried
from .run_lengths import MIN_TIMEOUTS, SLOW_TIMER

__all__ = ["Line", "Timer", "Untried"]

MIN_CHANCES = 20
"""The number of runs or faults that must all miss something before that is not put down to chance."""

NAMED_RATIO, DOUBTED_RATIO = 1.5, 4
"""A timer is listed if it was set for this many times the longest length that fired. A backoff raises no doubt."""

MAX_SHOWN = 5
"""The number of entries of each list that ``print`` shows."""

WAIT_FIRST = "let the program sleep before it first writes, or run it as a command"
"""The remedy for operations within the constructor of hosts, which precede all faults."""


@savable
class Timer(NamedTuple):
    """A kind of timer that a class of nodes has set, with a length at which it never fired."""

    node_class: str
    name: str
    seconds: float

    def __str__(self) -> str:
        return f"{self.name!r} of {self.node_class} ({self.seconds:g} s)"


@savable
class Line(NamedTuple):
    """The first line of a statement in a method."""

    file: str
    line: int
    text: str
    method: str

    def __str__(self) -> str:
        return f"{os.path.basename(self.file)}:{self.line} in {self.method}: {self.text}"


@savable
class Outage(NamedTuple):
    """The longest outage of a host or role, and the longest one in which no update succeeded, in seconds."""

    node: str
    seconds: float
    stalled: float

    def __str__(self) -> str:
        stalled = (
            f" (no update succeeded in one of {units.number_text(self.stalled, 3)} s)" if self.stalled >= 1 else ""
        )
        return f"{self.node} {units.number_text(self.seconds, 3)} s{stalled}"


@savable
class RunLengths(NamedTuple):
    """The shortest, median and longest time of the final repair in a swarm's runs, in seconds."""

    shortest: float
    median: float
    longest: float

    def __str__(self) -> str:
        spread = f"{self.shortest:g} to {self.longest:g} s, median " * (self.shortest < self.longest)
        return f"{spread}{self.median:g} s (until= changes that)"


@dataclass(frozen=True)
class Untried(Savable):
    """The things that no run of a swarm did. None stands for "not measured".

    Attributes
    ----------
    timers : list of (node_class, name, seconds), or None
        The kinds of timers that were set and never fired, with their shortest lengths. ``("work", 17)`` has the kind
        ``"work"``, and ``"retry-17"`` the kind ``"retry-*"``. A kind of your own that fired only when it was much
        shorter has its longest length. Not measured for :class:`distlab.Hosts`.
    hazards : list of str
        The hazards that never struck, other than those that ``within`` excludes. If a kind has struck only
        elsewhere, the entry names the selector: ``"crash of db"``.
    nodes : list of str
        The nodes that never failed: they were not crashed, wiped or paused.
    lines : list of (file, line, text, method), or None
        The statements that never ran, in the methods of nodes and in the functions of your project that they name.
        Invariants, ``status``, special methods, their helpers, and statements that only raise are left out. Not
        measured for built-in nodes, hosts, or without source code.
    outages : list of (node, seconds, stalled), or None
        For several hosts: the longest time for which each was down, paused or cut off in a run that passed. No longer
        timeout was tested. ``stalled`` is the longest outage in which all requests but reads failed, as they do until a
        failover.
    file_operations : list of str, or None
        For hosts: the kinds of file operations that no crash point preceded, such as ``"rename log-*"``.
    has_lost_data : bool or None
        For hosts with files, under power losses: whether any crash met data or names that were not synced.
    storage : list of str, or None
        Under crashes: the effects on disks and files that no crash could have, each with its remedy.
    run_lengths : (shortest, median, longest), or None
        The times of the final repair, in seconds. A bug that needs more time or requests stays hidden.
    packages : list of str, or None
        For hosts: the installed packages that ran in one of several threads, and in which threads switched only at
        locks, sockets and files. ``switch_in`` of :class:`distlab.Hosts` includes them.
    runs : list of str, or None
        For your own nodes: the kinds of runs that were not made, each with its remedy.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=2, until="1s", within=["lossy"]).untried.nodes
    ['n0', 'n1', 'n2']
    """

    timers: list[Timer] | None
    hazards: list[str]
    nodes: list[str]
    lines: list[Line] | None
    outages: list[Outage] | None = None
    file_operations: list[str] | None = None
    has_lost_data: bool | None = None
    storage: list[str] | None = None
    run_lengths: RunLengths | None = None
    packages: list[str] | None = None
    runs: list[str] | None = None

    def _sections(self) -> dict[str, Sequence[object] | None]:
        of_hosts: dict[str, Sequence[object] | None] = {
            "longest outages, beyond which no timeout was tested": self.outages,
            "file operations that no crash preceded": self.file_operations,
            "crashes that met unsynced data": ["none"] if self.has_lost_data is False else None,
            "not tested on disks": self.storage,
            "kinds of runs that were not made": self.runs,
            "installed packages without thread switches (add them to switch_in= of Hosts)": self.packages,
        }
        return {
            **({} if self.run_lengths is None else {"length of runs before the repair": [self.run_lengths]}),
            "timers that never fired": self.timers,
            "hazards that never struck": self.hazards,
            "nodes that never failed": self.nodes,
            "lines that never ran": self.lines,
            **{title: entries for title, entries in of_hosts.items() if entries is not None},
        }

    def _has_rows(self, entries: object) -> bool:
        return any(entries is long for long in (self.lines, self.storage, self.runs))

    def _text(self, limit: int | None = MAX_SHOWN) -> str:
        rows = []
        for title, entries in self._sections().items():
            shown = [str(entry) for entry in (entries or ())[:limit]]
            if entries and len(entries) > len(shown):
                shown.append(f"and {len(entries) - len(shown)} more in .untried")
            if shown and self._has_rows(entries):
                rows.append("\n  ".join([f"{title}:", *shown]))
            elif entries != [] or limit is None:
                rows.append(f"{title}: {'not measured' if entries is None else ', '.join(shown) or 'none'}")
        return "\n".join(rows).encode("ascii", "backslashreplace").decode()

    def __str__(self) -> str:
        return self._text(None)

    def _repr_html_(self) -> str:
        rows = []
        for title, entries in self._sections().items():
            cells = ["not measured"] if entries is None else list(map(str, entries)) or ["none"]
            cells = cells if self._has_rows(entries) else [", ".join(cells)]
            rows += [["" if index else title, cell] for index, cell in enumerate(cells)]
        return table([], rows, row_names=True)


class Report:
    """Derives the report and the doubts from the summary of a swarm's runs."""

    def __init__(self, tried: Tried, within: Sequence[str] | None, beyond: Sequence[str]) -> None:
        self._tried, self._beyond = tried, beyond
        own = [hazard for hazard in tried.own_hazards if within is None or set(hazard.kinds) <= set(within)]
        names = {name for name in tried.hazards if within is None or name in within}.union(beyond)
        self._selected = names.union(*(hazard.kinds for hazard in own))
        self._names = sorted(names - tried.struck)
        self._own = sorted(hazard for hazard in own if not tried.own_hazards[hazard])
        self._has_power_losses = not tried.struck.isdisjoint(("crash", "torn_crash"))
        self._timers = _never_fired(tried)

    def _name(self, hazard: OwnHazard) -> str:
        tried = self._tried
        elsewhere = {kind for other, has_struck in tried.own_hazards.items() if has_struck for kind in other.kinds}
        elsewhere |= tried.struck & tried.hazards
        return str(hazard._replace(nodes=(), spare=()) if elsewhere.isdisjoint(hazard.kinds) else hazard)

    def untried(self) -> Untried:
        """Return the report."""
        tried, longest = self._tried, self._tried.outage_seconds
        names = dict.fromkeys(name for name, _ in longest)
        missed = sorted(kind for kind, is_hit in tried.file_operations.items() if not is_hit)
        lengths = [units.seconds(length) for length in sorted(tried.run_lengths.elements())]
        return Untried(
            timers=None if tried.of_hosts else list(self._timers),
            hazards=sorted({*self._names, *map(self._name, self._own)}),
            nodes=[node for node in tried.nodes if node not in tried.failed],
            lines=_never_ran(tried.lines) if tried.lines else None,
            outages=[Outage(name, longest[name, False], longest.get((name, True), 0.0)) for name in names] or None,
            file_operations=missed if tried.file_operations else None,
            has_lost_data=tried.has_lost if tried.has_files and self._has_power_losses else None,
            storage=list(self._storage()) or None,
            run_lengths=RunLengths(lengths[0], lengths[(len(lengths) - 1) // 2], lengths[-1]) if lengths else None,
            packages=sorted(tried.unswitched_packages) or None,
            runs=list(self._runs()) or None,
        )

    def _runs(self) -> Iterator[str]:
        tried = self._tried
        if long := self._long_timers():
            yield f"runs that outlast the timer {long[0]} (pass until={MIN_TIMEOUTS * long[0].seconds:g})"
        if tried.struck.isdisjoint(CRASHES):
            return
        if nodes := [node for node in tried.nodes if node in tried.may_stay_down - tried.kept_down]:
            names = ", ".join(nodes[:MAX_SHOWN]) + ", ..." * (len(nodes) > MAX_SHOWN)
            yield f"requests while {'one of ' * (len(nodes) > 1)}{names} stays down (set serves_despite=)"

    def _storage(self) -> Iterator[str]:
        tried = self._tried
        if tried.struck.isdisjoint(CRASHES):
            return
        if tried.excluded_variations:
            yield f"{', '.join(sorted(tried.excluded_variations))} (add them to the fault model's variations=)"
        if self._has_power_losses and tried.has_written and not (tried.has_lost or tried.foreign_files):
            yield "a crash that meets unsynced data or interrupts a sync (make more runs of 'triggered')"
        if tried.early_writers:
            yield f"a crash among the operations at time 0 of {', '.join(sorted(tried.early_writers))} ({WAIT_FIRST})"
        if tried.has_written and "torn_crash" not in tried.struck:
            yield "torn writes, and lost creations, renames and removals (add the hazard 'torn_crash')"
        elif tried.has_written and "posix" not in tried.file_systems:
            yield "the loss of a synced new file whose directory is not synced (pass file_system='posix')"
        if tried.has_writing_commands and self._has_power_losses:
            yield "a command that replies before its other thread's sync has ended (check that it awaits each sync)"

    def doubts(self, strategies: Mapping[str, int], is_length_fixed: bool) -> Iterator[str]:
        """Yield the reasons why runs without a failure have no verdict, each with the line that settles it."""
        tried = self._tried
        yield from (f"with seed {seed}, {text}" for text, seed in sorted(tried.outages.items())[:MAX_SHOWN])
        yield from filter(None, [tried.stopped_service])
        yield from sorted(text for text, is_made in tried.checked.items() if not is_made)
        if tried.vacuous:
            yield f"in every run, check= had nothing to check: {tried.vacuous}"
        if self._has_power_losses and tried.foreign_files:
            yield unaffected_by_power_loss(tried.foreign_files)
        yield from self._cluster_size_gap()
        yield from self._own_hazard_gaps(strategies)
        if not is_length_fixed:
            yield from self._long_timer_gap(strategies)

    def _cluster_size_gap(self) -> Iterator[str]:
        """Yield a doubt if the user's cluster has too few nodes for some hazards of links."""
        tried = self._tried
        shapes = [name for name in self._names if name in MULTI_NODE and tried.link_ends < MIN_NODES.get(name, 2)]
        is_covered = "partition" in self._selected.difference(shapes) or self._selected.issuperset(EVERY_HAZARD)
        if shapes and tried.is_users and not is_covered:
            needed = max(MIN_NODES.get(name, 2) for name in shapes)
            yield f"{', '.join(shapes)} could never strike (use {needed} nodes, or leave that out of the hazards)"

    def _own_hazard_gaps(self, strategies: Mapping[str, int]) -> Iterator[str]:
        """Yield a doubt for each ``Hazard`` that never struck because of its nodes, its role or its rate."""
        tried = self._tried
        is_planned_often = sum(strategies.get(name, 0) for name in PLANNED) >= MIN_CHANCES
        for hazard in self._own:
            roles = [hazard.role] if hazard.role else hazard.nodes
            misses = sum(tried.missed_roles.get(role, 0) for role in roles)
            is_allowed = tried.may_fail or DOWN.isdisjoint(hazard.kinds)
            if not tried.has_targets[hazard]:
                if hazard.has_rate or (hazard.nodes and "isolate" not in self._selected):  # not a part of "all"
                    yield f"{hazard} could never strike (it must select {hazard.min_nodes} or more nodes)"
            elif misses >= MIN_CHANCES and tried.hit_roles.isdisjoint(roles):
                remedy = "use one that status() reports"
                yield f"{hazard} never struck: no node had that role in {misses} attempts ({remedy})"
            elif is_planned_often and is_allowed and not misses and hazard.has_rate:
                yield f"{hazard} never struck (give its Hazard a shorter every=, or the swarm a longer until=)"

    def _long_timers(self) -> list[Timer]:
        """Return the user's timers that are too long to fire before the final repair, the longest first."""
        longest = units.seconds(self._tried.longest_ns)
        long = [timer for timer, is_own in self._timers.items() if is_own and timer.seconds >= longest]
        return sorted(long, key=lambda timer: -timer.seconds) if self._selected else []

    def _long_timer_gap(self, strategies: Mapping[str, int]) -> Iterator[str]:
        """Yield a doubt if the runs are too short for a timer, although the user has not chosen their length."""
        if sum(strategies.values()) >= MIN_CHANCES and (long := self._long_timers()):
            longest, until = units.seconds(self._tried.longest_ns), MIN_TIMEOUTS * long[0].seconds
            yield (
                f"the timer {' and the timer '.join(map(str, long[:MAX_SHOWN]))} never fired, since all faults end "
                f"by {longest:g} s (to test that, pass until={until:g}; to accept it, until={longest:g})"
            )


def _never_fired(tried: Tried) -> dict[Timer, bool]:
    """Return the timers that never fired, each with whether it is the user's and no backoff."""
    groups: dict[TimerKind, list[TimerKind]] = {}
    for owner, name, is_users in tried.timers:
        numbered = owner, "".join("*" if letter.isdigit() else letter for letter in name), is_users
        kind = numbered if numbered in tried.timers else (owner, name, is_users)  # "retry7" is like "retry17"
        groups.setdefault(kind, []).append((owner, name, is_users))
    found = {}
    for (owner, name, is_users), kinds in sorted(groups.items()):
        if (shortest := min(tried.timers[kind] for kind in kinds)) >= 0:
            found[Timer(owner, name, units.seconds(shortest))] = is_users
        longest = max(tried.longest.get(kind, 0) for kind in kinds)
        ratio = longest / max(shortest, SLOW_TIMER, *(tried.longest_fired.get(kind, 0) for kind in kinds))
        if ratio > NAMED_RATIO:
            found[Timer(owner, name, units.seconds(longest))] = ratio > DOUBTED_RATIO
    return found


def _never_ran(lines: Lines) -> list[Line] | None:
    """Return the statements that never ran, or None if the source of one is missing.

    Versions of Python differ in the lines of a statement that have code, so a statement has run if any of them has.
    """
    found = {}
    for (file, first, name), (every, unseen) in lines.items():
        if not unseen or (unseen == {first} != every):
            continue
        linecache.checkcache(file)
        source = linecache.getlines(file)
        if (function := function_at(source, first, name.rpartition(".")[2])) is None:
            return None
        for span in _statements(function.body):
            if (own := every.intersection(span)) and own <= unseen:
                found[file, span[0]] = Line(file, span[0], source[span[0] - 1].strip(), name.rpartition("<locals>.")[2])
    return sorted(found.values())


def _statements(block: Sequence[ast.stmt]) -> Iterator[range]:
    """Yield the lines of each statement without those of its blocks. Skip those that only raise, and docstrings."""
    for statement in block:
        match statement:
            case ast.Raise() | ast.Assert(test=ast.Constant()) | ast.Expr(value=ast.Constant()):
                continue
        clauses = [statement, *getattr(statement, "handlers", ()), *getattr(statement, "cases", ())]
        blocks = [getattr(clause, name, []) for clause in clauses for name in ("body", "orelse", "finalbody")]
        end = min((inner[0].lineno for inner in blocks if inner), default=(statement.end_lineno or 0) + 1)
        if not isinstance(statement, ast.Try | ast.TryStar):
            yield range(statement.lineno, max(end, statement.lineno + 1))
        for inner in blocks:
            yield from _statements(inner)
