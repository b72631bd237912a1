"""The runs of real servers that both the tests and ``benches/servers.py`` make."""

import distlab as dl
import etcd_cluster

LAN = dl.Network(latency=("1ms", "3ms"))


def under_faults(example, seed):
    """Run a module of ``examples/servers`` for 40 s with an isolation and two power losses. Return hosts and load."""
    hosts = dl.Hosts(example.programs(), client=example.Client, timeout="3s", seed=seed, network=LAN)
    load = hosts.run(until="12s").workload(clients=2, keys=1, think="400ms", until="40s")
    hosts.run(until="14.5s")
    for name in "n1", "n2":
        hosts.execute(name, ["sync"])  # NATS does not sync the description of a new stream
    hosts.at("15s").isolate("n1").at("21s").heal()
    hosts.at("25s").crash("n2").at("27s").recover("n2").at("30s").crash("n1").at("31s").recover("n1")
    return hosts.run(until="40s"), load


def three_etcd_members(seed, client=etcd_cluster.Client):
    """Return a cluster with a leader, for swarms. etcd may not survive a crash in its first start (its issue 2877)."""
    hosts = dl.Hosts(etcd_cluster.programs(), client=client, timeout="3s", seed=seed, network=LAN)
    hosts.tolerance = dl.Tolerance(
        hazards=("crash", "pause", "partition"),
        lasts=("2s", "5s"),
        consistent="linearizable",
        load={"clients": 3, "keys": 1, "think": "500ms"},
    )
    return hosts.run(until="4s")


def single_etcd_member(seed):
    """Return a busy member with a slow disk. Before 3.4.21, it responds before its log is synced (its issue 14370)."""
    command = etcd_cluster.command("n1", ["n1"], "--heartbeat-interval=20", "--election-timeout=100")
    options = {"timeout": "3s", "seed": seed, "network": LAN, "disk": dl.Disk(sync="10ms")}
    hosts = dl.Hosts({"n1": command}, client=lambda: etcd_cluster.Client("n1"), **options)
    hosts.tolerance = dl.Tolerance(
        hazards=("crash",),
        most_down=1,
        lasts="500ms",
        consistent="linearizable",
        load={"clients": 2, "keys": 1, "think": "5ms"},
    )
    return hosts.run(until="2s")
