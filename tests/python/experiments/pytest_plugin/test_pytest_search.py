"""The calls of ``endure`` in a test with seeds make the runs of a swarm, and give its report."""

import pytest

import distlab as dl
from distlab._support import _deferred
from support import leases
from support.inner_pytest import printed, replay_of, runner

pytest_plugins = ["pytester"]

HEAD = "import distlab as dl, pytest\nfrom support.leases import Worker, make\n"


@pytest.fixture
def run(pytester, monkeypatch):
    monkeypatch.setattr(_deferred.failure_plots, "can_draw", lambda: False)

    def run(body, *options, before="", runs=25):
        test = f"@pytest.mark.distlab(runs={runs})\ndef test_it(dl_seed, capsys):\n    {body}"
        pytester.makepyfile(test_it=f"{HEAD}{before}\n{test}\n")
        return runner(pytester, monkeypatch)("--dl-artifacts=kept", *options)

    return run


def test_a_long_run_outlasts_a_lease_and_its_seed_repeats_it(run, pytester, monkeypatch):
    result = run("dl.endure(make(dl_seed))", runs=100)
    result.assert_outcomes(failed=1)
    result.stdout.re_match_lines([r"one_holder: ", ".*lock times out: 'expiry'"])
    again = runner(pytester, monkeypatch)("--cache-clear", *replay_of(result))
    again.assert_outcomes(failed=1)
    again.stdout.fnmatch_lines(["*one_holder*"])


def test_the_failure_of_a_long_run_is_raised_by_endure(run):
    body = "try: dl.endure(make(dl_seed))\n    except dl.InvariantViolation as error: print('found', error.invariant)"
    result = run(body.replace("print(", "\n        with capsys.disabled(): print("), runs=10)
    result.assert_outcomes(passed=1)
    assert set(printed(result, "found")) == {"one_holder"}


def test_correct_code_passes_and_its_own_run_is_unchanged(run):
    body = "cluster = dl.endure(make(dl_seed, 29))\n    with capsys.disabled(): print('run', f'{dl_seed}:{cluster.fingerprint}')"
    result = run(body, "-qrP", "-Werror")
    result.assert_outcomes(passed=1, warnings=0)
    runs = [tuple(map(int, text.split(":"))) for text in printed(result, "run")]
    assert len(runs) == 25
    assert all(dl.endure(leases.make(seed, 29)).fingerprint == fingerprint for seed, fingerprint in runs)
    result.stdout.fnmatch_lines(
        ["*not tried*", "length of runs before the repair: * to * s, median*", "nodes that never*"]
    )
    result.stdout.no_fnmatch_line("*never ran*")


def test_a_timer_that_outlasts_all_runs_is_named_and_fails_no_test(run):
    result = run("dl.endure(make(dl_seed), until='3s')", "-Werror")
    result.assert_outcomes(passed=1, warnings=1)
    result.stdout.fnmatch_lines(["*the test passed, but the timer 'expiry' of Lock (30 s) never fired*until=90*"])


@pytest.mark.parametrize(
    ("option", "mark", "count"),
    [
        ("ignore::distlab.VacuousWarning", "default:other kind", 0),
        ("ignore:unproven pass", "default:other kind", 0),
        ("ignore:other kind", "ignore:unproven pass", 0),
        ("ignore:other kind", "ignore:::test_", 0),
        ("ignore:other kind", "ignore:::distlab", 1),
    ],
)
def test_the_warning_of_a_pass_obeys_the_filters_of_the_test(run, option, mark, count):
    before = f"import pytest\npytestmark = pytest.mark.filterwarnings({mark!r})"
    result = run("dl.endure(make(dl_seed), until='3s')", "-W", option, before=before, runs=3)
    result.assert_outcomes(passed=1, warnings=count)


def test_the_test_sees_no_output_of_a_copy(run):
    before = "class Loud(Worker):\n    def on_timer(self, cx, name):\n        print(cx.now), super().on_timer(cx, name)"
    body = "dl.endure(make(dl_seed, 29, Loud))\n    times = list(map(float, capsys.readouterr().out.split()))\n    assert times == sorted(times)"
    run(body, before=before).assert_outcomes(passed=1, warnings=0)


def test_code_with_side_effects_runs_once_and_the_pass_says_so(run):
    before = "times = []\nclass Noted(Worker):\n    def on_timer(self, cx, name):\n        times.append(cx.now), super().on_timer(cx, name)"
    result = run("times.clear(), dl.endure(make(dl_seed, 29, Noted))\n    assert times == sorted(times)", before=before)
    result.assert_outcomes(passed=1, warnings=2)  # the timer that needed a long run has its own
    result.stdout.fnmatch_lines(["*no long run was made, because your code changes 'times'*"])


def test_the_copies_have_what_the_test_has_changed_in_its_nodes(run):
    body = "cluster = make(dl_seed)\n    cluster.node('a').trusted = cluster.node('b').trusted = 29\n    dl.endure(cluster)"
    run(body).assert_outcomes(passed=1, warnings=0)


def test_a_callback_that_the_test_has_put_into_a_node_is_a_side_effect(run):
    before = (
        "class Noted(Worker):\n    def on_timer(self, cx, name):\n        self.note(cx.now), super().on_timer(cx, name)"
    )
    body = "cluster, times = make(dl_seed, 29, Noted), []\n    for name in 'ab': cluster.node(name).note = lambda now: times.append(now)"
    run(f"{body}\n    dl.endure(cluster)\n    assert times == sorted(times)", before=before).assert_outcomes(passed=1)


HOSTS = """
import asyncio, socket

async def beat():
    sender = socket.socket(type=socket.SOCK_DGRAM)
    while True:
        sender.sendto(b"x", ("b", 9))
        await asyncio.sleep(0.5)

def watch():
    receiver = socket.socket(type=socket.SOCK_DGRAM)
    receiver.bind(("", 9)), receiver.settimeout(12)
    while True:
        receiver.recv(9)
"""


@pytest.mark.thorough
def test_hosts_get_long_outages(run):
    hosts = "hosts = dl.Hosts({'a': beat, 'b': watch}, seed=dl_seed)"
    body = f"{hosts}\n    hosts.tolerance = dl.Tolerance(('partition',))\n    dl.endure(hosts)"
    result = run(body, "-Wignore::distlab.VacuousWarning", before=HOSTS)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*TimeoutError*"])
