"""A command sees its own host, and leaves nothing behind. Real listeners and files are those of the test."""

import gc
import os
import re
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import uuid
from contextlib import suppress
from pathlib import Path

import pytest

import distlab as dl
from support.host_commands import printed, python, sh
from support.process_table import eventually
from support.processes import needs_virtual_clock
from support.scripts import run_script

pytestmark = needs_virtual_clock


@pytest.fixture
def name():
    """A name that no file or process has."""
    return f"distlab-test-{uuid.uuid4().hex}"


def processes_with(word):
    found = []
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            found += [path.name] * (word.encode() in (path / "cmdline").read_bytes())
    return found


def test_the_environment_is_fixed(monkeypatch):
    monkeypatch.setenv("SOME_SETTING", "1")
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    with dl.Hosts({"a": None}) as hosts:
        assert not re.search("SOME_SETTING|distlab-host", printed(hosts, ["env"]))
        script = "echo $HOME; pwd; realpath .; readlink /proc/self/cwd; date +%F,%H; uname -n; cat /etc/hostname; ls -A"
        assert printed(hosts, script).split() == [*["/host"] * 4, "2026-01-01,00", "a", "a"]


def test_names_resolve_also_for_hosts_that_join_later():
    class Client:
        def read(self, key):
            pass

    with dl.Hosts(dict.fromkeys(["a", "x 1e3", "1e3"]), addresses={"1e3": "10.1.2.3"}, client=Client) as hosts:
        assert hosts.execute("a", ["getent", "hosts", "c0"]).returncode == 2
        hosts.workload(reads=1.0, limit=1)
        assert printed(hosts, "getent hosts 1e3 c0").split() == ["10.1.2.3", "1e3", hosts.address("c0"), "c0"]
        assert printed(hosts, "getent ahostsv4 c0").split()[0] == hosts.address("c0")
        assert "distlab:" not in hosts.log("a")


@pytest.mark.parametrize("folder", ["/tmp", "/var/tmp", "/dev/shm", "/run", "/var/run"])
def test_temporary_folders_belong_to_the_host(folder, name):
    path = f"{folder}/{name}"
    read = f"cat {path} || echo none"
    with dl.Hosts({"a": None, "b": None}) as hosts:
        printed(hosts, f"echo old > {path}; sync; echo new >> {path}")
        assert not os.path.exists(path) and printed(hosts, read, "b") == "none\n"
        assert printed(hosts.crash("a", lose_unsynced=False).recover("a"), read) == "old\nnew\n"
        assert printed(hosts.crash("a").recover("a"), read) == ("old\n" if "tmp" in folder else "none\n")
        assert printed(hosts.wipe("a").recover("a"), read) == "none\n"


@pytest.mark.parametrize(
    "script",
    [
        "mkdir -p {0}/x/y; echo 1 > {0}/x/y/z; mv {0}/x/y/z {0}/file",
        "cd {0}/..; echo 1 > volume/file",
        "echo 1 > /host/..{0}/file",
        "cd /; echo 1 > .{0}/file",
        "echo 1 > /{0}/../volume/./file",
        "ln -s {0} link; echo 1 > link/file; test $(readlink link) = {0}",
    ],
)
def test_a_volume_hides_the_real_folder_and_is_shared_with_python(tmp_path, monkeypatch, script):
    monkeypatch.chdir(tmp_path)
    (volume := tmp_path / "volume").mkdir()
    with dl.Hosts({"a": None}, volumes=[volume]) as hosts:
        printed(hosts, script.format(volume))
        assert hosts.execute("a", (volume / "file").read_text) == "1\n"
    assert not os.listdir(volume)


def test_a_leftover_folder_is_hidden_but_a_named_file_is_visible():
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, dl.Hosts({"a": None, "b": None}) as hosts:
        Path(folder, "file").write_text("real")
        printed(hosts, ["mkdir", folder])
        assert printed(hosts, f"echo own > {folder}/file") == ""
        assert printed(hosts, ["cat", f"{folder}/file"]) == "own\n"
        assert printed(hosts, f"cat {folder}/file", "b") == "real"


@pytest.mark.parametrize(
    "change",
    [
        *("echo > $0/new", "echo > $0/file", "echo >> $0/file", "truncate -s0 $0/file", "rm $0/file", "mkdir $0/new"),
        *("mv $0/file own", "touch own; mv own $0/file", "ln $0/file own", "ln -s $0/file own; echo > own"),
        *("chmod 600 $0/file", "touch $0/file"),
    ],
)
def test_a_change_of_a_real_file_is_refused(change, tmp_path):
    (file := tmp_path / "file").write_text("real")
    before = file.stat()
    with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.NotSimulated, match=r"host 'a'.*real file.*volumes="):
        hosts.execute("a", [*sh(change), tmp_path])
    assert (list(tmp_path.iterdir()), file.read_text(), file.stat().st_ctime_ns) == ([file], "real", before.st_ctime_ns)


def test_devices_own_files_and_calls_without_effect_are_not_refused(tmp_path):
    script = "echo > /dev/null; echo > /dev/stderr; touch own /tmp/own; mkdir -p $0; rm -f $0/absent; ln -s $0 link"
    with dl.Hosts({"a": None}) as hosts:
        printed(hosts, [*sh(script + "; touch -h link; rm link"), tmp_path])


def test_the_state_of_the_machine_repeats():
    script = (
        "cd /proc; cat meminfo stat loadavg uptime cpuinfo diskstats vmstat net/dev sys/kernel/random/uuid; "
        "for name in stat statm status smaps smaps_rollup io; do cat /proc/self/$name /proc/$$/$name; done; "
        "cd; mkdir folder; touch file; ls -lai --full-time . /tmp/ /etc/hosts; stat -f .; head -c9 /dev/urandom | od"
    )
    with dl.Hosts({"a": None}) as hosts:
        printed(hosts, script)
        assert hosts.again().log("a") == hosts.log("a")
        assert len(printed(hosts, "cat /proc/self/stat").split()) == 52
        assert printed(hosts, "nproc") == printed(hosts, "grep -c ^processor /proc/cpuinfo")
        assert int(printed(hosts, "getconf _PHYS_PAGES")) * 4 == int(printed(hosts, "cat /proc/meminfo").split()[1])


@pytest.mark.skipif(not shutil.which("setpriv") or os.geteuid() != 0, reason="needs root and setpriv")
def test_a_command_may_drop_its_privileges(name):
    created = f"new conf/new /tmp/{name} /dev/shm/{name} /{name}/new"
    script = f"set -e; echo 2 >> conf/file; touch {created}; cat conf/file /etc/hostname"
    with dl.Hosts({"a": None}, files={"conf/file": "1"}, volumes=[f"/{name}"]) as hosts:
        for fault in hosts.crash, hosts.wipe, hosts.crash:
            assert printed(hosts, ["setpriv", "--reuid=nobody", *sh(script)]) == "12\na\n"
            fault("a").recover("a")


REACH = """
    import socket, sys
    family, kind, address = eval(sys.argv[1])
    link = socket.socket(family, kind)
    link.connect(address) if kind == socket.SOCK_STREAM else link.sendto(b"x", address)
"""


@pytest.mark.parametrize("kind", ["SOCK_STREAM", "SOCK_DGRAM"])
@pytest.mark.parametrize("place", ["IPv4", "IPv6", "path", "abstract"])
def test_a_command_cannot_reach_a_real_listener(place, kind, name, tmp_path_factory):
    folder, kind = tmp_path_factory.mktemp("s"), getattr(socket, kind)
    family, address = {
        "IPv4": (socket.AF_INET, ("127.0.0.1", 0)),
        "IPv6": (socket.AF_INET6, ("::1", 0)),
        "path": (socket.AF_UNIX, str(folder / "socket")),
        "abstract": (socket.AF_UNIX, f"\0{name}"),
    }[place]
    if place == "IPv6" and not (socket.has_dualstack_ipv6() and Path("/proc/net/if_inet6").read_text()):
        pytest.skip("needs IPv6")
    with socket.socket(family, kind | socket.SOCK_NONBLOCK) as listener, dl.Hosts({"a": None}) as hosts:
        listener.bind(address)
        if kind == socket.SOCK_STREAM:
            listener.listen()
        command = [*python(REACH), repr((int(family), int(kind), listener.getsockname())), folder]
        assert "Errno" in hosts.execute("a", command).stderr
        assert select.select([listener], [], [], 0)[0] == []
        subprocess.run(command, check=True)
        assert select.select([listener], [], [], 30)[0] == [listener]


def test_a_listener_of_a_command_takes_no_real_port():
    with socket.create_server(("127.0.0.1", 0)) as real, dl.Hosts({"a": None}) as hosts:
        printed(hosts, python(f"import socket; socket.create_server({real.getsockname()})"))


def test_udp_is_refused_by_name():
    command = python("import socket; socket.socket(type=socket.SOCK_DGRAM).bind(('127.0.0.1', 0))")
    with dl.Hosts({"a": None}) as hosts:
        assert re.search("(?m)^distlab: .*UDP", hosts.execute("a", command).stderr)
        assert re.search("distlab: .*UDP", hosts.log("a"))
    with pytest.raises(dl.LiveError, match="Before that, a command .*UDP"):
        dl.Hosts({"a": command}).run_for("1s")


def test_shared_memory_belongs_to_the_host_and_ends_with_it():
    key = uuid.uuid4().int % 2**30 + 1
    count = python(f"""
        import ctypes
        libc = ctypes.CDLL(None)
        libc.shmat.restype = ctypes.POINTER(ctypes.c_int)
        counter = libc.shmat(libc.shmget({key}, 4096, 0o1600), None, 0)
        counter[0] += 1
        print(counter[0], end="")
    """)
    with dl.Hosts({"a": None, "b": None}) as hosts:
        assert [printed(hosts, count, host) for host in "aab"] == ["1", "2", "1"]
        assert str(key) not in Path("/proc/sysvipc/shm").read_text().split()
        assert printed(hosts.crash("a").recover("a"), count) == "1"


def daemons(name):
    return sh(f"echo > file; setsid sh -c 'sleep 999; : {name}' & sleep 999; :")


@pytest.mark.parametrize("ending", ["close", "drop", "crash"])
def test_no_process_folder_or_descriptor_outlives_its_host(ending, name):
    gc.collect()
    descriptors = len(os.listdir("/proc/self/fd"))
    hosts = dl.Hosts({"a": daemons(name)}).run_for("1s")
    folder = Path(hosts.execute("a", lambda: dl.here().directory))
    assert len(processes_with(name)) == 2
    if ending == "drop":
        del hosts
    elif ending == "crash":
        hosts.crash("a")
    else:
        hosts.close()
    assert not processes_with(name)
    if ending != "crash":
        assert not folder.parent.exists() and len(os.listdir("/proc/self/fd")) <= descriptors


@pytest.mark.thorough
def test_no_process_outlives_a_killed_interpreter(name, tmp_path):
    script = (
        f"import distlab as dl; hosts = dl.Hosts({{'a': {daemons(name)}}}).run_for('1s'); print(flush=True); input()"
    )
    options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "env": os.environ | {"TMPDIR": str(tmp_path)}}
    with subprocess.Popen([sys.executable, "-c", script], **options) as owner:
        owner.stdout.readline()
        assert len(processes_with(name)) == 3
        owner.kill()
    eventually(lambda: not processes_with(name))


@pytest.mark.thorough
def test_commands_outlive_a_forked_child_and_the_thread_that_started_them(tmp_path):
    script = """
        import os, sys, threading
        import distlab as dl
        hosts = dl.Hosts({"a": ["sh", "-c", "sleep 2; echo alive"]})
        thread = threading.Thread(target=hosts.run_for, args=["1s"])
        thread.start(), thread.join()
        if not (child := os.fork()):
            sys.exit(dl.Hosts({"a": None}).execute("a", ["true"]).returncode)
        assert os.waitpid(child, 0)[1] == 0
        assert hosts.run_for("2s").log("a") == "alive\\n"
    """
    run_script(tmp_path, script, seconds=60)


@pytest.mark.thorough
def test_a_second_interrupt_ends_an_endless_computation(tmp_path):
    script = """
        import signal
        import distlab as dl
        with dl.Hosts({"a": ["sh", "-c", "while :; do n=$((n+1)); done"]}, handler_time_limit=None) as hosts:
            signal.signal(signal.SIGINT, signal.default_int_handler)
            signal.signal(signal.SIGALRM, lambda *_: signal.raise_signal(signal.SIGINT))
            signal.setitimer(signal.ITIMER_REAL, 2, 1)
            try:
                hosts.run_for("1s")
            except KeyboardInterrupt:
                signal.alarm(0)
                print("interrupted")
    """
    assert run_script(tmp_path, script, seconds=60).strip() == "interrupted"
