"""The tables of results: as HTML for notebooks, and as text for the steps of an answer."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from html import escape
from typing import Any, TypeAlias

from .._keys import PickledByKey

Block: TypeAlias = str | Sequence[Sequence[object]]
"""A line of text, or the rows of a table, the headings first."""


def table(
    head: Iterable[object], rows: Iterable[Any], caption: str = "", *, row_names: bool = False, footer: str = ""
) -> str:
    """Return an HTML table with escaped cells. ``row_names`` makes the first column headers; ``footer`` is HTML."""
    names = list(head)
    title = f"<caption>{escape(caption)}</caption>" if caption else ""
    body = "".join(table_row(row, headers=int(row_names)) for row in rows)
    return f"<table>{title}{table_row(names, headers=len(names)) if names else ''}{body}{footer}</table>"


def table_row(cells: Iterable[object], *, headers: int) -> str:
    """Return an HTML row whose first ``headers`` cells are header cells."""
    texts = enumerate(escape(str(cell)) for cell in cells)
    return "<tr>" + "".join(f"<th>{text}</th>" if at < headers else f"<td>{text}</td>" for at, text in texts) + "</tr>"


class _Explanation(PickledByKey, str):
    """Text that a prompt shows without quotes, and a notebook with its tables."""

    html: str

    def __repr__(self) -> str:
        return str(self)

    def _repr_html_(self) -> str:
        return self.html


def explanation(*blocks: Block) -> str:
    """Return the steps of an answer as text that notebooks show as HTML. Empty blocks are left out."""
    lines, markup = [], []
    for block in filter(None, blocks):
        if isinstance(block, str):
            lines.append(block)
            markup.append(f"<p>{escape(block)}</p>")
            continue
        rows = [[str(cell) for cell in row] for row in block]
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        lines += ["  ".join(map(str.ljust, row, widths)).rstrip() for row in rows]
        markup.append(table(rows[0], rows[1:]))
    text = _Explanation("\n".join(lines))
    text.html = "".join(markup)
    return text


class Explained:
    """The base class of answers that show their steps when printed, and in a notebook."""

    def _blocks(self) -> Iterable[Block]:
        raise NotImplementedError

    def explain(self) -> str:
        """Return the steps of the answer, as ``print`` and notebooks show them."""
        return explanation(*self._blocks())

    def __str__(self) -> str:
        return str(self.explain())

    def _repr_html_(self) -> str:
        return html_of(self.explain())


def html_of(steps: str) -> str:
    """Return the HTML of a result of :func:`explanation`."""
    assert isinstance(steps, _Explanation)
    return steps.html


def counted(count: int, noun: str, plural: str = "") -> str:
    """Return a number with its noun.

    Examples
    --------
    >>> counted(1, "entry", "entries"), counted(1200, "byte")
    ('1 entry', '1,200 bytes')
    """
    return f"{count:,} {noun if count == 1 else plural or noun + 's'}"
