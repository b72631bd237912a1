"""Tests that each platform either has a feature or refuses it by name, and that a checkout works on all of them."""

import re
import shutil
import subprocess
import sys

import pytest

import distlab as dl
from distlab._support import _room
from distlab.cli.commands import main
from support.paths import PYTHON_TESTS, ROOT
from support.platforms import NEEDED_BY, SUPPORTED

USES = {
    "hosts": [lambda: dl.Hosts({"a": None})],
    "live clusters": [lambda: dl.Raft(1).live("data").close()],
    "processes": [lambda: dl.Processes("missing", folder="data"), "test -w echo --bin missing"],
    "grading": ["grade rpc missing"],
    "the tracer": [
        lambda: dl.run_command(["missing"]),
        lambda: dl.Hosts({"a": ["missing"]}),
        lambda: dl.Processes("missing", clock="virtual"),
        "run -- missing",
        "test --server missing --client missing",
    ],
}
"""Calls and command lines. Where their feature exists, most fail too, but because of the missing program."""


def test_exactly_the_features_whose_tests_are_skipped_are_refused_by_name(tmp_path_factory, monkeypatch, capsys):
    for feature, is_supported in SUPPORTED.items():
        for use in USES[feature]:
            monkeypatch.chdir(folder := tmp_path_factory.mktemp("use"))
            try:
                use() if callable(use) else main(use.split())
            except (dl.DistlabError, SystemExit) as error:
                print(error, file=sys.stderr)
            said = capsys.readouterr().err
            assert bool(re.search("needs? Linux", said)) != is_supported, (feature, said)
            assert "Traceback" not in said
            assert is_supported or not list(folder.iterdir())


def test_no_test_skips_a_platform_for_a_reason_of_its_own():
    skip = re.compile(r"skipif\(\s*(sys\.platform|os\.name|(not )?WINDOWS)|importorskip\(.(fcntl|resource)")
    assert [path for path in PYTHON_TESTS.rglob("*.py") if skip.search(path.read_text("utf-8"))] == []
    assert [name for name in NEEDED_BY if "/" in name and not (ROOT / name).exists()] == []


def test_the_memory_limit_is_at_most_the_memory_of_the_machine():
    import psutil

    assert 10**8 < _room._memory_limit() <= psutil.virtual_memory().total


def test_a_trace_in_a_missing_folder_is_not_found(tmp_path):
    path = tmp_path / "traces" / "sort.txt"
    for use in (dl.memory.read_lackey, dl.memory.MemoryTrace([1]).save, dl.load):
        with pytest.raises(FileNotFoundError, match="sort.txt"):
            use(path)


@pytest.mark.skipif(not (shutil.which("git") and (ROOT / ".git").exists()), reason="needs a Git checkout")
def test_git_for_windows_changes_no_line_ends():
    for name in ("few-passes.sh", "Makefile", "tests/go/time/durations.out", "tests/released/c4b7668c/manifest.json"):
        command = ["git", "-c", "core.autocrlf=true", "cat-file", "--filters", f"HEAD:{name}"]
        assert b"\r" not in subprocess.check_output(command, cwd=ROOT), name
