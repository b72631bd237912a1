"""Measures stored scenarios again with the real HAProxy and nginx, so that the known answers cannot go stale."""

import os
import statistics
import subprocess
import sys

import pytest

from support import real_proxies
from support.paths import CASE_FILES
from support.servers import require

pytestmark = pytest.mark.slow

SAMPLE = {
    "h09": "HAProxy's TCP check passes on a frozen process",
    "t00": "HAProxy retries a lost machine until its checks fail",
    "t01": "HAProxy redispatches from a lost machine with a high weight",
    "n00": "nginx hashes a client's retry to the same failing server",
    "t07": "nginx's weighted least_conn limits the requests that wait for a lost machine",
    "t08": "nginx does not retry a POST that it has sent",
}


def mean(scenario, figure):
    return statistics.fmean(run[figure] or 0 for run in scenario["runs"])


def disagreements(stored, fresh):
    """Describe each figure that differs by more than a model's figure may."""
    tolerances = {"failed": 5, "goodput": 0.1 * mean(stored, "goodput"), "p50": 0.25 * mean(stored, "p50")}
    return [
        f"{stored['id']} ({SAMPLE[stored['id']]}): {figure} is {mean(fresh, figure):.1f}, "
        f"not {mean(stored, figure):.1f}; timers were {mean(fresh, 'late'):.0f} ms late"
        for figure, tolerance in tolerances.items()
        if abs(mean(fresh, figure) - mean(stored, figure)) > tolerance
    ]


def test_the_real_proxies_still_give_the_stored_answers(tmp_path):
    require(*real_proxies.PROGRAMS.values())
    folder = CASE_FILES / "proxies"
    stored = real_proxies.read(folder / "measured.json") | real_proxies.read(folder / "tuning.json")
    source, target = tmp_path / "stored.json", tmp_path / "fresh.json"
    real_proxies.write(source, {}, [stored[name] | {"runs": []} for name in SAMPLE])

    # The harness forks, which is unsafe in pytest's threaded workers. Few jobs keep it punctual on a busy host.
    subprocess.run([sys.executable, real_proxies.__file__, source, target], env=os.environ | {"JOBS": "3"}, check=True)

    fresh = real_proxies.read(target)
    problems = [problem for name in SAMPLE for problem in disagreements(stored[name], fresh[name])]
    assert not problems, "\n".join(problems)
