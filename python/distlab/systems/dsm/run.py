"""The run of a program on all machines: its results, costs and data races."""

from __future__ import annotations

import json
import math
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ...cluster import Op
from ...memory.traces import MemoryTrace
from . import races as logs
from .arrays import Array
from .races import Race

if TYPE_CHECKING:
    from .cluster import Dsm

__all__ = ["Run"]


class Run(Op):
    """A program that runs on all machines; returned by :meth:`distlab.Dsm.start`.

    Attributes
    ----------
    status : str
        ``"pending"``, ``"ok"``, or ``"fail"``, in which case :attr:`reason` gives the cause.
    time : float
        Seconds from the start until the last machine ended; nan while it runs.
    messages : int
        The number of messages sent during the run, without retransmissions.
    payload : int
        The bytes of page data in those messages.
    diffs : int
        The number of diffs made during the run.
    results : list
        The return value of the program on each machine.
    arrays : dict of str to Array
        The arrays that a built-in program has allocated, such as ``run.arrays["numbers"]``, or that were passed to a
        function.

    Examples
    --------
    >>> import distlab as dl
    >>> dsm = dl.Dsm(4, costs=dl.dsm.TREADMARKS)
    >>> run = dsm.start("sum", count=1_000)
    >>> dsm.run_until(run), run.results, run.messages
    (True, [500500, 500500, 500500, 500500], 30)
    """

    _cluster: Dsm

    def __init__(self, cluster: Dsm, index: int) -> None:
        self._index = index
        super().__init__(cluster, cluster._runs[index]["ops"][0])

    @property
    def _kept(self) -> dict[str, Any]:
        return self._cluster._runs[self._index]

    @property
    def _rows(self) -> list[Any]:
        return [self._cluster._world.op(number) for number in self._kept["ops"]]

    @property
    def _open(self) -> list[int]:
        """The pending operations of the run, except those on machines that have crashed."""
        if self._kept["end"] is not None:
            return []
        return [row["id"] for row in self._rows if row["outcome"] is None and not self._is_lost(row["node"])]

    def _is_lost(self, name: str) -> bool:
        cluster = self._cluster
        return not cluster.up(name) or cluster.status(name)["lost"] == cluster.nodes.index(name)

    @property
    def status(self) -> str:
        rows = self._rows
        if self._kept["why"] or any(row["outcome"] == "fail" for row in rows):
            return "fail"
        if all(row["outcome"] == "ok" for row in rows):
            return "ok"
        return "fail" if not self._open or self._cluster._deadlock() else "pending"

    @property
    def reason(self) -> str | None:
        """The cause of a failure, such as a deadlock, an exception or a crashed machine."""
        if self._kept["why"]:
            return str(self._kept["why"])
        if refused := self._refused:
            return "; ".join(f"{name}: {it['detail'] or it['reason']}" for name, it in refused.items())
        if self._open:
            return self._cluster._deadlock()
        lost = [row["node"] for row in self._rows if row["outcome"] != "ok"]
        return f"{', '.join(lost)} crashed" if lost else None

    @property
    def _refused(self) -> dict[str, Any]:
        """The failure reply of each machine on which the program has failed."""
        failed = [row for row in self._rows if row["outcome"] == "fail" and row["reply"] is not None]
        return {row["node"]: row["reply"]["shared_memory"]["refused"] for row in failed}

    @property
    def _error(self) -> str | None:
        """The first exception that the program has raised, as text; None if there is none."""
        raised = [f"{name}: {it['detail']}" for name, it in self._refused.items() if it["reason"] == "raised"]
        return raised[0] if raised else None

    @property
    def arrays(self) -> dict[str, Array]:
        places = {name: self._cluster._arrays[it] for name, it in self._kept["arrays"].items()}
        return {
            name: Array(self._kept["arrays"][name], at, tuple(shape), kind)
            for name, (at, shape, kind) in places.items()
        }

    @property
    def results(self) -> list[Any]:
        return [_result(row["reply"]) for row in self._rows]

    @property
    def result(self) -> Any:
        """The return value of the program on the first machine."""
        return self.results[0]

    @property
    def time(self) -> float:
        rows = self._rows
        ended = [row["replied_ns"] for row in rows if row["replied_ns"] is not None]
        if self._open or not ended:
            return math.nan
        return units.seconds(max(ended) - min(row["called_ns"] for row in rows))

    def _count(self, name: str) -> int:
        kept = self._kept
        now = kept["end"] or self._cluster.counts()
        return int(now[name] - kept["begin"][name])

    @property
    def messages(self) -> int:
        return self._count("messages")

    @property
    def payload(self) -> int:
        return self._count("payload")

    @property
    def diffs(self) -> int:
        return self._count("diffs")

    def _logs(self) -> list[Any]:
        kept = self._kept
        ends = kept["lengths"] or [None] * len(self._cluster.nodes)
        spans = zip(self._cluster.nodes, kept["first"], ends, strict=True)
        return [self._cluster._log(name)[first:end] for name, first, end in spans]

    @property
    def races(self) -> list[Race]:
        """The data races: conflicting accesses by two machines that no lock or barrier orders.

        Examples
        --------
        >>> import distlab as dl
        >>> def careless(m):
        ...     yield m.write("x", 1 + (yield m.read("x")))
        >>> dsm = dl.Dsm(2, variables={"x": ("P", 0)})
        >>> run = dsm.start(careless)
        >>> dsm.run_until(run), run.races[0].name
        (True, 'x')
        """
        cluster = self._cluster
        earlier = [cluster._log(name)[:end] for name, end in zip(cluster.nodes, self._kept["first"], strict=True)]
        before = [int(np.isin(it["kind"], [logs.RELEASE, logs.ARRIVE]).sum()) for it in earlier]
        barriers = [int((it["kind"] == logs.ARRIVE).sum()) for it in earlier]
        return logs.find_races(self._logs(), before, dict(sorted(cluster._named.items())), cluster.nodes, barriers)

    def accesses(self, machine: str) -> MemoryTrace:
        """Return all reads and writes of a machine as a trace, with an access for every 8 bytes.

        Examples
        --------
        >>> import distlab as dl
        >>> dsm = dl.Dsm(2)
        >>> run = dsm.start("sum", count=4_096)
        >>> dsm.run_until(run)
        >>> dl.memory.Mmu(frames=64).replay(run.accesses("m0")).page_faults
        5
        """
        return logs.trace_of(self._logs()[self._cluster.nodes.index(self._cluster._known(machine))])

    def __repr__(self) -> str:
        status = self.status
        more = f" after {units.number_text(self.time)} s, {self.messages:,} messages" if status == "ok" else ""
        return f"<Run of {self._kept['name']} on {len(self._kept['ops'])} machines: {status}{more}>"


def _result(reply: Any) -> Any:
    ended = None if reply is None else reply["shared_memory"]
    value = ended.get("ended") if isinstance(ended, dict) else None
    return json.loads(value) if isinstance(value, str) else value
