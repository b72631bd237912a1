"""Fault plans: lists of timed faults that can be applied, saved, plotted, sliced, merged and shrunk."""

from __future__ import annotations

import json
import os
import re
import sys
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import wraps
from itertools import islice
from math import inf
from operator import itemgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Self, SupportsIndex, TypeVar, overload

from ... import units
from ..._compat._saved import Savable, write_whole
from ..._compat.migrations.formats import upgraded_plan
from ..._core import nanoseconds, paired_faults, shrink_plan
from ..._keys import PickledByKey
from ..._support._expect import CALLABLE, FLAG, PATH, expect
from ..._support._tables import table
from ..._support._text_files import TextFile
from ...errors import (
    DistlabError,
    ParameterError,
    ParameterTypeError,
    SaveFileError,
    UnknownNode,
)
from ...errors._tla import advises_on_tla
from ...errors._warn import one_call
from ...units import Duration
from ._durations import in_nanoseconds, with_end_unwrapped, with_end_wrapped
from .crash_points import chosen_restarts, is_crash_point, is_in_handler, without_point
from .delta_debugging import minimize
from .disk_errors import refuse_disk_errors
from .event_schedule import IS_SHRINKING, EventSchedule, Step
from .event_schedule import _ns as _ns
from .injection import FaultVerbs
from .selection import Target
from .variations import (
    OF_DISKS,
    OF_PLANS,
    ORDERED_OUTPUTS,
    PARTIAL_SENDS,
    PARTIAL_WRITES,
    SLOW_SYNCS,
    WRITE_BACK,
    checked_variations,
    fewest_variations,
    reseeded,
    sync_time,
    variations_of,
    write_back_parts,
)
from .watching import planned

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["Plan"]

Fault = str | Mapping[str, Any]
"""A fault as data: ``{"crash": {"node": "n0"}}``, or only its name if it has no fields: ``"heal"``."""

_Cluster = TypeVar("_Cluster", bound="Cluster")

FORMAT = "distlab plan 8"

_FIELDS = ("format", "faults", "schedule", "variations", "after_repair", "hardware", "property")

LOAD_AFTER_REPAIR = units.SECOND
"""The default time for which clients keep sending requests after the last repair, in nanoseconds."""

DEFAULT_FIELDS: Mapping[str, Any] = {
    "lose_unsynced": True,
    "torn": False,
    "corrupt": False,
    "oneway": False,
    "extra": 0,
    "loss": 0.0,
    "duplicate": 0.0,
    "delay": None,
    "from": None,
    "to": None,
    "peer": None,
    "kind": None,
    "send": 0.0,
    "receive": 0.0,
    "rate": 1.0,
    "only": [],
}
"""Default values of a fault's fields. Saved plans leave them out, so a change here would change those plans."""

_MUST_FAIL = "True for the whole plan, since only a failing plan can be shrunk"

_TIME = itemgetter(0)

_FEW = 16
"""Up to this many new entries are inserted one by one; more are merged by sorting."""


def _unchecked(method: Callable[..., Any]) -> Any:
    """Wrap a method of ``list`` that can leave a plan unordered, or with entries that were not validated."""

    @wraps(method)
    def wrapper(self: Plan, /, *arguments: Any, **options: Any) -> Any:
        self._is_normal = False
        return method(self, *arguments, **options)

    return wrapper


class PlanPart(NamedTuple):
    """A part that shrinking keeps or removes: a step and its position, or a fault and its repair with their indices."""

    time: float
    position: int
    step: Step | None
    faults: tuple[tuple[int, tuple[float, Any]], ...]


class Plan(Savable, list[tuple[float, Any]]):
    """A fault plan: a list of ``(seconds, fault)``, ordered by time.

    :meth:`Cluster.nemesis` returns one. Apply it to any cluster that has nodes of the same names. A role such as
    ``"leader"`` may stand for a node: the fault hits the node that has this role at that time, and the repair is for
    the same node.

    Parameters
    ----------
    faults : iterable of (duration, fault)
        The faults, as data: ``("1.5s", {"crash": {"node": "n0"}}), (3, "heal")``. A duration inside a fault, such as
        ``extra``, is text with a unit (``"10ms"``) or a whole number of nanoseconds.

        A plain repair ends all faults of its kind on its target. One with the field ``"ends"`` ends only the earliest
        whose ``"id"`` is that number; a ``"heal"`` then also has the ``"node"`` or the ``"groups"`` of that fault.
        ``duration=`` and :meth:`Cluster.nemesis` add these fields, with the duration in nanoseconds as the number.

        A crash of a host with the field ``"before"``, such as ``"sync"`` or ``"sync data/log"``, is a crash point: it
        waits for that file operation, and its restart is delayed as much. The operations are ``create``, ``mkdir``,
        ``link``, ``rename``, ``remove``, ``write``, ``truncate`` and ``sync``. In a path, all words with digits match
        each other. ``"after"`` names the previous operation or ``"start"``, ``"skip"`` the number of matches to let
        pass, and ``"seed"`` selects what a torn crash keeps. Crash points come in their order, each after the restart
        of the last, and not during a crash or pause that the plan begins later. The operation hangs for 1 ms first.

        A crash of a :class:`Node` with the fields ``"handler"``, such as ``"on_call"`` or ``"on_message vote"``, and
        ``"after_write"`` waits for that handler, and keeps that many of its writes. Its restart is delayed as much,
        and it never overlaps an outage that it does not overlap in the plan. ``"of"`` is the number of writes that the
        handler must make, and ``"skip"`` that of its calls to let pass, among those that write. ``"sent"`` is the
        number of its first messages and responses that leave; by default those before the write. ``"overtaking"`` is
        that of the later ones that leave by ``at_once``. Negative counts also lose earlier unsynced effects.
        Crashes of one target take its restarts in order; with ``"restart": n`` this one takes the n-th that follows it,
        or the last of fewer.
        The handler ``"on_start first"``, at time 0, is the first start of a node whose cluster has not run yet.
    schedule : EventSchedule, optional
        The requests, deliveries and timeouts that belong to the faults; by default the schedule of ``faults``.
    variations : bool, sequence of str, or mapping of str to int, optional
        The :attr:`variations`: their names, the seed of each, or True for all that hosts have; by default those of
        ``faults``. Nodes in Python have ``"slow_syncs"``, and ``"partial_writes"``, with which a power loss keeps a
        random prefix of the unsynced writes. ``"write_back"`` gives slow syncs only to a ``Disk(fsync=False)`` without
        a sync time. With ``"ordered_outputs"``, no write survives without the outputs
        before it.
    after_repair : duration or pair of durations, optional
        The times of :attr:`after_repair`, or one time for both; by default those of ``faults``, or 1 s.
    hardware : {"ideal", "lan", "datacenter"}, optional
        The :attr:`hardware`; by default that of ``faults``.

    Examples
    --------
    >>> import distlab as dl
    >>> plan = dl.Plan()
    >>> plan.at("1s").crash("leader").at("2s").recover("leader")
    >>> plan += [(1.5, {"cut": {"from": "n0", "to": "n1"}})]
    >>> len(plan), plan.nodes, len(plan["0s":"1.2s"])
    (3, ['leader', 'n0', 'n1'], 2)
    >>> plan.apply(dl.Raft(3, seed=1)).run(until="1.1s").leader is None
    True
    """

    def __init__(
        self,
        faults: Iterable[tuple[Duration, Fault]] = (),
        schedule: EventSchedule | None = None,
        variations: bool | Sequence[str] | Mapping[str, int] | None = None,
        after_repair: Duration | tuple[Duration, Duration] | None = None,
        hardware: str | None = None,
    ) -> None:
        super().__init__()
        self._add(faults)
        if schedule is not None:
            self._schedule = units.instance(schedule, "schedule", EventSchedule)
        if variations is not None:
            self._varied(checked_variations(variations))
        if after_repair is not None:
            self._followed_by(*_after_repair(after_repair))
        if hardware is not None:
            self._hardware = units.choice(hardware, "hardware", ("ideal", "lan", "datacenter"))

    _hardware: str | None = None

    @property
    def hardware(self) -> str | None:
        """The name of the hardware on which the plan has failed; None if it is for any.

        A cluster whose hardware is not stated switches to ``"ideal"`` under a plan that names it, or that names none
        and has a schedule or variations. Under a plan that names other hardware, it keeps its costs even in
        :func:`endure`. A file without this field means ``"ideal"``.
        """
        return self._hardware

    _after_repair_ns = (LOAD_AFTER_REPAIR, LOAD_AFTER_REPAIR)
    _property: str | None = None  # the name of the predicate that its run has violated, if that was an argument

    @property
    def after_repair(self) -> tuple[float, float]:
        """The length of the load after the last repair in :func:`endure`, and the least time to run, in seconds.

        Nodes that do not recover under a load of less than 1 s get another second of it before they fail. The loads of
        :class:`MapReduce` and :class:`Tcp` always last at least 1 s.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.endure(dl.Raft(3), dl.Plan(after_repair=("100ms", "2s")), until="1s").now
        3.0
        """
        return units.seconds(self._after_repair_ns[0]), units.seconds(self._after_repair_ns[1])

    def _followed_by(self, load_ns: int, least_ns: int) -> Self:
        """Give this plan other times after the repair, and return it."""
        self._after_repair_ns = load_ns, least_ns
        return self

    @property
    def _sets_after_repair(self) -> bool:
        return self._after_repair_ns != Plan._after_repair_ns

    _variations: Mapping[str, int] = {}
    _groups: Sequence[Sequence[str]] = ()  # the targets that have limits of their own, for shrinking

    @property
    def variations(self) -> dict[str, int]:
        """The behaviour of real machines that hosts or nodes show under this plan, by name: see :class:`Tolerance`.

        Each has a seed, which selects its random stream together with the cluster's seed. Variations begin when the
        plan is applied, and are never repaired. A plan always applies those that it lists. If one part of a joined
        system names ``"slow_syncs"``, a plan calls the slow syncs of the other parts ``"write_back"``.

        Examples
        --------
        >>> import distlab as dl
        >>> list(dl.Plan(variations=["loop_lag"]).variations)
        ['loop_lag']
        """
        return dict(self._variations)

    def _varied(self, variations: Mapping[str, int]) -> Self:
        """Give this plan variations in place of its own, and return it."""
        self._variations = variations
        return self

    def _like(self, other: Plan) -> Self:
        """Give this plan all that another has besides its faults, and return it."""
        self._hardware = other._hardware
        return self._with(other._schedule)._varied(other._variations)._followed_by(*other._after_repair_ns)

    def _begin_variations(self, cluster: Cluster) -> None:
        own = {name: seed for name, seed in self._variations.items() if name in variations_of(cluster)}
        if own and hasattr(cluster._world, "vary"):
            cluster._world.vary(own)
        elif own:
            cluster._whole._world.vary_disks(sync_time(own, SLOW_SYNCS), own.get(PARTIAL_WRITES), False)
        if WRITE_BACK in self._variations and variations_of(cluster) == OF_DISKS:
            for part in write_back_parts(cluster._whole):
                cluster._whole._world.vary_disks(sync_time(self._variations, WRITE_BACK), None, False, part)
        for name, flag in (ORDERED_OUTPUTS, "orders_outputs"), (PARTIAL_SENDS, "splits_sends"):
            if name in self._variations and variations_of(cluster) == OF_DISKS:
                cluster._whole._world.add_crash_points({flag: True})

    def _unused_variations(self, cluster: Cluster) -> str | None:
        """Return the reason why some variations cannot act on a cluster, if there is one."""
        of_nodes, own = (*OF_DISKS, PARTIAL_SENDS, *OF_PLANS), variations_of(cluster)
        if unused := [name for name in self._variations if name not in (of_nodes if own == OF_DISKS else own)]:
            owners = "nodes in Python" if unused[0] in of_nodes else "Hosts"
            return f"the plan's variations have no effect, since only {owners} have them (remove {', '.join(unused)})"
        if WRITE_BACK in self._variations and not write_back_parts(cluster._whole):
            return f"the variation {WRITE_BACK!r} has no effect (leave sync= out of the Disk)"
        return None

    @property
    def _brief_variations(self) -> list[str] | dict[str, int]:
        return self.variations if any(self._variations.values()) else list(self._variations)

    _schedule: EventSchedule | Callable[[], EventSchedule] | None = None

    @property
    def schedule(self) -> EventSchedule | None:
        """The requests, deliveries and timeouts that a search has chosen along with the faults, if any."""
        if self._schedule is not None and not isinstance(self._schedule, EventSchedule):
            self._schedule = self._schedule()
        return self._schedule

    @property
    def _end(self) -> float:
        """The time of the last entry or the end of the schedule, in seconds."""
        return max((*(at for at, _ in self), 0.0 if self.schedule is None else self.schedule.until))

    def _with(self, schedule: EventSchedule | Callable[[], EventSchedule] | None) -> Self:
        """Give this plan a schedule, and return it."""
        if schedule is not None or self._schedule is not None:
            self._schedule = schedule
        return self

    _is_normal = False
    """Whether the entries are known to be validated and sorted, so that adding more can skip both steps for them."""

    if not TYPE_CHECKING:
        append = _unchecked(list.append)
        extend = _unchecked(list.extend)
        insert = _unchecked(list.insert)
        reverse = _unchecked(list.reverse)
        sort = _unchecked(list.sort)
        __setitem__ = _unchecked(list.__setitem__)
        __imul__ = _unchecked(list.__imul__)

    def _add(self, faults: Iterable[Any]) -> None:
        """Insert entries in time order. Entries with the same time keep the order in which they were given."""
        if isinstance(faults, Plan) and faults._schedule is not None:
            if self._schedule is not None:
                raise ParameterError("plan", faults, "at most one plan with a schedule; list(plan) has only the faults")
            self._schedule = faults._schedule
        if isinstance(faults, Plan) and faults._variations:
            self._varied(checked_variations({**faults._variations, **self._variations}))
        if isinstance(faults, Plan) and faults._sets_after_repair and not self._sets_after_repair:
            self._after_repair_ns = faults._after_repair_ns
        if isinstance(faults, Plan) and self._hardware is None:
            self._hardware = faults._hardware
        is_normal = isinstance(faults, Plan) and faults._is_normal
        new = list(faults if is_normal else _entries(faults))
        if not self._is_normal:
            list.__setitem__(self, slice(None), sorted(_entries(self), key=_TIME))
            self._is_normal = True
        if is_normal and not self:
            list.extend(self, new)
        elif len(new) <= _FEW:
            for entry in new:
                list.insert(self, bisect_right(self, entry[0], key=_TIME), entry)
        else:
            list.extend(self, new)
            list.sort(self, key=_TIME)

    def _parts(self) -> dict[str, Any]:
        parts = {name: it for name, it in super()._parts().items() if name not in ("_is_normal", "_schedule")}
        return parts if self.schedule is None else parts | {"_schedule": self.schedule}

    # -- building -------------------------------------------------------------------------------------

    def at(self, time: Duration) -> Draft:
        """Add faults as with :meth:`Cluster.at`: ``plan.at("1s").crash("n0").at("2s").recover("n0")``."""
        return Draft(self, nanoseconds(time, "time"))

    def later(self, by: Duration) -> Plan:
        """Return a copy of the plan with every fault shifted later by ``by``, or earlier if ``by`` is negative.

        Raises
        ------
        ParameterError
            If a fault would happen before 0.
        """
        offset = units.offset(by, "by")
        first = {"fault": min((at for at, _ in self), default=None)}
        first["step"] = None if self.schedule is None else min((at for at, _ in self.schedule.steps), default=None)
        for begin, what in sorted((at, what) for what, at in first.items() if at is not None):
            if _ns(begin) + offset < 0:
                allowed = f"a shift of at most {begin:g} s backwards, the time of the first {what}"
                raise ParameterError("by", by, allowed)
        schedule = None if self.schedule is None else self.schedule._later(offset)
        return Plan((units.seconds(_ns(at) + offset), fault) for at, fault in self)._like(self)._with(schedule)

    def __add__(self, other: Any) -> Plan:  # type: ignore[override]
        """Return a plan with the faults of both, ordered by time."""
        if not isinstance(other, list):
            return NotImplemented
        both = Plan(self)
        both._add(other)
        return both

    def __radd__(self, other: Any) -> Plan:
        return Plan(other) + self if isinstance(other, list) else NotImplemented

    def __iadd__(self, other: Iterable[Any]) -> Self:  # type: ignore[override,misc]
        self._add(other)
        return self

    @overload
    def __getitem__(self, place: SupportsIndex) -> tuple[float, Any]: ...
    @overload
    def __getitem__(self, place: slice) -> Plan: ...
    def __getitem__(self, place: SupportsIndex | slice) -> tuple[float, Any] | Plan:
        """Return the entry at an index, or a plan for a slice of indices or of times as text.

        ``plan[2:4]`` has the third and fourth entry. ``plan["5s":"10s"]`` has every fault that begins at 5 s or later
        and before 10 s, each with its repair, even if that is after 10 s. A slice keeps the whole schedule, and the
        variations.
        """
        if not isinstance(place, slice):
            return super().__getitem__(place)
        if not any(isinstance(it, str) for it in (place.start, place.stop)):
            return _as_is(super().__getitem__(place))._like(self)
        if place.step is not None:
            raise ParameterError("step", place.step, "no step in a slice of times")
        begin = 0 if place.start is None else nanoseconds(place.start, "start")
        end = None if place.stop is None else nanoseconds(place.stop, "stop")
        kept = [pair for pair in self._pairs() if begin <= _ns(self[pair[0]][0]) < (2**63 if end is None else end)]
        indices = sorted({it for pair in kept for it in pair if it is not None})
        return _as_is(self[it] for it in indices)._like(self)

    def copy(self) -> Plan:
        return Plan(self) if self._is_normal else _as_is(self)._like(self)

    # -- applying, saving and shrinking ---------------------------------------------------------------

    @one_call
    def apply(self, cluster: _Cluster) -> _Cluster:
        """Schedule all faults on a cluster. If any fault is invalid for that cluster, none is scheduled.

        The :attr:`schedule` begins too. Faults that cannot change the run issue a :class:`NoEffectWarning`.

        Returns
        -------
        Cluster
            The same cluster, so that calls can be chained.

        Raises
        ------
        UnknownNode
            If the cluster lacks nodes of the plan; the message names them.
        ParameterError
            If the plan begins before the cluster's present time, or has clients or variations that the cluster lacks.

        Examples
        --------
        >>> import distlab as dl
        >>> plan = dl.Raft(5, seed=7).nemesis("crash", "partition", until="5s")
        >>> dl.Plan(plan).apply(dl.Raft(5, seed=8)).run(until="6s").has_leader()
        True
        >>> plan.apply(dl.Raft(["a", "b"]))
        Traceback (most recent call last):
        ...
        distlab.UnknownNode: no nodes n0, n1, n2, n3, n4; there are: a, b
        """
        if not hasattr(cluster, "_plan_faults"):
            raise ParameterTypeError("cluster", cluster, "a cluster")
        begin = min((at for at, _ in self), default=cluster._now)
        if cluster._is_too_late(_ns(begin)):
            allowed = f"a plan that begins at the current time ({cluster._now:g} s) or later; shift it with Plan.later"
            raise ParameterError("plan", f"begins at {begin:g} s", allowed)
        if self.schedule is not None and (missing := sorted(self.schedule.nodes.difference(cluster._world.names))):
            problem = (
                f"its schedule needs {', '.join(missing)}. To repeat its run, use dl.endure(cluster, plan); to apply "
                "only the faults, dl.Plan(list(plan)).apply(cluster)"
            )
            raise ParameterError("plan", self, "a schedule whose nodes the cluster has", problem)
        if unused := self._unused_variations(cluster):
            problem = f"{unused}. To apply only the faults, use dl.Plan(plan, variations=[]).apply(cluster)"
            raise ParameterError("plan", self, "variations that the cluster has", problem)
        cluster._plan_faults(applied := planned(self))
        if applied is self:  # and not a candidate of shrinking
            cluster._check_plan(self)
        return cluster

    def _for(self, cluster: Cluster) -> list[tuple[int, Any]]:
        """Return the plan in the simulator's form, with roles marked so that they are resolved at run time."""
        known, plan = list(cluster._world.names), cluster._resolved_plan(self)
        refuse_disk_errors(() if cluster._has_files else (fault for _, fault in plan))
        others = set(plan.nodes).difference(known)
        if not others:
            return [(_ns(at), with_end_wrapped(fault)) for at, fault in plan]
        roles = cluster._named_roles  # reads the status of every node
        roles = (*roles, *(name for name in others if Target.parse(name).is_valid_for(known)))
        missing = sorted(others.difference(roles))
        if missing:
            raise UnknownNode(missing[0] if len(missing) == 1 else tuple(missing), tuple(known))
        targets = cluster._fault_targets()
        return [(_ns(at), to_core(fault, targets, roles)) for at, fault in plan]

    def save(self, path: str | os.PathLike[str]) -> Path:
        """Write the plan to a JSON file, one fault per line, which you may edit. Returns the path."""
        expect(PATH, path=path)
        fields = {"format": f'"{FORMAT}"', "faults": _json_lines([at, brief(fault)] for at, fault in self)}
        if (schedule := self.schedule) is not None:
            steps = f'{json.dumps(schedule._options())[:-1]}, "steps": {_json_lines(schedule._json_steps())}}}'
            fields["schedule"] = steps
        if self._variations:
            fields["variations"] = json.dumps(self._brief_variations)
        if self._sets_after_repair:
            fields["after_repair"] = json.dumps(self.after_repair)
        fields["hardware"] = json.dumps(self._hardware)
        if self._property is not None:
            fields["property"] = json.dumps(self._property)
        where, lines = Path(path), ",\n".join(f' "{name}": {text}' for name, text in fields.items())
        write_whole(where, f"{{\n{lines}\n}}\n".encode())
        return where

    @classmethod
    @advises_on_tla
    def load(cls, path: str | os.PathLike[str], *, encoding: str | None = None) -> Plan:
        """Read a plan from a file, written by :meth:`save` or by hand.

        ``encoding`` is that of a file without a byte order mark, such as ``"cp1252"``; by default UTF-8.

        Raises
        ------
        SaveFileError
            If the file is damaged, is not a saved plan, or is from a newer version.

        Examples
        --------
        >>> import distlab as dl, tempfile, pathlib
        >>> plan = dl.Raft(3, seed=7).nemesis("crash", "lossy", until="5s")
        >>> with tempfile.TemporaryDirectory() as folder:
        ...     dl.Plan.load(plan.save(pathlib.Path(folder) / "bad.json")).apply(dl.Raft(3)).now
        0.0
        """
        expect(PATH, path=path)
        file = TextFile(path, encoding)
        try:
            saved = json.loads(file.read(sys.maxsize), parse_constant=_refuse_constant)
            if not isinstance(saved, dict):
                raise ValueError('expected an object with "format" and "faults"')
            saved = upgraded_plan(saved)
            if (found := saved.get("format")) != FORMAT:
                if isinstance(found, str) and re.fullmatch(r"distlab plan [1-9]\d*", found):
                    raise SaveFileError(f"{path}: written by a newer version")
                raise ParameterError("format", found, repr(FORMAT))
            for name in saved:
                units.exact_choice(name, "field", _FIELDS)
            schedule = EventSchedule._from_json(saved["schedule"]) if "schedule" in saved else None
            options = saved.get("variations"), saved.get("after_repair"), saved.get("hardware", "ideal")
            plan = cls(saved.get("faults"), schedule, *options)  # type: ignore[arg-type]
            if "property" in saved:
                plan._property = units.name(saved["property"], "property")
            plan._pairs()  # parses every fault, so that invalid ones are reported here
        except SaveFileError:
            raise
        except (DistlabError, KeyError, TypeError, ValueError, RecursionError) as error:
            raise SaveFileError(f"{path}: not a saved plan: {error}") from error
        return plan

    def shrink(self, fails: Callable[[Plan], object], *, weaken: bool = False) -> Plan:
        """Return a minimal part of the plan for which ``fails(plan)`` is still true.

        Every plan that is tried stays within the fault model of this one. It has no more nodes down or Byzantine at
        once, no other kind of fault, and no entry before the first or after the last one. Faults keep their repairs.
        The steps of a :attr:`schedule` are removed like faults. So are :attr:`variations`, and those that remain may
        get other seeds.

        Parameters
        ----------
        fails : callable
            Called with a plan: runs your test under it, and returns whether the test fails.
        weaken : bool
            Whether to also make the remaining faults shorter and weaker.

        Raises
        ------
        ParameterError
            If the test does not fail under the whole plan.

        Examples
        --------
        >>> import distlab as dl
        >>> plan = dl.Raft(5, seed=7).nemesis("crash", "pause", "isolate", until="20s")
        >>> culprit = plan[8]
        >>> len(plan) > 30, len(plan.shrink(lambda it: culprit in it))
        (True, 2)
        """
        expect(CALLABLE, fails=fails)
        expect(FLAG, weaken=weaken)
        whole = Plan(self)  # ordered by time, even after append()
        if not whole._variations:
            return whole._shrink_faults(fails, weaken=weaken, groups=self._groups)
        if not fails(whole):
            raise ParameterError("fails", False, _MUST_FAIL)
        return whole._shrink_variations(fails)._shrink_faults(fails, weaken=weaken)._shrink_variations(fails)

    def _shrink_variations(self, fails: Callable[[Plan], object]) -> Plan:
        """Return this failing plan with the fewest variations, and without any fault if they fail alone."""

        def fewest(plan: Plan) -> Plan:
            return plan.copy()._varied(
                fewest_variations(plan.variations, lambda some: fails(plan.copy()._varied(some)))
            )

        least = fewest(self)
        if least and least._variations.keys() - {ORDERED_OUTPUTS}:
            for variations in reseeded(least._variations):
                if fails(without_faults := least[:0]._varied(variations)):
                    return fewest(without_faults)
        return least

    def _shrink_faults(
        self, fails: Callable[[Plan], object], *, weaken: bool, groups: Sequence[Sequence[str]] = ()
    ) -> Plan:
        """Return this plan with the fewest faults and steps, and all its variations."""
        whole = Plan(self)
        if whole.schedule is not None:
            if not fails(whole):
                raise ParameterError("fails", False, _MUST_FAIL)
            token = IS_SHRINKING.set(True)
            try:
                return whole._only(minimize(whole._as_parts(), lambda some: some if fails(whole._only(some)) else None))
            finally:
                IS_SHRINKING.reset(token)
        if any(is_crash_point(fault) or is_in_handler(fault) for _, fault in whole) and fails(whole):
            whole = next(filter(fails, whole._crash_points_alone()), whole)
        known: dict[str, Any] = {}  # maps the simulator's form, which has all default fields, to the original entry

        def original(faults: Sequence[tuple[int, Any]]) -> Plan:
            if not known:
                known.update((repr(it), entry) for it, entry in zip(faults, whole, strict=True))
            entries = (known.get(repr(it)) or (units.seconds(it[0]), from_core(it[1])) for it in faults)
            return _as_is(entries)._like(whole)

        parts: dict[str, list[int]] = {}  # each part of a system has a fault model of its own
        for index, node in enumerate(self.nodes):
            if "." in node:
                parts.setdefault(node.partition(".")[0], []).append(index)
        limited = [*parts.values(), *([at for at, node in enumerate(self.nodes) if node in some] for some in groups)]
        found = shrink_plan(whole._core(), self.nodes, lambda it: fails(original(it)), weaken, limited)
        if found is None:
            raise ParameterError("fails", False, _MUST_FAIL)
        return original(found[0])

    def _crash_points_alone(self) -> Iterator[Plan]:
        """Yield each crash point alone, at the time of the first fault: without the others, it may come earlier."""
        for first, last in reversed(self._pairs()):
            if is_crash_point(self[first][1]) or is_in_handler(self[first][1]):
                alone = _as_is(self[index] for index in (first, last) if index is not None)
                yield alone.later(f"{_ns(self[0][0]) - _ns(alone[0][0])}ns")._like(self)

    def _as_parts(self) -> list[PlanPart]:
        """Return the fault episodes and the steps of the schedule, in the order of their times."""
        pairs = ([(index, self[index]) for index in pair if index is not None] for pair in self._pairs())
        parts = [PlanPart(entries[0][1][0], -1, None, tuple(entries)) for entries in pairs]
        steps = () if self.schedule is None else self.schedule.steps
        return sorted([*parts, *(PlanPart(step[0], at, step, ()) for at, step in enumerate(steps))], key=_TIME)

    def _only(self, parts: Sequence[PlanPart]) -> Plan:
        """Return the plan of some of this plan's parts, with its other settings."""
        entries = dict(entry for part in parts for entry in part.faults)  # several faults can share one repair
        plan = _as_is(entries[index] for index in sorted(entries))
        steps = tuple(part.step for part in sorted(parts, key=itemgetter(1)) if part.step)
        schedule = None if self.schedule is None else self.schedule._with(steps=steps)
        return plan._like(self)._with(schedule)

    # -- inspecting -----------------------------------------------------------------------------------

    @property
    def nodes(self) -> list[str]:
        """The nodes and roles that the plan names, sorted."""
        found = {name for _, fault in self for name in named(fault)}
        return sorted(found)

    @property
    def episodes(self) -> list[tuple[float, float, Any]]:
        """Every fault with its duration, as ``(begin, end, fault)`` in seconds; ``end`` is ``inf`` without a repair.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Plan([(1, {"pause": {"node": "a"}}), (2, {"resume": {"node": "a"}})]).episodes
        [(1.0, 2.0, {'pause': {'node': 'a'}})]
        """
        return [(self[i][0], inf if j is None else self[j][0], self[i][1]) for i, j in self._pairs()]

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the faults by node and time: :func:`distlab.plot.plan`."""
        from ... import plot

        return plot.plan(self, ax, **options)

    def to_code(self) -> str:
        """Return Python code that creates the plan."""
        return self._as_code(_as_literals)

    def _as_code(self, arguments: Callable[..., str]) -> str:
        lines = "".join(f"    ({at!r}, {brief(fault)!r}),\n" for at, fault in self)
        parts = [f"[\n{lines}]"] if self else []
        parts += [] if self.schedule is None else [f"schedule={self.schedule._as_code(arguments)}"]
        parts += [f"variations={self._brief_variations!r}"] if self._variations else []
        parts += [f"after_repair={self.after_repair!r}"] if self._sets_after_repair else []
        parts += [f"hardware={self._hardware!r}"] if self._hardware else []
        return f"dl.Plan({', '.join(parts)})"

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Plan):
            return super().__eq__(other)
        # Compare without the fields that have default values, since saved plans omit them.
        is_same = [(at, brief(fault)) for at, fault in self] == [(at, brief(fault)) for at, fault in other]
        is_same &= self.after_repair == other.after_repair
        return is_same and self.schedule == other.schedule and self._variations == other._variations

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = None

    def __repr__(self) -> str:
        options = f", variations={self._brief_variations!r}" if self._variations else ""
        options += f", after_repair={self.after_repair!r}" if self._sets_after_repair else ""
        return f"Plan({super().__repr__()}{'' if self.schedule is None else f', {self.schedule!r}'}{options})"

    def _repr_html_(self) -> str:
        rows = [[f"{at:g}", "" if end == inf else f"{end:g}", *_describe(fault)] for at, end, fault in self.episodes]
        steps = "" if self.schedule is None else f", and a schedule of {len(self.schedule):,} steps"
        variations = f", with {', '.join(self._variations)}" if self._variations else ""
        return table(["from (s)", "to (s)", "fault", "nodes"], rows, f"{len(rows)} faults{steps}{variations}")

    def _core(self) -> list[tuple[int, Any]]:
        return [(_ns(at), with_end_wrapped(without_point(fault))) for at, fault in self]

    def _pairs(self) -> list[tuple[int, int | None]]:
        """Return the indices of each fault and of its repair."""
        pairs = paired_faults(faults := self._core(), self.nodes)  # also validates the faults
        if not (chosen := chosen_restarts(self)):
            return pairs
        rest = sorted(set(range(len(self))).difference(chosen, chosen.values()))
        pairs = paired_faults([faults[index] for index in rest], self.nodes)
        return sorted([*chosen.items(), *((rest[i], None if j is None else rest[j]) for i, j in pairs)])


class Draft(PickledByKey, FaultVerbs):
    """Adds faults to a plan at one point in time. Returned by :meth:`Plan.at`."""

    def __init__(self, plan: Plan, time_ns: int) -> None:
        self.plan = plan
        self._time_ns = time_ns

    def _fault(self, fault: Fault) -> None:
        for name in ("node", "from", "to", "peer"):
            fields = {} if isinstance(fault, str) else next(iter(fault.values()))
            if isinstance(fields, Mapping) and fields.get(name) is not None:
                units.name(fields[name], name, "the name of a node, or a role")
        with units.called("fault", "faults[0]"):
            self.plan += [(units.seconds(self._time_ns), fault)]

    def _faults_after(self, duration_ns: int) -> Draft:
        return Draft(self.plan, self._time_ns + duration_ns)

    def at(self, time: Duration) -> Draft:
        """Add the next faults at another time."""
        return self.plan.at(time)

    def __repr__(self) -> str:
        return f"<faults at {units.seconds(self._time_ns):g} s of a plan of {len(self.plan)}>"


# -- faults as data -----------------------------------------------------------------------------------


def fault_parts(fault: Fault) -> tuple[str, Mapping[str, Any]]:
    """Return the kind and the fields of a valid fault."""
    kind, fields = (fault, None) if isinstance(fault, str) else next(iter(fault.items()))
    return kind, fields if isinstance(fields, Mapping) else {}


def renamed(fault: Fault, rename: Callable[[Any], Any]) -> Any:
    """Return a fault with its nodes renamed."""
    if isinstance(fault, str):
        return fault
    found: dict[str, Any] = {}
    for kind, fields in fault.items():
        if not isinstance(fields, Mapping):
            return dict(fault)
        new = dict(fields)
        for name in ("node", "from", "to", "peer"):
            if new.get(name) is not None:
                new[name] = rename(new[name])
        if isinstance(new.get("how"), Mapping) and "as" in new["how"]:
            new["how"] = {"as": rename(new["how"]["as"])}
        if isinstance(new.get("groups"), Sequence) and not isinstance(new["groups"], str):
            new["groups"] = [[rename(it) for it in group] for group in new["groups"]]
        found[kind] = new
    return found


def named(fault: Fault) -> list[str]:
    """Return the nodes that a fault names."""
    found: list[Any] = []
    for fields in () if isinstance(fault, str) else fault.values():
        if not isinstance(fields, (dict, Mapping)):
            break
        found += map(fields.get, ("node", "from", "to", "peer"))
        if "how" in fields and isinstance(how := fields["how"], Mapping):
            found.append(how.get("as"))
        if "groups" in fields and isinstance(groups := fields["groups"], Sequence) and not isinstance(groups, str):
            found += [it for group in groups for it in group]
    return [it for it in found if isinstance(it, str)]


_IN_GROUP = " in group "
"""Joins a role of a partition to the index of its group, as ``roles.rs`` reads it."""


def to_core(fault: Fault, known: Sequence[str], known_roles: Sequence[str]) -> Any:
    """Return a fault in the simulator's form, in which a role is resolved to a node when the fault is injected.

    Each role is replaced by a placeholder: the name of a node that the fault does not otherwise mention.
    """
    names = named(fault)
    if not (roles := [name for name in names if name in known_roles and name not in known]):
        return with_end_wrapped(fault)
    free = list(islice((node for node in known if node not in names), len(roles)))
    kind, fields = fault_parts(fault)
    if "groups" in fields and (len(roles) > 1 or not free):
        groups = fields["groups"]
        form = ", ".join(f"{name}{_IN_GROUP}{at}" for at, group in enumerate(groups) for name in group if name in roles)
        nodes = [[name for name in group if name not in roles] for group in groups]
        return _aimed(form, known[0], with_end_wrapped({kind: {**fields, "groups": nodes}}))
    if len(free) < len(roles):
        raise ParameterError("fault", fault, "a fault that leaves at least one node unnamed for each of its roles")
    stand_ins, aims = iter(free), list[tuple[str, str]]()

    def replace(name: Any) -> Any:
        if name in roles:
            aims.append((name, next(stand_ins)))
            return aims[-1][1]
        return name

    aimed = with_end_wrapped(renamed(fault, replace))
    for role, stand_in in reversed(aims):
        aimed = _aimed(role, stand_in, aimed)
    return aimed


def _aimed(role: str, stand_in: str, fault: Any) -> dict[str, Any]:
    return {"whoever": {"role": role, "stand_in": stand_in, "fault": fault}}


def from_core(fault: Any) -> Any:
    """Return a fault of the simulator in the form that users write, with roles by name."""
    if isinstance(fault, str) or "whoever" not in fault:
        return with_end_unwrapped(fault)
    role, stand_in, inner = fault["whoever"]["role"], fault["whoever"]["stand_in"], from_core(fault["whoever"]["fault"])
    kind, fields = fault_parts(inner)
    if _IN_GROUP in role and "groups" in fields:
        groups = [list(group) for group in fields["groups"]]
        for name, _, index in (pair.partition(_IN_GROUP) for pair in reversed(role.split(", "))):
            groups[int(index)].insert(0, name)
        return {kind: {**fields, "groups": groups}}
    return renamed(inner, lambda name: role if name == stand_in else name)


def brief(fault: Any) -> Any:
    """Return a fault without the fields that have their default values."""
    if isinstance(fault, str):
        return fault
    return {kind: _brief(fields) if isinstance(fields, Mapping) else fields for kind, fields in fault.items()}


def _brief(fields: Mapping[str, Any]) -> dict[str, Any]:
    found = {name: _brief(it) if name == "weather" else it for name, it in fields.items()}
    return {name: it for name, it in found.items() if name not in DEFAULT_FIELDS or DEFAULT_FIELDS[name] != it}


def _entries(faults: Iterable[Any]) -> Iterator[tuple[float, Any]]:
    allowed = "pairs of a time and a fault, such as (1.5, {'crash': {'node': 'n0'}})"
    if isinstance(faults, str | Mapping) or not isinstance(faults, Iterable):
        raise ParameterTypeError("faults", faults, allowed)
    for index, entry in enumerate(faults):
        if isinstance(entry, str) or not isinstance(entry, Sequence) or len(entry) != 2:
            raise ParameterTypeError(f"faults[{index}]", entry, allowed)
        at, fault = entry
        if not isinstance(fault, str | Mapping):
            raise ParameterTypeError(f"faults[{index}]", fault, "a fault as data, such as {'crash': {'node': 'n0'}}")
        yield units.seconds(nanoseconds(at, f"faults[{index}]")), in_nanoseconds(fault, f"faults[{index}]")


def _after_repair(given: Any) -> list[int]:
    pair = given if isinstance(given, list | tuple) else (given, given)
    times = [nanoseconds(duration, "after_repair") for duration in pair]
    if len(times) != 2 or times[0] > times[1]:
        raise ParameterError("after_repair", given, "a duration, or a pair of which the first is not the longer one")
    return times


def _as_literals(arguments: Iterable[Any], options: Mapping[str, Any]) -> str:
    return ", ".join([*map(repr, arguments), *(f"{name}={value!r}" for name, value in options.items())])


def _json_lines(entries: Iterable[Any]) -> str:
    return "[\n" + ",\n".join(f"  {json.dumps(entry, ensure_ascii=False)}" for entry in entries) + "\n ]"


def _refuse_constant(name: str) -> None:
    raise ValueError(f"expected finite numbers, got {name}")


def _as_is(entries: Iterable[tuple[float, Any]]) -> Plan:
    """Return a plan of already validated entries, without sorting them."""
    plan = Plan()
    plan.extend(entries)
    return plan


def _from_core(faults: Iterable[tuple[int, Any]]) -> Plan:
    plan = _as_is(sorted(((units.seconds(at), from_core(fault)) for at, fault in faults), key=_TIME))
    plan._is_normal = True
    return plan


def _describe(fault: Any) -> tuple[str, str]:
    """Return the kind of a fault and its targets, as text."""
    kind = fault if isinstance(fault, str) else next(iter(fault))
    fields = {} if isinstance(fault, str) else fault[kind]
    if "groups" in fields:
        return kind, " | ".join(" ".join(map(str, group)) for group in fields["groups"])
    return kind.replace("_", " "), " ".join(named(fault)) or "all"
