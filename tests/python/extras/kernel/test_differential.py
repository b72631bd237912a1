"""The real kernel is the oracle: each case observes the same for real, under ``distlab run`` and on a host.

A C file in ``cases/`` is a topic, and each ``CASE(name)`` in it is a test. ``cases/case.h`` has the rules and tools.
"""

import functools
import re
import subprocess
from pathlib import Path

import pytest

import distlab as dl
from support.tiers import scaled

TOPICS = sorted((Path(__file__).parent / "cases").glob("*.c"))
CASES = [
    pytest.param(topic, name, id=f"{topic.stem}-{name}", marks=[pytest.mark.slow] * name.startswith("slow_"))
    for topic in TOPICS
    for name in re.findall(r"^CASE\((\w+)\)", topic.read_text(), re.MULTILINE)
]
SEEDS = scaled(1, 5)

VIRTUAL_TICK_MS = 1000
REAL_TICKS_MS = [20, 100, 500]
"""Load can disturb a real run, so one that disagrees is repeated more slowly."""


@pytest.fixture(scope="session")
def compiled(tmp_path_factory):
    @functools.cache
    def compile_topic(topic):
        program = tmp_path_factory.mktemp("kernel") / topic.stem
        subprocess.run(["cc", "-w", "-pthread", topic, "-o", program, "-lrt"], check=True)
        return str(program)

    return compile_topic


def under_run(command, seed, folder):
    notes = folder / f"notes-{seed}"
    result = dl.run_command([*command, notes.name], seeds=1, seed=seed, cwd=folder, jobs=1, time_limit=1000)
    return notes.read_text() if result.ok else str(result)


def on_host(command, seed):
    with dl.Hosts({"a": None}, seed=seed) as hosts:
        done = hosts.execute("a", command, timeout=1000)
    return done.stdout + done.stderr


@pytest.mark.parametrize(("topic", "name"), CASES)
def test_a_program_observes_what_it_does_on_linux(topic, name, compiled, tmp_path):
    command, observed = [compiled(topic), name], {}
    for seed in range(SEEDS):
        observed[f"distlab run, seed {seed}"] = under_run([*command, str(VIRTUAL_TICK_MS)], seed, tmp_path)
        observed[f"a host, seed {seed}"] = on_host([*command, str(VIRTUAL_TICK_MS)], seed)
    for tick_ms in REAL_TICKS_MS:
        real = subprocess.check_output([*command, str(tick_ms)], cwd=tmp_path, stdin=subprocess.DEVNULL, text=True)
        if real in observed.values():
            break
    assert real.endswith("\nstatus 0\n"), "the case must observe something, and end"
    for place, text in observed.items():
        assert text.splitlines() == real.splitlines(), place
