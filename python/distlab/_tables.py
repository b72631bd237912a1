"""The HTML tables that notebooks show for results."""

from __future__ import annotations

from collections.abc import Iterable
from html import escape
from typing import Any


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
