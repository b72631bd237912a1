"""Lets time pass in the ``while`` loops of a script's project, so that a thread which polls does not stop its host."""

from __future__ import annotations

import ast
import builtins
import sys
from weakref import WeakKeyDictionary

from ..scheduler.current import running
from ..scheduler.output import STDERR
from ..scheduler.threads import HostThread, sleep

__all__ = ["instrument"]

FREE_ITERATIONS = 10_000
"""The number of iterations that a thread may make at one instant."""

ITERATION_NS, IDLE_ITERATION_NS = 1_000, 1_000_000
"""The time of each further iteration, and of one that finds nothing to do."""

SWITCH_NS = 5_000_000
"""The time after which other threads run: CPython's switch interval."""

_QUERIES = frozenset({"done", "empty", "full", "is_alive", "is_set", "len", "locked", "qsize"})
"""The names of functions and methods that are known to do no work."""

_HOOK = "__distlab_iteration__"


class _Spin:
    instant_ns = -1  # the time of the thread's last iteration
    iterations = 0  # since it last waited
    owed_ns = 0
    is_reported = False


_shown: set[str] = set()  # the loops that were reported to the caller, and not only in a log
_spins: WeakKeyDictionary[HostThread, _Spin] = WeakKeyDictionary()


def instrument(tree: ast.Module) -> ast.Module:
    """Make each ``while`` loop count its iterations. The added calls are on lines that run anyway."""
    setattr(builtins, _HOOK, _count)
    for loop in [node for node in ast.walk(tree) if isinstance(node, ast.While)]:
        match loop.body:
            case [ast.Pass() | ast.Continue()] if _only_reads(loop.test):
                loop.body.insert(0, _call(IDLE_ITERATION_NS, loop.body[0]))
            case [ast.If(orelse=[], body=[ast.Continue()]) as test, *_] if _only_reads(loop.test, test.test):
                test.body.insert(0, _call(IDLE_ITERATION_NS, test.body[0]))
            case [ast.If(orelse=[]) as test] if _only_reads(loop.test, test.test):
                test.orelse = [_call(IDLE_ITERATION_NS, test)]
        for handler in (handler for node in loop.body if isinstance(node, ast.Try) for handler in node.handlers):
            if handler.type is not None and ast.unparse(handler.type).endswith(("Empty", "BlockingIOError")):
                handler.body.insert(0, _call(IDLE_ITERATION_NS, handler.body[0]))
        loop.body.insert(0, _call(ITERATION_NS, loop.body[0]))
    return ast.fix_missing_locations(tree)


def _only_reads(*conditions: ast.expr) -> bool:
    """Return whether conditions do no work, unlike that of ``while step(): pass``."""
    return not any(
        isinstance(node, ast.NamedExpr | ast.Await | ast.Yield | ast.YieldFrom)
        or (isinstance(node, ast.Call) and ast.unparse(node.func).rpartition(".")[2] not in _QUERIES)
        for condition in conditions
        for node in ast.walk(condition)
    )


def _call(cost_ns: int, place: ast.stmt) -> ast.stmt:
    return ast.copy_location(ast.Expr(ast.Call(ast.Name(_HOOK, ast.Load()), [ast.Constant(cost_ns)], [])), place)


def _count(cost_ns: int) -> None:
    if (thread := running.thread) is None or running.collecting:
        return
    incarnation, spin = thread.incarnation, _spins.get(thread) or _spins.setdefault(thread, _Spin())
    if spin.instant_ns != incarnation.now_ns - thread.stalled_ns:
        spin.instant_ns, spin.iterations, spin.owed_ns = incarnation.now_ns - thread.stalled_ns, 0, 0
    spin.iterations += 1
    if spin.iterations <= FREE_ITERATIONS:
        return
    spin.owed_ns += cost_ns
    if spin.owed_ns >= SWITCH_NS:
        if not spin.is_reported:
            spin.is_reported, frame = True, sys._getframe(1)
            place = f"{frame.f_code.co_filename}:{frame.f_lineno}"
            notice = f"distlab: the loop at {place} runs long without a wait, which slows down the simulation\n"
            if place in _shown:
                incarnation.host.output.write(incarnation, notice)
            else:
                _shown.add(place)
                STDERR.write(notice)
        sleep(SWITCH_NS / 1e9)
        spin.instant_ns, spin.owed_ns = incarnation.now_ns - thread.stalled_ns, 0
        thread.points_left = 0  # that was no wait, after which a variation would trace the loop again
