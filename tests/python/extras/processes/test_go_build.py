"""``go test`` and ``go run`` in virtual time find planted bugs and pass correct code. ``DISTLAB_GO`` selects the Go."""

import json
import re
import shutil
import subprocess

import pytest

import distlab as dl
from distlab import _core
from distlab.extras.processes import go_build
from distlab.extras.processes.go_build import overlay
from support import real_go
from support.paths import ROOT

NO_VIRTUAL_CLOCK = _core.Router.virtual_clock_problem()
pytestmark = [pytest.mark.slow, pytest.mark.skipif(NO_VIRTUAL_CLOCK is not None, reason=str(NO_VIRTUAL_CLOCK))]

LAB = ROOT / "examples" / "replicated_log"
SCHEDULES = ROOT / "tests" / "cases" / "go_schedules"
ECHO = 'package main\nimport ("fmt"; "os")\nfunc main() { fmt.Print("original", os.Args[1:]); os.Exit(3) }\n'
READING_TEST = """//go:build extra
package p
import ("flag"; "os"; "testing")
var file = flag.String("file", "", "")
func TestRead(t *testing.T) { if _, err := os.ReadFile(*file); err != nil { t.Fatal(err) } }
func TestSkipped(t *testing.T) { t.Fatal("selected") }
"""


@pytest.fixture
def go(monkeypatch):
    monkeypatch.setattr(real_go, "OLDEST_MINOR_VERSION", overlay.TESTED_MINOR_VERSIONS[0])
    for name, value in (real_go.ENVIRONMENT | real_go.WITH_C).items():
        monkeypatch.setenv(name, value)
    return real_go.find_go()


def module(folder, files):
    for name, text in {"go.mod": "module m\ngo 1.22\n", **files}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def test_the_lab_fails_alike_in_another_folder_and_stays_unchanged(go, tmp_path):
    copy = shutil.copytree(LAB, tmp_path / "a folder with a much longer name")
    here, there = (dl.run_command([go, "test"], 30, cwd=folder).failures for folder in (LAB, copy))
    assert 3 <= len(here) < 30
    assert all(re.search(r"index \d+ holds", run.message) for run in here)
    assert [(run.seed, run.time, run.output) for run in here] == [(run.seed, run.time, run.output) for run in there]
    assert {file.read_bytes() for file in copy.iterdir()} == {file.read_bytes() for file in LAB.iterdir()}


def test_the_lab_passes_with_the_fix_of_the_guide(go, tmp_path):
    guide = (ROOT / "docs" / "extras" / "finding-a-flaky-test.md").read_text(encoding="utf-8")
    lines = re.search(r"```diff\n(.*?)```", guide, re.DOTALL)[1].replace("    ", "\t").splitlines(keepends=True)
    old, new = ("".join(line[1:] for line in lines if line[0] == sign) for sign in "-+")
    primary = shutil.copytree(LAB, tmp_path / "lab") / "primary.go"
    primary.write_text(primary.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")
    assert dl.run_command([go, "test"], 50, cwd=primary.parent)


def test_each_kind_of_yield_finds_its_bug(go):
    runs = dl.run_command([go, "test", "-run", "Bug"], 40, cwd=SCHEDULES)
    found = {name for run in runs.failures for name in re.findall(r"--- FAIL: TestBug(\w+)", run.output)}
    assert found == {"Mutex", "RWMutex", "Atomic", "Value", "Pointer", "Function", "Channel", "Go", "Timer"}


@pytest.mark.parametrize("flags", [[], ["-race"]], ids=["plain", "race"])
def test_correct_programs_pass(go, flags):
    assert dl.run_command([go, "test", *flags, "-run", "Correct"], 6, cwd=SCHEDULES, cpu_limit="5s", max_pause=0)


def test_yields_hide_no_race_from_the_detector(go):
    runs = dl.run_command([go, "test", "-race", "-run", "Race"], 10, cwd=SCHEDULES)
    assert sum("DATA RACE" in run.output for run in runs.failures) == 10


def test_each_package_runs_in_its_folder_with_all_flags(go, tmp_path, monkeypatch):
    monkeypatch.setenv("GOFLAGS", "-skip=Skipped")
    module(tmp_path, {"a/p_test.go": READING_TEST, "a/data": "", "b/p_test.go": READING_TEST, "c/c.go": "package c"})
    command = [go, "-C", tmp_path, "test", "-tags", "extra", "./...", "-args", "-file", "data"]
    assert "no such file" in dl.run_command(command, 1).failures[0].message
    (tmp_path / "b" / "data").touch()
    assert dl.run_command(command, 1)


def test_go_run_keeps_the_arguments_and_the_users_overlay(go, tmp_path):
    own = json.dumps({"Replace": {"main.go": "other.txt"}})
    module(tmp_path, {"main.go": ECHO, "other.txt": ECHO.replace("original", "replaced"), "own.json": own})
    runs = dl.run_command([go, "run", "-overlay", "own.json", "main.go", "-n", "5"], 1, cwd=tmp_path)
    assert runs.failures[0].output == "replaced[-n 5]"


def test_a_toolchain_in_the_module_cache_gets_yields(go, monkeypatch):
    monkeypatch.setenv("GOMODCACHE", subprocess.check_output([go, "env", "GOROOT"], text=True).strip())
    assert dl.run_command([go, "test"], 30, cwd=LAB, max_failures=1).failures


def test_an_untested_version_runs_with_a_warning(go, monkeypatch):
    monkeypatch.setattr(overlay, "TESTED_MINOR_VERSIONS", range(1, 3))
    with pytest.warns(dl.NoEffectWarning, match="gets no seeded yields"):
        assert dl.run_command([go, "test", "-run", "CorrectBlocking"], 1, cwd=SCHEDULES)


@pytest.mark.parametrize(
    ("line", "source", "message"),
    [
        ("run .", "package main\nfunc main() { missing() }", "undefined: missing"),
        ("run .", "package library", "a main package"),
        ("test", "package library", "with test files"),
        ("test -overlay a.go", "package library", "a JSON file"),
    ],
)
def test_a_command_without_a_program_is_refused(go, tmp_path, line, source, message):
    with pytest.raises(dl.ParameterError, match=message):
        go_build.build([go, *line.split()], module(tmp_path, {"a.go": source}), tmp_path / "out")


def test_a_failed_package_hides_no_test_of_a_later_one(go, tmp_path):
    source = 'package p\nimport "testing"\nfunc TestBad(t *testing.T) { t.Fail() }\n'
    folder = module(tmp_path, {"a/a_test.go": source, "b/b_test.go": source})
    result = dl.run_command([go, "test", "./..."], 2, cwd=folder)
    assert result.failed_tests == {"m/a: TestBad": [0, 1], "m/b: TestBad": [0, 1]}


REQUESTS = """package main
import ("os/exec"; "sync"; "time")
func main() {
    server := exec.Command("sh", "-c", "while read line; do sleep 0.001; echo; done")
    requests, _ := server.StdinPipe()
    replies, _ := server.StdoutPipe()
    server.Start()
    worked, line, lock := time.Duration(0), []byte{10}, sync.Mutex{}
    for range 50 {
        requests.Write(line)
        replies.Read(line)
        start := time.Now()
        for range 1000 { lock.Lock(); lock.Unlock() }
        worked += time.Since(start)
    }
    if worked < 9*time.Millisecond || worked > 50*time.Millisecond { panic(worked.String()) }
}
"""


def test_work_between_requests_to_another_process_takes_virtual_time(go, tmp_path):
    result = dl.run_command([go, "run", "."], 3, cwd=module(tmp_path, {"a.go": REQUESTS}), max_pause=0, shrink=False)
    assert result, str(result)


ENCODING = """package main
import ("encoding/gob"; "io"; "time")
func main() {
    log, encoder := make([]any, 1000), gob.NewEncoder(io.Discard)
    for index := range log { log[index] = index }
    start := time.Now()
    for range 100 { encoder.Encode(log) }
    if worked := time.Since(start); worked < 20*time.Millisecond || worked > time.Second { panic(worked.String()) }
}
"""


def test_lookups_in_the_caches_of_gob_take_virtual_time(go, tmp_path):
    result = dl.run_command([go, "run", "."], 3, cwd=module(tmp_path, {"a.go": ENCODING}), max_pause=0, shrink=False)
    assert result, str(result)
