"""Tests real etcd on hosts against its documented guarantees, and finds the lost write of its issue 14370."""

import subprocess
from functools import partial

import pytest

import distlab as dl
from etcd_cluster import MEMBERS, Client, SerializableClient, programs
from support.server_runs import LAN, single_etcd_member, three_etcd_members
from support.servers import require

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def installed():
    require("etcd", "etcdctl")


def leaders(among):
    return [name for name in among if Client(name).is_leader()]


def test_only_serializable_reads_are_stale_and_writes_survive_a_power_loss_of_all_members():
    with dl.Hosts(programs() | {"ann": None}, seed=1, network=LAN) as hosts:
        on_ann = partial(hosts.run(until="5s").execute, "ann")
        [old] = on_ann(leaders, MEMBERS)
        others = [name for name in MEMBERS if name != old]
        assert "became leader" in hosts.log(old)
        on_ann(lambda: Client(old).write("x", 1))
        done = on_ann(["etcdctl", f"--endpoints={others[0]}:2379", "get", '"x"', "--print-value-only"])
        assert (done.returncode, done.stdout) == (0, "1\n"), done

        hosts.partition([old], others).run_for("6s")
        [new] = on_ann(leaders, others)
        on_ann(lambda: Client(new).write("x", 2))
        assert on_ann(lambda: SerializableClient(old).read("x")) == 1
        with pytest.raises(OSError, match="timed out"):
            on_ann(lambda: Client(old).read("x"))
        hosts.heal().run_for("15s")
        assert on_ann(lambda: SerializableClient(old).read("x")) == 2

        on_ann(lambda: Client(old).write("x", 3))
        for name in MEMBERS:
            hosts.crash(name)
        for name in MEMBERS:
            hosts.recover(name)
        hosts.run_for("6s")
        assert on_ann(lambda: [Client(name).read("x") for name in MEMBERS]) == [3, 3, 3]
        hosts.again().close()


def test_the_seed_decides_the_packets_and_logs_of_an_election():
    def election(seed):
        with three_etcd_members(seed) as hosts:
            return hosts.fingerprint, [hosts.log(name) for name in MEMBERS]

    first, same, other = map(election, (1, 1, 2))
    assert first == same
    assert first[0] != other[0] and first[1] != other[1]


def test_default_reads_pass_a_swarm():
    found = dl.swarm(three_etcd_members, runs=2, until="20s")
    assert found.ok and not found.vacuous, found


def test_serializable_reads_fail_a_swarm():
    found = dl.swarm(partial(three_etcd_members, client=SerializableClient), runs=10, until="20s", max_failures=1)
    assert [failure.broken for failure in found.failures] == ["linearizable"], found


def test_a_swarm_finds_the_lost_write_of_a_single_member_and_shrinks_it_to_one_crash():
    version = subprocess.check_output(["etcd", "--version"], text=True).split()[2]
    assert version == "3.4.16", "this test needs the etcd that `make servers` installs"
    found = dl.swarm(single_etcd_member, runs=12, until="5s", max_failures=1)
    assert [failure.broken for failure in found.failures] == ["linearizable"], found
    shrunk = found.failures[0].shrink()
    assert [next(iter(fault)) for _, _, fault in shrunk.plan.episodes] == ["crash"]
    with shrunk.cluster() as hosts:
        assert not hosts.history.check("linearizable").ok
