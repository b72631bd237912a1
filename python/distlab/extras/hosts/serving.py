"""Serves the requests of workloads and of ``call`` with a client object or command, and decides their outcomes."""

from __future__ import annotations

import inspect
import reprlib
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from ..._core import Context
from ...errors import CallFailed, LiveError, ParameterError, SerializationError
from .clock import after
from .commands.command_client import CommandClient, setup_of
from .commands.command_client_protocol import check_result
from .commands.running import Command
from .launching import launch
from .scheduler.current import current_incarnation
from .scheduler.threads import HostThread
from .scheduler.waits import Stack, Wait, Worker, stack_of_error, stack_of_request

if TYPE_CHECKING:
    from .scheduler.incarnation import Incarnation

__all__ = ["ManagedClient", "Server", "class_of", "lacks_method", "split_request"]

FREE_REQUESTS = 100
"""Number of requests in a row that a client may serve at one instant, each as soon as the previous one has ended."""

REQUEST_NS = 1_000_000
"""The time that each further one takes. Otherwise a closed loop with a client that never waits would stop time."""

MAX_TIMEOUTS = 3
"""The number of different stacks of timed-out requests that a client keeps."""


def split_request(request: Any) -> tuple[str, tuple[Any, ...]] | None:
    """Return the method and the arguments of a request such as ``("read", key)``, or None if it has another form."""
    parts = (request,) if isinstance(request, str) else request
    if isinstance(parts, tuple | list) and parts and isinstance(parts[0], str):
        return parts[0], tuple(parts[1:])
    return None


def class_of(client: Any) -> type | None:
    """Return the class of the objects that ``client`` creates, if that is known without calling it."""
    while isinstance(client, partial):
        client = client.func
    return client if isinstance(client, type) else None


def lacks_method(kind: type, method: str) -> ParameterError:
    """Return the error for a request that a client's class cannot serve."""
    problem = f"{kind.__name__} has no method {method!r}, which the requests ({method!r}, ...) call"
    return ParameterError("client", kind, f"a class with a method {method!r}", problem)


class ManagedClient(partial[Any]):
    """A class that stands in for a command: its keywords get the setup of its host, and its results are validated."""

    def __call__(self, /, *arguments: Any, **keywords: Any) -> Any:
        setup = setup_of(current_incarnation().host)
        return self.func(**{name: setup[name] for name in self.keywords})


class Server:
    """The requests of one incarnation, and its client object or process, which the first of them creates."""

    def __init__(self, incarnation: Incarnation, create: Callable[[], Any] | Command, timeout: float) -> None:
        self.incarnation, self.timeout, self._create = incarnation, timeout, create
        self._client: list[Any] = []  # empty until it is created
        self._waiting: list[Request] = []  # the requests that arrived while it was being created
        self._responded_ns, self._in_a_row = -1, 0
        self.checks_results = isinstance(create, ManagedClient)
        self.last_error = ""  # the reason why the latest unsuccessful request ended
        self.timeouts: dict[Stack, Wait] = {}  # the places at which requests have timed out, the most recent last

    def serve(self, op: int, call: Any) -> None:
        """Start serving a request."""
        request = Request(self, op, call)
        if isinstance(self._create, Command) and (not self._client or self._client[0].has_ended):
            self._client = [CommandClient(self.incarnation, self._create)]
        if self._client or isinstance(self._create, Command):
            request.start(self._client[0])
            return
        self._waiting.append(request)
        if len(self._waiting) == 1:
            create = self._create if _is_blocking(class_of(self._create)) else partial(_create_on_loop, self._create)
            launch(self.incarnation, create, (), self._created)

    def _created(self, client: Any, error: BaseException | None) -> None:
        """Start the waiting requests, or end them with the error. The next request then tries again."""
        waiting, self._waiting = self._waiting, []
        if error is None:
            self._client.append(client)
        for request in waiting:
            if error is None:
                request.start(client)
            else:
                request.end(None, error)

    def record_timeout(self, stack: Stack) -> None:
        """Keep the stack of a request that times out now, since its task or thread may be gone before a report."""
        if stack:
            number = earlier.number + 1 if (earlier := self.timeouts.pop(stack, None)) else 1
            now_ns = self.incarnation.kernel.true_time(self.incarnation.now_ns)
            self.timeouts[stack] = Wait("request", "", stack, now_ns, number=number)
            if len(self.timeouts) > MAX_TIMEOUTS:
                del self.timeouts[next(iter(self.timeouts))]

    def delay_ns(self, began_ns: int) -> int:
        """Return the time to add to a request that began at ``began_ns`` and ends now."""
        now_ns = self.incarnation.now_ns
        self._in_a_row = self._in_a_row + 1 if self._responded_ns == began_ns == now_ns else 0
        delay_ns = REQUEST_NS if self._in_a_row > FREE_REQUESTS else 0
        self._responded_ns = now_ns + delay_ns
        return delay_ns


async def _create_on_loop(create: Callable[[], Any]) -> Any:
    """Create the client where a loop is running, as sessions and connection pools of asyncio require."""
    client = create()
    return await client if inspect.iscoroutine(client) else client


def _is_blocking(kind: type | None) -> bool:
    """Return whether a client's class has only plain methods, so that its constructor may block too."""
    if kind is None:
        return False
    members = (getattr(it, "__func__", it) for base in kind.__mro__ for it in vars(base).values())
    return not any(map(inspect.iscoroutinefunction, members))


class Request:
    """A request in flight. It gets one response: when its method ends, or at the timeout."""

    def __init__(self, server: Server, op: int, call: Any) -> None:
        self._server, self._incarnation, self._op, self._call = server, server.incarnation, op, call
        self._began_ns = self._incarnation.now_ns
        self._alarm = self._incarnation.at(after(self._began_ns, server.timeout), self._time_out)
        self._cancel: Callable[[], object] | None = None
        self._workers: list[Worker] = []
        self._has_responded = False

    def start(self, client: Any) -> None:
        """Call the client's method, or send the request to its process."""
        if self._has_responded:
            return
        name, arguments = split_request(self._call) or ("", ())
        if isinstance(client, CommandClient):
            self._cancel = client.send((name, arguments), self.end)
        elif callable(method := getattr(client, name, None)):
            self._workers = launch(self._incarnation, method, arguments, self.end)
        else:
            self._incarnation.fail(lacks_method(type(client), name))

    def end(self, result: Any, error: BaseException | None) -> None:
        """Respond with the outcome of the method, and report an exception that is not an expected failure."""
        if isinstance(error, CallFailed | OSError):  # the others are reported
            self._server.last_error = str(error) or type(error).__name__
        if isinstance(error, TimeoutError) and not self._has_responded:
            self._server.record_timeout(stack_of_error(error))
        if error is None:
            self._succeed(result)
        elif isinstance(error, CallFailed) and error.status not in ("fail", "info"):
            self._incarnation.fail(ParameterError("CallFailed.status", error.status, "'fail' or 'info'"))
        elif isinstance(error, CallFailed):
            self._respond(None, error.status)
        elif isinstance(error, KeyboardInterrupt):
            self._incarnation.fail(error)
        else:
            is_cancelled = self._has_responded and not isinstance(error, Exception)
            if not is_cancelled and not isinstance(error, OSError):
                self._incarnation.report(error)
            self._respond(None, "info")

    def _succeed(self, result: Any) -> None:
        try:
            if self._server.checks_results and (call := split_request(self._call)):
                check_result(call, result)
        except ValueError as problem:
            self._incarnation.fail(LiveError(f"the client returned {reprlib.repr(result)}, but {problem}"))
        else:
            self._respond(result, "ok")

    def _time_out(self) -> None:
        """Respond at once, and cancel the method. One that runs in a thread cannot be cancelled, and goes on."""
        self._server.last_error = f"no response within the timeout of {self._server.timeout:g} s"
        self._respond(None, "info")
        if self._cancel is not None:
            self._cancel()
        for worker in self._workers[-1:]:
            self._server.record_timeout(stack_of_request(worker))
            if not isinstance(worker, HostThread):
                worker.cancel()

    def _respond(self, result: Any, outcome: Any) -> None:
        if self._has_responded:
            return
        incarnation, self._has_responded, self._alarm.action = self._incarnation, True, None
        reply = partial(self._reply, result, outcome)
        if delay_ns := self._server.delay_ns(self._began_ns):
            incarnation.at(incarnation.now_ns + delay_ns, lambda: incarnation.emit(reply))
        else:
            incarnation.emit(reply)

    def _reply(self, result: Any, outcome: Any, cx: Context) -> None:
        try:
            cx.reply(self._op, result, outcome=outcome, at_once=True)  # it waits only for its own syncs
        except SerializationError as error:
            error.add_note(f"the history needs plain data, and this is the client's result for {self._call!r}")
            raise
