"""The interface that Raft and Multi-Paxos share: servers that elect a leader, which replicates a log."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Self

from .. import units
from ..checkers._trace_gaps import Gap
from ..cluster import Op
from ..errors import ParameterError
from ._limits import narrow
from .quorums import tolerated_failures
from .store import StoreCluster, machine_spec, operation

__all__ = ["LeaderCluster"]


class LeaderCluster(StoreCluster):
    """The base class of clusters whose servers elect a leader for each term."""

    _roles = ("leader",)
    _server_config: dict[str, Any]

    @property
    def leader(self) -> str | None:
        """The leader, or None if no leader is up. If several servers are leaders, the one with the latest term."""
        leading = [(status["term"], name) for name, status in self._running() if status["role"] == "leader"]
        return max(leading)[1] if leading else None

    def _running(self) -> list[tuple[str, dict[str, Any]]]:
        return [(name, self._world.status(name)) for name in self._servers if self._world.is_up(name)]

    def _server_data(self) -> dict[str, Any]:
        return {self._protocol: {"server": {"config": self._server_config}}}

    def _fit_crashes(self, quorums: Mapping[str, Any] | None, servers: int) -> None:
        """Let fewer than a minority of the servers be down at once if the quorums need that, but at least one."""
        if quorums is not None and self.tolerance.most_down is None:
            most_down = max(tolerated_failures(quorums), 1)
            if most_down < (servers - 1) // 2:
                narrow(self, most_down=most_down)

    def status(self, node: str) -> dict[str, Any]:
        """Return a summary of a server or client: ``role, term, leader, commit, ...``."""
        facts, names = super().status(node), self._world.names
        return {
            key: names[it] if key in ("voted_for", "leader") and it is not None else it for key, it in facts.items()
        }

    def propose(self, node: str, command: Any) -> Op:
        """Propose a command to a server directly, without a client: a dict, or a tuple such as ``("put", "x", 5)``.

        A server that is not the leader responds with status ``"fail"`` and a leader hint in
        ``reply["raft"]["not_leader"]["hint"]``. The leader responds once the entry is applied, with its index and term
        in ``reply["raft"]["done"]``. For Paxos, the first key is ``"paxos"``.
        """
        with units.called("command", f"call.{self._protocol}.propose.op"):
            return self.call(self._server(node), {self._protocol: {"propose": {"op": operation(command)}}})

    @property
    def _spec(self) -> str | type | None:
        return machine_spec(self._server_config.get("machine"))

    def send_heartbeats(self, node: str) -> Self:
        """Make a leader send its heartbeats now."""
        if not self.up(self._server(node)) or self.status(node)["role"] != "leader":
            raise ParameterError("node", node, "a server that is the leader")
        return self.fire(self._server(node), {self._protocol: "heartbeat"})

    def timeline(self) -> dict[str, Any]:
        """Return all changes of roles as columns ``time`` (seconds), ``node``, ``role`` and ``term``, and ``names``."""
        from .. import plot

        changes: dict[str, Any] = plot.role_changes(self._recorded("the changes of roles").columns)
        return changes

    def plot_timeline(self, ax: Any = None, **options: Any) -> Any:
        """Plot the role of every server over time: :func:`distlab.plot.timeline`."""
        from .. import plot

        is_empty = not len(self._recorded("the changes of roles", accept=Gap.ANY))  # the plot then says so itself
        columns = self._recorded("the changes of roles", accept=Gap.ANY if is_empty else Gap.CLEARED).columns
        usual = {"faults": plot.fault_intervals(columns, self._now), "until": self._now, "seed": self.seed}
        return plot.timeline(plot.role_changes(columns), ax, **{**usual, **options})
