"""A swarm of hosts that passes says what it could not have found, and is vacuous only if it checks nothing."""

import importlib
import sys
import threading
import time
from functools import partial

import pytest

import distlab as dl
from support.host_commands import sh
from support.processes import needs_virtual_clock


@pytest.fixture
def counting(tmp_path, monkeypatch):
    """Return a program whose threads share an unlocked counter of the installed package ``tally``."""
    (folder := tmp_path / "site-packages").mkdir()
    (folder / "tally.py").write_text("def add(counts):\n    counts[0] = counts.get(0, 0) + 1\n")
    monkeypatch.syspath_prepend(folder)
    tally = importlib.import_module("tally")

    def program(count=3):
        counts = {}
        time.sleep(0.1)
        threads = [threading.Thread(target=lambda: [tally.add(counts) for _ in range(10)]) for _ in range(count)]
        [thread.start() for thread in threads]
        [thread.join() for thread in threads]
        assert counts[0] == 10 * count

    yield program
    del sys.modules["tally"]


def swarm(program, runs=10, **options):
    return dl.swarm(lambda seed: dl.Hosts({"a": program}, seed=seed, **options), runs, until="1s", within=[])


def test_a_race_in_an_installed_package_is_named_and_found_with_switch_in(counting):
    passed = swarm(counting)
    assert passed.ok and passed.untried.packages == ["tally"] and "switch_in= of Hosts): tally" in str(passed)
    found = swarm(counting, switch_in=["tally"])
    assert found.failures and found.untried.packages is None and "did not fail again" not in str(found.failures[0])
    assert swarm(counting) == passed


def test_a_package_that_a_single_thread_runs_is_not_named(counting):
    def alone():
        time.sleep(0.1)
        sys.modules["tally"].add(counts := {})
        assert counts

    assert "switch_in" not in str(swarm(alone))


@pytest.mark.parametrize("packages", ["tally", ["no_such_package"], ["json"], ["a.b"], [1]])
def test_switch_in_needs_names_of_installed_packages(packages):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match="switch_in"):
        dl.Hosts({"a": None}, switch_in=packages)


def checked(seconds):
    assert time.monotonic() > seconds


def calls_check(seconds):
    time.sleep(seconds)
    checked(seconds)


@pytest.mark.parametrize(
    ("program", "is_vacuous"),
    [
        (partial(calls_check, 0.1), False),
        (lambda: time.sleep(0.1), True),
        ("checks.py", False),
        ("sleeps.py", True),
        ("python -c 'import time; time.sleep(0.1); assert time'", False),
    ],
)
def test_a_program_with_an_assertion_is_a_check(program, is_vacuous):
    files = {"sleeps.py": "import time; time.sleep(0.1)", "checks.py": "import time; time.sleep(0.1); assert time"}
    assert bool(swarm(program, 1, files=files).vacuous) == is_vacuous


@needs_virtual_clock
def test_a_pass_of_commands_says_that_it_misses_syncs_that_are_not_awaited():
    def make(program, seed):
        hosts = dl.Hosts({"a": program}, files={}, seed=seed)
        hosts.tolerance = dl.Tolerance((dl.Hazard("crash", every="0.3s", lasts="0.1s"),), most_down=1)
        return hosts

    assert "awaits each sync" in str(dl.swarm(partial(make, sh("echo a > log; sleep 99")), 2, until="1s"))
    assert "awaits" not in str(dl.swarm(partial(make, 'python -c \'open("log", "w").close()\''), 2, until="1s"))


def test_a_mix_may_name_the_clients_method_write():
    class Client:
        async def write(self, key, value):
            pass

    with dl.Hosts({"a": None}, client=Client) as hosts:
        load = hosts.workload(mix={"write": 1}, limit=3)
        assert hosts.run_for("1s") and load.counts()["ok"] == 3
    assert dl.Workload(["a"], mix={"write": 1, "update": 2, "read": 1})._mix() == {"update": 3, "read": 1}
