"""The methods that start, inspect and stop a live cluster. ``distlab.extras.live`` implements them."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Self, cast

from ..errors import LiveError
from .interface import ClusterInterface

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["GoingLive"]


class GoingLive(ClusterInterface):
    """The part of :class:`Cluster` that runs its nodes as real processes."""

    def live(
        self,
        folder: str | os.PathLike[str] | None = None,
        *,
        hosts: Mapping[str, tuple[str, Sequence[str]]] | None = None,
    ) -> Self:
        """Start the same nodes as real processes, on TCP and synced files, and return them as a new cluster.

        This works for ``Raft``, ``Paxos``, ``Chain``, ``PrimaryBackup``, ``Dynamo``, ``Pbft`` and ``Cluster.of``, with
        up to 100 nodes, on Linux and macOS. It returns at time 0, when all nodes are connected. From then on time is
        real, and passes between calls too. Simulated costs are not applied: ``hardware``, ``network``, ``service``,
        and the times of ``disk``. Default timeouts that have grown with those options keep their lengths.

        This cluster is left unchanged. Its clients, faults and scheduled code are carried over. Classes of nodes or
        state machines that are defined in a script, a notebook or a function need the package ``cloudpickle``.
        The nodes import from this process's ``sys.path``, and share no globals with it.

        Parameters
        ----------
        folder : str or path, optional
            The folder for the nodes' files, which is locked and kept. A cluster that is created in the same way can
            open it again, and continues with its data, clients, added servers, node clocks and history; earlier
            operations have negative times. Options such as timeouts may change. By default a temporary folder is used
            and removed.

            Faults, workloads, the trace and the metrics start anew. Operations that were in flight become ``info``. The
            nodes' clocks include the time in between, and workloads write values that are 10**10 higher in each run.
            The protocol, the state machine, the nodes, the names of your classes and these options must stay:

            - ``Raft``: ``learners``, ``conf_effective``, ``sessions``, ``session_limit``
            - ``Paxos``: ``quorums``
            - ``Pbft``: ``quorum``, ``checkpoint``
            - ``Chain``, ``PrimaryBackup``: ``arbiter``, ``cfg``
            - ``Dynamo``: ``n``, ``partitions``, ``placement``, ``racks``, ``tokens``, ``versions``
        hosts : mapping, optional
            For each node, the IP address to listen on and the command that starts a Python with the same distlab
            there, as in ``{"n0": ("192.0.2.5", ["ssh", "a.example", "python3"])}``. By default nodes run on this
            machine and listen on 127.0.0.1. If one is on another machine, all need an entry. Wildcard addresses are
            refused. There is no daemon: a node is killed when the standard input of its command ends.

        Raises
        ------
        LiveError
            If this cluster has run, has requests, workloads or edited state, checks invariants or is in manual mode;
            if a class cannot be sent; if the folder is locked, lacks files, or was written by another cluster or with
            options that give its data another meaning; or if a node cannot start.

        Examples
        --------
        >>> import distlab as dl
        >>> with dl.Raft(3).live() as raft:
        ...     raft.run_until(raft.client("ann").put("x", 1))
        True
        """
        from ..extras.live.cluster import start

        return cast("Self", start(cast("Cluster", self), folder, hosts))

    def process(self, node: str) -> dict[str, Any]:
        """Return the ``pid``, the ``address`` as (host, port) and the ``folder`` of a node of a live cluster.

        ``pid`` is None while the node is down.

        Raises
        ------
        LiveError
            If the cluster is simulated.
        """
        self._known(node)
        raise LiveError("process() needs the cluster that live() returns: a simulated node has no process")

    def calibrate(self) -> dict[str, Any]:
        """Measure a live cluster for about 2 s, and return the options of a simulation of it.

        These are ``network``, ``disk`` and ``service``, and a ``hardware`` of these three parts, so that no default
        cost is added. Pass them on as in ``dl.Raft(3, **raft.calibrate())``. The state of the protocol is not changed.

        ``network`` is half of the round trips between all processes, under the current faults, and ``disk`` the syncs
        of a scratch file. Both have 200 quantiles, without the nodes that do not respond. ``service`` is the mean CPU
        time of the inputs so far. With several hosts, the network places the clients, and up to 1,024 further ones, on
        this machine. The model has these limits:

        - Simulated nodes share no cores and no disk. There is a ``RuntimeWarning`` if this machine is over 60 % busy.
        - Real nodes batch messages under load, so a service time from one load does not hold for another.
        - Round trips and the service time both include sending and receiving. On loopback this overstates the latency.
        - Delays are drawn independently, while real stalls come in bursts.
        - All nodes get the same disk, so one slow disk becomes an occasional slow sync on every node.
        - Message loss and bandwidth are not measured.

        Raises
        ------
        LiveError
            If the cluster is simulated or closed, or no node responds.
        """
        raise LiveError("calibrate() needs the cluster that live() returns, whose network and disks it measures")

    def close(self) -> None:
        """Kill the processes of a live cluster, as leaving a ``with`` block does. A simulation is not affected.

        The history, the workloads, the trace and the metrics can still be read. Closing twice is harmless.
        """

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _responder(self, nodes: list[str]) -> tuple[Self, str]:
        """Return a cluster and a running one of ``nodes``, for a read-only request that must not change the run."""
        copy = cast("Cluster", self).fork()
        node = next(filter(copy.up, nodes), nodes[0])
        return cast("Self", copy if copy.up(node) else copy.recover(node)), node
