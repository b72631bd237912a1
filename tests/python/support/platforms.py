"""The only two reasons for which a test may skip itself on a platform.

Either distlab refuses the feature there, or the test is about a part of Python that does not exist there. A test that
merely uses a tool of one platform is rewritten instead. ``package/test_platforms.py`` checks the refusals.
"""

import pkgutil
import platform
import sys

import pytest

WINDOWS = sys.platform == "win32"
BROWSER = sys.platform == "emscripten"

SUPPORTED = {
    "hosts": not BROWSER,
    "live clusters": not (WINDOWS or BROWSER),
    "processes": not (WINDOWS or BROWSER),
    "grading": not (WINDOWS or BROWSER),
    "the tracer": (sys.platform, platform.machine()) == ("linux", "x86_64"),
}
"""The features that distlab refuses on some platform, and whether this platform has them."""

NEEDED_BY = {
    "tests/python/extras/hosts": "hosts",
    "docs/extras/testing-an-asyncio-service.md": "hosts",
    "tests/python/extras/live": "live clusters",
    "docs/extras/live-clusters.md": "live clusters",
    "distlab.cluster.going_live.GoingLive.live": "live clusters",
    "docs/extras/programs-in-any-language.md": "processes",
    "distlab.extras.processes.cluster.Processes": "processes",
    "tests/python/extras/processes": "processes",
    "tests/python/cli/test_cases.py": "processes",
    "tests/python/cli/test_flags.py": "processes",
    "tests/python/cli/test_runs.py": "processes",
    "tests/python/cli/test_run_command.py": "the tracer",
    "tests/python/extras/hosts/commands": "the tracer",
    "distlab.extras.processes.run_command.run_command": "the tracer",
    "tests/python/extras/kernel": "the tracer",
    "tests/python/extras/servers": "the tracer",
}
"""The folders, files and doctests that need a feature. Folders and files are not even imported without it."""


def needs(feature):
    """Return a mark that skips a test where distlab refuses a feature."""
    return pytest.mark.skipif(not SUPPORTED[feature], reason=f"distlab refuses {feature} on this platform")


needs_threads = pytest.mark.skipif(BROWSER, reason="a browser has no threads")


def exists(name):
    """Return whether Python has a module or attribute on this platform, such as ``"os.fork"``."""
    try:
        pkgutil.resolve_name(name)
    except (ImportError, AttributeError):
        return False
    return True


def about(name):
    """Return a mark for a test of users' code that uses ``name``. It is skipped where no such code can run."""
    return pytest.mark.skipif(not exists(name), reason=f"Python has no {name} on this platform")
