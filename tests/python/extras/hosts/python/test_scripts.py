"""A command line runs on a host as it does in a process of its own."""

import logging
import os
import random
import shlex
import subprocess
import sys
from textwrap import dedent

import pytest

import distlab as dl
from distlab.extras.hosts.files.initial_files import InitialFiles
from distlab.extras.hosts.python.command_line import parse_command_line
from support.platforms import WINDOWS
from support.tiers import scaled

REPORT = """
import logging, os, pickle, sys
import helper
class Point: pass
helper.count += 1
logging.basicConfig(level="INFO", format="%(levelname)s %(message)s")
logging.getLogger("asyncio").info("é")
print(__name__, __package__ or None, sys.argv[1:], os.environ.get("COLOR"), helper.count)
print(type(pickle.loads(pickle.dumps(Point()))) is Point, open("data/peers.txt").read())
"""
PROJECT = {
    "report.py": REPORT,
    "helper.py": "count = 0",
    "colorsys.py": "print('shadows the standard library')",
    "json/notes.txt": "a folder that does not shadow it",
    "data/peers.txt": "a\nb",
    "shop/__init__.py": "",
    "shop/__main__.py": "from . import __name__ as name\n" + REPORT,
    "bin/up.py": "import os, sys\nsys.path.append(os.path.join(os.path.dirname(__file__), '..'))\n" + REPORT,
    "bin/plain.py": REPORT,
    "threads.py": dedent("""
        import concurrent.futures, threading, time
        threading.Timer(0.05, print, ["joined"]).start()
        threading.Thread(target=lambda: (time.sleep(20), print("never")), daemon=True).start()
        pool = concurrent.futures.ThreadPoolExecutor()
        pool.submit(int)
    """),
}
COMMANDS = [
    "python report.py 1 'two words' '<'",
    "COLOR='dark red' python -u -m shop --id=3",
    "python bin/up.py",
    "PYTHONPATH=. python bin/plain.py",
    "python threads.py",
    "python -c 'import colorsys, json; print(json.dumps(1))'",
    "python -c 'import sys; print(input(\"? \"), sys.stdin.read())' < data/peers.txt",
    'python -c \'import sys; sys.stdout.buffer.write(b"x"); sys.exit("usage")\'',
    "python -c 'exit(3)'",
    "python -c 'import os, threading, time; threading.Timer(0, os._exit, [4]).start(); time.sleep(20); print(1)'",
]


@pytest.fixture
def project(tmp_path):
    for name, text in PROJECT.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    return tmp_path


def running(source, names="a", **options):
    return dl.Hosts({name: f"main.py {name}" for name in names}, files={"main.py": dedent(source)}, **options)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_command_gives_the_output_and_status_of_a_real_process(project, command):
    variables, _, rest = command.partition("python ")
    arguments, _, stdin = rest.partition(" < ")
    real = subprocess.run(
        [sys.executable, "-X", "utf8", *shlex.split(arguments)],
        env=os.environ | dict(word.split("=") for word in shlex.split(variables)),
        input=PROJECT.get(stdin, ""),
        cwd=project,
        capture_output=True,
        encoding="utf-8",
    )
    assert "Traceback" not in real.stderr
    with dl.Hosts({"a": None, "b": None}, files=project) as hosts:
        for name in "aba":
            done = hosts.execute(name, command)
            assert (done.returncode, done.stdout, done.stderr) == (real.returncode, real.stdout, real.stderr)
        assert "never" not in hosts.run_for("1min").log("a")


def test_scripts_leave_the_callers_state_alone(project, monkeypatch, capsys):
    def state():
        logs = list(logging.root.handlers), logging.root.level
        return [*sys.argv], [*sys.path], {**os.environ}, os.getcwd(), sys.modules["__main__"], sys.stdin, input, logs

    monkeypatch.chdir(project)
    before, programs = state(), {"a": "COLOR=red bin/up.py", "b": project / "report.py", "c": "-m shop"}
    with dl.Hosts(programs, files={"data/peers.txt": "given"}) as hosts:
        hosts.run_for("1s").crash("a").recover("a").run_for("1s")
        assert state() == before
    assert hosts.log("a", times=False) == "INFO é\n__main__ None [] red 1\nTrue given\n" * 2
    assert "None 1" in hosts.log("b")
    assert "shop [] None 1" in hosts.log("c")
    assert (state(), capsys.readouterr(), {"helper", "shop"} & set(sys.modules)) == (before, ("", ""), set())
    assert not list(project.rglob("__pycache__"))


def test_each_script_configures_its_own_loggers():
    source = """
        import logging.config, sys, time
        logging.config.dictConfig({"version": 1})
        logging.basicConfig(filename="node.log", filemode="w", level="INFO" if sys.argv[1] == "a" else "ERROR")
        time.sleep(1)
        logging.info("info")
        logging.error(sys.argv[1])
        print(open("node.log").read().split())
    """
    with running(source, "ab").run_for("2s") as hosts:
        assert hosts.log("a") == "[1.000000] ['INFO:root:info', 'ERROR:root:a']\n"
        assert hosts.log("b") == "[1.000000] ['ERROR:root:b']\n"
    assert not logging.getLogger("asyncio").disabled


def test_a_prompt_waits_while_other_threads_go_on():
    source = """
        import select, sys, threading
        print(select.select([sys.stdin], [], [], 1)[0])
        threading.Timer(1, print, ["tick"]).start()
        print(input("> "), "typed")
    """
    with running(source).run_for("1h") as hosts:
        assert hosts.log("a", times=False) == "[]\n> tick\n"
        with hosts.send_input("a", "é").again() as again:
            assert again.log("a").endswith("[3600.000000] é typed\n")
        with pytest.raises(dl.ParameterError, match="running a command line"):
            hosts.send_input("a", "after the exit")


@pytest.mark.parametrize("loop", ["not items: pass", "True:\n if items: break", "not items: count = len(items)"])
def test_a_busy_wait_lets_time_pass_and_is_reported(loop):
    start = "import threading\nitems = []\nthreading.Timer(0.018, items.append, [1]).start()"
    with running(f"{start}\nwhile {loop}\nprint(items)").run_for("1s") as hosts:
        notice, end = hosts.log("a").splitlines()
    assert ("without a wait" in notice, end) == (True, "[0.020000] [1]")


def test_a_wait_until_after_a_deadline_ends_at_once():
    source = """
        import time
        deadline, rounds = time.time() + 1, 0
        while not time.time() > deadline:
            time.sleep(max(0, deadline - time.time()))
            rounds += 1
        print(rounds)
    """
    with running(source).run_for("2s") as hosts:
        assert int(hosts.log("a", times=False)) <= 3


@pytest.mark.parametrize("loop", ["items.pop(): pass", "True:\n if not items.pop(): break", "count := count - 1: pass"])
def test_a_loop_that_works_in_its_condition_is_not_idle(loop):
    with running(f"count = 20_000\nitems = list(range(count))\nwhile {loop}\nprint('done')").run_for("20ms") as hosts:
        assert hosts.log("a").endswith("done\n")


def test_loops_between_waits_take_no_time():
    source = "import time\nfor count in [9000] * 5:\n while count: count -= 1\n time.sleep(1)\nprint(count)"
    with running(source).run_for("9s") as hosts:
        assert hosts.log("a") == "[5.000000] 0\n"


def test_an_exit_closes_the_sockets():
    listen = "-c 'import socket, time; listener = socket.create_server((\"\", 80)); time.sleep(1)'"
    connect = "-c 'import socket; print(socket.socket().connect_ex((\"a\", 80)) == 0)'"
    with dl.Hosts({"a": listen, "b": None}) as hosts:
        assert [hosts.run_for("0.6s").execute("b", connect).stdout for _ in range(2)] == ["True\n", "False\n"]


def test_a_failing_exit_shows_the_last_output():
    with pytest.raises(dl.HandlerError, match=r"(?s)'main.py a' exited with status 2.*unrecognized arguments: a"):
        running("import argparse; argparse.ArgumentParser().parse_args()")


def test_a_traceback_names_the_original_of_a_copied_file(project):
    (project / "bad.py").write_text("import time\ntime.sleep(1)\nopen('absent.txt')")
    with dl.Hosts({"a": "bad.py"}, files=project) as hosts, pytest.raises(FileNotFoundError, match="files="):
        hosts.run_for("2s")
    assert hosts.log("a", times=False).splitlines()[1] == f'  File "{project / "bad.py"}", line 3, in <module>'


def test_a_host_runs_one_command_at_a_time():
    with dl.Hosts({"a": "-c 'input()'", "b": None}) as hosts:
        with pytest.raises(TimeoutError):
            hosts.execute("b", "-c 'input()'")
        for name in "ab":
            with pytest.raises(dl.ParameterError, match="without a program"):
                hosts.execute(name, "-c pass")


@pytest.mark.parametrize(
    ("program", "expected"),
    [
        ("absent.py 1", "no file 'absent.py'"),
        ("timeit pass", "python -m timeit"),
        ("-m absent", "no module 'absent'"),
        ("A=1 python", "names no script"),
        ("python -O -c pass", "option -O"),
        ("-c pass > log", "no shell"),
        ("-c 'pass", "quotation"),
        ("-c pass < absent", "no file 'absent'"),
        (42, "in one string"),
    ],
)
def test_a_wrong_command_line_is_explained(program, expected):
    with pytest.raises(dl.DistlabError, match=rf"programs\['a'\].*{expected}"):
        dl.Hosts({"a": program})


@pytest.mark.thorough
def test_random_lines_are_split_as_by_shlex_or_refused(tmp_path):
    rng, accepted = random.Random(1), 0
    for _ in range(scaled(2000, 200_000)):
        rest = "".join(rng.choices([*"ab  '\"\\<|=-.\n\0é\xa0#", "-m "], k=rng.randrange(9)))
        start = rng.choice(["-c pass ", "-c pass ", "-m ", ""])
        try:
            command = parse_command_line(start + rest, "program", InitialFiles(), str(tmp_path))
        except dl.ParameterError:
            continue
        accepted += 1
        if WINDOWS and "\\" in rest:  # see test_windows.py
            continue
        assert [command.kind, command.target, *command.arguments] == shlex.split(start + rest), rest
    assert accepted > 200


def test_a_console_script_runs_by_name_with_its_own_copy_of_its_package(tmp_path, monkeypatch):
    (metadata := tmp_path / "tally-1.dist-info").mkdir()
    (metadata / "METADATA").write_text("Name: tally")
    (metadata / "entry_points.txt").write_text("[console_scripts]\ntally-up = tally:main")
    (tmp_path / "tally.py").write_text(
        "import sys\nseen = []\ndef main(): seen.extend(sys.argv); print(*seen); return 3"
    )
    monkeypatch.syspath_prepend(tmp_path)
    with dl.Hosts(dict.fromkeys("abc"), files={"c": {"tally-up": "print('own')"}}) as hosts:
        results = [hosts.execute(name, f"X=1 tally-up {name}") for name in "abc"]
    assert [(done.returncode, done.stdout) for done in results] == [
        (3, "tally-up a\n"),
        (3, "tally-up b\n"),
        (0, "own\n"),
    ]
