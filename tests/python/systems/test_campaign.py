"""Every built-in system, with drawn options, under the strategies ``late`` and ``triggered``.

Each pair gets 3 runs, or 50 with ``DISTLAB_TESTS=all``. The full campaign takes about 45 minutes of CPU time::

    DISTLAB_CAMPAIGN_RUNS=2000 .venv/bin/pytest tests/python/systems/test_campaign.py -rP

``DISTLAB_CAMPAIGN_SEED`` sets the first seed, and ``-k Gfs`` selects a system.
"""

import inspect
import lzma
import os
import random
from pathlib import Path

import pytest

import distlab as dl
from distlab.experiments.swarms.evidence import Evidence
from support.drawn_proxies import with_preset
from support.drawn_systems import SYSTEMS, System
from support.tiers import scaled

RUNS = int(os.environ.get("DISTLAB_CAMPAIGN_RUNS", scaled(3, 50)))
FIRST_SEED = int(os.environ.get("DISTLAB_CAMPAIGN_SEED", "0"))

REFUSED = [("Generals", "late"), ("Generals", "triggered"), ("ThreePhaseCommit", "late"), ("presets", "late")]
"""Two systems assume bounded delays, the only faults of the generals are their traitors, and presets use TCP."""

DRAWN = SYSTEMS | {"presets": System(lambda seed: with_preset(random.Random(seed), seed=seed), "2s")}

PAIRS = [(name, strategy) for name in DRAWN for strategy in ("late", "triggered") if (name, strategy) not in REFUSED]


def run_of(name, strategy, seed):
    """Return a swarm of one run, or None if the drawn options exclude the strategy, as a single node may."""
    make, until, check = DRAWN[name]
    try:
        return dl.swarm(make, 1, seed=seed, until=until, check=check, strategies=[strategy])
    except dl.ParameterError as error:
        if error.parameter != "strategies":
            raise
        return None


@pytest.mark.filterwarnings("ignore:early retries:RuntimeWarning")
@pytest.mark.parametrize(("name", "strategy"), PAIRS)
def test_a_system_survives_a_strategy(name, strategy):
    runs, unknown, evidence = 0, 0, Evidence()
    for seed in range(FIRST_SEED, FIRST_SEED + 20 * RUNS):
        if (found := run_of(name, strategy, seed)) is not None:
            assert not found.failures, f"seed {seed}: {found.failures[0]}"
            runs, unknown, evidence = runs + 1, unknown + len(found.unknown), evidence + found.evidence
        if runs == RUNS:
            break
    print(f"{name}, {strategy}: {runs} runs, {unknown} unknown, {evidence}")
    assert unknown <= runs // 200  # the consistency checker gives up on a few histories
    assert runs == RUNS and evidence.faults and evidence.events
    assert evidence.successes >= runs or getattr(dl, name).tolerance.load is None


@pytest.mark.parametrize(("name", "strategy"), REFUSED)
def test_a_fault_model_excludes_the_strategies_that_are_left_out(name, strategy):
    assert all(run_of(name, strategy, seed) is None for seed in range(10))


def test_the_campaign_has_every_built_in_system():
    classes = [value for name in dl.__all__ if inspect.isclass(value := getattr(dl, name))]
    assert {cls.__name__ for cls in classes if issubclass(cls, dl.Cluster) and cls._protocol} == {*SYSTEMS, "System"}


@pytest.mark.parametrize(
    ("name", "seed"),
    [
        pytest.param("Dynamo", 250_641, id="all final reads of a key fail in one round"),
        pytest.param("MapReduce", 150_112, id="the last reply waits for the disk"),
        pytest.param("MapReduce", 350_754, id="the run ends during an election"),
        pytest.param("Transactions", 250_089, id="a backoff of more than five minutes"),
        pytest.param("Dsm", 301_874, id="a program outlasts the workload"),
        pytest.param("Spanner", 202, id="elections fail for a minute on a lossy network"),
        pytest.param("Tcp", 401_112, id="each segment of a large window waits for its own timeout"),
        pytest.param("Pbft", 102, id="long timeouts with a quorum of all", marks=pytest.mark.thorough),
    ],
)
def test_the_checks_wait_for_a_slow_recovery(name, seed, tmp_path):
    # The plans are stored, since every change to the search gives a seed another run.
    stored = Path(__file__).parents[2] / "cases" / "slow_recoveries" / f"{name}-{seed}.json.xz"
    (tmp_path / "plan.json").write_bytes(lzma.decompress(stored.read_bytes()))
    make, until, check = SYSTEMS[name]
    cluster = dl.endure(make(seed), dl.Plan.load(tmp_path / "plan.json"), until=until)
    assert check is None or check(cluster) is not False


def test_an_old_duplicate_of_a_syn_does_not_make_a_listener_refuse_a_connection():
    found = run_of("Tcp", "late", 402_541)
    assert found.ok and found.coverage["backlog full"]


def test_a_host_that_gives_up_its_handshake_within_seconds_tolerates_no_losses():
    assert dl.Tcp(srtt="20ms", min_rto="10ms").tolerance.hazards == ("duplicates",)
    assert "lossy" in dl.Tcp(srtt="20ms").tolerance.hazards
