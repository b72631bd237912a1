"""The command lines of ``go test`` and ``go run`` are split as Go splits them. These tests need no Go."""

import pytest

import distlab as dl
from distlab.extras.processes import go_build
from distlab.extras.processes.go_build.arguments import parse_run, parse_test
from distlab.extras.processes.go_build.overlay import UnsupportedGo, write_overlay


@pytest.mark.parametrize(
    ("parse", "line", "build", "packages", "program"),
    [
        (parse_test, "", "", "", ""),
        (parse_test, "-race -run 3A ./a ./b -v", "-race=true", "./a ./b", "-test.run=3A -test.v=true"),
        (parse_test, "--tags x -test.count=2", "-tags=x", "", "-test.count=2"),
        (parse_test, "-gcflags -N -gcflags=all=-l", "-gcflags=-N -gcflags=all=-l", "", ""),
        (parse_test, ". -args -v -c x", "", ".", "-v -c x"),
        (parse_test, "-nodes 5 -race", "-race=true", "", "-nodes 5"),
        (parse_test, ". -short word -race", "", ".", "-test.short=true word -race"),
        (parse_test, ". -- -race", "", ".", "-- -race"),
        (parse_run, "-race a.go b.go -n c.go", "-race=true", "a.go b.go", "-n c.go"),
        (parse_run, "-tags x . a.go", "-tags=x", ".", "a.go"),
    ],
)
def test_each_word_goes_to_the_build_or_the_program(parse, line, build, packages, program):
    parsed = parse(line.split())
    assert (parsed.build_flags(), parsed.packages, parsed.program) == (build.split(), packages.split(), program.split())


@pytest.mark.parametrize("line", ["go", "go version", "go -C x", "go -C x vet", "cargo test", "./raft.test run"])
def test_other_commands_are_not_built(line, tmp_path):
    assert go_build.build(line.split(), tmp_path, tmp_path) is None


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("go test -c", "without -c .it runs nothing"),
        ("go test -coverprofile=x", "the same file"),
        ("go test -run", "a value after -run"),
        ("go run -race", "a package or .go files"),
        ("./missing/go test", "cannot start go"),
    ],
)
def test_a_bad_command_is_refused_with_the_reason(line, message, tmp_path):
    with pytest.raises(dl.ParameterError, match=message):
        go_build.build(line.split(), tmp_path, tmp_path)


@pytest.mark.parametrize(
    ("version", "reason"), [("go1.21.13", "need Go 1.22"), ("devel", "need Go 1.22"), ("go1.26.0", "mutex.go differs")]
)
def test_an_unknown_library_is_not_patched(version, reason, tmp_path):
    (tmp_path / "src" / "sync").mkdir(parents=True)
    (tmp_path / "src" / "sync" / "mutex.go").write_text("package sync\n", encoding="utf-8")
    with pytest.raises(UnsupportedGo, match=reason):
        write_overlay(tmp_path, version, tmp_path / "out", {})
