"""Live nodes on other hosts: behind a stand-in for ``ssh`` on loopback, and in network namespaces."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import warnings
from pathlib import Path

import pytest

import distlab as dl
from support import mock_ssh
from support.live_probes import probes, request, result
from support.paths import ROOT
from support.process_table import eventually, has_ended, listening_addresses, status

# The owner has a namespace too, so the machine's network is never changed. Namespaces end with their processes.
ISOLATED = ["unshare", "--map-root-user", "--net"]


@pytest.mark.thorough
def test_faults_reach_a_node_through_a_command_that_joins_its_arguments(tmp_path):
    folder = tmp_path / "it's a $folder; really"
    address = "127.0.0.1" if sys.platform == "darwin" else "127.0.0.2"  # macOS has one loopback address
    with probes().live(folder, hosts={"a": mock_ssh.host(tmp_path / "home", address)}) as cluster:
        first = cluster.process("a")
        assert listening_addresses(first["pid"]) == {(address, first["address"][1])}
        assert (folder / "a").stat().st_mode & 0o777 == 0o700
        request(cluster, "a", "write", "b", 7)
        eventually(lambda: ("durable", 7) in request(cluster, "b", "received"))
        cluster.pause("a")
        assert status(first["pid"])[0] == "stopped"
        cluster.crash("a")
        assert has_ended(first["pid"])
        cluster.recover("a")
        assert request(cluster, "a", "read") == (7, 1)
        last = cluster.process("a")
    assert has_ended(last["pid"])


@pytest.mark.slow
def test_a_remote_node_is_wiped_and_reports_its_exception(tmp_path):
    with probes().live(hosts={"a": mock_ssh.host(tmp_path)}) as cluster:
        request(cluster, "a", "write", "b", 7)
        cluster.wipe("a")
        cluster.recover("a")
        assert request(cluster, "a", "read") == (None, 1)
        with pytest.raises(KeyError, match="broken on purpose"):
            request(cluster, "a", "break")


@pytest.mark.slow
def test_a_node_ends_with_its_host_command_and_can_recover(tmp_path):
    with probes().live(hosts={"a": mock_ssh.host(tmp_path)}) as cluster:
        request(cluster, "a", "write", "b", 7)
        node = command = cluster.process("a")["pid"]
        while status(command)[1] != os.getpid():
            command = status(command)[1]
        os.kill(command, signal.SIGKILL)
        with pytest.raises(dl.LiveError, match=r"'a'.*mock_ssh.*ended unexpectedly"):
            cluster.run_for("30s")
        eventually(lambda: has_ended(node) and cluster.process("a")["pid"] is None)
        cluster.recover("a")
        assert request(cluster, "a", "read") == (7, 1)


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        (["sh", "-c", "printf 'Permission %s\\n' denied >&2; exit 255"], "Permission denied"),
        ([sys.executable, "-I", "-S"], "No module named 'distlab'"),
    ],
)
def test_a_host_command_that_fails_is_reported_with_its_output(command, reason, capfd):
    with pytest.raises(dl.LiveError, match="n0") as raised:
        dl.Raft(1).live(hosts={"n0": ("127.0.0.1", command)})
    assert reason in str(raised.value) + capfd.readouterr().err


@pytest.mark.slow
def test_a_cluster_in_namespaces_survives_a_broken_link_and_crashes(tmp_path):
    if missing := [it for it in ("ip", "mount", "nsenter", "unshare") if not shutil.which(it)]:
        pytest.skip(f"needs {', '.join(missing)}")
    script = 'ip link add type bridge && ip link add type veth && mount -t tmpfs none "$0"'
    trial = subprocess.run(
        [*ISOLATED, "--mount", "sh", "-c", script, tmp_path], capture_output=True, text=True, check=False
    )
    if trial.returncode:
        pytest.skip(f"needs the right to create network namespaces: {trial.stderr}")
    path = os.pathsep.join([str(ROOT / "tests/python"), *sys.path])
    environment = os.environ | {"PYTHONPATH": path, "TMPDIR": str(tmp_path)}
    script = "import runpy, sys; runpy.run_path(sys.argv[1])['run_isolated_owner'](sys.argv[2])"
    subprocess.run(
        [*ISOLATED, sys.executable, "-c", script, __file__, tmp_path], env=environment, check=True, timeout=150
    )


def ip(*commands, prefix=()):
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


@contextlib.contextmanager
def namespace(name, address, temporary):
    """Yield a host that has a link ``name`` to the bridge and its own temporary folder, which it must leave empty."""
    command = ["unshare", "--net", "--mount", "sh", "-c", 'mount -t tmpfs none "$0" && echo && exec cat', temporary]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline()
        enter = ["nsenter", f"--target={holder.pid}", "--net", "--mount"]
        ip(f"link add name {name} type veth peer name eth0 netns {holder.pid}", f"link set {name} master hub up")
        ip(f"address add {address}/24 dev eth0", "link set eth0 up", prefix=enter)
        yield address, [*enter, sys.executable]
        assert not list(Path(f"/proc/{holder.pid}/root{temporary}").iterdir())


def run_isolated_owner(temporary):
    """Run Raft on three hosts that share neither a network stack nor their folders with the owner."""
    ip("link set lo up", "link add name hub type bridge", "address add 192.0.2.1/24 dev hub", "link set hub up")
    with contextlib.ExitStack() as stack:
        hosts = {f"n{it}": stack.enter_context(namespace(f"n{it}", f"192.0.2.1{it}", temporary)) for it in range(3)}
        with pytest.raises(dl.LiveError, match=r"192\.0\.2\.11"):
            dl.Raft(1).live(hosts={"n0": (hosts["n1"][0], hosts["n0"][1])})
        with dl.Raft(3).live(hosts=hosts) as raft:
            for name, (address, python) in hosts.items():
                process = raft.process(name)
                # psutil sees only the sockets of its own network namespace.
                script = f"from support.process_table import *; print(listening_addresses({process['pid']}))"
                listening = subprocess.check_output([*python, "-c", script], text=True)
                assert listening.strip() == str({(address, process["address"][1])})
                assert not Path(process["folder"], "log").exists()
            with warnings.catch_warnings(action="ignore"):  # the machine may be busy
                assert len(set(raft.calibrate()["network"].places)) == 4
            inject_faults(raft)
            pids = [raft.process(name)["pid"] for name in hosts]
        assert all(map(has_ended, pids))
        assert raft.history.check("linearizable").ok


def inject_faults(raft):
    ann = raft.client("ann")
    result(raft, ann.put("x", 1))
    while (leader := raft.leader) is None:
        raft.run_for("10ms")
    ip(f"link set {leader} down")
    result(raft, ann.put("x", 2))
    assert raft.process(leader)["pid"] is not None, "a broken link is not a crash"
    ip(f"link set {leader} up")
    others = [name for name in raft.nodes if name != leader]
    raft.crash(others[0])
    result(raft, ann.put("x", 3))  # its quorum needs the mended link
    raft.crash(others[1]).crash(leader)
    for name in raft.nodes:
        raft.recover(name)
    assert result(raft, ann.get("x")) == 3
