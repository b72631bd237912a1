"""``distlab run`` shrinks the switches and pauses of a failure, and reports only what runs have shown."""

import pickle
import random
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import distlab as dl
from distlab.cli.commands import main
from distlab.extras.processes import go_build
from distlab.extras.processes._commands import search, shrinking
from distlab.extras.processes._commands.causes import go_switches, source_lines
from distlab.extras.processes._commands.causes.switches import Recording, Switch, Trial
from distlab.extras.processes._commands.result import SeedRun
from distlab.extras.processes._commands.tracing import Job
from support import real_go
from support.paths import ROOT
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock
slow = pytest.mark.slow

SOURCE = ROOT / "tests/cases/commands/races.c"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # each call searches the source files in its folder for names of variables


@pytest.fixture(scope="module")
def races(tmp_path_factory):
    program = tmp_path_factory.mktemp("races") / "races"
    subprocess.run(["cc", "-g", "-pthread", SOURCE, "-o", program], check=True)
    return str(program)


def go_test(folder, out):
    return go_build.build([real_go.find_go(), "test"], ROOT / folder, out)[0].command[0]


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    return go_test("examples/replicated_log", tmp_path_factory.mktemp("lab"))


@pytest.fixture(scope="module")
def schedules(tmp_path_factory):
    return go_test("tests/cases/go_schedules", tmp_path_factory.mktemp("schedules"))


def first(*command):
    """Return the cause of the first failure, and the report."""
    result = dl.run_command(command, 300, max_failures=1, jobs=1)
    return result.failures[0].cause, str(result)


def shrink_model(message_of, *, pause=None, work=0.0):
    """Shrink a run with 200 switches, whose message is a function of their ids and of the trial."""

    def execute(job, seed, trial):
        drawn = [Switch(id, id % 7, id == pause) for id in range(200) if id != pause or job.max_pause_ns]
        made = drawn if trial.only is None else trial.only
        message = message_of({switch.id for switch in made}, trial)
        steps = [str(switch.id) for switch in made if trial.describes]
        return SeedRun(seed, "failed" if message else "passed", message or ""), Recording(made, steps, work)

    job = Job([], 1, 1, Path(), None, max_pause_ns=1)
    shrinker = shrinking.Shrinker(job, SeedRun(0, "failed", "bug"), execute, shares=1, is_thorough=False)
    shrinker.shrink()
    return shrinker.cause


def test_exactly_the_needed_switches_remain_although_fewer_fail_in_another_way():
    for seed in range(20):
        needed = set(random.Random(seed).sample(range(200), seed % 5))
        cause = shrink_model(lambda ids, _, needed=needed: "bug" if needed <= ids else "other bug")
        assert set(map(int, cause.steps)) == needed and cause.stopped is None, seed


def test_a_pause_is_blamed_only_if_the_failure_needs_it():
    assert shrink_model(lambda ids, _: 5 in ids and "bug", pause=5).without_pauses == "passed"
    either = shrink_model(lambda ids, _: ids & {5, 90} and "bug", pause=5)
    assert either.steps == ("90",) and not either.without_pauses


def test_expensive_runs_reach_the_limit_early():
    cause = shrink_model(lambda ids, _: 60 in ids and "bug", work=shrinking.MAX_WORK / 4)
    assert cause.runs == 4 and not cause.steps and cause.switches == 100 and "--shrink raises" in cause.lines()[-1]


def test_a_cause_that_does_not_repeat_is_withdrawn():
    cause = shrink_model(lambda ids, trial: 5 in ids and not trial.describes and "bug")
    assert cause.switches is None and cause.stopped == "not repeatable"


@pytest.mark.skipif(not shutil.which("addr2line"), reason="needs addr2line")
def test_a_deadlock_and_its_switches_have_source_lines(races):
    cause, report = first(races, "inversion")
    line = SOURCE.read_text(encoding="ascii").partition("// the deadlock")[0].count("\n") + 1
    assert len(re.findall(rf"waits for a lock.* at races.c:{line} \(inversion\)", report)) == 2
    assert 1 <= cause.switches <= 2 and any("(inversion)" in step for step in cause.steps)
    assert "--max-pause" not in report


def test_without_addr2line_the_switches_have_no_lines(races, monkeypatch):
    monkeypatch.setattr(source_lines.shutil, "which", lambda *_, **__: None)
    cause, report = first(races, "inversion")
    assert cause.steps and "races.c" not in report


def test_a_failure_that_needed_a_pause_says_so(races):
    cause, report = first(races, "late")
    assert cause.pauses and "is paused for" in report and "needed a pause" in report and "--max-pause 0" in report


def test_one_seed_runs_once_unless_shrinking_is_requested(tmp_path, capsys):
    for index, (flags, runs) in enumerate({"--seeds 1": 1, "--seed 0 --shrink": 2, "--seeds 2 --no-shrink": 4}.items()):
        out = tmp_path / str(index)
        out.mkdir()
        (out / "count").touch()
        assert main(["run", *flags.split(), "-j1", f"--out={out}", "sh", "-c", f"echo >> {out}/count; false"]) == 1
        assert (out / "count").stat().st_size == runs
        assert ("needs no seeded switch" in capsys.readouterr().out) == (out / "shrunk-0.txt").exists() == (runs == 2)


def test_an_interrupt_keeps_the_failure_and_the_progress(races, monkeypatch):
    def run_on(*arguments, original=search.run_on):
        if arguments[-1].describes:
            raise KeyboardInterrupt
        return original(*arguments)

    monkeypatch.setattr(search, "run_on", run_on)
    cause, report = first(races, "with_mutex")
    assert cause.switches and "it was interrupted" in report


def test_a_result_that_was_saved_without_causes_opens():
    result = dl.run_command("false", 2)
    del vars(result.failures[0])["cause"]
    assert "cause: " not in str(pickle.loads(pickle.dumps(result)))


def test_bad_or_useless_options_are_named():
    for name in ("shrink", "leaks"):
        with pytest.raises(dl.ParameterTypeError, match=name):
            dl.run_command("true", **{name: "no"})
    assert "--leaks checked nothing" in str(dl.run_command("true", 1, leaks=True))


def test_damaged_descriptions_of_goroutines_are_skipped():
    line = "1\t0\t7\t/x\tsync.(*Mutex).Lock\tsync/mutex.go\t4\ta.b/c.(*T[...]).F\ta.b/c/d.go\t9\tmain.main\tm.go\t3\t\n"
    assert go_switches.steps(line, 1) == ["goroutine 7 is preempted in sync.Mutex.Lock at d.go:9 (T.F)"]
    rng = random.Random(0)
    for _ in range(500):
        start = rng.randrange(len(line))
        damaged = line[:start] + rng.choice("\t\n9x") + line[start + rng.randrange(9) :]
        assert len(go_switches.steps(line + damaged, 2)) in (1, 2), damaged


@slow
@pytest.mark.skipif(not (shutil.which("addr2line") and shutil.which("rustc")), reason="needs addr2line and rustc")
def test_rust_switches_have_lines_of_the_users_code(tmp_path):
    program = tmp_path / "races"
    subprocess.run(["rustc", "-g", "--test", "--edition=2021", SOURCE.with_suffix(".rs"), "-o", program], check=True)
    cause, _ = first(program, "racy_mutex")
    assert set(re.findall(r"(\w+)\.rs:", " ".join(cause.steps))) == {"races"}


@slow
def test_the_bug_of_the_guide_shrinks_to_its_line_and_survives_verbose_output(lab):
    plain, verbose = (dl.run_command([lab, *flags], 30, max_pause=0, shrink=False) for flags in ([], ["-test.v"]))
    assert len({run.seed for run in plain.failures} & {run.seed for run in verbose.failures}) > 0.85 * len(
        plain.failures
    )
    for run in plain.failures:
        cause = dl.run_command([lab], 1, seed=run.seed, max_pause=0, shrink=True).failures[0].cause
        assert cause.switches <= 2 and re.search(r"primary.go:1[78] \(Primary.Append\)", " ".join(cause.steps))


@slow
def test_a_go_run_is_the_same_when_recorded_and_when_given_its_switches(schedules, monkeypatch):
    def compare(self):
        plain = self._failure
        recorded, recording = self._run(self._job, Trial())
        replayed, again = self._run(self._job, Trial(recording.switches, describes=True))
        assert len({(run.time, run.output) for run in (plain, recorded, replayed)}) == 1
        assert again.switches == recording.switches and again.steps

    monkeypatch.setattr(shrinking.Shrinker, "shrink", compare)
    for seed in range(10):
        command = ["sh", "-c", f"{schedules} -test.v -test.run 'Bug|Child|Margin|Collections|Socket'; false"]
        assert dl.run_command(command, 1, seed=seed, shrink=True).failures


@slow
def test_the_switches_of_a_go_child_process_are_shrunk(schedules):
    cause, report = first(schedules, "-test.run=Child")
    assert cause.switches <= 2 and re.search(r"of 0.test is preempted in sync.Mutex.*TestBugMutex", report)


@slow
def test_a_paused_goroutine_breaks_only_a_narrow_margin(schedules):
    cause, report = first(schedules, "-test.run=Narrow")
    assert (cause.switches, cause.pauses) == (0, 1) and "causes_test.go:14" in report and "--max-pause 0" in report
    assert dl.run_command([schedules, "-test.run=Narrow"], max_pause=0)
    assert dl.run_command([schedules, "-test.run=Wide"])


@slow
def test_a_goroutine_that_never_ends_fails_only_the_leak_check(schedules):
    result = dl.run_command([schedules, "-test.run=Leak"], 1, leaks=True)
    assert re.search("goroutine leak.*causes_test.go:32", result.failures[0].message) and "--leaks" in result.command(0)
    assert dl.run_command([schedules, "-test.run=Leak"], 1)
    assert dl.run_command([schedules, "-test.run=SlowEnd|Collections"], 5, leaks=True)
