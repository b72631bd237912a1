"""The base class for custom services, and the execution of their methods and nested calls."""

from __future__ import annotations

import inspect
import json
import math
import re
import threading
from collections.abc import Callable, Generator, Mapping, Sequence
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

import numpy as np

from ... import units
from ..._core import nanoseconds
from ...errors import CallFailed, ParameterTypeError
from ...units import Duration
from .mutable import assigned_attributes

__all__ = ["Question", "Service", "attributes", "methods", "plain", "refuse_async", "state_of"]

_MAX_DEPTH = 100
_ALLOWED = "None, bool, int of 64 bits, finite float, str, or a list or a dict with string keys of these"


class Question:
    """A nested call to another service. :meth:`Service.call` returns it, and the method yields it."""

    def __init__(self, method: str, params: Sequence[Any], deadline: Duration | None, attempt: Duration | None) -> None:
        self.method = method
        self.params = [plain(it, f"params[{position}]") for position, it in enumerate(params)]
        self.deadline = None if deadline is None else nanoseconds(deadline, "deadline")
        self.attempt = None if attempt is None else nanoseconds(attempt, "timeout")

    def __repr__(self) -> str:
        return f"self.call({', '.join(map(repr, [self.method, *self.params]))})"


class _PendingCall(NamedTuple):
    """The nested call that a method is waiting for, and its position among the method's nested calls."""

    position: int
    question: Question


class Service:
    """The base class of services written in Python: clients call its methods, and its attributes are its state.

    Arguments and results are None, bool, int, float, str, and lists and dicts with string keys of these. Methods whose
    names begin with an underscore cannot be called. If a method raises an exception, its changes are undone, and the
    caller gets the message of the exception. JSON writes 2.0 as ``2``, so with that codec it arrives as an int. A
    caller can prevent that for the result with ``reply=float``.

    A generator method can call other services: ``reply = yield self.call("Bank.pay", 5)``. If such a nested call fails,
    :class:`distlab.CallFailed` is raised at the ``yield``. The method is re-executed from its start with each reply,
    and only the changes of its last execution are kept. Methods run concurrently but are isolated from each other: a
    method that uses mutable attributes before a nested call locks the service's state until it ends. Other such
    methods, and methods that would change its nested calls, wait for it. Like a node's handlers, a method must not use
    clocks, random numbers or globals, and must not be ``async def``.

    Notes
    -----
    An attribute counts as mutable if its value is, or if a method, or a function of yours that a method refers to,
    assigns an attribute of that name. If they use ``setattr`` or ``vars``, or the class has a property, all attributes
    count.

    If the server crashes in the middle of an exactly-once method, the method resumes after the restart. Its nested
    calls keep their call numbers, so they are not executed twice.

    Services may call each other in a cycle. To prevent deadlocks, a nested call waits for a lock only if all locks
    further up its chain belong to services that are listed earlier. Otherwise it runs at once, even without a cycle. If
    that changes the nested calls of the method that holds the lock, that method ends with ``"info"`` instead of issuing
    a different call. So list a service before those that it calls.

    Examples
    --------
    >>> import distlab as dl
    >>> class Counter(dl.Service):
    ...     total: int = 0
    ...     def add(self, n):
    ...         self.total += n
    ...         return self.total
    >>> rpc = dl.Rpc(Counter())
    >>> call = rpc.client("ann").call("Counter.add", 5)
    >>> rpc.run_until(call), call.result
    (True, 5)
    """

    _copies_lists = True  # each instance gets its own copy of mutable class attributes: see attributes()

    def call(
        self, method: str, *args: Any, deadline: Duration | None = None, timeout: Duration | None = None
    ) -> Question:
        """Call another service: ``reply = yield self.call("Bank.pay", 5)``.

        Parameters
        ----------
        method : str
            ``"Service.method"``.
        *args
            Its arguments.
        deadline : duration, optional
            The time limit for the whole call. It is capped by the remaining deadline of this method's own caller.
        timeout : duration, optional
            The timeout of each attempt.
        """
        return Question(method, args, deadline, timeout)

    def __apply__(self, command: Sequence[str]) -> list[str]:
        """Execute a method for the simulator, and return a tag for the outcome and its payload.

        The command holds the method's name, its arguments and its completed nested calls. The tag is ``"done"``,
        ``"raised"``, ``"refused"`` (no such method), ``"asks"`` (it waits for a nested call) or ``"stuck"`` (a nested
        call had an unknown outcome).
        """
        name, params, completed = command
        if not _is_method(type(self), name):
            return ["refused", f"rpc: can't find method {type(self).__name__}.{name}"]
        try:
            result = getattr(self, name)(*json.loads(params))
            if inspect.isgenerator(result):
                result, uses = _run_tracked(self, lambda: _replay(result, json.loads(completed)))
                if isinstance(result, _PendingCall):
                    position, it = result
                    return ["asks", json.dumps([position, it.method, it.params, it.deadline, it.attempt, uses])]
            if inspect.iscoroutine(result):  # from a private method, or hidden by a decorator
                result.close()
                raise ParameterTypeError(f"{name}()", result.__qualname__, "a result: `async def` is not supported")
            if isinstance(result, Question):
                raise ParameterTypeError(f"{name}()", result, f"the reply to it, by yield {result}")
            return ["done", json.dumps(plain(result, f"{name}()"))]
        except CallFailed as error:
            return ["raised" if error.status == "fail" else "stuck", str(error)]
        except Exception as error:
            return ["raised", _error_message(error)]

    def apply(self, command: Sequence[str]) -> list[str]:
        """Execute a method for the simulator."""
        return self.__apply__(command)


def methods(service: type) -> dict[str, Callable[..., Any]]:
    """Return the methods of a service that clients can call, by name."""
    return {name: getattr(service, name) for name in dir(service) if _is_method(service, name)}


def refuse_async(service: type, parameter: str) -> None:
    """Raise an error if a method that clients can call is a coroutine function or an asynchronous generator."""
    for name, method in methods(service).items():
        if any(is_async(it) for it in (method, inspect.unwrap(method)) for is_async in _ASYNC):
            allowed = "a plain method; to call another service, write `reply = yield self.call(...)` instead of `await`"
            problem = (
                f"{service.__name__}.{name} is defined with `async def`, which is not supported: expected {allowed}"
            )
            raise ParameterTypeError(parameter, method, allowed, problem)


_ASYNC = (inspect.iscoroutinefunction, inspect.isasyncgenfunction)


def _is_method(service: type, name: str) -> bool:
    """Return whether clients can call ``name``. A method that overrides one of ``Service`` counts too."""
    found = None if name.startswith("_") else getattr(service, name, None)
    return inspect.isfunction(found) and found is not getattr(Service, name, None)


_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")
"""Matches the memory address in a default repr, which differs between processes."""


def _error_message(error: Exception) -> str:
    """Return the error message that the caller receives for an exception."""
    name, text = type(error).__name__, _ADDRESS.sub("", str(error))
    return f"{name}: {text}" if text and isinstance(error, KeyError) else text or name


def attributes(service: Service) -> dict[str, Any]:
    """Return the attributes of a service, including mutable class attributes, which clusters would otherwise share."""
    kind = type(service)
    names = {name: None for it in reversed(kind.__mro__) for name in vars(it) if not name.startswith("__")}
    of_class = {name: inspect.getattr_static(kind, name) for name in names}
    return {name: it for name, it in of_class.items() if type(it).__hash__ is None} | vars(service)


def state_of(kind: type | None, changed: dict[str, Any]) -> dict[str, Any]:
    """Return the ``changed`` attributes of a service, and the class attributes that its methods may assign."""
    if kind is None:
        return changed
    assigned = assigned_attributes(kind)
    own = [it for it in reversed(kind.__mro__) if it not in (Service, object)]
    names = [name for it in own for name in vars(it) if not name.startswith("__")]
    of_class = {name: inspect.getattr_static(kind, name) for name in names if assigned is None or name in assigned}
    return {name: it for name, it in of_class.items() if isinstance(it, (*_IMMUTABLE, tuple, frozenset))} | changed


def _replay(method: Generator[Any, Any, Any], completed: list[Any]) -> Any:
    """Replay ``completed`` nested calls into a generator method. Return its result, or its next nested call."""
    try:
        question = next(method)
        for position, (called, params, status, answer) in enumerate([*completed, ("", None, "", "")]):
            if not isinstance(question, Question):
                raise ParameterTypeError("yield", question, "self.call(...)")
            if (question.method, question.params) != (called, params):
                method.close()
                return _PendingCall(position, question)
            failed = None if status == "ok" else CallFailed(called, status, answer)
            question = method.send(answer) if failed is None else method.throw(failed)
    except StopIteration as end:
        return end.value
    return None


class _ReadTracker(threading.local):
    """Records whether the method that runs in this thread has read a mutable attribute."""

    uses = False


_tracker = _ReadTracker()
_tracking_subclasses: WeakValueDictionary[int, Any] = WeakValueDictionary()  # by the address of the base class
_IMMUTABLE = (type(None), bool, int, float, str, bytes)
_ROUTINES = (FunctionType, MethodType, BuiltinFunctionType)  # inspect.isroutine differs between versions of Python


def _run_tracked(service: Service, run: Callable[[], Any]) -> tuple[Any, bool]:
    """Call ``run``. Return its result, and whether it read a mutable attribute of the service."""
    kind: Any = type(service)
    _tracker.uses = False
    if (subclass := _tracking_subclasses.get(id(kind))) is None:
        subclass = _tracking_subclasses[id(kind)] = _tracking_subclass(kind)
    service.__class__ = subclass
    try:
        return run(), _tracker.uses
    finally:
        service.__class__ = kind


def _tracking_subclass(kind: Any) -> Any:
    """Return a subclass of ``kind`` that records reads of mutable attributes."""
    changing = assigned_attributes(kind)

    def read(self: Service, name: str) -> Any:
        if name.startswith("__") and name != "__dict__":
            return kind.__getattribute__(self, name)
        try:
            value = kind.__getattribute__(self, name)
        except AttributeError:
            _tracker.uses = True  # a missing attribute may be added later
            raise
        if type(value) not in _ROUTINES and (changing is None or name in changing or type(value) not in _IMMUTABLE):
            _tracker.uses = True
        return value

    names = {"__getattribute__": read, "__module__": kind.__module__, "__qualname__": kind.__qualname__}
    return type(kind.__name__, (kind,), names)


def plain(value: Any, parameter: str, depth: int = 0) -> Any:
    """Return a value as plain JSON data, or raise an error that names the parameter."""
    if isinstance(value, str):
        return units.text(value, parameter)
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, np.generic | np.ndarray) and not isinstance(held := value.tolist(), np.generic):
        return plain(held, parameter, depth)
    if (isinstance(value, int) and -(2**63) <= value < 2**63) or (isinstance(value, float) and math.isfinite(value)):
        return value
    if depth < _MAX_DEPTH and isinstance(value, Mapping) and all(isinstance(key, str) for key in value):
        return {key: plain(it, f"{parameter}[{key!r}]", depth + 1) for key, it in value.items()}
    if depth < _MAX_DEPTH and isinstance(value, list | tuple):
        return [plain(it, f"{parameter}[{position}]", depth + 1) for position, it in enumerate(value)]
    raise ParameterTypeError(parameter, value, _ALLOWED)
