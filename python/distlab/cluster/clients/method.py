"""The method ``workload`` of clusters of users' nodes. Systems that take requests replace it."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping, Sequence
from numbers import Integral
from typing import TYPE_CHECKING, Any, ClassVar, Unpack, cast

from ... import units
from ...errors import ParameterError, UnknownNode
from ...errors.vacuous import quietly
from ...units import Duration
from ..interface import ClusterInterface
from ..placement import NodeRegions
from ..replay.journal import AT_LAST_CALL, RecordedCall
from ..replay.repeating import TRACE_LEVEL
from ..workload_options import (
    Clients,
    WorkloadOptions,
    calling_nodes,
    unused_value,
    with_half_reads,
    workload_method,
    workload_of,
)
from ..workloads.workload import Load, is_closed_loop
from .settings import CLIENT_OPTIONS, ClientSettings, client_names, names_nodes, refuse_client_options, set_up

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["OwnWorkloads"]


class OwnWorkloads(ClusterInterface):
    """Starts workloads on users' nodes."""

    _kept: ClassVar[tuple[str, ...]] = ("_client_settings",)
    _regions: NodeRegions

    @workload_method(writes_text=True)
    def workload(
        self,
        clients: Clients = None,
        *,
        servers: str | Sequence[str] | None = None,
        timeout: Duration | None = None,
        tries: int = 1,
        **options: Unpack[WorkloadOptions],
    ) -> Load:
        """Start a workload. On nodes written in Python, clients send its requests over the network to ``on_call``.

        Every system that takes requests has these parameters, except ``servers``, ``timeout`` and ``tries``. A system
        without clients raises a ``ParameterError``.

        Parameters
        ----------
        clients : int or list of str, optional
            How many client nodes (``c0, c1, ...``), or their names. By default there is one if your nodes have a
            leader, and otherwise one for each of the ``servers``. In a closed loop, each has one request in flight.
            A list of your own nodes instead calls those directly, without a network or a timeout.
        **options
            As for :class:`distlab.Workload`.
        servers : str or list of str, optional
            The nodes that clients call. By default they call the leader, which is the node whose role or name is
            ``"leader"`` or ``"primary"``, or else any node that defines ``on_call``. Each takes the nearest.
        timeout : duration, optional
            How long a client waits for a response, after which the outcome is ``"info"``. By default 1 s, or more if
            the stated delays and costs need that. ``math.inf`` means no limit.
        tries : int
            How often a client may send a request: again after a timeout, or after a follower has failed it. Each try
            has the same ``op``, by which your nodes must then detect duplicates.

        Notes
        -----
        Clients cost nothing, and are in neither ``nodes`` nor ``cx.nodes``. Any node may reply to an operation. A node
        gets each try at most once, even if the network duplicates it. :meth:`lie` spares responses. A client that
        ``places`` neither names nor covers with ``"*"`` is in the region of one of the servers.

        Clients divide equally near servers among them. Each keeps its server until a request times out there, or
        fails before any has succeeded or eight times in a row. Without ``servers``, it also leaves a node whose role is
        ``"follower"``, ``"backup"`` or ``"candidate"``. In an open loop, clients that cannot divide the servers evenly
        call them in turn.

        A live cluster and a part of a :class:`distlab.System` call their nodes directly. There a number selects the
        first nodes that define ``on_call``, and the default is all of them. Swarms and :func:`distlab.endure` do the
        same, unless the cluster has already run or its workload needs clients: it names them, has more closed loops
        than nodes, or states ``servers``, ``timeout`` or ``tries``.

        Examples
        --------
        >>> import distlab as dl
        >>> class Sink(dl.Node):
        ...     def on_call(self, cx, op, call):
        ...         cx.reply(op)
        >>> cluster = dl.Cluster.of([Sink(), Sink()], hardware="ideal", network=dl.Network(latency="10ms"))
        >>> load = cluster.workload(clients=3, limit=50)
        >>> cluster.run_for("10s")
        >>> load.counts(), load.latency.p50, cluster.clients
        ({'ok': 50, 'fail': 0, 'info': 0}, 0.02, ['c0', 'c1', 'c2'])
        """
        cluster, nodes = cast("Cluster", self), self._callable_nodes()
        if not nodes and self._traits.protocol:
            problem = f"{type(self).__name__} has no clients and takes no workload: its nodes run by themselves"
            raise ParameterError("clients", clients, "a system that takes requests", problem)
        if not nodes and (clients is None or isinstance(clients, Integral)):
            raise ParameterError("clients", clients, "nodes with on_call: this cluster has none, and takes no workload")
        first_value = unused_value(self._world.workload_columns())
        if not (nodes and self._uses_client_nodes) or names_nodes(cluster, clients):
            refuse_client_options({"servers": servers, "timeout": timeout, "tries": tries})
            names = calling_nodes(cluster, clients, nodes, options)
            return cluster.load(workload_of(cluster, names, options, first_value=first_value))
        settings = ClientSettings.of(cluster, servers, timeout, tries)
        names = client_names(cluster, clients, settings)
        workload = workload_of(cluster, names, options, first_value=first_value)
        workload._require_time(self._world.now)  # a workload that is refused adds no client
        set_up(cluster, names, settings, is_closed_loop=is_closed_loop(options))
        load = cluster.load(workload)
        self._client_settings = {**self._client_settings, load.number: tuple(settings)}
        return load

    @property
    def _uses_client_nodes(self) -> bool:
        """Whether these are users' nodes, to which a workload that names none of them adds clients."""
        traits = self._traits
        is_other_kind = traits.protocol or traits.adds_clients or self._is_joined
        return not (is_other_kind or self._part_name or self._is_real_time)

    def _start_fault_workload(self, start: float, until: float) -> None:
        if self.tolerance.load is None:
            return
        load = with_half_reads(cast("Cluster", self), self.tolerance.load)
        if self._uses_client_nodes and (nodes := self._direct_nodes(load)):
            load["clients"] = nodes
        with quietly():  # every run of a swarm would repeat the warning
            self.workload(**load, start=start, until=until)

    def _direct_nodes(self, options: Mapping[str, Any]) -> list[str]:
        """Return the nodes that a search calls in place of a workload's clients; none if the workload needs those.

        A search tests each node, whereas a client leaves one that hangs. Its messages would also dilute the choices.
        """
        clients, nodes = options.get("clients"), self._callable_nodes()
        if any(options.get(name, usual) != usual for name, usual in CLIENT_OPTIONS.items()):
            return []
        if clients is None or not isinstance(clients, Integral):
            return nodes if clients is None else []
        count = units.count(clients, "clients")
        return [] if count > len(nodes) and is_closed_loop({"rate": None, "trace": None, **options}) else nodes[:count]

    def _remove_default_clients(self) -> None:
        world, journal = self._world, self._journal
        if not world.client_count or world.now or world.op_count() or not (record := self._run_record()).is_complete:
            return
        if (calls := self._direct_calls(record.deeds[: -1 if journal.is_recording else None])) is None:
            return
        level = TRACE_LEVEL.set(self._trace_level)
        try:
            again = record._replace(deeds=tuple(calls), now_ns=AT_LAST_CALL).again(sys.maxsize)
        except UnknownNode:  # a fault names a client
            return
        finally:
            TRACE_LEVEL.reset(level)
        journal.calls[: len(calls)] = calls
        self._client_settings, self._regions = {}, again._regions
        self._use_world(again._world)

    def _direct_calls(self, recorded: Iterable[RecordedCall]) -> list[RecordedCall] | None:
        """Return the calls as they would be without client nodes, or None if a workload needs those."""
        calls: list[RecordedCall] = []
        starts = 0  # the number of events in which clients have started
        for call in recorded:
            before, after = call.events_before or 0, call.events_after or 0
            direct = call._replace(events_before=before - starts)
            options = {"clients": next(iter(call.arguments), None), **call.options}
            if call.name == "workload" and not names_nodes(cast("Cluster", self), options["clients"]):
                if not (nodes := self._direct_nodes(options)):
                    return None
                direct = direct._replace(arguments=(), options=options | {"clients": nodes})
                starts += after - before
            calls.append(direct._replace(events_after=after - starts))
        return calls
