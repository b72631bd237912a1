"""The pytest plugin: seeds derived from test names, several runs per test, and reproducible, shrunk failures.

pytest loads it automatically if distlab is installed. It does nothing for tests that use neither the fixture
``dl_seed`` nor the marker ``distlab``.
"""

from __future__ import annotations

import hashlib
import os
import shlex
import time
import warnings
from collections.abc import Generator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
from _pytest.runner import runtestprotocol

from .._usercode.watchdog import was_stopped
from ..cluster.watching import Watcher, watching
from ..errors import VacuousWarning
from .artifacts import save_artifacts
from .fault_run import violated

if TYPE_CHECKING:
    from ..cluster.plan import Plan

PACKAGE = Path(__file__).resolve().parent.parent

MAX_RERUNS, MAX_SECONDS = 400, 30
"""Limits on shrinking a test's fault plans: the number of runs, and the seconds of real time."""

MAX_SHOWN = 12
"""Maximum number of faults that the report lists. A longer plan is only saved to a file."""

SEED = pytest.StashKey[int]()
FAILED = pytest.StashKey[tuple[str, str]]()
"""The kind of the latest failure, for recognizing the same failure while shrinking."""
ERROR = pytest.StashKey[BaseException]()
"""The exception of the latest run that failed."""
VACUOUS = pytest.StashKey[bool]()
"""Whether the latest run issued a ``VacuousWarning``."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the command line options."""
    group = parser.getgroup("distlab", "experiments with simulated clusters")
    group.addoption(
        "--dl-runs", type=_count, help="number of seeds for each distlab test; overrides the marker's runs="
    )
    group.addoption("--dl-seed", type=_number, help="run each test once with this seed, to reproduce a failure")
    group.addoption("--dl-base", type=_number, default=0, help="base from which the seeds are derived (default: 0)")
    group.addoption(
        "--dl-artifacts", metavar="DIR", help="folder for the artifacts of failed tests (default: pytest's cache)"
    )


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker ``distlab``."""
    config.addinivalue_line("markers", "distlab(runs=1): run the test with this many seeds, passed as dl_seed")


@pytest.fixture
def dl_seed(request: pytest.FixtureRequest) -> int:
    """The seed of this run, derived from the name of the test and the number of the run."""
    return int(request.node.stash[SEED])


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """Run a test with each of its seeds until one fails. pytest reports it as one test.

    The test is skipped only if all its seeds skip. An ``xfail`` test counts as failing if one seed fails.
    """
    marker = item.get_closest_marker("distlab")
    if marker is None and "dl_seed" not in getattr(item, "fixturenames", ()):
        return None
    hook, seeds = item.ihook, _seeds(item, marker)
    hook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    taken, reports, is_vacuous = 0.0, list[pytest.TestReport](), True
    for seed in seeds:
        latest, watcher = _run(item, seed)
        taken += sum(it.duration for it in latest)
        is_vacuous &= item.stash[VACUOUS] or _is_skipped(latest)
        if not reports or not _is_skipped(latest):
            reports = latest
        if _has_failed(item, latest):
            if FAILED in item.stash:
                _explain(item, seed, reports, watcher)
            break
    ended = pytest.CallInfo.from_call(lambda: item.session._setupstate.teardown_exact(nextitem), when="teardown")
    if ended.excinfo is not None:  # a module or session fixture failed in its teardown
        reports.append(pytest.TestReport.from_item_and_call(item, ended))
    for report in reports:
        if report.when == "call":
            report.duration = taken
            report.distlab_vacuous = is_vacuous and report.passed  # type: ignore[attr-defined]
        hook.pytest_runtest_logreport(report=report)
    hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


@pytest.hookimpl(tryfirst=True)
def pytest_report_teststatus(report: pytest.TestReport) -> tuple[str, str, tuple[str, dict[str, bool]]] | None:
    """Report a test as vacuous instead of passed if every seed issued a ``VacuousWarning``."""
    return ("vacuous", "v", ("VACUOUS", {"yellow": True})) if getattr(report, "distlab_vacuous", False) else None


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """Allow Hypothesis tests to use ``dl_seed`` despite its function scope: the seed is the same for all examples."""
    definition: Any = None
    if _is_hypothesis(item) and "dl_seed" in getattr(item, "fixturenames", ()):
        definition = item._request._get_active_fixturedef("dl_seed")  # type: ignore[attr-defined]
    if definition is None:
        return (yield)
    scope = definition._scope
    definition._scope = type(scope).Class
    try:
        return (yield)
    finally:
        definition._scope = scope


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Remember the failure, to recognize it in another run, and hide the frames of distlab from the traceback."""
    for entry in call.excinfo.traceback if SEED in item.stash and call.excinfo is not None else ():
        if PACKAGE in Path(entry.path).parents:
            entry.frame.f_locals["__tracebackhide__"] = True
    report = yield
    if SEED in item.stash and report.failed and call.when == "call" and call.excinfo is not None:
        error = call.excinfo.value
        where = call.excinfo.traceback[-1]
        broken = violated(error) if isinstance(error, Exception) else ""
        place = f"{where.path}:{where.lineno}"
        same = (broken, place) if broken in ("", type(error).__name__) else (type(error).__name__, broken)
        item.stash[FAILED], item.stash[ERROR] = same, error
    return report


def _is_hypothesis(item: pytest.Item) -> bool:
    return bool(getattr(getattr(item, "obj", None), "is_hypothesis_test", False))


# -- one test -----------------------------------------------------------------------------------------


class _NextRun:
    """A placeholder for the test's next run, so that pytest does not tear down module and session fixtures."""

    def __init__(self, item: pytest.Item) -> None:
        self._chain = item.listchain()[:-1]

    def listchain(self) -> list[Any]:
        return [*self._chain, self]


def _run(item: pytest.Item, seed: int, instead: list[Plan] | None = None) -> tuple[list[pytest.TestReport], Watcher]:
    """Run the test once with fresh function-scoped fixtures, replacing its fault plans with ``instead`` if given."""
    item.stash[SEED] = seed
    if FAILED in item.stash:
        del item.stash[FAILED]
    with watching(instead or ()) as watcher, warnings.catch_warnings(record=True) as caught:
        reports = runtestprotocol(item, log=False, nextitem=_NextRun(item))  # type: ignore[arg-type]
    item.stash[VACUOUS] = any(issubclass(it.category, VacuousWarning) for it in caught)
    for it in caught if instead is None else ():  # pass warnings on to pytest, except while shrinking
        warnings.showwarning(it.message, it.category, it.filename, it.lineno)
    return reports, watcher


def _is_skipped(reports: list[pytest.TestReport]) -> bool:
    return any(it.skipped and not hasattr(it, "wasxfail") for it in reports)


def _has_failed(item: pytest.Item, reports: list[pytest.TestReport]) -> bool:
    """Return whether a run has failed, expectedly or not, so that the remaining seeds can be skipped."""
    for it in reports:
        is_unexpectedly_fine = it.failed and it.when == "call" and FAILED not in item.stash  # a strict xfail
        if (it.failed and not is_unexpectedly_fine) or (it.skipped and hasattr(it, "wasxfail")):
            return True
    return False


def _seeds(item: pytest.Item, marker: pytest.Mark | None) -> list[int]:
    """Return the seeds of a test, or only the one given with ``--dl-seed``."""
    options = item.config.option
    if options.dl_seed is not None:
        return [options.dl_seed]
    runs = 1
    if marker is not None:
        if marker.args or set(marker.kwargs) - {"runs"}:
            raise pytest.UsageError(f"{item.nodeid}: the marker distlab takes only the keyword runs=")
        runs = marker.kwargs.get("runs", 1)
        if not isinstance(runs, int) or runs < 1:
            raise pytest.UsageError(f"{item.nodeid}: runs={runs!r}, expected an integer of at least 1")
    if options.dl_runs is not None:
        runs = options.dl_runs
    return [seed_of(item.nodeid, run, options.dl_base) for run in range(runs)]


def seed_of(name: str, run: int, base: int = 0) -> int:
    """Return the seed of one run of a test: 32 bits, short enough to type."""
    digest = hashlib.sha256(f"{name}\n{run}\n{base}".encode()).digest()
    return int.from_bytes(digest[:4], "big")


def _explain(item: pytest.Item, seed: int, reports: list[pytest.TestReport], watcher: Watcher) -> None:
    """Add to a failure's report the command that reproduces it, the shrunk plan, and the folder of artifacts."""
    name, here = item.nodeid, item.config.invocation_params.dir
    if here != item.config.rootpath and item.path.anchor == here.anchor:
        name = "::".join([os.path.relpath(item.path, here), *name.split("::", 1)[1:]])
    lines = [f"reproduce: pytest {shlex.quote(name)} --dl-seed={seed:#x}"]
    watcher.error = item.stash[ERROR]
    can_shrink = not _is_hypothesis(item) and not item.config.option.usepdb and not was_stopped(watcher.error)
    if any(watcher.plans) and can_shrink:
        watcher, runs = _shrunk(item, seed, watcher)
        for plan in watcher.plans:
            shown = plan.to_code() if len(plan) <= 2 * MAX_SHOWN else f"{len(plan.episodes)} faults, in plan.json"
            lines.append(f"minimal failing fault plan, found in {runs} runs:\n{shown}")
    lines += save_artifacts(item.config, item.nodeid, watcher, lines)
    del item.stash[ERROR]  # its frames hold the clusters
    for report in reports:
        if report.when == "call":
            report.sections.append(("distlab", "\n".join(lines)))


def _shrunk(item: pytest.Item, seed: int, watcher: Watcher) -> tuple[Watcher, int]:
    """Shrink the test's fault plans, by rerunning it with smaller plans for as long as it fails in the same way."""
    same, best, runs, began = item.stash[FAILED], watcher, 0, time.monotonic()

    for place in range(len(watcher.plans)):

        def fails(plan: Plan, place: int = place) -> bool:
            nonlocal best, runs
            if runs >= MAX_RERUNS or time.monotonic() - began > MAX_SECONDS:
                return False
            runs += 1
            plans = [*best.plans[:place], plan, *watcher.plans[place + 1 :]]
            _, seen = _run(item, seed, plans)
            failed = FAILED in item.stash and item.stash[FAILED] == same
            if failed:
                best, seen.error = seen, item.stash[ERROR]
            return failed

        if fails(watcher.plans[place]):
            watcher.plans[place].shrink(fails, weaken=True)
    return best, runs


def _count(text: str) -> int:
    if (count := int(text)) < 1:
        raise ValueError(text)
    return count


def _number(text: str) -> int:
    if not 0 <= (number := int(text, 0)) < 2**64:
        raise ValueError(text)
    return number
