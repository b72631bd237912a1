"""Tests that each cluster of ``examples/servers`` recovers from faults, and repeats its packets, bytes and logs."""

import importlib

import pytest

from support.server_runs import under_faults
from support.servers import require

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("name", "programs", "modules"),
    [
        ("etcd", ["etcd"], []),
        ("redis", ["redis-server"], ["redis"]),
        ("nats", ["nats-server"], ["nats"]),
        ("postgres", ["initdb", "postgres", "pg_basebackup"], ["pg8000"]),
    ],
)
def test_a_run_under_faults_recovers_and_repeats(name, programs, modules):
    require(*programs, modules=modules)
    hosts, load = under_faults(importlib.import_module(f"{name}_cluster"), seed=1)
    with hosts:
        assert load.counts()["ok"] > 10 and load.counts()["info"] > 0
        hosts.run_for("5s")
        write = hosts.call("c0", ("write", "last", 7))
        hosts.run_until(write)
        read = hosts.run_for("1s").call("c1", ("read", "last"))
        hosts.run_until(read)
        assert read.result == 7
        assert hosts.errors == []
        hosts.again().close()
