"""Weighs the words of the pages that teach, so that ``style/search.js`` can rank them.

Sphinx's index says only whether a page has a word. A page that teaches a topic uses its words often, has them in a
heading, and is listed under them in the manual's index.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from pathlib import Path

DOCS = Path(__file__).resolve().parents[1]
FOLDERS = ("tutorial", "guide", "systems")

TITLE, CONTENTS, HEADING = 100, 50, 15
"""The weights of a word in a page's title, in its row of the index, and in a heading. One in the text has 1."""


def topics(stem: Callable[[str], str]) -> dict[str, dict[str, int]]:
    """Return the weight of each word's stem, by the name of the page. Words that a page has only once are left out."""
    index = (DOCS / "README.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| *\[([^\]]+)\]\(([\w/-]+)\.md\) *\|(.*)\|", index, re.MULTILINE)
    found = {}
    for title, path, contents in rows:
        if path.partition("/")[0] not in FOLDERS:
            continue
        text = re.sub(r"\]\([^)]*\)", "]", (DOCS / f"{path}.md").read_text(encoding="utf-8"))  # without link targets
        own_title, _, body = text.partition("\n")
        headings = " ".join(re.findall(r"^##+ (.+)", body, re.MULTILINE))
        weights = Counter(map(stem, _words(body)))
        for part, weight in ((f"{title} {own_title}", TITLE), (contents, CONTENTS), (headings, HEADING)):
            weights.update(dict.fromkeys(map(stem, _words(part)), weight))
        found[f"docs/{path}"] = {word: weight for word, weight in weights.items() if weight > 1}
    return found


def _words(text: str) -> list[str]:
    return re.findall(r"\w+", text.lower())
