"""Replaces the creation of ``logging.LogRecord`` objects, so that ``relativeCreated`` counts from the host's start.

The other timestamps of a record come from the module ``time``.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any

from .redirect import redirect_attribute

if TYPE_CHECKING:
    from ..life import Life


def install() -> None:
    """Install the patch."""

    def initialize(life: Life, record: logging.LogRecord, /, *arguments: Any, **options: Any) -> None:
        readings, life.readings = life.readings, 0  # the log level must not change how much time code takes
        try:
            real(record, *arguments, **options)
        finally:
            life.readings = readings
        record.relativeCreated = life.now_ns / 1e6

    real = redirect_attribute(logging.LogRecord, "__init__", initialize)
