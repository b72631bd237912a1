"""Gives each script its own handlers, filters and levels of all loggers, including those that shared modules hold.

This slows down all logging a little, so it is installed only with the first script.
"""

from __future__ import annotations

import logging
from copy import copy
from functools import cache
from typing import Any

from ...scheduler.current import running
from ..tools.after_import import after_import
from ..tools.python_functions import redirect_function

__all__ = ["separate_loggers"]

_NEW_ROOT = {"handlers": [], "filters": [], "level": logging.WARNING, "disabled": False, "propagate": True}
_NEW_ANYWHERE = {"_cache": {}, "_disable": 0}


@cache
def separate_loggers() -> None:
    """Install the patch."""
    for name in (*_NEW_ROOT, "_cache"):
        setattr(logging.Logger, name, _attribute(name))
    logging.Manager._disable = _attribute("_disable")  # type: ignore[attr-defined]
    after_import("werkzeug._internal", _repeat_setup_of_werkzeug)


def _repeat_setup_of_werkzeug(module: Any) -> None:
    """Let Flask's server set up its logger on each host. It would do so only on the first."""

    def log(_: object, /, *arguments: Any, **options: Any) -> None:
        module._logger = None
        try:
            module._log.__wrapped__(*arguments, **options)
        finally:
            module._logger = outer

    if hasattr(module, "_log") and hasattr(module, "_logger"):
        outer = module._logger
        redirect_function(module._log, log)


def _attribute(name: str) -> property:
    state = running

    def read(logger: Any) -> Any:
        if (incarnation := state.incarnation) is None or (own := incarnation.process.loggers) is None:
            return logger.__dict__[name]
        if (logger, name) not in own:
            initial = _NEW_ANYWHERE if name in _NEW_ANYWHERE else _NEW_ROOT if logger is logging.root else vars(logger)
            own[logger, name] = copy(initial[name])
        return own[logger, name]

    def write(logger: Any, value: Any) -> None:
        own = None if state.incarnation is None else state.incarnation.process.loggers
        if own is None or name not in vars(logger):  # the constructor sets the values for all
            vars(logger)[name] = value
        else:
            own[logger, name] = value

    return property(read, write, lambda logger: vars(logger).pop(name))
