"""Tests hosts together with profilers, coverage.py, PyYAML, freezegun, pytest-socket, gevent and eventlet."""

import cProfile
import os
import pstats
import select
import socket
import sys
import threading
import time

import pytest
import yaml

import distlab as dl
from support.platforms import about
from support.refusals import refusal
from support.scripts import run_script

START = """
    import datetime, socket, sys, threading, time
    import pytest
    import distlab as dl
    from support.refusals import refusal

    def on_host(function, *arguments):
        with dl.Hosts(dict(a=None)) as hosts:
            return hosts.execute("a", function, *arguments)
"""


def test_a_profile_outside_of_hosts_shows_the_redirected_functions():
    def work():
        time.sleep(0)
        with socket.socket(type=socket.SOCK_DGRAM) as idle:
            select.select([idle], [], [], 0)
        open(os.devnull).close()
        socket.gethostbyname("127.0.0.1")

    with dl.Hosts({"a": None}):
        (profile := cProfile.Profile()).runcall(work)
    names = " ".join(name for _, _, name in pstats.Stats(profile).stats)
    assert [
        name for name in ("time.sleep", "select.select", "io.open", "socket.gethostbyname") if name not in names
    ] == []


@pytest.mark.parametrize("kind", ["trace", "profile"])
def test_the_hooks_for_new_threads_see_a_plain_program(kind):
    def program():
        time.sleep(1)

    seen, outer, set_hook = set(), getattr(threading, f"get{kind}")(), getattr(threading, f"set{kind}")
    set_hook(lambda frame, *_: seen.add(frame.f_code))
    try:
        dl.Hosts({"a": program}).run_for("2s").close()
    finally:
        set_hook(outer)
    assert program.__code__ in seen


def test_yaml_dumps_a_redirected_function_by_name():
    dl.Hosts({"a": None}).close()
    assert yaml.dump(time.time) == "!!python/name:time.time ''\n"


@about("select.epoll")
def test_a_real_epoll_object_is_refused_a_simulated_socket():
    with select.epoll() as poller:
        assert "real poll or epoll" in refusal(lambda: poller.register(socket.socket())).what


@pytest.mark.slow
@pytest.mark.parametrize("core", ["ctrace", "pytrace", *["sysmon"] * (sys.version_info >= (3, 12))])
def test_coverage_reports_exactly_the_lines_that_did_not_run(core, tmp_path, monkeypatch):
    monkeypatch.setenv("COVERAGE_CORE", core)
    (tmp_path / "measured.py").write_text("import time\ndef main():\n if time.sleep(1):\n  print(4)\n print(5)\n")
    (tmp_path / "command.py").write_text("import time\nif time.sleep(1):\n print(3)\nprint(4)\n")
    script = """
        import contextlib, coverage, io

        measurement = coverage.Coverage(data_file=None, config_file=False, source=["."])
        with measurement.collect(), contextlib.redirect_stdout(io.StringIO()):
            import measured
            dl.Hosts({"a": measured.main, "b": "command.py"}).run_for("2s").close()
        print(measurement.analysis("measured.py")[2], measurement.analysis("command.py")[2])
    """
    assert run_script(tmp_path, START, script) == "[4] [3]\n"


@pytest.mark.slow
@pytest.mark.parametrize("before", ["", "on_host(int)"])
def test_hosts_keep_their_clocks_inside_freeze_time(before, tmp_path):
    script = """
        from freezegun import freeze_time

        def read():
            threading.Event().wait(2), time.sleep(3)
            return time.time(), time.monotonic(), time.gmtime()[0], datetime.datetime.now(datetime.UTC).isoformat()

        with freeze_time("2001-02-03", tz_offset=2):
            inside = on_host(read)
            assert datetime.date.today().year == time.gmtime()[0] == 2001
        assert inside == on_host(read) == (1767225605, 1005, 2026, "2026-01-01T00:00:05+00:00"), inside
        assert "freezegun" in refusal(freeze_time("2001-02-03").start).what and time.gmtime()[0] > 2001
    """
    assert run_script(tmp_path, START, before, script) == ""


@pytest.mark.slow
def test_pytest_socket_is_refused_by_name_only_while_it_disables_sockets(tmp_path):
    script = """
        import ssl, pytest_socket

        def connect():
            with socket.create_server(("a", 80)), socket.create_connection(("a", 80)) as client:
                return client.getpeername()[1]

        pytest_socket.disable_socket()
        assert on_host(socket.gethostname) == "a"
        with pytest.raises(dl.NotSimulated, match="pytest-socket.*enable_socket"):
            on_host(connect)
        pytest_socket._remove_restrictions()
        with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.NotSimulated, match="pytest-socket"):
            pytest_socket.disable_socket()
            hosts.execute("a", connect)
        pytest_socket._remove_restrictions()
        pytest_socket.socket_allow_hosts(["127.0.0.1"])
        assert on_host(connect) == 80
        pytest_socket._remove_restrictions()
        with socket.create_server(("127.0.0.1", 0)) as listener, socket.socket() as real:
            address = listener.getsockname()
            assert "real socket" in refusal(lambda: real.connect(address)).what
    """
    assert run_script(tmp_path, START, script) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("package", "patch"),
    [
        ("gevent", "from gevent.monkey import patch_all; patch_all()"),
        ("gevent", "from gevent import monkey; monkey.patch_time()"),
        ("eventlet", "import eventlet; eventlet.monkey_patch()"),
    ],
)
def test_monkey_patching_is_refused_by_name_and_later_clusters_run(package, patch, tmp_path):
    (tmp_path / "patching.py").write_text(patch)
    script = f"""
        for program in (lambda: exec({patch!r}), lambda: __import__("patching")):
            assert refusal(program, in_thread=True).what == "monkey patching by {package}"
            assert on_host(lambda: time.sleep(1) or time.monotonic()) == 1001
        exec({patch!r})  # during an import, gevent fails while another thread runs, such as the watchdog
        with pytest.raises(dl.NotSimulated, match="{package}"):
            on_host(int)
    """
    run_script(tmp_path, START, script, seconds=60)
