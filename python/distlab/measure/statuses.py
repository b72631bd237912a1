"""The ways in which an operation can end."""

from __future__ import annotations

__all__ = ["FAIL", "INFO", "OK", "STATUS"]

STATUS = ("ok", "fail", "info")
"""The status names, indexed by the codes in a ``status`` column."""

OK, FAIL, INFO = range(len(STATUS))
