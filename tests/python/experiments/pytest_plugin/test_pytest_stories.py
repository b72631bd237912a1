"""Tests that the report of a failed run opens with its story, and that only this run prints and stops in a debugger."""

import re
import xml.etree.ElementTree as ET

import pytest

import distlab as dl
from distlab.plot import _failure_sequence
from support.inner_pytest import printed, runner
from support.tiers import slow

pytest_plugins = ["pytester"]

STORE = """
import bdb, logging, sys
import distlab as dl, pytest

SEED = 130666358  # it fails

class Store(dl.Node):
    def on_start(self, cx):
        print("start", cx.now)
        self.data = {}

    def on_call(self, cx, op, call):
        if op < 5:
            print("call", op)
            logging.warning("logged %d", op)
        self.handle(cx, op, call)

    def handle(self, cx, op, call):
        if call[0] == "write":
            self.data[call[1]] = call[2]
        cx.reply(op, self.data.get(call[1]) if call[0] == "read" else None)

class Stops(Store):
    def on_call(self, cx, op, call):
        sys.breakpointhook()
        super().on_call(cx, op, call)

def make(seed, node=Store, hazard="crash"):
    cluster = dl.Cluster.of([node()], seed=seed)
    load = {"rate": 30, "keys": 2}
    cluster.tolerance = dl.Tolerance(hazards=(hazard,), most_down=1, load=load, consistent="linearizable")
    return cluster

def search(*arguments):
    return dl.swarm(lambda seed: make(seed, *arguments), runs=10, until="1s", max_failures=1)
"""

FORMS = {
    "seeded": "@pytest.mark.distlab(runs=20)\ndef test_it(dl_seed):\n    print('own', 1)\n    dl.endure(make(dl_seed, {}), until='1s')",
    "endure": "def test_it():\n    print('own', 1)\n    dl.endure(make(SEED, {}), until='1s')",
    "raise_if_bad": "def test_it():\n    print('own', 1)\n    search({}).raise_if_bad()",
    "ok": "def test_it():\n    print('own', 1)\n    swarm = search({})\n    assert swarm.ok",
    "seeded ok": "def test_it(dl_seed):\n    print('own', 1)\n    assert (\n        search({}).ok\n    )",
}


@pytest.fixture
def run(pytester, monkeypatch):
    """Return a function that runs a test of the store. Its debugger prints the function in which it would stop."""
    monkeypatch.setattr(_failure_sequence, "can_draw", lambda: False)  # a diagram takes most of the time

    def run(test, *options, debugger="print('stop', sys._getframe(1).f_code.co_name, file=stops)", **others):
        monkeypatch.setattr("sys.breakpointhook", None)  # for its restoration
        hook = f"stops = open('stops', 'w', buffering=1)\ndef stop():\n    {debugger}\nsys.breakpointhook = stop"
        pytester.makepyfile(test_it=f"{STORE}\n{hook}\n{test}\n")
        pytester.makeconftest(
            "import sys\ndef pytest_unconfigure():\n    'test_it' in sys.modules and sys.modules['test_it'].stops.close()"
        )
        return runner(pytester, monkeypatch)("--dl-artifacts=kept", *options, **others)

    return run


def stops(pytester):
    return re.findall(r"stop (\S+)", (pytester.path / "stops").read_text())


def story_of(result):
    """Return the lines from the heading of the failure up to the first step, and the whole report from there."""
    lines = result.outlines[next(at for at, line in enumerate(result.outlines) if "_ test_it _" in line) :]
    first = next(at for at, line in enumerate(lines) if re.match(r" +1\. +[\d.]+ s  ", line))
    return lines[:first], "\n".join(lines[first:])


@pytest.mark.thorough
@pytest.mark.parametrize("form", [*list(FORMS)[:-1], slow("seeded ok")])
def test_a_report_opens_with_the_story_and_has_only_the_output_of_the_shrunk_run(pytester, run, form):
    result = run(FORMS[form].format("Stops"))
    result.assert_outcomes(failed=1)
    opening, rest = story_of(result)
    assert len(opening) <= 8 and opening[1].startswith("not linearizable: ")
    assert re.search(r"data: \{.+\} -> \{\}", rest) and "dl.Plan(" not in rest and "{'crash'" not in rest
    assert not re.search(r"distlab[/\\][\w/\\]+\.py:\d", rest)
    (folder,) = (pytester.path / "kept").iterdir()
    assert "\n".join(opening[1:]) in (folder / "failure.txt").read_text()
    assert len(dl.Plan.load(folder / "plan.json").episodes) == 1

    history = (folder / "history.jsonl").read_text().splitlines()
    calls = printed(result, "call")
    assert calls == re.findall(r"logged (\d+)", rest) == [str(op) for op in range(len(calls))]
    assert 2 <= len(calls) <= 4 and len(history) >= len(calls)
    assert len(printed(result, "start")) == 2 and printed(result, "own") == ["1"]
    assert stops(pytester) == ["on_call"] * len(calls)
    if "ok" not in form:
        assert f"ConsistencyViolation: {opening[1].partition(' (seed')[0]}" in rest


@pytest.mark.thorough
def test_an_exception_of_a_handler_has_its_frame_in_the_shrunk_run(run):
    node = "class Raises(Store):\n    def handle(self, cx, op, call):\n        assert cx.now < 0.5, f'op {op}'\n        cx.reply(op)\n"
    result = run(node + FORMS["endure"].format("Raises"))
    opening, rest = story_of(result)
    assert "op 0" in opening[1] and "E       AssertionError: op 0" in rest and "dl.endure(make(SEED" in rest


@pytest.mark.parametrize("option", ["--tb=native", *map(slow, ["--tb=short", "--capture=no", "--full-trace"])])
@pytest.mark.thorough
def test_the_story_is_also_in_junit_xml(pytester, run, option):
    run(FORMS["raise_if_bad"].format(""), option, "--junitxml=report.xml")
    (failure,) = ET.parse(pytester.path / "report.xml").iter("failure")
    assert failure.text.startswith("not linearizable") and "not linearizable" in failure.get("message")


@pytest.mark.slow
def test_the_story_crosses_the_workers_of_xdist(run):
    opening, _ = story_of(run(FORMS["ok"].format(""), "-n1", "--timeout=60", plugins=["xdist", "timeout"]))
    assert len(opening) <= 8


def test_expected_and_unrelated_failures_are_left_alone(pytester, run):
    test = """
def test_raises(capsys):
    with pytest.raises(dl.ConsistencyViolation):
        dl.endure(make(SEED), until="1s")
    assert capsys.readouterr().out.count("call") == 5

@pytest.mark.xfail
def test_known():
    dl.endure(make(SEED), until="1s")

def test_it():
    assert not search().ok
    assert 1 == 2
"""
    result = run(test)
    result.assert_outcomes(passed=1, xfailed=1, failed=1)
    assert "linearizable" not in str(result.stdout) and not (pytester.path / "kept").exists()


def test_a_run_that_depends_on_the_state_of_its_test_gets_no_false_story(run):
    test = "def test_it():\n    steps = []\n    dl.endure(make(SEED), until='1s', invariants={'few': lambda view: steps.append(1) or len(steps) < 9})"
    result = run(test)
    result.stdout.fnmatch_lines(["E * few: *", "no story: *does not repeat without the test*"])


def test_a_test_that_is_shrunk_as_a_whole_shows_and_stops_in_its_shrunk_run(pytester, run):
    test = """
def test_it(dl_seed):
    cluster = make(dl_seed, Stops)
    dl.Plan([(at / 10, {fault: {"node": "n0"}}) for at, fault in enumerate(["crash", "recover"] * 3, 1)]).apply(cluster)
    cluster.run(until="1s").call("n0", ("read", "x"))
    crashes = len(cluster.run_for("1s")._world.fault_log()) // 2
    assert not crashes, f"{crashes} crashes"
"""
    result = run(test)
    result.stdout.fnmatch_lines(["E *: 1 crashes", "minimal failing fault plan*", "* s  n0 crashes"])
    assert len(printed(result, "start")) == 2 and stops(pytester) == ["on_call"]


@pytest.mark.parametrize("form", ["seeded", "endure", "ok"])
def test_a_test_that_passes_stops_in_one_run_or_says_why_not(pytester, run, form):
    test = FORMS[form].format("Stops, 'pause'").replace("runs=20", "runs=3")
    result = run(test.replace("print('own', 1)", "sys.breakpointhook()"))
    result.assert_outcomes(passed=1)
    assert stops(pytester)[0] == "test_it"
    if form == "ok":
        result.stdout.fnmatch_lines(["*a breakpoint was skipped*"])
    assert stops(pytester).count("on_call") in ([0] if form == "ok" else range(30, 90))


@pytest.mark.thorough
@pytest.mark.parametrize("form", ["seeded", "ok"])
def test_quitting_in_the_shown_run_ends_the_session(pytester, run, form):
    test = FORMS[form].format("Stops") + "\ndef test_later(): pass"
    result = run(test, debugger="print('stop once', file=stops); pytest.exit('Quitting debugger')")
    assert result.ret == pytest.ExitCode.INTERRUPTED and stops(pytester) == ["once"]
    assert "passed" not in result.parseoutcomes()


HUNG_HOSTS = """
import asyncio, distlab as dl

async def serve():
    print(*range(20), sep="\\n")
    await (await asyncio.start_server(lambda reader, writer: writer.close(), port=80)).serve_forever()

class Client:
    lock = None

    async def write(self, key, value):
        self.lock = self.lock or asyncio.Lock()
        await self.lock.acquire()
        (await asyncio.open_connection("server", 80))[1].close()
        self.lock.release()

def test_it():
    hosts = dl.Hosts({"server": serve}, client=Client, timeout="1s")
    hosts.tolerance = dl.Tolerance(("crash",), most_down=1, load={"clients": 1, "reads": 0, "think": "1s"}, heals="2s")
    dl.endure(hosts, dl.Plan().at("0.5s").crash("server", duration="1s").plan)
"""


@pytest.mark.thorough
def test_the_steps_of_hosts_come_before_their_stacks_and_output(pytester, monkeypatch):
    pytester.makepyfile(test_it=HUNG_HOSTS)
    opening, rest = story_of(runner(pytester, monkeypatch)(apart=True))
    assert len(opening) <= 8 and "await self.lock.acquire()" in rest
