"""Lets the examples in pages and docstrings omit the output of calls that are made for their effect.

An example may omit a result that only leads to further calls, such as the cluster that ``raft.crash("n0")`` returns,
and the ``True`` of ``run_until``. Any other value must be shown, and an output that is shown is compared as usual.
The pages that run real servers are slow tests, and tests of features that a platform refuses are left out.
"""

from __future__ import annotations

import ast
import doctest
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.platforms import NEEDED_BY, SUPPORTED, needs

SERVER_PAGES = {"real-servers.md": (["redis-server", "redis-cli"], ["redis"])}
"""The pages that run real servers, each with the programs and the modules that it needs."""


REFUSED = {Path(__file__).parent / name for name, feature in NEEDED_BY.items() if not SUPPORTED[feature]}


def pytest_report_header() -> list[str]:
    """Name the features whose tests are left out."""
    return [f"not tested, since refused on this platform: {name}" for name in SUPPORTED if not SUPPORTED[name]]


def pytest_ignore_collect(collection_path: Path) -> bool | None:
    """Leave out a folder or file that needs a feature which this platform refuses."""
    return collection_path in REFUSED or None


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark a page or a docstring, since it cannot carry a mark itself."""
    if item.name in NEEDED_BY:
        item.add_marker(needs(NEEDED_BY[item.name]))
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
    from distlab.cluster.faults.injection import FaultVerbs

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
