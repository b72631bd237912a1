"""etcd and PostgreSQL start again and keep their acknowledged writes after torn crashes and errors of the disk."""

import importlib
import time
from contextlib import suppress

import pytest

import distlab as dl
import etcd_cluster
from support.servers import require

pytestmark = pytest.mark.slow


def crash_in_sync(hosts, count):
    """Cut the power during the sync with this number, counted from now."""
    crash = {"node": "n1", "torn": True, "before": "sync", "skip": count - 1}
    dl.Plan([(hosts.now, {"crash": crash}), (hosts.now + 0.002, {"recover": {"node": "n1"}})]).apply(hosts)
    deadline = hosts.now + 60
    while hosts._site.crash_points.waiting:
        assert hosts.run_for("10ms").now < deadline
    hosts.run_for("5ms")


@pytest.mark.parametrize("count", range(1, 15))
def test_an_etcd_member_survives_a_torn_crash_in_its_first_start(count):
    require("etcd")
    with dl.Hosts(etcd_cluster.programs(), disk=dl.Disk(sync="20ms"), seed=count) as hosts:
        crash_in_sync(hosts, count)
        hosts.run_for("4s").execute("n1", lambda: etcd_cluster.Client("n1").write("x", 1))


@pytest.mark.parametrize("server", ["etcd", "postgres"])
def test_acknowledged_writes_survive(server):
    require(server, modules=["pg8000"])
    example, acknowledged = importlib.import_module(f"{server}_cluster"), []
    programs = example.programs() if server == "etcd" else {"n1": example.command()}

    def writer():
        client = example.Client()
        for number in range(10**6):
            with suppress(OSError):
                client.write(f"{number:0500}", number)
                acknowledged.append(number)
            time.sleep(0.2)

    def missing():
        client = example.Client()
        return [number for number in tuple(acknowledged) if client.read(f"{number:0500}") != number]

    with dl.Hosts(programs | {"c0": writer}, disk=dl.Disk(sync="20ms"), seed=1) as hosts:
        hosts.run_for("8s")
        for count in range(1, 9):
            crash_in_sync(hosts, count)
        for fault in hosts.disk_full, lambda host, **timed: hosts.disk_error(host, sync=1, **timed):
            crash_in_sync(hosts.run_for("30s" if server == "postgres" else "3s"), 1)
            fault("n1", duration="1s")
        assert hosts.run_for("30s" if server == "postgres" else "4s").execute("c0", missing) == []
        assert len(acknowledged) > 20
