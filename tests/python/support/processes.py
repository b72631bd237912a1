"""Clusters of the node programs in ``tests/cases/processes``."""

import os
import sys

import pytest

import distlab as dl
from distlab._core import Router
from support.paths import ROOT

PROGRAMS = ROOT / "tests/cases/processes"

_PROBLEM = Router.virtual_clock_problem()
needs_virtual_clock = pytest.mark.skipif(_PROBLEM is not None, reason=str(_PROBLEM))
each_clock = pytest.mark.parametrize("clock", ["real", pytest.param("virtual", marks=needs_virtual_clock)])


def started(program, nodes=1, *arguments, **options):
    """Return a running cluster of one of the programs."""
    return dl.Processes([sys.executable, "-S", "-B", PROGRAMS / f"{program}.py", *arguments], nodes, **options)


def response(cluster, node, kind, **fields):
    """Send a request, and return the body of its response."""
    op = cluster.call(node, {"type": kind, **fields}, timeout="50s")
    assert cluster.run_until(op)
    return op.reply


def is_running(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True
