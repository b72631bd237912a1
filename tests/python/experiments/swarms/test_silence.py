"""Runs that a swarm adds for its own purposes print and log nothing, and leave the process as it was."""

import logging
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

import distlab as dl


def settings():
    return sys.stdout, sys.stderr, logging.root.manager.disable


@pytest.fixture(autouse=True)
def restored(monkeypatch):
    """Keep a failure here from silencing all later tests."""
    monkeypatch.setattr(sys, "stdout", sys.stdout)
    monkeypatch.setattr(sys, "stderr", sys.stderr)
    yield
    logging.disable(logging.NOTSET)


def test_a_swarm_on_threads_leaves_output_and_logging_on():
    class Constant(dl.Node):
        def on_call(self, cx, op, request):
            cx.reply(op, 1)

    def make(seed):
        cluster = dl.Cluster.of([Constant(), Constant(), Constant()], seed=seed)
        cluster.tolerance = dl.Tolerance(hazards=["crash"], requests=[("get",)])
        return cluster

    before, interval = settings(), sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        with ThreadPoolExecutor(4) as executor:
            dl.swarm(make, runs=60, executor=executor)
    finally:
        sys.setswitchinterval(interval)
    assert settings() == before
