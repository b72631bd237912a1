"""Replaces the creation of ``logging.LogRecord`` objects, so that ``relativeCreated`` counts from the host's start.

The other timestamps of a record come from the module ``time``.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any

from .redirect import redirect_attribute

if TYPE_CHECKING:
    from ..incarnation import Incarnation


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

    real = redirect_attribute(logging.LogRecord, "__init__", initialize)
