"""``distlab check`` and ``distlab test`` accept the same models, and agree on the history of a test."""

import shlex
from pathlib import Path

import pytest

from distlab import _core
from distlab.cli.commands import main
from support.paths import CASE_FILES
from support.tiers import slow

STALE = ["[[:append 1 1]]", "[[:r 1 nil]]", "[[:r 1 [1]]]"]
LOST_UPDATE = ["[[:r 1 nil] [:append 1 1]]", "[[:r 1 nil] [:append 1 2]]", "[[:r 1 [1 2]]]"]
LONG_FORK = ["[[:append 1 1]]", "[[:append 2 1]]", "[[:r 1 [1]] [:r 2 nil]]", "[[:r 1 nil] [:r 2 [1]]]"]
VANISHED = [("add", 1), ("read", "#{1}"), ("add", 2), ("read", "#{2}"), ("add", 3)]
OVERDRAWN = [("read", "{0 1, 1 1}"), ("transfer", "{:from 0 :to 1 :amount 2}"), ("read", "{0 -1, 1 3}")]


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("operations", "flags", "status"),
    [
        (STALE, "-m strong-snapshot-isolation", 1),
        (STALE, "-m strong-read-committed,consistent-view,update-atomic", 0),
        (LOST_UPDATE, "-m cursor-stability", 1),
        (LONG_FORK, "-m parallel-snapshot-isolation", 0),
        (VANISHED, "-m set-full", 1),
        (VANISHED, "-m eventual", 1),
        (VANISHED[:3], "-m set-full", 0),
        (VANISHED[:1], "-m set-full", 2),
        (OVERDRAWN, "-m bank", 1),
        (OVERDRAWN, "-m bank-negative-balances", 0),
        (OVERDRAWN, """-m bank-negative-balances --initial '{"0": 1, "1": 1}'""", 0),
        (OVERDRAWN, "-m bank-negative-balances --initial 3", 1),
    ],
)
def test_check_gives_the_verdicts_of_elle_and_jepsen(operations, flags, status):
    lines = []
    for operation in operations:
        function, value = ("txn", operation) if isinstance(operation, str) else operation
        lines.append(f"{{:process 0 :type :invoke :f :{function} :value {'nil' if function == 'read' else value}}}")
        lines.append(f"{{:process 0 :type :ok :f :{function} :value {value}}}")
    Path("history.edn").write_text("\n".join(lines))
    assert main(["check", "history.edn", *shlex.split(flags)]) == status


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("workload", "program", "model", "status"),
    [
        ("g-set", "g_set", "eventual", 0),
        ("broadcast", "broadcast_once", "eventual", 1),
        slow("pn-counter", "counter", "eventual", 0),
        ("pn-counter", "counter_larger_wins", "eventual", 1),
        slow("txn-list-append", "txn_append", "strong-snapshot-isolation", 0),
        ("txn-list-append", "txn_append_stale", "strong-snapshot-isolation", 1),
        slow("txn-rw-register", "txn_register", "strong-read-committed", 0),
        slow("txn-rw-register", "txn_register", "cursor-stability", 1),
    ],
)
def test_check_agrees_with_the_test_that_recorded_the_history(workload, program, model, status):
    if problem := _core.Router.virtual_clock_problem():
        pytest.skip(problem)
    flags = "--node-count 3 --time-limit 2 --rate 100 --recovery 2 --clock virtual --seed 1"
    flags += "" if model == "eventual" else f" --consistency-models {model}"
    flags += " --nemesis partition --nemesis-interval 0.5" if workload in ("g-set", "broadcast") else ""
    flags += " --latency 500 --key-count 2" if workload == "txn-rw-register" else ""
    binary = CASE_FILES / "processes" / f"{program}.py"
    assert main(["test", "-w", workload, "--bin", str(binary), *flags.split()]) == status
    assert main(["check", "store/latest", "--model", model, "--no-report"]) == status
