"""Records which lines of the nodes' methods the runs of a swarm execute."""

from __future__ import annotations

import dis
import os
from collections.abc import Iterable, Iterator
from contextvars import ContextVar
from functools import cached_property
from types import FunctionType, ModuleType

from ..._usercode import line_probes
from ..._usercode.walker import closure_of, nested_code, wrapped_by
from ...cluster.invariants import _MARK
from ...cluster.nodes.inspection import HANDLERS, NEW_NODE_HOOK

Method = tuple[str, int, str]
"""The file, first line and qualified name of a function, which are the same in every process."""

Lines = dict[Method, tuple[frozenset[int], frozenset[int]]]
"""The lines of each method that have code, and those of them that have not run. It is replaced, never changed."""

OBSERVERS = ("status", "node_summary")
"""The methods that describe a node, and are no part of its protocol."""

MAX_CLASSES = 32
"""The number of classes whose methods are cached. ``make`` may define new ones for each run."""

_NOT_USERS = ("builtins", "distlab", "typing", "abc", "collections", "contextlib", "dataclasses", "functools")


class LineRecorder:
    """The lines of one swarm on one thread. In a ``with`` block, it watches each node that is created or passed to it.

    It watches only lines that have not run yet, so that later runs cost next to nothing.
    """

    def __init__(self, swarm_id: str) -> None:
        self.swarm_id = swarm_id
        self.lines: Lines | None = {}  # None if they cannot be measured
        self.methods: dict[type, dict[FunctionType, Method]] = {}
        self._classes: set[type] = set()
        self._probes: set[line_probes.Probes] = set()
        self._watched: dict[FunctionType, tuple[Method, frozenset[int], line_probes.Probes]] = {}

    @staticmethod
    def of(swarm_id: str) -> LineRecorder:
        """Return this thread's recorder for a swarm. That of the id ``""`` records nothing."""
        if (recorder := _latest.get()) is None or recorder.swarm_id != swarm_id:
            line_probes.release()  # a worker does not learn that a swarm has ended
            _latest.set(recorder := LineRecorder(swarm_id))
        return recorder

    def __enter__(self) -> LineRecorder:
        self._outer = NEW_NODE_HOOK.get()  # that of a swarm whose make or check runs this one
        if isinstance(self._outer, LineRecorder):
            self._outer._collect()
        NEW_NODE_HOOK.set(self)
        return self

    def __exit__(self, *_error: object) -> None:
        NEW_NODE_HOOK.set(self._outer)
        _latest.set(self)
        self._collect()
        self._classes.clear()
        if isinstance(self._outer, LineRecorder):
            self._outer._watch(self._outer._classes)

    def __call__(self, node: object) -> None:
        if self.swarm_id and type(node) not in self._classes:
            self._classes.add(type(node))
            self._watch([type(node)])

    def without_starts(self, lines: Lines) -> Lines:
        """Leave out ``on_start`` and all functions that it may call, for nodes that have started unobserved."""
        methods = {function: method for known in self.methods.values() for function, method in known.items()}
        names, starting = {"on_start"}, set[FunctionType]()
        while more := {function for function in methods if function.__name__ in names} - starting:
            starting |= more
            names.update(*(code.co_names for function in more for code in nested_code(function.__code__)))
        unknown = set(map(methods.get, starting))
        return {method: own for method, own in lines.items() if method not in unknown}

    def _watch(self, classes: Iterable[type]) -> None:
        if len(self.methods) > MAX_CLASSES + len(self._classes):
            self.methods.clear()
        if self.lines is None:
            return
        try:
            for owner in classes:
                if owner not in self.methods:
                    self.methods[owner] = {function: _method(function) for function in _protocol_of(owner)}
                for function, method in self.methods[owner].items():
                    if method not in self.lines:
                        every = frozenset(line_probes.probes_of(function).waiting)
                        self.lines = self.lines | {method: (every, every)}
                    if (unseen := self.lines[method][1]) and function not in self._watched:
                        probes = line_probes.probes_of(function)
                        if probes in self._probes:  # the functions of one decorator share their code
                            unseen = frozenset()
                        self._probes.add(probes := line_probes.watch(function, unseen))
                        self._watched[function] = method, unseen, probes
        except (line_probes.Unavailable, KeyError):  # the latter for other code at the same place, as from exec()
            self.lines = None

    def _collect(self) -> None:
        self._probes.clear()
        while self._watched:
            function, (method, unseen, probes) = self._watched.popitem()
            executed = probes.unwatch(function, unseen)
            if executed and self.lines is not None:
                every, unseen = self.lines[method]
                self.lines = self.lines | {method: (every, unseen.difference(executed))}


_latest: ContextVar[LineRecorder | None] = ContextVar("line recorder", default=None)


def release() -> None:
    """Forget the users' classes and code, at the end of a swarm."""
    _latest.set(None)
    line_probes.release()


def merged(one: Lines | None, other: Lines | None) -> Lines | None:
    """Return the lines of two sets of runs together."""
    if one is None or other is None:
        return None
    if not one or one == other:
        return other
    shared = one.keys() & other.keys()
    return one | other | {method: (one[method][0], one[method][1] & other[method][1]) for method in shared}


def _method(function: FunctionType) -> Method:
    code = function.__code__
    return code.co_filename, code.co_firstlineno, code.co_qualname


def _protocol_of(owner: type) -> list[FunctionType]:
    """Return the handlers of a class and their helpers. A method that no other one names may be called by getattr."""
    functions: dict[str, list[FunctionType]] = {}
    uses: dict[str, set[str]] = {}
    for base in owner.__mro__:
        for name, member in () if str(base.__module__).partition(".")[0] in _NOT_USERS else list(vars(base).items()):
            if name not in uses or name in uses[name]:  # an overridden method counts only if super() may reach it
                found = list(_functions_in(member, set()))
                functions.setdefault(name, []).extend(found)
                codes = (code for function in found for code in nested_code(function.__code__))
                uses[name] = uses.get(name, set()).difference([name]).union(*(code.co_names for code in codes))

    def reached(names: set[str]) -> set[str]:
        more = names.union(*(uses[name] for name in names)) & uses.keys()
        return names if more == names else reached(more)

    invariants = {name for name, found in functions.items() if any(_MARK in vars(function) for function in found)}
    others = invariants | {name for name in uses if name in OBSERVERS or name.startswith("__")}
    helpers = reached(others).difference(HANDLERS)
    uses |= {name: set() for name in others}
    found = [function for name in sorted(reached(uses.keys() - helpers) - others) for function in functions[name]]
    for function in found:  # the list grows
        found += [helper for helper in dict.fromkeys(_helpers_of(function)) if helper not in found]
    return found


def _helpers_of(function: FunctionType) -> Iterator[FunctionType]:
    """Yield the functions that a function names, as globals or in modules, from its own module or folder."""
    scope, folder = function.__globals__, os.path.dirname(function.__code__.co_filename)

    def is_near(value: object) -> bool:
        if type(value) is not FunctionType:  # a cache, for example, would hide lines that ran before the swarm
            return False
        return value.__globals__ is scope or os.path.dirname(value.__code__.co_filename) == folder != ""

    for code in nested_code(function.__code__):
        for name in filter(scope.__contains__, code.co_names):
            value = scope[name]
            near = list(filter(is_near, map(vars(value).get, code.co_names) if type(value) is ModuleType else [value]))
            if near and any(op.opname == "LOAD_GLOBAL" and op.argval == name for op in dis.get_instructions(code)):
                yield from (inner for helper in near for inner in _functions_in(helper, set()) if is_near(inner))


def _functions_in(member: object, known: set[int]) -> Iterator[FunctionType]:
    """Yield the users' functions that a member of a class is or wraps."""
    if id(member) in known:
        return
    known.add(id(member))
    inner = [member.func] if type(member) is cached_property else wrapped_by(member)
    if type(member) is FunctionType:
        home = str(member.__globals__.get("__name__")).partition(".")[0]
        if home not in _NOT_USERS and member.__code__.co_name != "<lambda>":
            yield member
        inner = [vars(member).get("__wrapped__"), *closure_of(member).values()]
    for wrapped in inner:
        yield from _functions_in(wrapped, known)
