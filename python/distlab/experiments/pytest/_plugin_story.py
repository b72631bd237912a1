"""Opens the report of a failed ``endure``, ``raise_if_bad`` or ``assert swarm.ok`` with the story of the shrunk run."""

from __future__ import annotations

import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from types import TracebackType
from typing import TYPE_CHECKING, Any, cast

import pytest

from ..._usercode.hidden_runs import RunLog, Skip
from ..._usercode.quitting import is_quit
from ..._usercode.tracebacks import frames_of, headline, stack_lines
from ...cluster.faults.watching import watching
from ...errors import NoVerdict
from ...errors._warn import Place, warn
from ._plugin_seeds import name_from
from ._shown_run import can_repeat, repeat, shares_objects, show, steps_first, watcher_of
from .artifacts import save_artifacts

if TYPE_CHECKING:
    from ..swarms.failure import Failure

SKIPPED = "a breakpoint was skipped: under pytest it stops only in the run that a report shows, and not in a search"


@dataclass
class Explanation:
    """Edits the reports of one run of a test."""

    log: RunLog
    lines: list[str] = field(default_factory=list)  # those of the section "distlab"
    is_seeded: bool = False  # whether the session attaches these lines, after the last run
    can_rerun: bool = False  # whether the plugin may run the whole test again, to shrink or to debug it
    is_done: bool = False
    _shown: list[tuple[str, str]] | None = None  # the captured output of the shrunk run, once that replaces the others

    @classmethod
    def of(cls, log: RunLog) -> Explanation:
        """Return the instance of a test, and create it on first use."""
        log.explanation = log.explanation or cls(log)
        return cast("Explanation", log.explanation)

    def edit(self, item: pytest.Item, call: pytest.CallInfo[None], report: pytest.TestReport) -> None:
        """Explain the first failure, and leave the output of hidden runs out of this and all later reports."""
        if call.excinfo is not None and report.failed and not is_quit(call.excinfo.value):
            self._guarded(item, lambda: self._explain(item, call, report))
            if self.lines and not self.is_seeded:
                attach(report, self.lines)
        if call.when == "call" and self.log.skipped - {Skip.RERUN} and not self.is_done:
            self._guarded(item, lambda: self._debug(item, call))
        if self._shown is not None:
            report.sections = _without(self.log.outputs, [*report.sections, *self._shown])

    def _guarded(self, item: pytest.Item, action: Callable[[], None]) -> None:
        try:
            with watching():  # these clusters are not the test's
                action()
        except (Exception, KeyboardInterrupt, pytest.fail.Exception) as problem:  # it must not hide the test's failure
            if is_quit(problem) or isinstance(problem, KeyboardInterrupt):
                item.session.shouldstop, self.is_done = "Quitting debugger" if is_quit(problem) else "Ctrl+C", True
            else:
                self.lines.append(f"no story: {headline(problem)}")

    def _debug(self, item: pytest.Item, call: pytest.CallInfo[None]) -> None:
        """Stop at the skipped breakpoints of a test without a story, or say why that is not possible."""
        if Skip.CANDIDATE not in self.log.skipped:
            warn(pytest.PytestWarning, "skipped breakpoint", SKIPPED, at=place_of(item), may_raise=False)
        elif not self.can_rerun and self.log.endured is not None:
            self.log.skipped.clear()
            _captured(item, call, lambda: repeat(self.log, has_stopped_at_start=True))

    def _explain(self, item: pytest.Item, call: pytest.CallInfo[None], report: pytest.TestReport) -> None:
        assert call.excinfo is not None
        log, error, shown = self.log, call.excinfo.value, list[tuple[str, str]]()
        is_endured, is_told = (known is not None and known[0] is error for known in (log.endured, log.told))
        asserted = None if is_endured or is_told else _asserted(log, error)
        if isinstance(asserted, NoVerdict):  # pytest cuts the swarm's repr short
            cast("Any", report.longrepr).reprcrash.message, vars(report)["distlab_no_verdict"] = str(asserted), True
            prepend(report, [str(asserted)])
            self.is_done = True
            return
        if is_endured or is_told:  # this stays if there is no story
            _render(item, report, error, _own_frames(error), keeps_story=is_told or not self.can_rerun)
        if self.is_done or log.skip is Skip.RERUN or log.is_debugged:
            return
        cluster = log.endured[1] if is_endured and log.endured else None
        needs_test = self.can_rerun and cluster is not None and shares_objects(cluster) and not log.is_on_copy
        if asserted or (cluster is not None and can_repeat(cluster, error) and not needs_test):
            if hasattr(item.ihook, "pytest_timeout_cancel_timer"):
                item.ihook.pytest_timeout_cancel_timer(item=item)
            shown = _captured(item, call, lambda: show(log, asserted, has_stopped_at_start=not self.can_rerun))
        elif not is_told:
            return
        assert log.told is not None
        raised, failure, story = log.told
        text = steps_first(story)
        has_steps, self.is_done = vars(raised)["_distlab_has_story"], True
        if asserted:
            text += stack_lines(frames_of(raised))
            cast("Any", report.longrepr).reprcrash.message = story.title
        else:
            frames = [*(_own_frames(error, until="endure") if is_endured else ()), *_own_frames(raised)]
            call.excinfo = _render(item, report, raised, frames, keeps_story=False)  # --pdb gets this run too
        prepend(report, text)
        if has_steps:
            self._shown = shown
            with watcher_of(failure, raised) as watcher:
                self.lines += watcher.replay_remarks()
                name = name_from(item.config.rootpath, item)
                self.lines += save_artifacts(item.config, name, watcher, [*self.lines, *text], failure.replay)


def place_of(item: pytest.Item) -> Place:
    """Return the first line of a test, for a warning about all of it."""
    return Place(str(item.path), (item.location[1] or 0) + 1, getattr(getattr(item, "module", None), "__name__", ""))


def _asserted(log: RunLog, error: BaseException) -> Failure | NoVerdict | None:
    """Return the reason why a swarm has not passed, if the statement that raised an assertion has read its ``ok``."""
    if log.not_ok is None or not isinstance(error, AssertionError):
        return None
    file, line, failure = log.not_ok
    places = [place for place in traceback.extract_tb(error.__traceback__) if place.filename == file]
    return failure if places and (places[-1].lineno or 0) <= line <= (places[-1].end_lineno or 0) else None


def _captured(item: pytest.Item, call: pytest.CallInfo[None], action: Callable[[], object]) -> list[tuple[str, str]]:
    """Call a function, and return the sections of its output as pytest captures them for an item."""
    calling = (frame for frame, _ in traceback.walk_stack(None) if frame.f_code.co_name == "pytest_runtest_call")
    # A subtest is reported while its test is still being captured, and after a teardown pytest captures no logs.
    if call.when == "teardown" or any(frame.f_locals.get("item") is item for frame in calling):
        action()
        return []

    def test() -> None:
        action()

    sibling = pytest.Function.from_parent(item.parent, name=item.name, callobj=test)
    sibling.stash, vars(sibling)["funcargs"] = item.stash, {}
    hooks = item.config.hook.pytest_runtest_call.get_hookimpls()
    others = [hook.plugin for hook in hooks if hook.plugin_name not in ("runner", "capturemanager", "logging-plugin")]
    item.config.pluginmanager.subset_hook_caller("pytest_runtest_call", others)(item=sibling)
    return sections_of(sibling)


def sections_of(item: pytest.Item) -> list[tuple[str, str]]:
    """Return the output that has been captured for an item so far."""
    return pytest.TestReport.from_item_and_call(item, pytest.CallInfo.from_call(lambda: None, "setup")).sections


def _without(outputs: Sequence[tuple[str, str]], sections: Sequence[tuple[str, str]]) -> list[tuple[str, str]]:
    """Return the sections of a report without some of their texts, and with those of the same title joined."""
    texts: dict[str, str] = {}
    for title, text in sections:
        texts[title] = texts.get(title, "") + text + "\n" * (" log " in title and bool(text))  # pytest strips logs
    for stream, output in outputs:
        if title := next((title for title in texts if stream in title and output in texts[title]), ""):
            texts[title] = texts[title].replace(output, "", 1)
    return [(title, text) for title, text in texts.items() if text]


def _own_frames(error: BaseException, until: str = "") -> list[TracebackType]:
    """Return the entries of a traceback that are not distlab's, up to its function of the name ``until``."""
    entries, entry = [], error.__traceback__
    while entry is not None:
        if not str(entry.tb_frame.f_globals.get("__name__")).startswith("distlab."):
            entries.append(entry)
        elif entry.tb_frame.f_code.co_name == until:
            break
        entry = entry.tb_next
    return entries


def _render(
    item: pytest.Item, report: pytest.TestReport, error: Any, entries: list[TracebackType], *, keeps_story: bool
) -> pytest.ExceptionInfo[BaseException]:
    """Report an exception with these frames, and without its replay code. Return it as pytest sees it."""
    chain = None
    for entry in reversed(entries):
        chain = TracebackType(chain, entry.tb_frame, entry.tb_lasti, entry.tb_lineno)
    chain = error.__traceback__ if chain is None or item.config.getoption("fulltrace", False) else chain
    excinfo, attributes = pytest.ExceptionInfo.from_exc_info((type(error), error, chain)), dict(vars(error))
    notes = [note for note in getattr(error, "__notes__", ()) if keeps_story or "\n" not in note]
    vars(error).update(replay=None, __notes__=notes)
    try:
        report.longrepr = item.repr_failure(excinfo)
    finally:
        error.__dict__ = attributes
    return excinfo


def prepend(report: pytest.TestReport, lines: Sequence[str]) -> None:
    """Put lines before a failure's traceback. It stays pytest's own object, which other plugins read and send."""
    text, longrepr = "\n".join(lines), cast("Any", report.longrepr)
    failed: Any = pytest.CallInfo.from_call(lambda: pytest.fail(text), "call").excinfo
    first = longrepr.chain[0][0] if hasattr(longrepr, "chain") else longrepr.reprtraceback
    first.reprentries = [failed.getrepr(style="value", chain=False).reprtraceback.reprentries[-1], *first.reprentries]


def attach(report: pytest.TestReport, lines: list[str]) -> None:
    """Append lines to the failure's own text. Sections of a report are missing in JUnit XML, and can be hidden."""
    text = "\n".join(lines)
    if (add_section := getattr(report.longrepr, "addsection", None)) is not None:
        add_section("distlab", text)
    else:
        report.longrepr = f"{report.longreprtext}\n{text}"
    vars(report)["distlab_command"] = lines[0]
