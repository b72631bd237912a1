"""A pytest plugin for Pyodide: it skips a test that itself needs what a browser lacks, or a feature that is refused there.

The same errors fail a test when distlab's own code meets them, since it must work or refuse by name.
"""

import doctest
import traceback

import pytest

import distlab as dl

ABSENT_MODULES = {"_multiprocessing", "_posixshmem", "fcntl", "grp", "pwd", "pydoc_data", "resource", "venv"}
"""The modules of Python that Pyodide lacks."""

ABSENT_PACKAGES = {
    *("aiohttp", "cloudpickle", "distributed", "duckdb", "loky", "nanoarrow", "nbformat", "pandas", "polars"),
    *("psutil", "pyarrow", "pysyncobj", "redis", "xdist"),
}
"""The optional packages of the tests that the site does not have."""

NO_SYSTEM = ("can't start new thread", "emscripten does not support processes", "lacks multiprocessing.synchronize")


def is_raised_for_distlab(error):
    """Return whether the innermost code outside the standard library that led to an error is distlab's."""
    files = [frame.f_code.co_filename for frame, _ in traceback.walk_tb(error.__traceback__)]
    own = [
        name
        for name in files
        if name.startswith(("/checkout", "/tmp", "<doctest")) or "/site-packages/distlab/" in name
    ]
    return bool(own) and "/site-packages/distlab/" in own[-1]


def reason_to_skip(error):
    """Return what a test needs that a browser lacks, or None if its error has another cause."""
    if isinstance(error, doctest.UnexpectedException):
        error = error.exc_info[1]
    if isinstance(error, doctest.DocTestFailure):  # the example expects another exception
        return "distlab refuses hosts in a browser" if "a host in a browser" in error.got else None
    if failures := getattr(
        error, "failures", None
    ):  # the other examples of a page must pass, unless they lack a variable
        own = [failure for failure in failures[1:] if getattr(failure, "exc_info", [None])[0] is not NameError]
        return reason_to_skip(failures[0]) if all(map(reason_to_skip, own)) else None
    if isinstance(error, dl.DistlabError) and "browser cannot start processes" in str(error):
        return "distlab refuses processes in a browser"
    if isinstance(error, FileNotFoundError) and "no notebooks to copy" in str(error):
        return "the site has the notebooks outside the package"
    if isinstance(error, dl.NotSimulated) and "a host in a browser" in str(error):
        return "distlab refuses hosts in a browser"
    if isinstance(error, ImportError):
        module = (error.name or "").partition(".")[0]
        if module in ABSENT_PACKAGES or (module in ABSENT_MODULES and not is_raised_for_distlab(error)):
            return f"a browser has no {module}"
    if any(text in str(error) for text in NO_SYSTEM) and not is_raised_for_distlab(error):
        return "the test starts a thread or a process"
    return reason_to_skip(error.__cause__) if error.__cause__ else None


def skip(report, node, error):
    if report.failed and error is not None and (reason := reason_to_skip(error)):
        report.outcome, report.longrepr = "skipped", (str(node.path), 0, f"Skipped: {reason}")
    return report


def pytest_configure(config):
    # Looking for plugins in the zipped standard library leaves it open.
    config.addinivalue_line("filterwarnings", "ignore:.*/lib/python314.zip:pytest.PytestUnraisableExceptionWarning")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    return skip((yield), item, call.excinfo and call.excinfo.value)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    report = yield
    return skip(report, collector, report.call.excinfo and report.call.excinfo.value)
