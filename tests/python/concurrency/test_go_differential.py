"""Differential tests: generated programs must print the same on ``dl.Goroutines`` as with real Go.

``DISTLAB_GO_SEEDS=7`` or ``DISTLAB_GO_SEEDS=1000-1999`` selects other seeds than the default ones.
"""

import difflib
import os
import tempfile
from collections.abc import Callable
from pathlib import Path

import pytest
from concurrency.go_generator import Case, generate, outputs_of_cases, program

import distlab as dl
from support import real_go

CASES_PER_BUILD = 100
REPLAY = "DISTLAB_GO_SEEDS={} pytest tests/python/concurrency/test_go_differential.py::test_generated_programs_print_what_go_prints"

Implementation = Callable[[str], str]


def batches() -> list[range]:
    first, _, last = os.environ.get("DISTLAB_GO_SEEDS", "0-999").partition("-")
    seeds = range(int(first), int(last or first) + 1)
    assert seeds, "DISTLAB_GO_SEEDS selects no seed"
    return [seeds[start : start + CASES_PER_BUILD] for start in range(0, len(seeds), CASES_PER_BUILD)]


def simulate(source: str) -> str:
    """Return the output of a correct program, followed by anything that distlab wrongly reports about it."""
    try:
        run = dl.Goroutines(source).run()
    except dl.DistlabError as error:
        return repr(error)
    return run.output + "".join(map(str, [run.message, *run.warnings, *run.races, *run.deadlocks]))


def differences(go: str, cases: list[Case], implementation: Implementation) -> list[tuple[Case, str]]:
    """Return each case whose output differs from Go's, with the difference. Go runs all cases as one program."""
    with tempfile.TemporaryDirectory() as folder:
        output = real_go.output_of(real_go.build(go, {"cases": program(cases)}, Path(folder))["cases"])
    assert output.endswith("\n== end\n"), f"a generated program fails in Go:\n{output[-2000:]}"
    found = []
    for case, printed in zip(cases, outputs_of_cases(output), strict=True):
        expected = f"\n== {case.seed}\n{printed}\n== end\n"
        actual = implementation(program([case]))
        if actual != expected:
            lines = difflib.unified_diff(expected.split("\n"), actual.split("\n"), "Go", "distlab", n=1, lineterm="")
            found.append((case, "\n".join(lines)))
    return found


def compare(go: str, seeds: range, implementation: Implementation) -> None:
    """Fail with the shortest case that differs, after removing the snippets that the difference does not need."""
    cases = [generate(seed) for seed in seeds]
    failures = differences(go, cases, implementation)
    if not failures:
        return
    case, difference = min(failures, key=lambda it: len(it[0].source()))
    for index in reversed(range(len(case.snippets))):
        if smaller := differences(go, [case.without(index)], implementation):
            case, difference = smaller[0]
    pytest.fail(
        f"seeds {[it.seed for it, _ in failures]} differ from Go. Seed {case.seed}, reduced:\n\n{program([case])}\n"
        f"{difference}\n\nreplay: {REPLAY.format(case.seed)}",
        pytrace=False,
    )


@pytest.mark.slow
@pytest.mark.parametrize("seeds", batches(), ids=lambda it: f"{it[0]}-{it[-1]}")
def test_generated_programs_print_what_go_prints(seeds):
    compare(real_go.find_go(), seeds, simulate)


@pytest.mark.slow
@pytest.mark.parametrize(("right", "wrong"), [(" &^ ", " & "), ("fallthrough", ""), (" >= ", " > ")])
def test_a_miscompiled_construct_is_found_and_reduced(right, wrong):
    with pytest.raises(pytest.fail.Exception, match=r"replay: DISTLAB_GO_SEEDS=\d+ pytest") as failure:
        compare(real_go.find_go(), range(60), lambda source: simulate(source.replace(right, wrong)))
    report = str(failure.value)
    seed = int(report.partition("DISTLAB_GO_SEEDS=")[2].split()[0])
    assert right in report and "ProgramError" not in report
    assert len(report.partition("--- Go")[0]) < len(program([generate(seed)]))


@pytest.mark.parametrize("seed", range(0, 40, 8))
def test_generated_programs_are_accepted_and_print(seed):
    case = generate(seed)
    assert case == generate(seed)
    output = simulate(program([case]))
    assert output.endswith("\n== end\n"), output
    assert outputs_of_cases(output)[0].strip()
