"""Seeds of ``distlab run`` do not meet each other's files and ports, and processes cost time."""

import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import pytest

import distlab as dl
from distlab.extras.processes._commands import claims, ledger, search, supervisor
from support.executors import EXECUTORS
from support.process_table import eventually
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock
thorough = pytest.mark.thorough

COUNT = "echo $(($(cat count || true) + 1)) > count"
BIND = """
import _socket, os, sys
os.makedirs(sys.argv[1], exist_ok=True)
_socket.socket(_socket.AF_UNIX).bind(f"{sys.argv[1]}/{os.urandom(8).hex()}")
assert sys.argv[2] == "fixed", "no leader"
"""
SERVE = """
import _socket, os, sys
server, client, address = _socket.socket(), _socket.socket(), ("127.0.0.1", int(sys.argv[1]))
probe = _socket.socket()
probe.bind(address), probe.close()
server.bind(address), server.listen(), client.connect(address)
os.close(server._accept()[0])
sum(range(10**6))
"""
POLL = """
import _socket, os, sys, time
server, path = _socket.socket(_socket.AF_UNIX), os.environ["TMPDIR"] + "/s"
server.bind(path), server.listen()
if os.fork() == 0:
    while client := server._accept()[0]:
        os.write(client, os.read(client, 99)), os.close(client)
start, count = time.time(), 0
while time.time() < start + 5 and count < 400:
    count, client = count + 1, _socket.socket(_socket.AF_UNIX)
    client.connect(path), client.send(sys.argv[1].format(count).encode()), client.recv(99), client.close()
assert eval(sys.argv[2])
"""


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def temporary(request):
    with tempfile.TemporaryDirectory(dir=getattr(request, "param", "/tmp")) as name:
        yield Path(name)


def shell(script, seeds=1, **options):
    return dl.run_command(["sh", "-ec", script], seeds, **options)


def python(source, *arguments, seeds=1, **options):
    return dl.run_command([sys.executable, "-S", "-c", source, *map(str, arguments)], seeds, **options)


def test_a_crash_leaves_no_socket_that_hides_its_message_or_fails_the_fix(temporary):
    failures = python(BIND, temporary / "shared", "buggy", seeds=2).failures
    assert [("no leader" in run.message, run.repeats) for run in failures] == [(True, True)] * 2
    assert python(BIND, temporary / "shared", "fixed", seeds=2) and not os.listdir(temporary / "shared")


@thorough
@pytest.mark.parametrize("temporary", ["/tmp", "/var/tmp", "/dev/shm"], indirect=True)
def test_fixed_temporary_paths_are_private_and_existing_files_stay(temporary):
    (temporary / "input").write_text("x")
    script = f'cd {temporary}; [ "$(ls -A)" = input ]; mkdir lock; cat input >> log; sleep 1; cmp input log'
    assert shell(script, 6, jobs=3) and shell(script)
    assert sorted(os.listdir(temporary)) == ["input", "lock", "log"]


def test_the_caller_and_the_next_command_get_the_results_of_all_seeds(temporary):
    assert shell(f"cd {temporary}; mkdir -p out; echo $$ > out/$$; echo $$ >> all; echo $$ > last", 6, jobs=3)
    ids = (temporary / "all").read_text().split()
    assert len(ids) == 6 and sorted(ids) == sorted(os.listdir(temporary / "out"))
    assert (temporary / "last").read_text().split() == ids[-1:]
    assert shell(f"cd {temporary}; mkdir -p out; cat last out/{ids[0]}")


def test_a_removal_also_applies_to_the_results_of_earlier_seeds(temporary):
    assert shell(f"cd {temporary}; rm -rf out; mkdir out; touch out/$$", 3)
    assert len(os.listdir(temporary / "out")) == 1


def test_a_file_that_the_caller_names_is_shared(temporary):
    assert dl.run_command(["sh", "-c", "echo $(($(cat $0) + 1)) > $0", temporary / "count"], 3, jobs=1)
    assert (temporary / "count").read_text() == "3\n"


def test_files_that_the_user_has_made_or_changed_are_not_hidden(temporary):
    script = f"mkdir {temporary}/made"
    assert shell(script)
    (temporary / "made" / "notes").touch()
    assert not shell(script)
    (temporary / "old").touch()
    assert shell(f"cd {temporary}; [ -e new ] || mv old new", 2, jobs=1)


def test_an_existing_socket_is_reachable_and_is_not_removed(temporary):
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(path := str(temporary / "s"))
        server.listen()
        assert not python(f"import _socket; _socket.socket(1).bind({path!r})")
        assert python(f"import _socket; _socket.socket(1).connect({path!r})")


SCRATCH = "rm -rf mr-tmp; mkdir mr-tmp; cd mr-tmp; echo $$ > id; sleep 1; sleep 1; [ $(cat id) = $$ ]"


@thorough
def test_parallel_seeds_take_turns_in_a_folder_of_the_working_directory():
    assert shell(SCRATCH, 12, jobs=4)


@thorough
def test_seeds_in_other_processes_take_turns_too():
    with EXECUTORS["processes"]() as executor:
        assert shell(SCRATCH, 20, executor=executor)


def test_a_failed_seed_does_not_meet_its_own_folder_with_a_random_name():
    failures = shell("mkdir mr-tmp-$$; echo bug; false", 2).failures
    assert [(run.output, run.repeats) for run in failures] == [("bug\n", True)] * 2 and len(os.listdir()) == 2
    assert shell("mkdir mr-tmp-$$; rmdir mr-tmp-$$", 2) and not os.listdir()


@pytest.mark.parametrize("seeds", [1, 2])
def test_a_failed_seed_does_not_meet_its_random_folder_inside_a_shared_one(seeds):
    script = "mkdir -p shared/runs; mkdir shared/runs/mr-tmp-$$ || exit; {}"
    for _ in range(2):
        assert [run.output for run in shell(script.format("echo bug; false"), seeds, jobs=1).failures] == [
            "bug\n"
        ] * seeds
    assert shell(script.format("rmdir shared/runs/mr-tmp-$$"), seeds, jobs=1)


def test_a_random_folder_inside_a_shared_one_is_not_hidden_once_the_user_has_changed_it():
    assert not shell("mkdir -p shared/x7q9z; false")
    Path("shared/x7q9z/notes").touch()
    assert shell("! mkdir shared/x7q9z && test -e shared/x7q9z/notes")


def test_the_report_names_a_shared_file_that_a_failed_seed_has_left(tmp_path):
    assert f"has left {tmp_path}/lock" in str(shell("mkdir lock; false", 2, jobs=1))


def test_seeds_with_a_fixed_port_pass():
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    assert python(SERVE, port, seeds=4, jobs=3)


@thorough
def test_the_socket_of_a_killed_distlab_is_removed(temporary):
    bind = f"import _socket; _socket.socket(1).bind('{temporary}/s')"
    command = [sys.executable, "-m", "distlab", "run", "--seed=0", sys.executable, "-Sc", f"{bind}\nwhile 1: pass"]
    with subprocess.Popen(command) as process:
        eventually((temporary / "s").exists)
        process.kill()
    eventually(lambda: python(bind))


def test_a_ledger_that_others_can_write_is_not_used(temporary, monkeypatch):
    monkeypatch.setattr(ledger, "PARENTS", [temporary])
    (folder := ledger.Ledger(Path()).folder).chmod(0o777)
    assert shell(f"mkdir {temporary}/lock", 2) and not os.listdir(folder)


def test_the_ledger_forgets_deleted_files(temporary, monkeypatch):
    monkeypatch.setattr(ledger, "PARENTS", [temporary])
    monkeypatch.setattr(ledger, "_PRUNE_SECONDS", -1)
    shell("touch deleted kept")
    Path("deleted").unlink()
    shell("touch new")
    assert {path.name for path, _ in ledger.Ledger(Path()).below(Path("/"), "**/*")} == {"kept", "new"}


def test_make_rebuilds_only_what_is_older_than_its_source():
    Path("Makefile").write_text("all: stale fresh\nstale fresh: source\n\tcp source $@\n")
    for age, name in enumerate(["fresh", "source", "stale"]):
        Path(name).write_text(name)
        os.utime(name, (0, 1_800_000_000 - age))
    assert dl.run_command("make", 1) and [Path(name).read_text() for name in ("stale", "fresh")] == ["source", "fresh"]


def test_starting_a_process_takes_virtual_time():
    assert 0.05 < shell("for i in $(seq 100); do /bin/true; done; false").failures[0].time < 0.2


def test_short_processes_count_toward_the_cpu_limit():
    result = shell("for i in $(seq 200); do (n=0; while [ $((n+=1)) != 5000 ]; do :; done); done", cpu_limit=0.1)
    assert "raise --cpu-limit" in result.undecided[0].message


@thorough
def test_only_identical_requests_are_slowed_and_a_failure_that_needs_this_has_no_verdict(monkeypatch):
    assert (polling := python(POLL, "work?", "count < 300")) and "without sleeping" in str(polling)
    assert (working := python(POLL, "put {}", "count == 400")) and not working.notices
    doubted = python(POLL, "get", "count == 400")
    assert not doubted and not doubted.failures and "AssertionError" in doubted.undecided[0].output
    assert "--max-pause 0" in str(doubted) and python(POLL, "get", "count == 400", max_pause=0)
    monkeypatch.setattr(supervisor, "FREE_POLLS_AFTER_FAILURE", 101)
    assert not python(POLL, "get", "count == 400")


def test_a_folder_that_the_caller_names_is_shared(temporary):
    for folder in (temporary, temporary / "new"):
        assert shell(f"mkdir -p $OUT; cd $OUT; {COUNT}", 3, jobs=1, env={"OUT": str(folder)})
        assert (folder / "count").read_text() == "3\n"


def test_a_project_in_a_temporary_folder_is_not_temporary(temporary):
    (temporary / "src").mkdir()
    assert shell(f"cd ..; {COUNT}", 3, jobs=1, cwd=temporary / "src")
    assert (temporary / "count").read_text() == "3\n"


def test_the_report_says_that_a_private_file_was_replaced(temporary):
    assert f"its own {temporary}/count" in str(shell(f"cd {temporary}; {COUNT}", 2, jobs=1))
    assert not shell(f"cd {temporary}; echo >> all", 2, jobs=1).notices


@pytest.mark.parametrize("folder", ["experiment_results", "TestResults", "myResults", "lab3-2026"])
def test_a_repeated_seed_adds_to_its_results_in_the_working_directory(folder):
    for _ in range(2):
        shell(f"mkdir -p {folder}; cd {folder}; {COUNT}; false")
    assert Path(folder, "count").read_text() == "2\n"


def test_removing_an_empty_folder_keeps_the_results_of_earlier_seeds(temporary):
    script = f"mkdir -p {temporary}/out; [ -e ran ] || touch ran {temporary}/out/log; rmdir {temporary}/out || true"
    assert shell(script, 2, jobs=1) and os.listdir(temporary / "out") == ["log"]


def test_other_go_tests_are_another_command():
    def command(flags):
        return claims.Scope.of(["go", "test", *flags.split()], Path(), {}, ["lab"]).command

    assert command("-run Write") == command("-v -run=Write") != command("-run Read")


def test_a_seed_that_changes_files_is_shrunk_only_on_request():
    assert "--shrink" in str(shell("echo >> runs; false", 2, jobs=1))
    assert Path("runs").read_text() == "\n" * 4  # each seed, and its confirmation
    assert shell("echo >> runs; false", shrink=True).failures[0].cause.switches == 0
    assert shell("touch a; rm a; false", 2).failures[0].cause.switches == 0


@pytest.fixture
def other_run(tmp_path):
    """The claims of a run that uses the file ``busy``."""
    other = claims.Claims(ledger.Ledger(Path()), claims.Scope(), 0, lambda _: None)
    other.access("write", tmp_path / "busy")
    return other


def meeting(other_run, script, meanwhile):
    with ThreadPoolExecutor(1) as pool:
        wait_for, met = ledger.Ledger.wait_for, threading.Event()
        with mock.patch.object(ledger.Ledger, "wait_for", lambda *args: met.set() or wait_for(*args)):
            result = pool.submit(shell, script)
            try:
                assert met.wait(60)
                meanwhile()
            finally:
                other_run.release(failed=False, undo=False)
        return result.result()


def test_a_seed_that_has_changed_the_users_files_waits_and_is_not_repeated(other_run):
    Path("data").write_text("precious")
    Path("log").touch()
    assert meeting(other_run, "echo >> log; cp data copy; rm data; touch busy; mv copy data", lambda: None)
    assert (Path("data").read_text(), Path("log").read_text()) == ("precious", "\n")


def test_a_run_that_removes_a_missing_file_cannot_remove_that_of_another(other_run, tmp_path):
    other_run.access("remove", tmp_path / "scratch")  # the call itself follows later
    with pytest.raises(claims.Collision):
        claims.Claims(ledger.Ledger(Path()), claims.Scope(), 1, lambda _: None).access("create", tmp_path / "scratch")


@pytest.mark.parametrize("kind", ["create", "remove"])
def test_a_run_starts_again_if_another_has_made_its_folder_and_ended_meanwhile(kind, other_run, tmp_path):
    def new_run():
        return claims.Claims(ledger.Ledger(Path()), claims.Scope(cwd=tmp_path), 1, lambda _: None)

    overtaken = new_run()  # the tracer does not report that it finds no folder to remove
    other_run.access("create", folder := tmp_path / "scratch")
    (folder / "inner").mkdir(parents=True)
    time.sleep(0.02)  # the times of files are coarse
    other_run.release(failed=False, undo=False)
    with pytest.raises(claims.Collision):
        overtaken.access(kind, folder)
    new_run().access(kind, folder)
    overtaken.access(kind, tmp_path)  # no run has made it


def test_two_runs_do_not_wait_for_each_other(other_run, tmp_path):
    def cross():
        with pytest.raises(claims.Collision):
            other_run.access("write", tmp_path / "first")

    Path("first").touch()
    Path("second").touch()
    other_run.access("write", tmp_path / "second")
    assert meeting(other_run, "touch first second", cross)


def test_a_restart_keeps_what_the_user_has_put_into_a_new_folder(other_run, tmp_path):
    other_run.access("create", out := tmp_path / "out")
    out.mkdir()
    other_run.access("write", out / "log")
    (out / "log").touch()
    (out / "notes").touch()
    other_run.release(failed=True, undo=True)
    assert os.listdir(out) == ["notes"]


@thorough
def test_a_killed_distlab_loses_no_results_of_earlier_seeds(temporary):
    script = f"echo >> {temporary}/all; [ ! -e hang ] || touch hangs; while [ -e hang ]; do :; done"
    assert shell(script, 5)
    Path("hang").touch()
    with subprocess.Popen([sys.executable, "-m", "distlab", "run", "--seed=0", "--", "sh", "-ec", script]) as process:
        eventually(Path("hangs").exists)
        process.kill()
    Path("hang").unlink()
    assert shell(script) and sum(len(file.read_text()) for file in temporary.iterdir()) == 7


@pytest.mark.parametrize("attempt", ["rmdir out", "mv out older"])
def test_a_call_that_deletes_no_data_keeps_the_hidden_results(temporary, attempt):
    assert shell(f"cd {temporary}; {attempt} || true; mkdir -p out; touch out/$$", 3, jobs=1)
    assert len(list(temporary.glob("*/*"))) == 3


def test_a_name_that_only_looks_random_loses_no_data_in_the_working_directory():
    for text in ("first", "second", "second"):
        Path("input").write_text(text)
        assert shell("mkdir -p x7q9z; cp -n input x7q9z/backup")
    assert sorted(file.read_text() for file in Path("x7q9z").iterdir()) == ["first", "second"]


@pytest.mark.parametrize("script", ["touch busy", "touch old busy"])
def test_the_progress_names_the_path_that_a_seed_waits_for(other_run, tmp_path, script):
    Path("old").touch()
    lines = []
    with mock.patch.object(search.Search, "run", autospec=True, side_effect=search.Search.run) as run:
        assert meeting(other_run, script, lambda: lines.append(run.call_args.args[0]._describe(1)))
    assert f"waits for {tmp_path}/busy" in lines[0] and "waits" not in run.call_args.args[0]._describe(1)
