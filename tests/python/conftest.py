"""Selects the tests of a tier (see ``support.tiers``), and configures the test processes."""

import gc
import os
import signal
import sys
from contextlib import suppress

import hypothesis
import pytest

from support import servers
from support.platforms import WINDOWS
from support.tiers import FULL, QUICK, REST, TIER, sample

LEFT_OUT = pytest.StashKey[int]()

THOROUGH_PAGES = {
    *("experiments.md", "fault-models.md", "joining.md", "load-balancing.md", "model-checking.md", "synod.md"),
    *("testing-an-asyncio-service.md", "testing-your-protocol.md", "visualization.md"),
}
"""The pages whose examples take several seconds. A page cannot carry the mark ``thorough``."""

# A shell that starts the tests in the background makes them ignore SIGINT, which some tests need.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# Each process that imports numpy would start a BLAS thread for each core, and these spin while they wait.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")

# jsonschema, which nbformat imports, would load this optional package of JupyterLab. That takes seconds in each worker.
sys.modules.setdefault("rfc3987_syntax", None)

servers.add_to_path()

# No test depends on wall time. In a new environment, the first draw of text alone can take a second.
hypothesis.settings.register_profile("untimed", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow])
hypothesis.settings.load_profile("untimed")
if not FULL:  # Hypothesis would parse all modules of an editable install in each worker, to draw their constants
    with suppress(ImportError):
        from hypothesis.internal.conjecture import providers

        providers.is_local_module_file = lambda _: False


def pytest_configure():
    if TIER and not (FULL or QUICK or REST):
        raise pytest.UsageError(f"DISTLAB_TESTS={TIER!r}: expected 'quick', 'rest', 'all', or no value")


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Hide the imported modules and collected tests from the garbage collector, which would scan them repeatedly."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    """Let one worker compile a new module and its imports, while the others wait for the cached bytecode."""
    if WINDOWS or not isinstance(collector, pytest.Module) or not hasattr(collector.config, "workerinput"):
        return (yield)
    import fcntl

    with collector.path.open("rb") as source:
        is_cached = any(collector.path.parent.glob(f"__pycache__/{collector.path.stem}.*"))
        with suppress(OSError):  # some file systems have no locks
            fcntl.flock(source, fcntl.LOCK_SH if is_cached else fcntl.LOCK_EX)
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_collect_file(file_path):
    """Do not search the members of a test module for doctests if its text has none."""
    collectors = yield
    if file_path.match("test_*.py") and b">>>" not in file_path.read_bytes():
        return [collector for collector in collectors if type(collector) is pytest.Module]
    return collectors


@pytest.fixture(scope="module", autouse=True)
def _quick_collections():
    """Hide what earlier modules have imported and cached too, since closing a cluster of hosts collects garbage."""
    gc.collect()
    gc.collect()  # frees the remains of the clusters that the first collection has closed
    gc.freeze()


def is_named(item):
    """Return whether the command line names this test's node id, with or without its parameters."""
    for path, _, name in (it.partition("::") for it in item.config.args):
        own = item.nodeid.partition("::")[2]
        if name in (own, own.partition("[")[0]) and (item.config.invocation_params.dir / path).resolve() == item.path:
            return True
    return False


def repetitions(items):
    """Return the tests that the quick tier leaves out: thorough ones, and most cases of each parametrized test."""
    cases = {}
    for it in items:
        if not it.get_closest_marker("thorough") and it.path.name not in THOROUGH_PAGES:
            cases.setdefault(it.nodeid.partition("[")[0], []).append(it)
    kept = {it for each in cases.values() for it in sample(each)}
    return [it for it in items if it not in kept]


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    """Deselect the tests of higher tiers, unless ``-m`` or a node id selects slow ones."""
    if FULL or "slow" in config.option.markexpr:
        return
    left_out = {it: None for it in items if it.get_closest_marker("slow") and not is_named(it)}
    if QUICK or REST:
        default = [it for it in items if it not in left_out]
        rest = set(repetitions(default))
        left_out |= {it: None for it in default if (it in rest) != REST}
    items[:] = [it for it in items if it not in left_out]
    config.hook.pytest_deselected(items=list(left_out))
    config.stash[LEFT_OUT] = len(left_out)
    if hasattr(config, "workeroutput"):  # xdist does not report what its workers deselect
        config.workeroutput["left_out"] = len(left_out)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    node.config.stash[LEFT_OUT] = getattr(node, "workeroutput", {}).get("left_out", 0)


def pytest_terminal_summary(terminalreporter, config):
    if not REST and (count := config.stash.get(LEFT_OUT, 0)):
        advice = "`make verify` runs most of them" if QUICK else "DISTLAB_TESTS=all runs them, and more seeds"
        terminalreporter.write_line(f"slow or repeated tests left out: {count}; {advice}")
