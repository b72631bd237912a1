"""Refuses an interpreter on which hosts were not tested. They write to its objects, so a mismatch could crash it."""

from __future__ import annotations

import os
import sys
import sysconfig

from ..._support._platform import HAS_THREADS
from ...errors import NotSimulated, ParameterError

__all__ = ["NEWEST_TESTED", "OVERRIDE", "WINDOWS", "require_tested_python"]

WINDOWS = sys.platform == "win32"

NEWEST_TESTED = (3, 15)
"""The newest version in the package's classifiers. ``.ci/versions`` runs the tests of hosts on each of them."""

OVERRIDE = "DISTLAB_ALLOW_UNTESTED_PYTHON"
"""The environment variable that turns the refusal off."""


def require_tested_python() -> None:
    """Raise :class:`NotSimulated` on an untested interpreter, unless the user has allowed it."""
    if not HAS_THREADS:
        advice = "Hosts need Linux, macOS or Windows, for their threads and sockets. Install distlab on a computer"
        raise NotSimulated("a host in a browser", advice=advice)
    if (name := _untested_name()) is None or (allowed := os.environ.get(OVERRIDE) or "0") == "1":
        return
    if allowed != "0":
        raise ParameterError(OVERRIDE, allowed, "0 or 1")
    advice = (
        f"Hosts patch the interpreter's internals, and were tested on CPython 3.11 to 3.{NEWEST_TESTED[1]} with the "
        f"GIL. Use one of those, or set the environment variable {OVERRIDE}=1 to try this one, which may crash"
    )
    raise NotSimulated(f"a host on {name}", advice=advice)


def _untested_name() -> str | None:
    """Return the name of this interpreter, or None if it was tested."""
    version = f"{sys.version_info[0]}.{sys.version_info[1]}"
    if sys.implementation.name != "cpython":
        return f"{sys.implementation.name} {version}"
    if sysconfig.get_config_var("Py_GIL_DISABLED"):  # its objects have another layout, even while the GIL is enabled
        return f"free-threaded Python {version}"
    return f"Python {version}" if sys.version_info[:2] > NEWEST_TESTED else None
