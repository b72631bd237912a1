"""Builds HTML pages from parts. Every value that is not :class:`Html` is escaped, so users' text stays text."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Literal

from ..._saved import written
from ..terminal import printable

Outcome = Literal["valid", "invalid", "unknown"]

MAX_REASON = 20_000
"""The maximum length of a verdict's reason, in characters."""

MAX_ITEMS, MAX_ITEM_LENGTH = 50, 1_000
"""The maximum number of items in a list, and of characters in each."""

_STYLE = """
:root{color-scheme:light dark;--ok:#0072b2;--fail:#d55e00;--info:#b07d00;--valid:#00815e;--blame:#c5221f;
--soft:#5f6368;--line:#8884;--shade:#8881}
@media(prefers-color-scheme:dark){:root{--ok:#56b4e9;--fail:#ff8a3d;--info:#f0d442;--valid:#3cc79f;--blame:#ff7b72;
--soft:#a8adb3}}
body{font:15px/1.45 system-ui,sans-serif;max-width:1100px;margin:0 auto;padding:16px 16px 48px}
h1{font-size:1.5em;margin:.3em 0}h2{font-size:1.2em;margin-top:1.6em;border-bottom:1px solid var(--line)}
h3{font-size:1em;margin-bottom:.4em}h1,li,pre,td:last-child,code{overflow-wrap:anywhere}
nav{display:flex;flex-wrap:wrap;gap:0 1.2em}a{color:var(--ok)}summary{cursor:pointer;padding:2px 0}
pre,code{font:13px/1.4 ui-monospace,monospace}
pre{white-space:pre-wrap;background:var(--shade);padding:8px;margin:.5em 0;max-height:32em;overflow:auto}
.command{user-select:all}.note{color:var(--soft);font-size:.9em}
.verdict{border-left:6px solid;background:var(--shade);padding:8px 14px;margin:12px 0}
.verdict strong{font-size:1.3em}.verdict pre{color:CanvasText;background:none;padding:0;font:inherit}
.valid{color:var(--valid)}.invalid{color:var(--blame)}.ok{color:var(--ok)}.fail{color:var(--fail)}
.info,.unknown{color:var(--info)}.table{max-height:32em;overflow:auto;margin:.6em 0}
table{border-collapse:collapse;font-size:.9em;font-variant-numeric:tabular-nums}
th,td{text-align:left;vertical-align:top;padding:2px 16px 2px 6px;border-bottom:1px solid var(--line)}
th{position:sticky;top:0;background:Canvas;white-space:nowrap}td code{display:block;min-width:16em}
tr.blamed{background:#e5484d22;scroll-margin-top:16em}time{white-space:nowrap}
iframe{width:100%;border:1px solid var(--line);box-sizing:border-box}
figure{margin:.6em 0;overflow-x:auto}figure>svg{width:100%;min-width:700px;font-size:12px}
figcaption span{margin-right:1.2em}text{fill:CanvasText}line{stroke:var(--line)}
path{fill:none;stroke:currentColor;stroke-width:1.3;stroke-linecap:round}path.ok{stroke-width:4;opacity:.7}
rect{fill:currentColor;fill-opacity:.2;stroke:currentColor}rect.fault{color:#888;stroke:none}
rect.blamed,circle{stroke:var(--blame);stroke-width:2}circle{fill:transparent}
"""


@dataclass(frozen=True)
class Html:
    """Markup that is inserted unchanged, with the hashes of the scripts that it may run."""

    markup: str = ""
    scripts: tuple[str, ...] = ()


def shorten(text: str, limit: int) -> str:
    """Cut a text after ``limit`` characters, and say how many are left out."""
    return text if len(text) <= limit else f"{text[:limit]}… ({len(text) - limit:,} more characters)"


def join(*parts: object) -> Html:
    """Concatenate parts, and escape those that are not :class:`Html`."""
    markup, scripts = [], list[str]()
    for part in parts:
        if isinstance(part, Html):
            markup.append(part.markup)
            scripts += part.scripts
        else:
            markup.append(escape(printable(str(part)), quote=False))
    return Html("".join(markup), tuple(scripts))


def tag(name: str, /, *children: object, **attributes: object) -> Html:
    """Return an element. ``class_`` and ``text_anchor`` stand for ``class`` and ``text-anchor``; None is left out.

    Examples
    --------
    >>> tag("p", "1 < 2", tag("b", "!"), class_="note").markup
    '<p class="note">1 &lt; 2<b>!</b></p>'
    """
    start = name
    for key, value in attributes.items():
        if value is not None:
            text = f"{value:.1f}" if isinstance(value, float) else escape(str(value))
            start += f' {key.rstrip("_").replace("_", "-")}="{text}"'
    inner = join(*children)
    return Html(f"<{start}>{inner.markup}</{name}>", inner.scripts)


def note(text: str) -> Html:
    """Return a remark in small print."""
    return tag("p", text, class_="note")


def folded(summary: str, *children: object, is_open: bool = False) -> Html:
    """Return a part that a click on ``summary`` shows and hides."""
    return tag("details", tag("summary", summary), *children, open="" if is_open else None)


def row(cells: Iterable[object], style: str | None = None, anchor: str | None = None) -> Html:
    """Return a row of a table, with an optional CSS class and an anchor for links."""
    return tag("tr", *(tag("td", it) for it in cells), class_=style, id=anchor)


def table(head: Sequence[str], rows: Iterable[Html]) -> Html:
    """Return a table, which scrolls if it is long."""
    return tag("div", tag("table", tag("tr", *(tag("th", it) for it in head)), *rows), class_="table")


def bullets(items: Sequence[str]) -> Html:
    """Return a list of the first ``MAX_ITEMS`` texts, or nothing if there are none."""
    shown = [shorten(it, MAX_ITEM_LENGTH) for it in items[:MAX_ITEMS]]
    if len(items) > MAX_ITEMS:
        shown.append(f"{len(items) - MAX_ITEMS:,} more are left out.")
    return tag("ul", *(tag("li", it) for it in shown)) if shown else Html()


def banner(outcome: Outcome, headline: str, reason: str) -> Html:
    """Return a verdict with its reason, in the colour of its outcome."""
    return tag("div", tag("strong", headline), tag("pre", shorten(reason, MAX_REASON)), class_=f"verdict {outcome}")


def repeat_command(command: str) -> Html:
    """Return a command line that one click selects."""
    return join(note("To run it again:"), tag("pre", command, class_="command"))


def frame(view: str, title: str, height: int) -> Html:
    """Embed the page of an interactive view, as its ``to_html`` returns it. ``height`` is in CSS pixels."""
    # A frame inherits the content security policy of its parent, which must therefore allow the view's script too.
    scripts = re.findall(r"'sha256-[^']+'", view.partition("<title>")[0])
    element = tag("iframe", title=title, height=height, sandbox="allow-scripts", srcdoc=view)
    return Html(element.markup, tuple(scripts))


def write_page(path: str | Path, title: str, summary: Html, sections: Mapping[str, Html]) -> None:
    """Write a page with a summary and the sections that are not empty. Its policy forbids all network requests."""
    anchors = {name: name.lower().replace(" ", "-") for name, it in sections.items() if it.markup}
    body = tag(
        "body",
        tag("h1", title),
        tag("nav", *(tag("a", name, href=f"#{it}") for name, it in anchors.items())),
        summary,
        *(tag("section", tag("h2", name), sections[name], id=it) for name, it in anchors.items()),
    )
    scripts = " ".join(body.scripts) or "'none'"
    policy = f"default-src 'none'; script-src {scripts}; style-src 'unsafe-inline'"
    written(
        '<!DOCTYPE html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n'
        f'<meta http-equiv="Content-Security-Policy" content="{policy}">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"{tag('title', title).markup}\n<style>{_STYLE}</style>\n</head>\n{body.markup}\n</html>\n",
        path,
    )
