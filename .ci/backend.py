"""The build backend of ``pip install .``: maturin, with ``.ci/rustc`` as the compiler's wrapper."""

import os
from pathlib import Path

from maturin import *  # noqa: F403

WRAPPER = Path(__file__).resolve().with_name("rustc")

if os.name == "posix" and os.access(WRAPPER, os.X_OK):
    os.environ.setdefault("RUSTC_WORKSPACE_WRAPPER", str(WRAPPER))
os.environ["MATURIN_NO_MISSING_BUILD_BACKEND_WARNING"] = "1"
