"""The calls of ``endure`` in a test with seeds make the runs of a swarm, and give its report."""

import pytest

import distlab as dl
from distlab.plot import _failure_sequence
from support import leases
from support.inner_pytest import printed, replay_of, runner

pytest_plugins = ["pytester"]

HEAD = "import distlab as dl, pytest\nfrom support.leases import Worker, make\n"


@pytest.fixture
def run(pytester, monkeypatch):
    monkeypatch.setattr(_failure_sequence, "can_draw", lambda: False)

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
    result = run("dl.endure(make(dl_seed), until='3s')", "-rP")
    result.assert_outcomes(passed=1, warnings=0)
    result.stdout.fnmatch_lines(["*runs that outlast the timer 'expiry' of Lock (30 s)*until=90*"])


def test_the_test_sees_no_output_of_a_copy(run):
    before = "class Loud(Worker):\n    def on_timer(self, cx, name):\n        print(cx.now), super().on_timer(cx, name)"
    body = "dl.endure(make(dl_seed, 29, Loud))\n    times = list(map(float, capsys.readouterr().out.split()))\n    assert times == sorted(times)"
    run(body, before=before).assert_outcomes(passed=1, warnings=0)


NOTED = "times = []\nclass Noted(Worker):\n    def on_timer(self, cx, name):\n        times.append(cx.now), super().on_timer(cx, name)"


def test_correct_code_with_side_effects_passes_although_its_test_asserts_the_length_of_the_run(run):
    body = "cluster = dl.endure(make(dl_seed, 29, Noted))\n    seen = times[:]\n    times.clear()\n    assert seen == sorted(seen) and cluster.now < 20"
    result = run(body, "-rP", before=NOTED)
    result.assert_outcomes(passed=1, warnings=0)
    result.stdout.fnmatch_lines(["length of runs before the repair: * to ??? s, median*"])


def test_code_with_side_effects_gets_long_runs_and_its_seed_repeats_them(run, pytester, monkeypatch):
    result = run(
        "dl.endure(dl.Raft(3, seed=dl_seed), until=1), dl.endure(make(dl_seed, 40, Noted))", before=NOTED, runs=100
    )
    result.assert_outcomes(failed=1)
    result.stdout.re_match_lines([r"one_holder: ", ".*lock times out: 'expiry'"])
    runner(pytester, monkeypatch)("--cache-clear", *replay_of(result)).assert_outcomes(failed=1)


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
    result = run(body, before=HOSTS)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*TimeoutError*"])
