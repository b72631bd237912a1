"""The packages of the site give the answers of the native build, or refuse by name. They run under Node.js here."""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import distlab as dl
from support import catalogue, portable_answers
from support.browser_site import require_site
from support.paths import PYTHON_TESTS, ROOT

pytestmark = [pytest.mark.slow, catalogue.IGNORE_WARNINGS]

PYODIDE = ROOT / ".ci/pyodide"


def pyodide(*arguments):
    """Run Python in Pyodide, and return its output."""
    require_site()
    done = subprocess.run([PYODIDE, *arguments], capture_output=True, text=True, timeout=3600, check=False)
    assert done.returncode == 0, done.stdout[-5000:] + done.stderr[-5000:]
    return done.stdout


def differences(own, other):
    assert own.keys() == other.keys() and own
    return {name: (own[name], other[name]) for name in own if own[name] != other[name]}


def test_runs_saves_and_large_numbers_agree_with_the_native_build():
    native, found = portable_answers.answers(), json.loads(pyodide("-m", "support.portable_answers"))
    assert differences(native["endings"], found["endings"]) == {}
    assert differences(native["endings"], portable_answers.continued(found["saves"])) == {}
    with tempfile.TemporaryDirectory(dir=ROOT / "out") as folder:
        (path := Path(folder, "saves.json")).write_text(json.dumps(native["saves"]))
        code = "import json, sys; from support.portable_answers import continued\n"
        code += "print(json.dumps(continued(json.load(open(sys.argv[1])))))"
        continued = json.loads(pyodide("-c", code, str(path.relative_to(ROOT))))
    assert differences(native["endings"], continued) == {}
    assert not any(value.startswith(("crash", "refused")) for value in native["large numbers"].values())
    others = differences(native["large numbers"], found["large numbers"])
    assert {case: pair for case, pair in others.items() if not pair[1].startswith("refused")} == {}
    assert len(others) < len(native["large numbers"]) / 10


def test_every_parameter_treats_a_large_number_as_the_native_build_does_or_refuses_it():
    from support.large_arguments import CASES, TOO_LONG, outcomes

    require_site()
    native = outcomes([sys.executable], CASES, seconds=10)
    found = outcomes([PYODIDE], CASES, seconds=30)
    assert {case: text for case, text in native.items() if text.startswith("crash")} == {}
    assert {case: pair for case, pair in differences(native, found).items() if not pair[1].startswith("refused")} == {}
    assert sum(text != TOO_LONG and not text.startswith("refused") for text in found.values()) > len(CASES) / 3


FOLDERS = {path.relative_to(PYTHON_TESTS).parts[0] for path in PYTHON_TESTS.glob("*/**/test_*.py")}
# Of the extras, a browser has only the readers of logs.
AREAS = [f"tests/python/{name}" for name in sorted(FOLDERS - {"extras"} | {"extras/logs"})]

SELECTIONS = {area: [area] for area in AREAS} | {
    "manual": ["README.md", "docs"],
    # The installed package is outside the checkout, where pytest would not find the root's conftest.py.
    "docstrings": ["--pyargs", "distlab", "--noconftest", "-o", "pythonpath=.", "-p", "conftest"],
}


@pytest.mark.parametrize("name", SELECTIONS)
def test_the_examples_and_the_tests_of_make_test_pass(name, monkeypatch):
    monkeypatch.setenv("DISTLAB_TESTS", "" if name == "manual" else "quick")
    options = [
        "-q",
        "--doctest-continue-on-failure",
        "-o",
        "addopts=--doctest-modules --doctest-glob=*.md --import-mode=importlib",
    ]
    output = pyodide("-m", "pytest", *options, "-p", "no:cacheprovider", "-p", "support.in_browser", *SELECTIONS[name])
    assert re.search(r"\d+ passed", output)


PLANTED = """
import threading, distlab as dl
from distlab._usercode import watchdog

def test_starts_a_thread():
    threading.Thread().start()

def test_distlab_starts_a_thread(monkeypatch):
    monkeypatch.setattr(watchdog, "HAS_THREADS", True)
    watchdog.start()
"""


def test_a_test_is_not_skipped_when_distlab_needs_what_a_browser_lacks():
    code = f"import pytest; open('/tmp/test_planted.py', 'w').write({PLANTED!r})\n"
    code += "pytest.main(['-q', '-p', 'support.in_browser', '/tmp/test_planted.py'])"
    assert "1 failed, 1 skipped" in pyodide("-c", code)


def test_the_garbage_collector_can_free_the_variables_of_a_layout():
    code = "import gc, kiwisolver; v = kiwisolver.Variable(); v.setContext((v,)); del v; print(gc.collect() > 0)"
    assert pyodide("-c", code) == "True\n"


def test_the_garbage_collector_can_free_a_scenario_with_scheduled_calls():
    code = "import gc, distlab as dl; dl.scorecard(dl.Synod, runs=1, progress=False); print(gc.collect() > 0)"
    assert pyodide("-c", code) == "True\n"


def test_the_plain_wheel_needs_only_numpy():
    code = "import distlab as dl; print(dl.Raft(3).run_for('1s').fingerprint)"
    assert pyodide("--wheel", "-c", code) == f"{dl.Raft(3).run_for('1s').fingerprint}\n"


REFUSALS = """
import os, distlab as dl
from distlab.cli.commands import main
os.chdir("/tmp")
uses = [
    lambda: dl.Hosts({"a": print}), lambda: dl.Processes("missing"), lambda: dl.Raft(1).live("data"),
    lambda: dl.run_command(["missing"]), lambda: main(["grade", "rpc", "missing"]),
]
for use in uses:
    try:
        use()
    except dl.DistlabError as error:
        print(error)
    except SystemExit:
        pass
"""


def test_features_that_need_an_operating_system_are_refused_by_name():
    lines = pyodide("-c", f"import sys; sys.stderr = sys.stdout\n{REFUSALS}").splitlines()
    assert sum("Linux" in line for line in lines) == 5, lines
    assert sum("browser" in line for line in lines) == 4, lines


FULL_TAB = """
import distlab as dl
class Pages(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, f"{op:010}" * 50_000)
cluster = dl.Cluster.of([Pages()], hardware="ideal")  # these replies would overload a real link
load = cluster.workload(rate=1000)
try:
    cluster.run_for("1h")
except dl.OutOfMemory as error:
    print(error, load.summary().availability > 0.99)
"""


def test_a_run_that_outgrows_the_tab_is_stopped():
    text = pyodide("-c", FULL_TAB)
    assert "the browser's memory" in text and text.endswith("True\n")


LARGE_SEARCH = """
import distlab as dl
class Wide(dl.Spec):
    def init(self):
        return 0, ""
    def actions(self, state):
        for bit in (1, 2):
            yield f"{bit}", (2 * state[0] + bit, f"{state[0]:020}" * 2_000)
try:
    dl.explore(Wide())
except dl.OutOfMemory:
    print("memory", dl.Raft(3).run_for("1s").has_leader())
class Stuck(dl.Node):
    handler_time_limit = "0.2s"
    def on_start(self, cx):
        while True: pass
try:
    dl.Cluster.of([Stuck()]).run()
except dl.LivelockError as error:
    print(error)
"""


def test_a_search_stops_before_the_tab_is_full_and_a_time_limit_ends_a_handler():
    text = pyodide("-c", LARGE_SEARCH)
    assert text.startswith("memory True\n") and "Stuck.on_start did not return within 0.2 s" in text
