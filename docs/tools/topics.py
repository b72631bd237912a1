"""Gives ``style/search.js`` the texts by which it ranks pages. Sphinx's index says only whether a page has a word."""

from __future__ import annotations

import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[1]


def topics() -> dict[str, dict[str, str]]:
    """Return the titles, the row in the manual's index, the headings and the text of each page, by its name.

    These are the pages in ``docs`` that teach: the reference, the notebooks and the benchmarks are left out.
    """
    extras = (DOCS / "extras" / "README.md").read_text(encoding="utf-8")
    index = (DOCS / "README.md").read_text(encoding="utf-8") + extras.replace("](", "](extras/")
    found = {}
    for title, path, contents in re.findall(r"^\| *\[([^\]]+)\]\(([\w/-]+)\.md\) *\|(.*)\|", index, re.MULTILINE):
        page = re.sub(r"\]\([^)]*\)", "]", (DOCS / f"{path}.md").read_text(encoding="utf-8"))  # without link targets
        own_title, _, text = page.partition("\n")
        headings = " ".join(re.findall(r"^##+ (.+)", text, re.MULTILINE))
        parts = {"title": f"{title} {own_title}", "contents": contents, "headings": headings, "text": text}
        found[f"docs/{path}"] = {name: " ".join(re.findall(r"\w+", part)) for name, part in parts.items()}
    return found
