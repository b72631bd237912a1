"""Every public call, and arguments that are right for it: those of the example in its documentation."""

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
    "raft": dl.raft,
    "spanner": dl.spanner,
    "specs": dl.specs,
    "widgets": dl.widgets,
}


class Called(BaseException):
    """An example has come to the call that is looked for."""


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
        """Where it is an attribute."""
        module = MODULES[self.module]
        return getattr(module, self.owner) if self.method else module

    @property
    def it(self) -> Any:
        return getattr(self.home, self.method or self.owner)

    @property
    def aliases(self) -> dict[str, str]:
        """The new name of each renamed parameter, by its old name."""
        return getattr(self.it.__init__ if isinstance(self.it, type) else self.it, "__aliases__", {})

    def parameters(self) -> list[inspect.Parameter]:
        """Return the parameters, each under its current name only."""
        try:
            found = inspect.signature(self.it).parameters.values()
        except ValueError:  # of an enumeration
            return []
        return [it for it in found if it.name not in ("self", *self.aliases) and it.kind is not it.VAR_KEYWORD]


def calls() -> Iterator[Call]:
    """All of them, each by the first name that it has."""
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
    """The code of what its documentation shows."""
    return [example.source for example in doctest.DocTestParser().get_examples(inspect.getdoc(it) or "")]


def run(code: list[str]) -> dict[str, Any]:
    """Runs examples, up to the call that is looked for; what they have made."""
    names: dict[str, Any] = {"__name__": "examples"}
    show, sys.displayhook = sys.displayhook, lambda value: names.update({f"shown {len(names)}": value})
    try:
        with contextlib.redirect_stdout(io.StringIO()):
            for source in code:
                with contextlib.suppress(Exception):  # some show what is refused
                    exec(compile(source, "<example>", "single"), names)
    finally:
        sys.displayhook = show
    return names


@cache
def example(call: Call) -> tuple[Any, tuple[Any, ...], dict[str, Any]] | None:
    """The object whose method an example calls, and what it gives; None: there is no such example."""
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
    place, attribute = (call.it, "__init__") if is_class else (home, name)
    inherited = attribute not in vars(place)
    code = examples(call.it)
    if is_class and not any(f"{call.owner}(" in it for it in code):
        return None  # what is made by the package alone
    setattr(place, attribute, wrapped)
    try:
        run(code)
    except Called:
        pass
    finally:
        if inherited:
            delattr(place, attribute)
        else:
            setattr(place, attribute, own)
    if not found:
        return None
    args, options = found
    bound = is_class or (call.method and not isinstance(own, staticmethod))
    return (args[0], args[1:], options) if bound else (None, args, options)


@cache
def instance(kind: type) -> Any:
    """Something of a class, out of its examples or those of its methods; None: there is nothing."""
    for it in [kind, *(it for it in vars(kind).values() if callable(it) or isinstance(it, classmethod))]:
        found = [made for made in run(examples(it)).values() if isinstance(made, kind)]
        if found:
            return found[-1]
    return None
