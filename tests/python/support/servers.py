"""Finds the real servers and their client libraries, which ``make servers`` installs."""

import importlib.util
import os
import platform
import shutil

import pytest

from support.paths import ROOT
from support.tiers import FULL

INSTALLED = ROOT / ".venv" / "servers" / "bin"


def add_to_path():
    """Put the installed servers first on ``PATH``."""
    if INSTALLED.is_dir() and str(INSTALLED) not in os.get_exec_path():
        os.environ["PATH"] = os.pathsep.join([str(INSTALLED), *os.get_exec_path()])


def require(*programs, modules=()):
    """Skip the test if a program or a module is missing. In the full tier, which installs them, fail it."""
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        pytest.skip("hosts run commands only on Linux x86-64")
    missing = [name for name in programs if not shutil.which(name)]
    missing += [name for name in modules if not importlib.util.find_spec(name)]
    if missing:
        give_up = pytest.fail if FULL else pytest.skip
        give_up(f"missing: {', '.join(missing)}; run `make servers`")
