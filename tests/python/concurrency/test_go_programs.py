"""Runs the programs in ``tests/go`` against their expected results; the README there describes the files."""

from pathlib import Path

import pytest

import distlab as dl
from support import real_go
from support.paths import GO_PROGRAMS

PROGRAMS = sorted(GO_PROGRAMS.rglob("*.go"))
EXPECTATIONS = (".out", ".verdict", ".refused")
LIMITS = {"max_states": 200_000, "memory": "1GB", "threads": 1}


def name_of(program: Path) -> str:
    return program.relative_to(GO_PROGRAMS).with_suffix("").as_posix()


def read(program: Path, suffix: str = ".go") -> str:
    return program.with_suffix(suffix).read_bytes().decode(errors="replace")


def having(suffix: str) -> list[Path]:
    return [it for it in PROGRAMS if it.with_suffix(suffix).exists()]


def test_every_program_has_an_expectation_and_every_expectation_a_program():
    assert all(having(suffix) for suffix in EXPECTATIONS)
    expected = {it.with_suffix(".go") for suffix in EXPECTATIONS for it in GO_PROGRAMS.rglob(f"*{suffix}")}
    assert expected == set(PROGRAMS)


@pytest.mark.parametrize("program", having(".out"), ids=name_of)
def test_program_prints_what_go_prints(program):
    run = dl.Goroutines(read(program)).run(until="1h")
    assert run.output == read(program, ".out")
    assert (run.ended, run.message) == ("exit", "")


@pytest.mark.parametrize("program", having(".refused"), ids=name_of)
def test_program_is_refused_with_its_line(program):
    wanted = read(program, ".refused").strip()
    with pytest.raises(dl.ProgramError) as refusal:
        dl.Goroutines(read(program)).run(until="1h")
    assert wanted and wanted in refusal.value.problem
    assert refusal.value.line > 0


@pytest.mark.parametrize("program", having(".verdict"), ids=name_of)
def test_model_checking_gives_the_verdict(program):
    verdict = read(program, ".verdict").strip()
    if verdict == "hang":
        with pytest.raises(dl.ConcurrencyError):
            dl.concurrency.must_not_hang(read(program), **LIMITS)
        return
    found = dl.Goroutines(read(program)).explore(**LIMITS)
    ends = {ended for _, ended in found.outcomes}
    holds = {
        "deadlock": "deadlock" in ends,
        "race": bool(found.races),
        "leak": bool(found.leaks) and ends == {"exit"},
        "clean": found.complete and ends == {"exit"} and not (found.races or found.deadlocks or found.leaks),
    }
    assert holds[verdict], f"expected {verdict}, found {found!r} with the ends {sorted(ends)}"


@pytest.mark.slow
def test_recorded_outputs_are_what_real_go_prints(tmp_path):
    programs = {name_of(it): it for it in having(".out")}
    executables = real_go.build(real_go.find_go(), {name: read(it) for name, it in programs.items()}, tmp_path)
    printed = {name: real_go.output_of(it) for name, it in executables.items()}
    assert printed == {name: read(it, ".out") for name, it in programs.items()}


def test_race_between_the_last_of_thousands_of_goroutines_is_not_missed_silently():
    run = dl.Goroutines("""
        package main

        import "sync"

        func main() {
            var wg sync.WaitGroup
            start, total := make(chan bool), 0
            for i := range 5000 {
                wg.Add(1)
                go func() {
                    defer wg.Done()
                    <-start
                    if i >= 4990 {
                        total++
                    }
                }()
            }
            close(start)
            wg.Wait()
        }""").run()
    assert run.races or any("goroutines" in it for it in run.warnings)
