"""Chooses the reader for the format of a file."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from ... import units
from ...errors import ParameterError
from ...traffic.records import Records
from .access_log import AccessLog, is_access_line
from .csv_file import CsvFile, named_header
from .format_strings import log_format_of
from .formatted_log import FormattedLog, aws_format
from .json_lines import JsonLines, is_json_document, is_json_line
from .text import opened

__all__ = ["file_records"]


@contextmanager
def file_records(
    path: Any, wanted: Mapping[str, Any], delimiter: Any, encoding: Any, log_format: Any, decimal: str | None
) -> Iterator[Records]:
    """Open a file, and yield a reader for the format of its first lines."""
    if delimiter is not None and (
        len(units.text(delimiter, "delimiter")) != 1 or re.match('["\r\n\0\ud800-\udfff]', delimiter)
    ):
        raise ParameterError("delimiter", delimiter, "one character other than a quote or a line break")
    given = None if log_format is None else log_format_of(log_format)
    with opened(path, encoding) as text:
        if given is not None:
            yield FormattedLog(text, wanted, given)
            return
        if delimiter is None and is_json_document(text.head):
            fix = "write one object per line, or pass a list of objects to RequestTrace.from_columns"
            raise text.error(1, f"the file is one JSON document, not JSON lines; {fix}")
        # Servers may print other lines before the first request, and the cells of a CSV file may look like a log.
        filled = (it for it in text.head if it.strip())
        formats = (JsonLines if is_json_line(it) else AccessLog if is_access_line(it) else None for it in filled)
        found = None if delimiter is not None else next(formats, None)
        if found is None and delimiter is None and not named_header(text.head, wanted["time"], None):
            if isinstance(wanted["time"], str) and (aws := aws_format(text.head)):
                yield FormattedLog(text, wanted, aws)
                return
            found = next(filter(None, formats), None) if isinstance(wanted["time"], str) else None
        yield CsvFile(text, wanted, delimiter, decimal) if found is None else found(text, wanted)
