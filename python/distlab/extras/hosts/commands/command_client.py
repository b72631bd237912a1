"""A client that is a command: a process that reads requests from its standard input, and prints their responses."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from ....errors import CallFailed, LiveError, SerializationError
from .command_client_protocol import MAX_LINE_BYTES, Call, parse_response, request_line, setup_line
from .running import Command, RunningCommand

if TYPE_CHECKING:
    from ..host import Host
    from ..launching import Done
    from ..scheduler.incarnation import Incarnation

__all__ = ["CommandClient", "setup_of"]

_QUOTED_BYTES = 200
"""The length up to which an error quotes a line."""


def setup_of(host: Host) -> dict[str, Any]:
    """Return a client's ``name``, the servers as ``nodes``, and its own ``node``. Clients get the servers in turn."""
    hosts = host.site.hosts.values()
    nodes = [other.name for other in hosts if other.program is not None]
    clients = [other for other in hosts if other.program is None]
    node = nodes[clients.index(host) % len(nodes)] if nodes and host.program is None else host.name
    return {"name": host.name, "node": node, "nodes": nodes}


class CommandClient:
    """One process of a client command.

    It is killed if it prints no response during the whole timeout of a request. Otherwise a simple read loop that
    waits for a crashed server would never serve a request again, and the servers would be blamed for it.

    Attributes
    ----------
    has_ended : bool
        Whether the process was killed or has failed, so that further requests need a new one.
    responses : int
        The number of responses that it has printed.
    """

    def __init__(self, incarnation: Incarnation, command: Command) -> None:
        self._incarnation = incarnation
        self._title = f"the client {command!r} on host {incarnation.host.name!r}"
        self.has_ended, self.responses = False, 0
        self._numbers = itertools.count(1)
        self._unanswered: dict[int, Call] = {}  # also those that have timed out, whose responses may still come
        self._awaited: dict[int, Done] = {}
        self._partial_line = b""
        self._process = RunningCommand(incarnation, command, self._on_exit, self._on_stdout)
        self._process.write(setup_line(**setup_of(incarnation.host)))

    def send(self, call: Call, done: Done) -> Callable[[], object] | None:
        """Send a request. Returns the function to call at its timeout."""
        number = next(self._numbers)
        try:
            line = request_line(number, call)
        except SerializationError as error:
            self._fail(error)
            return None
        self._unanswered[number], self._awaited[number] = call, done
        self._process.write(line)
        return partial(self._time_out, number, self.responses)

    def _time_out(self, number: int, earlier_responses: int) -> None:
        if self.responses > earlier_responses or self.has_ended:
            self._awaited.pop(number, None)
            return
        reason = f"{self._title} printed no response within the timeout, and was killed"
        if self._partial_line:
            reason += f". Its output lacks a newline after {_quoted(self._partial_line)}"
        elif not self.responses:
            reason += ". It has not responded since its start: does it flush its standard output after each line?"
        if self.responses:
            self._log(reason)
        else:
            self._incarnation.report(LiveError(reason))
        self._kill()
        awaited, self._awaited = self._awaited, {}
        for other, done in awaited.items():
            done(None, CallFailed(self._unanswered[other][0], "info", reason))

    def _on_stdout(self, data: bytes) -> None:
        *lines, self._partial_line = (self._partial_line + data).split(b"\n")
        if len(self._partial_line) > MAX_LINE_BYTES:
            lines.append(self._partial_line)
        for line in lines:
            if not self.has_ended and (line.strip() or len(line) > MAX_LINE_BYTES):
                self._on_line(line)

    def _on_line(self, line: bytes) -> None:
        try:
            response = parse_response(line, self._unanswered)
        except ValueError as problem:
            self._fail(LiveError(f"{self._title} printed {_quoted(line)}, which is not a valid response: {problem}"))
            return
        self.responses += 1
        name, _ = self._unanswered.pop(response.id)
        if response.error:
            self._log(f"{name} ended with {response.outcome}: {response.error}")
        if (done := self._awaited.pop(response.id, None)) is not None:
            failure = None if response.outcome == "ok" else CallFailed(name, response.outcome, response.error or "")
            done(response.value, failure)

    def _on_exit(self, status: int) -> None:
        if not self.has_ended:
            error = self._process.failure(status)
            error.add_note("a client must keep reading requests, and respond to an error with the type fail or info")
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        self._kill()
        self._incarnation.fail(error)

    def _kill(self) -> None:
        self.has_ended = True
        self._process.kill()

    def _log(self, text: str) -> None:
        self._incarnation.host.output.write(self._incarnation, text.encode(errors="replace").decode() + "\n")


def _quoted(line: bytes) -> str:
    return repr(line[:_QUOTED_BYTES].decode(errors="replace")) + ("..." if len(line) > _QUOTED_BYTES else "")
