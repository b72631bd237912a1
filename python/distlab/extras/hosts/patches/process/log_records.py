"""Replaces the creation of ``logging.LogRecord`` objects, so that ``relativeCreated`` counts from the host's start.

The other timestamps of a record come from the module ``time``. A record that only the caller's handlers get, such as
those of pytest, is also written to the host's log.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from ...scheduler.current import outside_hosts
from ..tools.redirect import redirect_attribute
from . import standard_streams

if TYPE_CHECKING:
    from ...scheduler.incarnation import Incarnation

_FORMATTER = logging.Formatter(logging.BASIC_FORMAT)


def install() -> None:
    """Install the patch."""

    def initialize(incarnation: Incarnation, record: logging.LogRecord, /, *arguments: Any, **options: Any) -> None:
        # The log level must not change how much time code takes.
        readings, incarnation.readings = incarnation.readings, 0
        try:
            real(record, *arguments, **options)
        finally:
            incarnation.readings = readings
        record.relativeCreated = incarnation.now_ns / 1e6

    def call_handlers(incarnation: Incarnation, logger: logging.Logger, record: logging.LogRecord) -> None:
        standard_streams.install()
        output = incarnation.host.output
        writes = output.writes
        real_call_handlers(logger, record)
        if incarnation.process.loggers is None and output.writes == writes:
            with outside_hosts(), suppress(Exception):  # a handler reports a wrong format
                output.write(incarnation, _FORMATTER.format(record) + "\n")

    real_call_handlers = redirect_attribute(logging.Logger, "callHandlers", call_handlers)
    real = redirect_attribute(logging.LogRecord, "__init__", initialize)
