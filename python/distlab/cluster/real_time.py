"""The behavior shared by clusters of real processes: time that goes on between calls, refusals, and closing."""

from __future__ import annotations

import os
import weakref
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import wraps
from typing import Any, ClassVar, NoReturn, Self

from .. import units
from .._core import World
from ..errors import ClusterBusy, LiveError
from ..units import Duration
from .base import Cluster
from .faults.machine_use import Uses
from .faults.plan import Plan
from .replay.journal import journaled

__all__ = ["RealTime", "finalize", "refuse_options", "refused", "unavailable"]

_NOT_DATA = "the state of a running process cannot be copied, saved or compared"
_NOT_MANUAL = "they run by themselves, and have no manual mode"
_NO_INVARIANTS = "invariants need the state of all nodes after every event"
_OWN_SPEED = "they work at their own speed. Delay their messages with degrade_link(delay=...), or use pause()"
_OWN_DISK = "they write to real files"
_OWN_MESSAGES = "their messages are delivered unchanged"


def unavailable(feature: str, reason: str) -> LiveError:
    """Return the error for a feature that only simulated nodes have."""
    return LiveError(f"{feature} is not available for real processes: {reason}")


def refused(method: Callable[..., Any], reason: str) -> Callable[..., NoReturn]:
    """Return a replacement for a method of ``Cluster`` that raises :class:`LiveError` with a reason."""

    @wraps(method)
    def refuse(*_arguments: Any, **_options: Any) -> NoReturn:
        raise unavailable(f"{method.__name__}()", reason)

    refuse.__doc__ = f"Raise :class:`LiveError`. This is not available for real processes: {reason}."
    return refuse


def refuse_options(options: Mapping[str, Any]) -> None:
    """Raise :class:`LiveError` if a cluster's options include one that needs simulated nodes."""
    reasons = {"disk": _OWN_DISK, "service": _OWN_SPEED, "check_invariants": _NO_INVARIANTS, "manual": _NOT_MANUAL}
    for name, reason in (reasons | {"hardware": _OWN_SPEED}).items():
        if (value := options.get(name)) is not None and value is not False:
            raise unavailable(f"the option {name}", reason)


def finalize(owner: object, action: Callable[[], object]) -> None:
    """Call ``action`` when ``owner`` is freed or the interpreter exits, but not in a child made by ``os.fork``."""
    pid = os.getpid()

    def finish() -> None:
        if os.getpid() == pid:
            with suppress(ClusterBusy):  # a daemon thread is still running the cluster at exit
                action()

    weakref.finalize(owner, finish)


class RealTime(Cluster):
    """A mixin for clusters whose nodes are real processes. It precedes a system's class among the base classes."""

    _is_real_time = True
    _has_real_clock: bool = True  # whether time goes on between calls
    _is_closed: bool = False
    _owner_pid: int  # a fork of this process lacks the threads that run the world, and may inherit their locks
    # The reason for refusing each kind of fault or hazard; "kind.field" refuses it only if that field is set.
    _refused_faults: ClassVar[Mapping[str, str]] = {
        "slow": _OWN_SPEED,
        "lie": _OWN_MESSAGES,
        **dict.fromkeys(("crash.torn", "crash.corrupt", "disk_lie", "disk_slow", "disk_full", "disk_error"), _OWN_DISK),
        **dict.fromkeys(
            ("clock_jump", "clock_drift", "clock_wander", "clock_freeze", "clock_thaw"),
            "their clocks cannot be changed",
        ),
    }

    # -- time -----------------------------------------------------------------------------------------

    def _is_too_late(self, time_ns: int) -> bool:
        # The caller cannot know how much real time passes before its call, so a time in the past means now.
        return not self._has_real_clock and super()._is_too_late(time_ns)

    def run(self, until: Duration | None = None, *, progress: bool = False) -> Self:
        """Run until a time, and return the cluster. On the real clock this waits, unless the time has passed.

        Raises
        ------
        LiveError
            If ``until`` is None, a node has failed, or the cluster is closed.
        """
        if until is None:
            raise unavailable("run() without until", "they never run out of events")
        return super().run(until, progress=progress)

    def step(self) -> bool:
        """Process the next event, and return False if there is none. On the real clock, raise :class:`LiveError`."""
        if self._has_real_clock:
            raise LiveError("step() is not available on the real clock, which does not stop between events")
        self._require_open()
        return super().step()

    def _run_with_callbacks(self, time_ns: int, run: Callable[[int], bool]) -> bool:
        self._require_open()
        return super()._run_with_callbacks(time_ns, run)

    def _plan(self, time_ns: int, action: Callable[[Any], object]) -> None:
        self._require_open()
        super()._plan(time_ns, action)

    # -- faults ---------------------------------------------------------------------------------------

    def apply_fault(self, fault: str | Mapping[str, Any]) -> Self:
        self._check_faults([fault])
        return super().apply_fault(fault)

    @journaled
    def _plan_faults(self, plan: Plan) -> None:
        self._check_faults(fault for _, fault in plan)
        now_ns = self._world.now
        self._world.schedule_all([(max(at_ns, now_ns), fault) for at_ns, fault in plan._for(self)])
        self._note_faults(plan)

    def _check_faults(self, faults: Iterable[Any]) -> None:
        """Refuse faults that would have no effect on a process. The simulator rejects malformed ones later."""
        self._require_open()
        for fault in faults:
            for kind, fields in fault.items() if isinstance(fault, Mapping) else [(str(fault), None)]:
                given = [f"{kind}.{name}" for name, it in fields.items() if it] if isinstance(fields, Mapping) else []
                for name in (kind, *given):
                    if name in self._refused_faults:
                        raise unavailable(f"the fault {name!r}", self._refused_faults[name])

    def _machine_use(self, node: str | None) -> Uses:
        return Uses()  # a process has all parts of a machine, and the faults that cannot act are refused

    def _register_lie(self, function: Callable[[str, Any], object]) -> NoReturn:
        raise unavailable("the fault 'lie'", _OWN_MESSAGES)

    # -- refusals -------------------------------------------------------------------------------------

    live = refused(Cluster.live, "this cluster is already running")
    fork = refused(Cluster.fork, _NOT_DATA)
    capacity = refused(Cluster.capacity, _NOT_DATA)
    save = refused(Cluster.save, _NOT_DATA)
    load_from = staticmethod(refused(Cluster.load_from, _NOT_DATA))
    snapshot = refused(Cluster.snapshot, _NOT_DATA)
    edit = refused(Cluster.edit, _NOT_DATA)
    again = refused(Cluster.again, "create a new cluster with the same seed")
    watch = refused(Cluster.watch, _NO_INVARIANTS)
    service = _check_service = refused(Cluster.service, _OWN_SPEED)
    deliver = refused(Cluster.deliver, _NOT_MANUAL)
    drop = refused(Cluster.drop, _NOT_MANUAL)
    duplicate = refused(Cluster.duplicate, _NOT_MANUAL)
    fire = refused(Cluster.fire, _NOT_MANUAL)
    arm = refused(Cluster.arm, _NOT_MANUAL)
    disarm = refused(Cluster.disarm, _NOT_MANUAL)
    settle = refused(Cluster.settle, _NOT_MANUAL)
    complete_write = refused(Cluster.complete_write, _OWN_DISK)

    @property
    def manual(self) -> bool:
        """Always False. Setting it to True raises :class:`LiveError`."""
        return False

    @manual.setter
    def manual(self, manual: bool) -> None:
        if units.flag(manual, "manual"):
            raise unavailable("manual mode", "they run by themselves")

    def __reduce_ex__(self, protocol: Any) -> NoReturn:
        raise unavailable("pickling or copying", _NOT_DATA)

    def _require_explorable(self) -> NoReturn:
        raise unavailable("model checking", _NOT_DATA)

    def _require_fault_runs(self) -> NoReturn:
        raise unavailable("swarm() or endure()", f"{_NOT_DATA}. Use nemesis() in a loop over seeds")

    # -- closing --------------------------------------------------------------------------------------

    def _new_world(self, settings: dict[str, Any]) -> World:
        world = super()._new_world(settings)
        self._owner_pid = os.getpid()
        finalize(self, world.close)
        return world

    def close(self) -> None:
        """Kill all processes. Leaving a ``with`` block, dropping the cluster and exiting Python do so too.

        The history, the trace and the metrics can still be read, but the cluster cannot run any further.
        """
        if os.getpid() == self._owner_pid:
            self._world.close()
        self._is_closed = True

    def _require_open(self) -> None:
        if self._is_closed:
            raise LiveError("the cluster is closed: it can be read, but not run or changed")
        if os.getpid() != self._owner_pid:
            raise LiveError("the cluster belongs to the process that created it: a fork must create its own")

    def _release(self) -> None:
        self.close()
