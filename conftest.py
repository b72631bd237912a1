"""Lets the examples in pages and docstrings omit the output of calls that are made for their effect.

An example may omit a result that only leads to further calls, such as the cluster that ``raft.crash("n0")`` returns,
and the ``True`` of ``run_until``. Any other value must be shown, and an output that is shown is compared as usual.
The pages that run real servers are slow tests.
"""

from __future__ import annotations

import ast
import doctest
import re
import sys
from collections.abc import Iterator

import pytest

SERVER_PAGES = {"real-servers.md": (["redis-server", "redis-cli"], ["redis"])}
"""The pages that run real servers, each with the programs and the modules that it needs."""


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark a page that runs real servers, since it cannot carry a mark itself."""
    if item.path.name in SERVER_PAGES:
        item.add_marker(pytest.mark.slow)


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Find the servers of a page."""
    if item.path.name in SERVER_PAGES:
        from support import servers

        programs, modules = SERVER_PAGES[item.path.name]
        servers.add_to_path()
        servers.require(*programs, modules=modules)


def is_handle(value: object) -> bool:
    """Return whether a value is a cluster, a schedule, a plan, an operation, a workload, a view or a plot."""
    import distlab as dl
    from distlab.cluster.faults import FaultVerbs

    if isinstance(value, FaultVerbs | dl.Plan | dl.Op | dl.Load):
        return True
    others = {"distlab.widgets._picture": "Picture", "matplotlib.artist": "Artist"}  # imported only if they are used
    return any(isinstance(value, getattr(sys.modules.get(module), name, ())) for module, name in others.items())


def may_omit(value: object, expression: ast.expr) -> bool:
    """Return whether an example may show no output for this value of an expression."""
    match expression:
        case ast.Call(ast.Attribute(attr="run_until")):
            return value is True
        case ast.Call():
            return is_handle(value)
    return False


def is_omitted(value: object, example: doctest.Example, line: int) -> bool:
    """Return whether to hide the value that a line of an example displays.

    The expected output of a single expression is its value. That of a loop or a ``with`` block is what it prints, and
    the values that it shows.
    """
    if example.want and repr(value) in example.want.splitlines():
        return False
    tree = ast.parse(example.source)
    if example.want and all(isinstance(it, ast.Expr) for it in tree.body):
        return False
    shown = [it for it in ast.walk(tree) if isinstance(it, ast.Expr) and it.lineno <= line <= (it.end_lineno or 0)]
    return bool(shown) and all(may_omit(value, it.value) for it in shown)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    """Run a doctest with a display hook that skips the omitted values."""
    if not isinstance(item, pytest.DoctestItem):
        return (yield)
    examples, display = item.dtest.examples, sys.__displayhook__

    def display_unless_omitted(value: object) -> None:
        frame = sys._getframe(1)
        number = re.fullmatch(r"<doctest .*\[(\d+)\]>", frame.f_code.co_filename)
        if value is None or number is None or not is_omitted(value, examples[int(number[1])], frame.f_lineno):
            display(value)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "__displayhook__", display_unless_omitted)  # doctest installs this one while it runs
        return (yield)
