"""Loads the object that a flag names as ``FILE.py:NAME``."""

from __future__ import annotations

import runpy
import sys
from pathlib import Path
from typing import Any

from ..errors import ParameterError


def load_definition(given: str, parameter: str) -> Any:
    """Execute ``FILE.py``, and return its ``NAME``."""
    file, _, name = given.rpartition(":")
    if not file or not name:
        raise ParameterError(parameter, given, "FILE.py:NAME")
    folder = str(Path(file).absolute().parent)
    sys.path.insert(0, folder)  # as for a script, so that it can import its neighbours
    try:
        found = runpy.run_path(file).get(name)
    except (Exception, SystemExit) as error:  # the status of an exit would be taken for a verdict
        raise ParameterError(parameter, problem=f"cannot load {file}: {type(error).__name__}: {error}") from None
    finally:
        sys.path.remove(folder)
    if found is None:
        raise ParameterError(parameter, problem=f"{file} does not define {name}")
    return found
