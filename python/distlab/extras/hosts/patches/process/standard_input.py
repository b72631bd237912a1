"""Refuses a host to read standard input, which would block all hosts and differ from run to run.

Replaces ``input``, ``getpass.getpass`` and the reads of the file under ``sys.stdin``. The debugger may still read.
"""

from __future__ import annotations

import builtins
import io
import sys
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

from ...scheduler.current import callers, refuse
from ..tools.after_import import after_import
from ..tools.python_functions import redirect_function
from ..tools.redirect import redirect_attribute, redirect_builtin


def install() -> None:
    """Install the patch."""
    if isinstance(builtins.input, BuiltinFunctionType):  # Jupyter has its own, which uses pyzmq and is refused as that
        real = redirect_builtin(builtins.input, lambda _, *arguments: _read(real, *arguments), during_imports=True)
    file = getattr(getattr(sys.__stdin__, "buffer", None), "raw", None)
    if isinstance(file, io.FileIO):
        for name in ("read", "readall", "readinto"):
            _guard(file, name)
    after_import("getpass", _guard_getpass)
    if sys.platform == "win32":
        import msvcrt

        for name in ("getch", "getche", "getwch", "getwche"):
            _guard(msvcrt, name)
        redirect_builtin(msvcrt.kbhit, lambda _: 0)


def _guard_getpass(module: ModuleType) -> None:
    function = module.getpass
    if isinstance(function, FunctionType):
        redirect_function(function, lambda _, *arguments, **options: _read(real, *arguments, **options))
        real = vars(function)["__wrapped__"]


def _guard(owner: Any, name: str) -> None:
    real = redirect_attribute(owner, name, lambda _, *arguments: _read(real, *arguments), during_imports=True)


def _read(real: Any, /, *arguments: Any, **options: Any) -> Any:
    refuse_input()
    return real(*arguments, **options)


def refuse_input() -> None:
    """Refuse a read of standard input, unless the debugger makes it."""
    if not any(it.f_globals.get("__name__") in ("bdb", "pdb") for it in callers()):
        refuse("reading standard input", "Pass the data to the program. To keep a server running, sleep")
