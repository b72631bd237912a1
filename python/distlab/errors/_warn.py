"""The one way to warn: at once, at the user's line, and with a text that starts with its kind.

Two kinds of block stand between :func:`warn` and ``warnings.warn``. :class:`OneCall` lets a call finish although a
filter turns its warning into an error, and :class:`KeptWarnings` keeps the warnings of a worker for its caller.
"""

from __future__ import annotations

import re
import sys
import warnings
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from functools import wraps
from types import FrameType, FunctionType
from typing import Any, NamedTuple, ParamSpec, Self, TypeVar
from weakref import WeakKeyDictionary

from .base import DistlabError

_P = ParamSpec("_P")
_R = TypeVar("_R")

QUIET = ContextVar("quiet", default=False)
"""Whether the warnings of distlab's own categories are suppressed."""

_OWN_PACKAGES = ("distlab", "contextlib", "dataclasses", "functools", "reprlib")
"""This package, and the standard modules through which it calls itself."""

_BLOCK: ContextVar[_Block | None] = ContextVar("innermost_block", default=None)
_open_calls: set[OneCall] = set()  # of all threads and contexts
_warned_of_code: WeakKeyDictionary[Any, set[str]] = WeakKeyDictionary()


class Place(NamedTuple):
    """A line of the user's code, with the name of its module, which filters match."""

    file: str
    line: int
    module: str

    @classmethod
    def within(cls, function: FunctionType, line: int) -> Place:
        """Return the place of a line of a function."""
        return cls(function.__code__.co_filename, line, function.__module__)


class Notice(NamedTuple):
    """A warning that is yet to meet the filters. Without a place, it is about the line that has called this package."""

    category: type[Warning]
    kind: str
    text: str
    place: Place | None = None
    may_raise: bool = True

    @property
    def message(self) -> str:
        """The whole text, which filters match."""
        return f"{self.kind}: {self.text}"


class WarningScope:
    """An object for which each warning is issued only once. Its copies inherit the subjects so far."""

    _warned: frozenset[str] = frozenset()


def warn(
    category: type[Warning],
    kind: str,
    *reasons: str | None,
    once: tuple[Any, str] | None = None,
    at: Place | None = None,
    may_raise: bool = True,
) -> None:
    """Issue a warning for each reason that is not empty.

    Parameters
    ----------
    kind : str
        A few plain words that begin the text, so that a filter can select it. No kind may begin with another.
    once : (object, str), optional
        The scope in which the warning is not repeated, and its subject: see :func:`is_new`.
    at : Place, optional
        The line to show, in place of that of the first caller outside this package.
    may_raise : bool
        If False, the filter "error" only shows the warning.
    """
    if not any(reasons) or _is_suppressed(category) or (once and not is_new(*once)):
        return
    issue(*(Notice(category, kind, reason, at, may_raise) for reason in reasons if reason))


def issue(*notices: Notice) -> None:
    """Issue warnings, such as those that a worker has kept."""
    with OneCall() as call:
        for notice in notices:
            if not _is_suppressed(notice.category):
                call.receive(notice)


def _is_suppressed(category: type[Warning]) -> bool:
    return QUIET.get() and issubclass(category, DistlabError)


def is_new(scope: Any, subject: str) -> bool:
    """Record the subject of a warning in a scope, and return whether it was not there before.

    A scope is a :class:`WarningScope`, or a user's class or function.
    """
    if not isinstance(scope, WarningScope):  # users' code gets no attribute
        was_known = subject in _warned_of_code.setdefault(scope, set())
        _warned_of_code[scope].add(subject)
    elif not (was_known := subject in scope._warned):
        scope._warned = frozenset((*scope._warned, subject))
    return not was_known


def users_place() -> Place:
    """Return the line that has called this package."""
    *_, frame = _frames_to_user()
    return Place(frame.f_code.co_filename, frame.f_lineno, frame.f_globals.get("__name__", "<string>"))


def _frames_to_user() -> Iterator[FrameType]:
    """Yield the frame that iterates and its callers, up to and including the first one outside this package."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        yield frame
        is_own = str(frame.f_globals.get("__name__")).partition(".")[0] in _OWN_PACKAGES
        frame = frame.f_back if is_own else None


def _pass_on(notice: Notice, block: _Block | None) -> None:
    """Give a warning to a block if that takes it, and otherwise to the filters."""
    if block is not None and block.is_open and not block.has_filter_for(notice):
        block.receive(notice)
        return
    try:
        if notice.place is None:
            warnings.warn(notice.message, notice.category, stacklevel=len(list(_frames_to_user())))
        else:
            file, line, module = notice.place
            names = getattr(sys.modules.get(module), "__dict__", {})
            registry = names.setdefault("__warningregistry__", {})  # of the warnings that a filter shows only once
            warnings.warn_explicit(notice.message, notice.category, file, line, module, registry)
    except notice.category as error:
        if notice.may_raise:
            raise
        file, line, _ = notice.place or users_place()
        warnings.showwarning(error, notice.category, file, line)


class _Block:
    """A ``with`` block that receives the warnings of this package, except those that the code in it filters itself."""

    def __enter__(self) -> Self:
        self.outer, self._filters = _BLOCK.get(), list(warnings.filters)
        self.is_open = True  # a task of asyncio keeps a copy of the context after the block has ended
        self._token = _BLOCK.set(self)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        self.is_open = False
        _BLOCK.reset(self._token)

    def has_filter_for(self, notice: Notice) -> bool:
        """Return whether a filter that was added within the block matches a warning."""
        earlier, place = set(map(id, self._filters)), notice.place or users_place()
        added = [entry for entry in warnings.filters if id(entry) not in earlier]
        return any(
            issubclass(notice.category, category)
            and (message is None or message.match(notice.message))
            and (module is None or re.match(module, place.module))
            and line in (0, place.line)
            for _, message, category, module, line in added
        )

    def receive(self, notice: Notice) -> None:
        """Handle a warning that was issued in the block."""
        raise NotImplementedError


class OneCall(_Block):
    """A call that gives each reason only once, and that no warning interrupts.

    If a filter turns warnings into errors, the end of the outermost call raises the first, with notes of the others.
    So no cluster is left half changed, and no handler or check of the user seems to have failed.

    With ``ignores_figures``, texts that differ only in their numbers are one reason, as those of a swarm's runs are.
    """

    def __init__(self, *, ignores_figures: bool = False) -> None:
        self._ignores_figures = ignores_figures
        self._reasons: set[tuple[str, Place]] = set()
        self.errors: list[Warning] = []

    def __enter__(self) -> Self:
        _open_calls.add(self)
        return super().__enter__()

    def receive(self, notice: Notice) -> None:
        """Issue a warning, unless the call has given its reason before."""
        text = re.sub(r"\b\d[\d.,]*\b", "", notice.message) if self._ignores_figures else notice.message
        if (reason := (text, notice.place or users_place())) not in self._reasons:
            self._reasons.add(reason)
            try:
                _pass_on(notice, self.outer)
            except notice.category as error:
                self.errors.append(error)

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        _open_calls.remove(self)
        super().__exit__(kind, error, traceback)
        if self.errors:
            self.raise_errors(error)

    def raise_errors(self, failure: BaseException | None = None) -> None:
        """Raise the first error so far, unless the call has a failure of its own. Either gets notes of the others."""
        first, *others = self.errors if failure is None else (failure, *self.errors)
        self.errors = []
        for other in others:
            first.add_note(f"{type(other).__name__}: {other}")
        if failure is None:
            raise first


def one_call(function: Callable[_P, _R]) -> Callable[_P, _R]:
    """Decorate a function so that it runs in a :class:`OneCall`."""

    @wraps(function)
    def call(*arguments: _P.args, **options: _P.kwargs) -> _R:
        with OneCall():
            return function(*arguments, **options)

    return call


def is_in_call() -> bool:
    """Return whether a :class:`OneCall` is in progress, as it is whenever a cluster calls the user's code."""
    return bool(_open_calls)


def stop_if_warned() -> None:
    """Raise now what the end of the enclosing calls would raise. A long wait or search calls this where it can stop."""
    block = _BLOCK.get()
    while isinstance(block, OneCall):
        if block.errors:
            block.raise_errors()
        block = block.outer


class KeptWarnings(_Block):
    """Keeps the warnings of a worker in ``notices``, so that they meet the filters of its caller, and not its own.

    Unlike ``warnings.catch_warnings``, it allows runs on several threads.
    """

    def __init__(self) -> None:
        self.notices: list[Notice] = []
        self._frame = id(sys._getframe(1))  # the frame itself would form a cycle with its variables

    def receive(self, notice: Notice) -> None:
        """Keep a warning. If no code of the user has led to it in the worker, it is about the caller's line."""
        is_from_user = self._frame not in map(id, list(_frames_to_user()))
        place = notice.place or (users_place() if is_from_user else None)
        if place is not None and place.module == "__mp_main__":  # the main script, in a process that was spawned
            place = place._replace(module="__main__")
        self.notices.append(notice._replace(place=place))
