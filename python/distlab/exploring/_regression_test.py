"""The source code of a test that reproduces a counterexample: :meth:`Counterexample.to_pytest`."""

from __future__ import annotations

import base64
import sys
import textwrap
import zlib
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from ..errors import InvariantViolation, PropertyViolation
from ._definitions import Definitions
from .specification import Spec
from .specs import BuiltIn

if TYPE_CHECKING:
    from .counterexample import Counterexample


def source(found: Counterexample, name: str) -> str:
    """Return the code of a test function with this name, after the definitions that it needs."""
    of_spec = _built_in_test if isinstance(found.system, BuiltIn) else _spec_test
    write, needed = _cluster_test if found._is_cluster else of_spec, Definitions()
    body = [*(f"# {line}" for line in found._headline().splitlines()), *write(found, needed)]
    refusal = []
    if needed.missing:
        message = f"fill in what could not be written as code, then delete this line: {'; '.join(needed.missing)}"
        refusal = [f"raise NotImplementedError({message!r})"]
    if needed.written:  # at the top level, since a saved cluster refers to classes by qualified name
        return "\n".join(needed.lines).strip() + "\n\n\n" + "\n".join([f"def {name}():", *_indented(refusal + body)])
    return "\n".join([f"def {name}():", *_indented([*refusal, *needed.lines, "", *body])])


def _cluster_test(found: Counterexample, needed: Definitions) -> list[str]:
    needed.use(sys.modules["distlab"], "dl")
    saved = found.system.save()
    classes = {type(it) for it in found.system._world.python_nodes().values()} | _classes_named_in(saved)
    names = [needed.use(it) for it in sorted(classes, key=lambda it: it.__qualname__)]
    is_built_in = found._predicate is None and found.property in found.system.invariants()
    claim = f"invariants=[{found.property!r}]" if is_built_in else _claim(found, needed)
    if found.claim == "always" and (found._options is None or _replay_fails(found)):
        clock = ", clock='frozen'" if found.clock == "frozen" else ""
        check = [
            f"steps = {_pretty(map(needed.code, [*found.before, *found.actions]))}",
            f"calls = {needed.code(found.calls)}",
            f"cluster.replay(steps, calls=calls, strict=False{clock}, {claim})",
        ]
    else:
        check = _exploration_code(found, needed, "cluster", [claim] if is_built_in else [claim, "invariants=False"])
    for name, it in needed.written.items():
        if isinstance(it, type):  # a class of nodes or of their data, which the saved cluster refers to by name
            names += [name] if name not in names else []
            needed.lines += [f"{name}.__qualname__ = {it.__qualname__!r}"] if name != it.__qualname__ else []
    listed = f", nodes=[{', '.join(names)}]" if names else ""
    return [f"saved = {_literal(saved)}", f"cluster = dl.Cluster.unpack(saved{listed})", *check]


def _classes_named_in(saved: bytes) -> set[type]:
    """Return the top-level classes that a saved cluster names as ``module:name``: of state machines, services, data."""
    return {
        it
        for name, module in list(sys.modules.items())
        if f"{name}:".encode() in saved
        for it in getattr(module, "__dict__", {}).values()
        if isinstance(it, type) and it.__module__ == name and f"{name}:{it.__qualname__}".encode() in saved
    }


def _replay_fails(found: Counterexample) -> bool:
    """Return whether :meth:`Cluster.replay` shows the violation, at the last step and not before."""
    predicate = found._predicate
    claim = {"invariants": [found.property]} if predicate is None else {"always": {found.property: predicate}}
    try:
        found._replay(len(found), **claim)
    except InvariantViolation as violation:
        return violation.invariant == found.property
    except PropertyViolation as violation:
        return len(violation.counterexample) == len(found.before) + len(found)
    except Exception:  # in a replay the predicate gets a Cluster, which lacks parts of a View
        return False
    return False


def _exploration_code(found: Counterexample, needed: Definitions, system: str, claims: Sequence[str]) -> list[str]:
    """Return code that repeats the exploration for this one property, no deeper than is needed."""
    needed.use(sys.modules["distlab"], "dl")
    if found._options is None:
        needed.missing.append("the options of explore(), which a saved counterexample does not have")
    options = dict(found._options or {})
    if found.claim != "eventually" and not options.keys() & {"strategy", "reduction", "max_depth"}:
        options["max_depth"] = len(found.states) + 1
    arguments = [system, *claims, *(f"{name}={needed.code(it)}" for name, it in options.items())]
    return [
        f"found = dl.explore({_pretty(arguments, '', '')})",
        "for violation in found.violations:",
        f"    if violation.property == {found.property!r}:",
        "        raise dl.PropertyViolation(violation.property, violation)",
    ]


def _built_in_test(found: Counterexample, needed: Definitions) -> list[str]:
    """Return a test that repeats the exploration, since Python cannot step through a built-in specification."""
    needed.use(sys.modules["distlab"], "dl")
    options = "all_violations=True" + (", deadlock=True" if found.claim == "deadlock" else "")
    return [
        f"found = dl.explore(dl.specs.{found.system!r}, {options})",
        f"assert {found.property!r} not in [it.property for it in found.violations]",
    ]


def _spec_test(found: Counterexample, needed: Definitions) -> list[str]:
    spec = _spec_code(found.system, needed)
    is_own = found.property in [name for name, _, _ in found.system.claims()]
    # Action names do not always determine the states: two actions may share a name, or two initial states a path.
    if found.system.follow(found.actions, strict=False)[: len(found.states)] != found.states:
        return [*spec, *_exploration_code(found, needed, "spec", [] if is_own else [_claim(found, needed)])]
    if found.claim == "deadlock":
        claim = "list(spec.actions(states[-1]))"
    else:
        holds = f"spec.holds({found.property!r}, " if is_own else f"{_holds(found, needed)}("
        claim = f"any({holds}state) for state in states)" if found.claim == "eventually" else f"{holds}states[-1])"
    return [
        *spec,
        f"actions = {_pretty(map(needed.code, found.actions))}",
        "states = spec.follow(actions, strict=False)",
        f"assert len(states) <= {len(found.actions)} or {claim}, {found._headline()!r}",
    ]


def _spec_code(spec: Spec, needed: Definitions) -> list[str]:
    """Return code that creates the specification, with its constructor if that reproduces all its attributes."""
    kind = needed.use(type(spec))
    public = {name: it for name, it in vars(spec).items() if not name.startswith("_")}
    with suppress(Exception):  # the user's constructor may not accept these arguments
        if vars(type(spec)(**public)) == vars(spec):
            return [f"spec = {kind}({needed.arguments((), public)})"]
    return [f"spec = {kind}.__new__({kind})", f"vars(spec).update({needed.arguments((), vars(spec))})"]


def _claim(found: Counterexample, needed: Definitions) -> str:
    """Return the keyword argument of ``explore()`` that checks the violated property, as code."""
    if found.claim == "deadlock":
        return "deadlock=True"
    return f"{found.claim}={{{found.property!r}: {_holds(found, needed)}}}"


def _holds(found: Counterexample, needed: Definitions) -> str:
    """Return the predicate that was given to ``explore()``, as code."""
    if found._predicate is not None:
        return needed.code(found._predicate)
    needed.missing.append(f"the predicate of {found.property!r}, which a saved counterexample does not have")
    needed.lines += ["", "def holds(state):", "    ...  # the property, as it was given to explore()", ""]
    return "holds"


def _indented(lines: Sequence[str]) -> list[str]:
    return textwrap.indent("\n".join(lines) + "\n", "    ").split("\n")


def _literal(data: bytes) -> str:
    text = base64.b85encode(zlib.compress(data, 9)).decode("ascii")
    return "(\n" + "".join(f"    {it!r}\n" for it in textwrap.wrap(text, 96, break_on_hyphens=False)) + ")"


def _pretty(items: Iterable[str], opening: str = "[", closing: str = "]") -> str:
    return opening + "\n" + "".join(f"    {it},\n" for it in items) + closing
