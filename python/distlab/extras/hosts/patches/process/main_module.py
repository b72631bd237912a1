"""Keeps the module that ``runpy`` puts into ``sys.modules``, such as ``__main__``, private to its incarnation."""

from __future__ import annotations

import runpy
from typing import TYPE_CHECKING, Any

from ..tools.python_functions import redirect_function
from .module_table import separate_modules_for

if TYPE_CHECKING:
    from ...scheduler.incarnation import Incarnation


def install() -> None:
    """Install the patch."""
    temporary = vars(runpy)["_TempModule"]
    redirect_function(temporary.__enter__, _enter)
    redirect_function(temporary.__exit__, _exit)


def _enter(incarnation: Incarnation, temporary: Any) -> Any:
    separate_modules_for(incarnation.host.site)
    modules = incarnation.modules.loaded
    temporary._saved_module = [modules, modules.get(temporary.mod_name)]
    modules[temporary.mod_name] = temporary.module
    return temporary


def _exit(incarnation: Incarnation, temporary: Any, *_: object) -> None:
    modules, saved = temporary._saved_module
    if saved is None:
        modules.pop(temporary.mod_name, None)
    else:
        modules[temporary.mod_name] = saved
