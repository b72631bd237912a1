"""Runs each test with its seeds, shrinks the fault plans of a failure, and reports the runs to pytest as one test."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import chain, pairwise
from typing import TYPE_CHECKING

import pytest

from ..._usercode.hidden_runs import RunLog, Skip
from ..._usercode.quitting import is_quit
from ..._usercode.tracebacks import frames_of, headline
from ..._usercode.watchdog import was_stopped
from ...errors import NoVerdict, ParameterError, warn
from ..stories.fault_texts import fault_text
from ._plugin_cache import FailedSeeds
from ._plugin_items import Copies, Spares
from ._plugin_runs import Run, Runner, Wrapper, can_interrupt, tear_down
from ._plugin_seeds import command, is_seeded, marker_error, name_from, run_count, seeds, seeds_in_order
from ._plugin_story import attach, prepend
from ._seeded_search import SeededSearch
from ._shown_run import MAX_SECONDS, stories_of
from .artifacts import save_artifacts

if TYPE_CHECKING:
    from ...cluster.faults.plan import Plan

MAX_RERUNS, MAX_INTERRUPTED = 400, 3
"""Limits on shrinking a test's fault plans, besides ``MAX_SECONDS``: runs, and runs that had to be interrupted."""

MIN_LIMIT_SECONDS, LIMIT_FACTOR = 2.0, 5
"""While shrinking, a run's time limit is the larger of these seconds and this multiple of the failed run's time."""

MAX_SHOWN = 12
"""Maximum number of faults that the report lists. A longer plan is only saved to a file."""

REMEMBERED = "this seed is remembered from an earlier failure; it runs first until it passes, or until --cache-clear"
"""The report line for a failed seed that was in pytest's cache."""

LATE_SEED = pytest.StashKey[int]()
"""The seed of a test that requested ``dl_seed`` only while it ran."""


@dataclass
class _Result:
    """The item whose run stands for all runs of a test, and the reports to publish."""

    item: pytest.Item
    reports: list[pytest.TestReport]


class _SeedDoubts:
    """The checks without a verdict in the seeds of a test that have passed."""

    def __init__(self) -> None:
        self._vacuous: Sequence[str] | None = None  # those of the first seed, as long as every seed has one
        self._first_seeds: dict[str, int] = {}  # by the doubt of `endure`

    def add(self, run: Run) -> None:
        if run.has_passed:
            self._vacuous = run.vacuous and (run.vacuous if self._vacuous is None else self._vacuous)
            self._first_seeds = dict.fromkeys(run.explanation.log.doubts or (), run.seed) | self._first_seeds

    def reasons(self) -> list[str]:
        return [*(self._vacuous or ()), *(f"with seed {seed}, {text}" for text, seed in self._first_seeds.items())]


class SeededTests:
    """The hooks of a session that has tests with seeds."""

    NAME = "distlab-seeded-tests"

    def __init__(self, config: pytest.Config) -> None:
        self._runner, self._spares, self._failed_seeds = Runner(config), Spares(), FailedSeeds(config)
        self._result: _Result | None = None

    @classmethod
    def of(cls, config: pytest.Config) -> SeededTests:
        """Return the instance of a session, and register it on first use."""
        if not isinstance(found := config.pluginmanager.get_plugin(cls.NAME), cls):
            found = cls(config)
            config.pluginmanager.register(_Publisher(found))
            config.pluginmanager.register(found, cls.NAME)
        return found

    def seed(self, item: pytest.Item) -> int:
        """Return the value of ``dl_seed`` for the test that is running."""
        if self._runner.current is not None:
            return self._runner.current.seed
        if run_count(item) > 1:
            advice = "it requests dl_seed while it runs; mark it with @pytest.mark.distlab to run it with more"
            warn(pytest.PytestWarning, "single seed", f"{item.name} runs with only one seed, because {advice}")
        item.stash[LATE_SEED] = next(seeds(item, 1))
        return item.stash[LATE_SEED]

    def take_result(self) -> _Result | None:
        """Remove and return the result of the test whose runs have just ended; None if there is none."""
        result, self._result = self._result, None
        return result

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Wrapper:
        """Execute a test's runs outside the wrappers of other plugins, so that these apply to each run separately."""
        if self._runner.current is None and is_seeded(item) and marker_error(item) is None:
            item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
            self._result = self._run_seeds(item)
        yield

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Wrapper:
        """Add the seed to the failures of a test that requested it while it ran."""
        outcome = yield
        if LATE_SEED in item.stash and outcome.excinfo is None and outcome.get_result().failed:
            attach(outcome.get_result(), [command(item, item.stash[LATE_SEED])])

    def pytest_keyboard_interrupt(self) -> None:
        """Print the command for the run that was interrupted, which may be one that never ends."""
        if (run := self._runner.unfinished) is None:
            return
        if (terminal := run.item.config.pluginmanager.get_plugin("terminalreporter")) is not None:
            terminal.write_line("\n" + command(run.item, run.seed))

    def _run_seeds(self, item: pytest.Item) -> _Result:
        """Run a test with each of its seeds until one fails, expectedly or not. It is skipped only if all skip."""
        if _is_hypothesis(item) and "dl_seed" not in getattr(getattr(item, "callspec", None), "params", ()):
            # Hypothesis rejects fixtures of function scope and changing class instances, except in parametrized tests.
            item.add_marker(pytest.mark.parametrize("dl_seed", []))
        remembered, session = self._failed_seeds.load(item), item.session
        copies = Copies(item, run_count(item) + len(remembered), self._spares)
        shown: Run | None = None
        stopping: Run | None = None  # the first run that has skipped a breakpoint
        skip = Skip.CANDIDATE if _why_not_rerun(item) is None else Skip.NONE
        reruns, seconds, search = list[pytest.TestReport](), 0.0, SeededSearch(can_repeat=not _is_hypothesis(item))
        doubts = _SeedDoubts()
        for seed, following in pairwise(chain(seeds_in_order(item, remembered), [-1])):
            is_last = following < 0  # no seed is negative
            lines = [command(item, seed), *[REMEMBERED] * (seed in remembered)]
            run = self._runner.execute(
                Run(copies.collected() if is_last else copies.new(), seed, lines=lines, skip=skip, search=search)
            )
            doubts.add(run)
            run = self._repeated_for_other_runs(run, search, copies)
            self._update_failed_seeds(item, run, was_remembered=seed in remembered)
            if stopping is None and skip in run.explanation.log.skipped:
                stopping = run
            reruns += run.reruns
            seconds += sum(it.duration for it in run.phases if it.when == "call")
            if shown is None or run.failed or not (run.is_skipped or shown.is_xfailed):
                shown = run
            # Stopping at the expected failure of a remembered seed would let the cache hide a failure of another seed.
            if run.failed or (run.is_xfailed and seed not in remembered) or session.shouldfail or session.shouldstop:
                break
        assert shown is not None
        untried, reasons = search.end(has_passed=shown.has_passed)
        if shown.failed:
            self._explain(item, shown, copies)
        elif stopping is not None and not session.shouldstop:
            self._debug(stopping, copies)
        if shown.has_passed:
            _conclude(shown, untried, [*reasons, *doubts.reasons()])
        for report in shown.phases:
            if report.when == "call":
                report.duration = seconds
        if reruns:  # pytest-rerunfailures reads this from the collected item for --fail-on-flaky
            vars(item)["execution_count"] = 1 + len(reruns)
        return _Result(shown.item, [*reruns, *shown.reports])

    def _repeated_for_other_runs(self, run: Run, search: SeededSearch, copies: Copies) -> Run:
        """Repeat a test that has passed for each run that is due. Return the first that fails, or else its own."""
        while search.due:
            other, search.has_other_run_failed = search.due.pop(), False
            if run.has_passed:
                again = Run(copies.new(), run.seed, lines=run.lines, skip=run.skip, search=search, other_run=other)
                self._runner.execute(again)
                run = again if search.has_other_run_failed and (again.failed or again.is_xfailed) else run
        return run

    def _update_failed_seeds(self, item: pytest.Item, run: Run, *, was_remembered: bool) -> None:
        """Remember the seed of a run that has failed, and forget one that passes again."""
        if run.failed and not is_quit(run.watcher.error):
            self._failed_seeds.remember(item, run.seed)
        elif was_remembered and run.has_passed:
            self._failed_seeds.forget(item, run.seed)

    def _explain(self, item: pytest.Item, run: Run, copies: Copies) -> None:
        """Add to a failure's report its command, the shrunk plans, the story of hosts, and the folder of artifacts."""
        config, lines = item.config, run.explanation.lines
        for report in run.phases:
            # In this hook, pytest 9 fails a test that has failed subtests. Shrinking would add to their count.
            config.hook.pytest_report_teststatus(report=report, config=config)
        first, *others = run.failed
        if not run.explanation.is_done:
            lines += run.watcher.replay_remarks()
            best = self._shrunk(run, copies, lines)
            if Skip.CANDIDATE in run.explanation.log.skipped and _why_not_shrunk(run) is None:
                self._debug(best, copies)
            # The report is that of the shrunk run.
            first.longrepr, sections = best.failed[0].longrepr, {it.when: it.sections for it in best.phases}
            for report in run.phases:
                report.sections = sections.get(report.when, [])
            error, endured = best.watcher.error, best.explanation.log.endured
            with RunLog().skipping(Skip.RERUN):
                story = stories_of(best.watcher.clusters, error, may_repeat=_why_not_shrunk(run) is None)
                saved = save_artifacts(config, name_from(config.rootpath, item), best.watcher, [*lines, *story])
            if story and error is not None and endured is not None and endured[0] is error:
                prepend(first, [headline(endured[0]), *story])
            else:
                lines += story
            lines += saved
        attach(first, lines)
        for report in others:
            attach(report, lines[:1])

    def _shrunk(self, run: Run, copies: Copies, lines: list[str]) -> Run:
        """Return the failed run with the smallest plans, and add their faults to the lines of the report."""
        if isinstance(run.watcher.error, NoVerdict | ParameterError):  # no fault is its cause; a plan may be invalid
            return run
        if not any(plan or plan.schedule or plan.variations for plan in run.watcher.plans):
            return run
        if reason := _why_not_shrunk(run):
            title, best = f"fault plan, not shrunk because {reason}", run
        else:
            shrinker = _Shrinker(self._runner, copies, run)
            title, best = shrinker.shrink(), shrinker.best
        for number, plan in enumerate(best.watcher.plans):
            size = f"{len(plan.episodes)} fault{'s' * (len(plan.episodes) != 1)}"
            steps = f" and {len(plan.schedule):,} steps" if plan.schedule else ""
            faults = [f"{at:10.4f} s  {fault_text(fault)}" for at, fault in plan] if len(plan) <= 2 * MAX_SHOWN else []
            lines += [f"{title}:", *faults, f"{size}{steps}, in plan{number or ''}.json"]
        return best

    def _debug(self, run: Run, copies: Copies) -> None:
        """Repeat the run that is shown, and stop at the breakpoints that it has skipped."""
        self._runner.execute(
            Run(copies.new(), run.seed, run.instead, skip=Skip.NONE, is_debugged=True, other_run=run.other_run)
        )


class _Publisher:
    """Replaces pytest's protocol for a test whose runs have ended."""

    def __init__(self, tests: SeededTests) -> None:
        self._tests = tests

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
        """Publish the reports, and tear down the fixtures that the runs have shared."""
        if (result := self._tests.take_result()) is None:
            return None

        def publish(report: pytest.TestReport) -> None:
            if report.nodeid != item.nodeid:  # a copy lacks the suffix of a pytest-xdist group
                report.nodeid = item.nodeid
            item.ihook.pytest_runtest_logreport(report=report)

        last = result.reports.pop() if result.reports and result.reports[-1].when == "teardown" else None
        for report in result.reports:
            publish(report)
        is_ending = item.session.shouldfail or item.session.shouldstop
        shared = tear_down(result.item, None if is_ending else nextitem)
        if last is not None:
            last.sections = shared.sections = [*last.sections, *shared.sections]
            last.duration += shared.duration
            shared.user_properties = last.user_properties
            if shared.passed or not last.passed:
                publish(last)
        if not shared.passed:
            publish(shared)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True


class _Shrinker:
    """Shrinks the fault plans of a failed run, by running the test with smaller plans while it fails the same way."""

    def __init__(self, runner: Runner, copies: Copies, failed: Run) -> None:
        self._runner, self._copies, self._failed, self.best = runner, copies, failed, failed
        self._runs, self._interrupted, self._began, self._is_cut_short = 0, 0, time.monotonic(), False

    def shrink(self) -> str:
        """Shrink each plan in turn, and return the title under which the report shows the plans of ``best``."""
        if not self._fails(self._failed.watcher.plans):
            return "fault plan, not shrunk because the failure did not repeat"
        for index, plan in enumerate(self._failed.watcher.plans):

            def fails(smaller: Plan, index: int = index, plan: Plan = plan) -> bool:
                plans = self.best.watcher.plans
                return smaller == plan or self._fails([*plans[:index], smaller, *plans[index + 1 :]])

            if index < len(self.best.watcher.plans):  # with smaller plans, the test may fail before it applies this one
                plan.shrink(fails, weaken=True)
        cut = " (shrinking stopped at its limit)" if self._is_cut_short else ""
        return f"minimal failing fault plan, found in {self._runs} runs{cut}"

    def _fails(self, plans: list[Plan]) -> bool:
        is_late = time.monotonic() - self._began > MAX_SECONDS
        if is_late or self._runs >= MAX_RERUNS or self._interrupted >= MAX_INTERRUPTED:
            self._is_cut_short = True
            return False
        run = Run(self._copies.new(), self._failed.seed, plans, other_run=self._failed.other_run)
        if self._failed.reruns:
            run.item.add_marker(pytest.mark.flaky(reruns=0), append=False)
        if can_interrupt():  # a test may wait forever for a repair that shrinking has removed
            run.limit_seconds = max(MIN_LIMIT_SECONDS, LIMIT_FACTOR * self._failed.seconds)
            if hasattr(run.item.config.option, "timeout_method"):  # pytest-timeout may end the whole process
                run.item.add_marker(pytest.mark.timeout(0), append=False)
        self._runner.execute(run)
        self._runs += 1
        self._interrupted += run.was_interrupted
        is_same = bool(run.failed) and run.failure == self._failed.failure and not run.was_interrupted
        if is_same:
            self.best = run
        return is_same


def _conclude(run: Run, untried: list[str], doubts: list[str]) -> None:
    """Add what was not tried to the report of a test whose seeds have all passed, and fail it if it has no verdict."""
    for report in (report for report in run.phases if report.when == "call"):
        report.sections += [("distlab: not tried", text) for text in untried if text]
        if doubts and report.passed:
            report.outcome = "skipped" if hasattr(report, "wasxfail") else "failed"
            report.longrepr, vars(report)["distlab_no_verdict"] = str(NoVerdict(*dict.fromkeys(doubts))), True


def _is_hypothesis(item: pytest.Item) -> bool:
    return bool(getattr(getattr(item, "obj", None), "is_hypothesis_test", False))


def _why_not_rerun(item: pytest.Item) -> str | None:
    """Return the reason for never running a test again with the same seed, if there is one."""
    if _is_hypothesis(item):
        return "Hypothesis shrinks the arguments"
    if item.config.getoption("usepdb", False) or item.config.getoption("trace", False):
        return "the debugger is on"
    return None


def _why_not_shrunk(run: Run) -> str | None:
    """Return the reason for not running a failed test again, if there is one."""
    error = run.watcher.error
    if reason := "the debugger has quit" if is_quit(error) else _why_not_rerun(run.item):
        return reason
    frames = frames_of(error) if isinstance(error, pytest.fail.Exception) else []  # the last is that of fail()
    if was_stopped(error) or any(frame.file.endswith("pytest_timeout.py") for frame in frames[-2:]):
        return "the test timed out"
    return None
