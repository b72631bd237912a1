"""Manually controlled client sessions, for experiments with retries and exactly-once execution."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Self

from ... import units
from ..._keys import PickledByKey
from ...cluster import Op
from ...errors import ParameterError
from ...units import Duration
from .._clients import awaited
from ..store import operation

if TYPE_CHECKING:
    from .cluster import Raft

__all__ = ["Session", "retried"]

SERIAL_BITS = 32
"""The width of the serial number in a command's ``seq``. The bits above it identify the session."""

MARK = "#"
"""Separates a client's name from the number of its session, in the name of the session's node."""


class Session(PickledByKey):
    """A client session (Ongaro's thesis, section 6.3): it sends one command at a time, each with a serial number.

    It runs on its own node. Like any client, it finds the leader and retries until it gets a response. In manual mode
    its methods do not wait for responses, because you deliver the messages yourself.

    Attributes
    ----------
    name : str
        The name of its node: ``"ann#1"`` is the first session of the client ``ann``.
    last : Op or None
        The last command that was called.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1, machine="counter")
    >>> session = raft.client("ann").session()
    >>> session.call(("add", 5)).result, session.serial
    (5, 1)
    >>> session.retry().result  # the cached result; the command is not executed again
    5
    >>> raft.run_until(op := raft.client("bob").read()), op.result
    (True, 5)
    """

    def __init__(self, cluster: Raft, name: str) -> None:
        self._cluster = cluster
        self._command: Any = None
        self.name = name
        self.last: Op | None = None

    @property
    def serial(self) -> int:
        """The serial number of the last command; 0 before the first, and while the session is being registered."""
        lanes = self._client()["lanes"]
        return 0 if not lanes or lanes[0]["seq"] >> 63 else int(lanes[0]["seq"]) % 2**SERIAL_BITS

    @property
    def expired(self) -> bool:
        """Whether the last response reported that the session has expired (see ``Raft(session_limit=...)``).

        Then it is unknown whether the last command was executed. The next call opens a new session.
        """
        reply = None if self.last is None else self.last.reply
        return reply == {"raft": {"executed": {"answer": {"refused": "session_expired"}}}}

    def register(self) -> Self:
        """Begin a new session, in which the next command has the serial number 1.

        With ``Raft(session_limit=...)``, the next command first registers the session in the log. Otherwise a session
        needs no registration.

        Raises
        ------
        ParameterError
            If a command is pending.
        """
        client = self._idle_client("register")
        for lane in client["lanes"]:
            lane["registered"] = False
            lane["seq"] = (lane["seq"] >> SERIAL_BITS) + 1 << SERIAL_BITS
        self._edit(client)
        return self

    def call(
        self, command: Any, serial: int | None = None, *, server: str | None = None, timeout: Duration = "60s"
    ) -> Op:
        """Execute a command, and wait for the response.

        Parameters
        ----------
        command : dict or tuple
            The operation, as for :meth:`Client.execute`.
        serial : int, optional
            Its serial number; by default the next one. With the number of the last command it counts as a retry of that
            one, even if ``command`` differs. With an earlier number it fails, since servers cache only the last result.
        server : str, optional
            The server to try first; by default the one that responded last.
        timeout : duration
            How long to wait, in simulated time. After that the command is still pending.

        Returns
        -------
        Op
            The operation. Its status is "fail", with ``result`` None, if the serial number is older than the last one;
            for "info" see :attr:`expired`.

        Raises
        ------
        ParameterError
            If the previous command is still pending (use :meth:`retry` to send it again), or if the session must first
            be registered and the serial number is not 1.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1, machine="counter", session_limit=1)
        >>> ann, bob = (raft.client(name).session() for name in ("ann", "bob"))
        >>> [session.call(("add", 1)).status for session in (ann, bob, ann)], ann.expired
        (['ok', 'ok', 'info'], True)
        """
        op = operation(command)
        client = self._idle_client("command")
        if serial is not None or server is not None:
            self._set_server(client, server)
            if serial is not None:
                self._set_serial(client, units.count(serial, "serial"))
            self._edit(client)
        with units.called("command", "call.raft.execute.op"):
            self.last = self._cluster.call(self.name, {"raft": {"execute": {"op": op}}})
        self._command = op
        return awaited(self.last, timeout)

    def retry(self, server: str | None = None, *, timeout: Duration = "60s") -> Op:
        """Send the last command again with the same serial number, and wait for the response.

        Servers that still have the session return the cached result without executing the command again. The history
        contains the command only once, ending with its first response.

        Parameters
        ----------
        server : str, optional
            The server to send it to; by default the one that responded last. If the command is still pending, the
            message arrives immediately.
        timeout : duration
            As for :meth:`call`.

        Returns
        -------
        Op
            A new operation with the response to this attempt; or the original one, if it was still pending.

        Raises
        ------
        ParameterError
            If no command was called yet.
        """
        if self.last is None:
            raise ParameterError("retry", None, "a session that has already sent a command with call()")
        client = self._client()
        lane = client["lanes"][0]
        if lane["asking"] is not None:
            target = self._cluster._target(server)
            self._cluster.inject(self.name, target, {"raft": lane["asking"]["msg"]})
            return awaited(self.last, timeout)
        self._set_server(client, server)
        lane["seq"] -= 1
        lane["registered"] = True  # a retry belongs to the old session, even if that has expired
        self._edit(client)
        again = self._cluster.call(self.name, {"raft": {"propose": {"op": self._command}}})
        return awaited(again, timeout)

    def _client(self) -> Any:
        """Return the volatile state of the session's node."""
        live, _ = self._cluster._world.state(self.name)
        if live is None:
            raise ParameterError("session", self.name, "a session whose node is up")
        return live["raft"]["client"]

    def _idle_client(self, parameter: str) -> Any:
        """Return the state of the session's node, or raise an error if a command is pending."""
        client = self._client()
        if any(lane["asking"] is not None for lane in client["lanes"]):
            allowed = "a session without a pending command; use retry() to send that command again"
            raise ParameterError(parameter, self.name, allowed)
        return client

    def _set_server(self, client: Any, server: str | None) -> None:
        if server is not None:
            client["leader"] = self._cluster._server(server)

    def _set_serial(self, client: Any, serial: int) -> None:
        """Edit ``client`` so that its next command has this serial number."""
        config, lanes = client["config"], client["lanes"]
        if config["register"] and not (lanes and lanes[0]["registered"]):
            if serial != 1:
                raise ParameterError(
                    "serial", serial, "1 for the first command of a session that is not registered yet"
                )
            return
        if not lanes:
            incarnation = self._cluster._world.state(self.name)[1]["raft"]["incarnation"]
            lanes.append({"seq": incarnation << SERIAL_BITS, "registered": False, "registrations": 0, "asking": None})
            client["idle"] = [0]
        lanes[0]["seq"] = (lanes[0]["seq"] >> SERIAL_BITS << SERIAL_BITS) + serial - 1

    def _edit(self, client: Any) -> None:
        self._cluster.edit(self.name, state={"raft": {"client": client}})

    def __repr__(self) -> str:
        return f"<Session {self.name} of {self._cluster!r}: serial {self.serial}>"


def retried(call: Any) -> bool:
    """Return whether a call to a session's node is a retry of a command that has already completed."""
    return "propose" in call["raft"]
