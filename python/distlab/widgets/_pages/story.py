"""Assembles the page of a story, and its output in a notebook."""

from __future__ import annotations

from collections.abc import Sequence

from ...checkers.story import Story, StoryStep, with_none
from .counterexample import explanation
from .lamport import effects, lamport_diagram
from .operations import MAX_CELL
from .page import (
    MAX_ITEM_LENGTH,
    MAX_ITEMS,
    MAX_REASON,
    Html,
    banner,
    document,
    folded,
    fragment,
    join,
    note,
    row,
    shorten,
    table,
    tag,
    wide_row,
)

MAX_STEPS = 300
"""The maximum number of steps that are shown. They are the last ones, or those up to the culprit."""

MAX_IDLE_LANES = 8
"""The number of nodes up to which those without a step have a lane too."""


def story_page(story: Story) -> str:
    """Return a self-contained HTML page: a diagram of the steps, their details, and the explanation of the verdict.

    Examples
    --------
    >>> step = StoryStep(1, 0.15, "n0", "timer", "election", "election", changes=(("term", "0", "1"),))
    >>> "term: 0 → 1" in story_page(Story("two leaders", ("n0",), (step,), culprit=1))
    True
    """
    sections = {"Steps": _step_table(story, has_anchors=True), "Counterexample": _explanation(story)}
    return document("distlab: the story of a failure", _summary(story, has_links=True), sections)


def story_html(story: Story, image: str = "") -> str:
    """Return the contents of :func:`story_page` as HTML for a notebook, with styles that apply to nothing else.

    ``image`` is the markup of a sequence diagram. With one, the diagram of the numbered steps is folded.
    """
    summary = _summary(story, has_links=False, image=image)
    return fragment(summary, _step_table(story, has_anchors=False), _explanation(story))


def _shown(story: Story) -> Sequence[StoryStep]:
    steps = story.steps
    end = next((index + 1 for index, step in enumerate(steps) if step.number == story.culprit), len(steps))
    return steps[max(end - MAX_STEPS, 0) :][:MAX_STEPS]


def _summary(story: Story, *, has_links: bool, image: str = "") -> Html:
    """Return the violation, the diagnostics and the diagram."""
    steps = _shown(story)
    headline, _, reason = story.title.partition("\n")
    if len(headline) > 120:
        headline, reason = headline.partition(": ")[0][:120], story.title
    parts = [banner("invalid", headline, reason)]
    if culprit := next((step for step in steps if step.number == story.culprit), None):
        name = f"step {culprit.number}"
        link = tag("a", name, href=f"#step-{culprit.number}") if has_links else name
        parts.append(tag("p", "The violation appears in ", link, f": {shorten(culprit.action, MAX_CELL)}"))
    if story.ending:
        parts.append(tag("ul", *(tag("li", shorten(line, MAX_ITEM_LENGTH)) for line in story.ending[:MAX_ITEMS])))
    for heading, text in story.diagnostics[:MAX_ITEMS]:
        parts.append(folded(shorten(heading, MAX_ITEM_LENGTH), tag("pre", shorten(text, MAX_REASON)), is_open=True))
    remarks = [shorten(story.remark, MAX_ITEM_LENGTH)] if story.remark else []
    if story.earlier:
        remarks.append(f"{story.earlier:,} earlier steps are left out.")
    if any(step.skipped for step in steps):
        remarks.append("The table marks the gaps between the steps that are shown.")
    if len(steps) < len(story.steps):
        remarks.append(f"Only steps {steps[0].number:,} to {steps[-1].number:,} of {len(story.steps):,} are shown.")
    if remarks:
        parts.append(note(" ".join(remarks)))
    if image:
        parts.append(tag("figure", Html(image)))
    if steps:
        active = dict.fromkeys(step.node for step in steps if step.node)
        nodes = [node for node in story.nodes if node in active or len(story.nodes) <= MAX_IDLE_LANES]
        diagram = lamport_diagram(list(dict.fromkeys([*nodes, *active])), steps, story.culprit, has_links=has_links)
        parts.append(folded("Diagram of the numbered steps", diagram) if image else diagram)
    return join(*parts)


def _step_table(story: Story, *, has_anchors: bool) -> Html:
    rows = []
    for step in _shown(story):
        if step.skipped:
            rows.append(wide_row(4, tag("span", f"… {step.skipped:,} left out", class_="note")))
        is_culprit = step.number == story.culprit
        action = tag("code", shorten(step.action, MAX_ITEM_LENGTH))
        details = tag("code", shorten("\n".join(effects(step, MAX_CELL)), 2 * MAX_ITEM_LENGTH))
        mark = tag("strong", "the violation", class_="invalid") if is_culprit else Html()
        cells = (step.number, f"{step.time:.4f}", join(action, mark), details)
        rows.append(row(cells, "blamed" if is_culprit else None, f"step-{step.number}" if has_anchors else None))
    return table(("step", "time (s)", "action", "effects"), rows, "table whole") if rows else Html()


def _explanation(story: Story) -> Html:
    if story.verdict is None or story.verdict.ok is not False:
        return Html()
    return Html(with_none(explanation(story.verdict).markup))
