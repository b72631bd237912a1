"""Go programs that a script or a test builds get yields, and the report names those that have none."""

import subprocess
from unittest import mock

import pytest

import distlab as dl
from distlab.extras.processes.go_build import nested
from distlab.extras.processes.go_build.atomics import compiler_flags
from support import real_go
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock
slow = pytest.mark.slow

FILES = {
    "go.mod": "module lab\ngo 1.22\n",
    "a_test.go": """package lab
import ("os/exec"; "testing")
func TestServer(t *testing.T) {
    if out, err := exec.Command("./serverd").CombinedOutput(); err != nil { t.Fatal(string(out)) }
}""",
    "server/main.go": """package main
import ("sync"; "sync/atomic")
func main() {
    var total int32
    var group sync.WaitGroup
    for range 5 {
        group.Add(1)
        go func() { defer group.Done(); atomic.StoreInt32(&total, atomic.LoadInt32(&total) + 1) }()
    }
    group.Wait()
    if total != 5 { panic("lost update") }
}""",
    "app/app.go": "package main\nvar Name string\n",
    "worker/main.go": """package main
import "plugin"
func main() { if _, err := plugin.Open("app.so"); err != nil { panic(err) } }""",
    "procs/main.go": """package main
import ("runtime"; "runtime/metrics")
func main() {
    runtime.GOMAXPROCS(3)
    samples := []metrics.Sample{{Name: "/sched/gomaxprocs:threads"}}
    metrics.Read(samples)
    print(samples[0].Value.Uint64())
}""",
}
FIXTURE = """package lab
import ("os"; "path/filepath"; "runtime"; "testing")
func TestFixture(t *testing.T) {
    _, file, _, _ := runtime.Caller(0)
    if _, err := os.Stat(filepath.Join(filepath.Dir(file), "go.mod")); err != nil { t.Fatal(err) }
}"""


@pytest.fixture
def go(tmp_path, monkeypatch):
    for name, value in (real_go.ENVIRONMENT | real_go.WITH_C).items():
        monkeypatch.setenv(name, value)
    monkeypatch.chdir(tmp_path)
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    return real_go.find_go()


def shell(script, seeds=1, **options):
    return dl.run_command(["sh", "-ec", script], seeds, **options)


@slow
def test_a_server_that_a_script_builds_gets_yields_and_its_seeds_repeat(go):
    script = f"{go} build -o serverd ./server & {go} version; wait; {go} test"
    first, second = ([(run.seed, run.time, run.message) for run in shell(script, 20).failures] for _ in range(2))
    assert first == second and 0 < len(first) < 20 and "lost update" in first[0][2]


@slow
def test_the_report_names_a_server_without_yields_and_its_cure_works(go):
    build = [go, "build", "-trimpath", "-o", "serverd", "./server"]
    subprocess.run(build, check=True)
    assert "serverd ran without yields" in str(dl.run_command([go, "test"], 1))
    assert dl.run_command(build, 1)
    result = dl.run_command([go, "test"], 20, max_failures=1)
    assert result.failures and "without yields" not in str(result)


@slow
def test_plugins_load_and_removed_programs_are_built_again(go):
    assert shell(f"{go} build -buildmode=plugin app/app.go; {go} run ./worker; rm app.so", 4, jobs=3)


@slow
def test_a_script_that_cleans_is_built_once_and_its_seeds_repeat(go):
    script = f"{go} clean ./server; rm -f serverd; {go} build -o serverd ./server; ./serverd; false"
    with mock.patch.object(nested, "build_command", wraps=nested.build_command) as build:
        restored = shell(script, 2, jobs=1, shrink=False).failures[1]
    built = shell(script, seed=1).failures[0]
    assert build.call_count == 1 and (restored.time, restored.output) == (built.time, built.output)


@slow
def test_a_program_with_yields_uses_all_cores_outside_distlab(go):
    assert shell(f"{go} build -o out ./procs; [ $(./out 2>&1) = 1 ]")
    assert subprocess.check_output("./out", stderr=subprocess.STDOUT) == b"3"


@slow
@pytest.mark.parametrize("verb", ["build", "run"])
def test_a_script_sees_a_failed_build(go, verb):
    script = f"echo 'package main; func main() {{ missing() }}' > $TMPDIR/a.go; {go} {verb} $TMPDIR/a.go"
    assert "undefined: missing" in shell(script).failures[0].output


@slow
def test_fixtures_are_found_by_runtime_caller_or_the_report_names_the_flag(go, tmp_path):
    (tmp_path / "a_test.go").write_text(FIXTURE)
    assert dl.run_command([go, "test"], 1)
    assert "-trimpath=false" in str(dl.run_command([go, "test", "-trimpath"], 1))


def test_a_race_in_a_server_fails_a_test_that_ignores_it():
    script = "echo ==================; echo WARNING: DATA RACE; echo PASS"
    assert shell(script).failures and shell(script, env={"GORACE": "exitcode=0"}) and shell("echo no DATA RACE")


def test_another_program_named_go_is_traced(tmp_path):
    (tmp_path / "go").write_text("#!/bin/sh\nsleep 100; false")
    (tmp_path / "go").chmod(0o700)
    assert shell(f"{tmp_path}/go build").failures[0].time > 100


def test_the_users_compiler_flags_stay_and_the_standard_library_keeps_its_intrinsics():
    off = "-d=ssa/intrinsics/off"
    assert compiler_flags(["all=-N -l", "-m"]) == [f"all= {off}", f"all=-N -l {off}", f"-m {off}", "std=-N -l"]
