"""The build backend of pip and uv: maturin, with a shorter compile time and a platform tag that names the C library.

This file and the wrapper must not be in a hidden folder: without Git, Cargo leaves those out of a source distribution.
"""

import os
import stat
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import maturin
from maturin import *  # noqa: F403

WRAPPER = Path(__file__).resolve().with_name("few-passes.sh")

TAG_OPTIONS = ("--compatibility", "--manylinux", "--auditwheel", "--skip-auditwheel")
"""The options of maturin with which a user chooses the platform tag."""

os.environ["MATURIN_NO_MISSING_BUILD_BACKEND_WARNING"] = "1"


def build_wheel(
    wheel_directory: str, config_settings: Mapping[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    """Build a wheel, and return its name. On Linux, its tag has the oldest C library on which it runs."""
    _use_wrapper()
    options = maturin.get_maturin_pep517_args(config_settings)
    if sys.platform == "linux" and not any(option.startswith(TAG_OPTIONS) for option in options):
        # By default the tag is `linux`, which pip installs on any system. Without a value, maturin derives the tag
        # from the module's symbols. A library that the standard does not list must not fail an installation.
        options = ["--compatibility", "--auditwheel", "warn", *options]
    return maturin.build_wheel(wheel_directory, {"maturin.build-args": options}, metadata_directory)


def build_editable(
    wheel_directory: str, config_settings: Mapping[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    """Build the wheel of an editable install, and return its name."""
    _use_wrapper()
    return maturin.build_editable(wheel_directory, config_settings, metadata_directory)


def _use_wrapper() -> None:
    """Make Cargo compile the workspace through the wrapper, unless the user has set one or no shell can run it."""
    if os.name != "posix" or "RUSTC_WORKSPACE_WRAPPER" in os.environ:
        return
    if not os.access(WRAPPER, os.X_OK):
        # Source distributions and ZIP files lose the mode. A temporary copy would not do: Cargo compiles everything
        # again when the wrapper's path changes.
        try:
            WRAPPER.chmod(WRAPPER.stat().st_mode | stat.S_IXUSR)
        except OSError as error:
            print(
                f"The build takes longer, since its compiler wrapper cannot be made executable: {error}",
                file=sys.stderr,
            )
    if os.access(WRAPPER, os.X_OK):
        os.environ["RUSTC_WORKSPACE_WRAPPER"] = str(WRAPPER)
