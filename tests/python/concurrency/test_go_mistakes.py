"""The invalid programs of ``tests/go/mistakes.txt`` must be refused, or run with a warning."""

import re

import pytest

import distlab as dl
from support import real_go
from support.paths import GO_PROGRAMS

LINES = (GO_PROGRAMS / "mistakes.txt").read_text(encoding="utf-8").splitlines()
MISTAKES = [it for it in LINES if it and not it.startswith("#")]
PACKAGES = ["context", "fmt", "os", "sync", "sync/atomic", "time"]


def program(line: str) -> str:
    declarations, _, body = line.rpartition(" -- ")
    imports = [f'import "{it}"' for it in PACKAGES if re.search(rf'(?<!")\b{it.split("/")[-1]}\b', line)]
    return "\n".join(["package main", *imports, declarations, "func main() {", body, "}", ""])


def is_reported(line: str) -> bool:
    try:
        return bool(dl.Goroutines(program(line)).warnings)
    except dl.ProgramError as error:
        return error.line is not None


def test_each_mistake_is_refused_or_warned_about():
    assert MISTAKES and [it for it in MISTAKES if not is_reported(it)] == []


@pytest.mark.parametrize(
    "line",
    [
        "n := 0; n++",
        'text := ""; text += "a"',
        "switch v := any(1).(type) { case int: case string: fmt.Println(v) }",
        "func f() (n int) { { n := 1; println(n) }; return } -- f()",
        "func f[T comparable](a []T, b T) bool { return a != nil && a[0] == b } -- f(nil, time.Second)",
    ],
)
def test_similar_valid_programs_get_no_warning(line):
    assert not is_reported(line)


@pytest.mark.slow
def test_real_go_rejects_each_mistake(tmp_path):
    programs = {f"mistake{number}": program(it) for number, it in enumerate(MISTAKES)}
    with pytest.raises(AssertionError) as rejection:
        real_go.build(real_go.find_go(), programs, tmp_path)
    rejected = {int(it) for it in re.findall(r"mistake(\d+).main\.go:\d+", str(rejection.value))}
    assert [it for number, it in enumerate(MISTAKES) if number not in rejected] == []
