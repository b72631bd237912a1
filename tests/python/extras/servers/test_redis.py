"""Tests that real Redis loses the writes that its manual says it does, in a failover and in a power loss."""

import importlib
import time
from contextlib import suppress

import pytest

import distlab as dl
from support.server_runs import LAN
from support.servers import require

pytestmark = pytest.mark.slow


@pytest.fixture
def example():
    require("redis-server", "redis-cli", modules=["redis"])
    return importlib.import_module("redis_cluster")


def append(example, numbers):
    """Append ten numbers a second, and return those that were acknowledged."""
    client, acknowledged = example.Client(), []
    for number in numbers:
        with suppress(OSError):
            client.send("RPUSH", "list", number)
            acknowledged.append(number)
        time.sleep(0.1)
    return acknowledged


def lost_in_failover(example, *flags):
    with dl.Hosts(example.programs(*flags) | {"ann": None}, seed=1, network=LAN) as hosts:
        before = hosts.run(until="15s").execute("ann", append, example, range(20))
        hosts.partition(["n1", "s1", "ann"], ["n2", "n3", "s2", "s3"])
        during = hosts.execute("ann", append, example, range(20, 170))
        hosts.heal().run_for("40s")
        assert any("+switch-master" in hosts.log(name) for name in example.SENTINELS)
        kept = hosts.execute("ann", lambda: list(map(int, example.primary().lrange("list", 0, -1))))
        assert kept == before == list(range(20))
        return len(during)


def test_a_failover_loses_all_writes_that_the_isolated_primary_acknowledged(example):
    assert lost_in_failover(example) == 150


def test_min_replicas_to_write_bounds_the_loss(example):
    assert 0 < lost_in_failover(example, "--min-replicas-to-write", "1", "--min-replicas-max-lag", "2") <= 40


@pytest.mark.parametrize(("policy", "expected"), [("always", [50]), ("everysec", range(1, 50))])
def test_a_power_loss_keeps_all_writes_only_with_appendfsync_always(example, policy, expected):
    cli = ["redis-cli", "-h", "db"]
    with dl.Hosts({"db": example.command("--appendfsync", policy), "ann": None}, seed=1, network=LAN) as hosts:
        done = hosts.run(until="1s").execute("ann", [*cli, "-r", "50", "-i", "0.025", "INCR", "count"])
        assert done.stdout.split()[-1] == "50"
        hosts.crash("db").recover("db").run_for("1s")
        assert int(hosts.execute("ann", [*cli, "GET", "count"]).stdout) in expected
