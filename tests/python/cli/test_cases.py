"""Runs ``distlab test`` on the programs in ``tests/cases/processes``, and compares with their expected verdicts."""

import json
import runpy

import pytest

from distlab import _core
from support.paths import CASE_FILES
from support.tiers import slow

FOLDER = CASE_FILES / "processes"
CASES = {case["name"]: case for case in json.loads((FOLDER / "expected.json").read_text())}
QUICK = ("arguments, workload", "echo, prints")


@pytest.mark.parametrize("name", [it if it in QUICK else slow(it) for it in CASES])
def test_the_program_gets_its_expected_verdict(name):
    case = {**CASES[name], "seconds": 600}
    if any(isinstance(it, list) for it in case.get("results", {}).values()):
        # With the real clock, counts and latencies depend on the load of the machine.
        case["command"] = [*case["command"], "--clock", "virtual"]
    if "virtual" in case["command"] and (problem := _core.Router.virtual_clock_problem()):
        pytest.skip(problem)
    case["command"] = [*case["command"], "--seed", "1"]
    runpy.run_path(FOLDER / "check.py")["judge"](case, FOLDER)
