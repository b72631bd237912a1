"""Enumerates all public calls, with valid arguments for each that are captured from its doctest example."""

import contextlib
import doctest
import inspect
import io
import sys
import types
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache
from typing import Any

import distlab as dl

MODULES = {
    "": dl,
    "clocks": dl.clocks,
    "concurrency": dl.concurrency,
    "dsm": dl.dsm,
    "hashing": dl.hashing,
    "mapreduce": dl.mapreduce,
    "memory": dl.memory,
    "plot": dl.plot,
    "queueing": dl.queueing,
    "raft": dl.raft,
    "spanner": dl.spanner,
    "specs": dl.specs,
    "widgets": dl.widgets,
}


class Called(BaseException):
    """Stops an example when it reaches the call whose arguments are being captured."""


@dataclass(frozen=True)
class Call:
    """A function, a class, or a method of a class."""

    module: str
    owner: str
    method: str = ""

    def __str__(self) -> str:
        return ".".join(it for it in (self.module, self.owner, self.method) if it)

    @property
    def home(self) -> Any:
        """The module or class that has this callable as an attribute."""
        module = MODULES[self.module]
        return getattr(module, self.owner) if self.method else module

    @property
    def it(self) -> Any:
        return getattr(self.home, self.method or self.owner)

    def parameters(self) -> list[inspect.Parameter]:
        """Return the parameters, without ``self`` and ``**options``."""
        try:
            found = inspect.signature(self.it).parameters.values()
        except ValueError:  # Enumerations have no signature.
            return []
        return [it for it in found if it.name != "self" and it.kind is not it.VAR_KEYWORD]


def calls() -> Iterator[Call]:
    """Yield all public calls. A callable with several names is yielded only under the first."""
    seen = set()
    for module, inside in MODULES.items():
        for name in getattr(inside, "__all__", None) or [it for it in dir(inside) if not it.startswith("_")]:
            it = getattr(inside, name)
            if not callable(it) or id(it) in seen or (isinstance(it, type) and issubclass(it, BaseException)):
                continue
            seen.add(id(it))
            yield Call(module, name)
            if isinstance(it, type):
                for method, own in vars(it).items():
                    if not method.startswith("_") and isinstance(own, types.FunctionType | classmethod | staticmethod):
                        yield Call(module, name, method)


def examples(it: Any) -> list[str]:
    """Return the source of each doctest example in the docstring of ``it``."""
    return [example.source for example in doctest.DocTestParser().get_examples(inspect.getdoc(it) or "")]


def run(code: list[str]) -> dict[str, Any]:
    """Run examples in a fresh namespace, and return that namespace, including the displayed values."""
    names: dict[str, Any] = {"__name__": "examples"}
    show, sys.displayhook = sys.displayhook, lambda value: names.update({f"shown {len(names)}": value})
    try:
        with contextlib.redirect_stdout(io.StringIO()):
            for source in code:
                with contextlib.suppress(Exception):  # Some examples demonstrate an error.
                    exec(compile(source, "<example>", "single"), names)
    finally:
        sys.displayhook = show
    return names


@cache
def example(call: Call) -> tuple[Any, tuple[Any, ...], dict[str, Any]] | None:
    """Return the receiver, arguments and keywords with which an example makes this call, or None if none does."""
    name, home = call.method or call.owner, call.home
    is_class = isinstance(call.it, type)
    own = inspect.getattr_static(call.it, "__init__") if is_class else inspect.getattr_static(home, name)
    found: list[Any] = []

    def catch(*args: Any, **options: Any) -> Any:
        if is_class and type(args[0]) is not call.it:
            return own(*args, **options)
        found[:] = [args, options]
        raise Called

    wrapped: Callable[..., Any] = type(own)(catch) if isinstance(own, classmethod | staticmethod) else catch
    target, attribute = (call.it, "__init__") if is_class else (home, name)
    inherited = attribute not in vars(target)
    code = examples(call.it)
    if is_class and not any(f"{call.owner}(" in it for it in code):
        return None  # Only the package itself creates instances of this class.
    setattr(target, attribute, wrapped)
    try:
        run(code)
    except Called:
        pass
    finally:
        if inherited:
            delattr(target, attribute)
        else:
            setattr(target, attribute, own)
    if not found:
        return None
    args, options = found
    bound = is_class or (call.method and not isinstance(own, staticmethod))
    return (args[0], args[1:], options) if bound else (None, args, options)


@cache
def instance(kind: type) -> Any:
    """Return an instance of ``kind`` from its examples or those of its methods, or None if they create none."""
    for it in [kind, *(it for it in vars(kind).values() if callable(it) or isinstance(it, classmethod))]:
        found = [value for value in run(examples(it)).values() if isinstance(value, kind)]
        if found:
            return found[-1]
    return None
