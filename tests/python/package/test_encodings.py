"""Tests that output prints in any console encoding, and that printed commands work in the platform's shell."""

import ast
import json
import os
import re
import subprocess
import sys

import pytest

import distlab as dl
from distlab._support._printable import shell_command
from support.paths import ROOT

NOT_FOR_CONSOLES = (
    *("plot/", "widgets/", "cli/report/", "systems/paxos.py", "systems/raft/portrait.py"),  # text in pictures
    *("traffic/", "extras/logs/", "_support/_printable.py"),  # input
    *("extras/processes/_commands/messages.py", "extras/processes/go_build/"),  # input
    *("check/consistency/history/formats/notation.rs", "py/convert/duration.rs"),  # input
    "go/runtime/formatter/",  # the output of users' Go programs
)


def sources(folder, pattern):
    paths = [it for it in folder.rglob(pattern) if not it.relative_to(folder).as_posix().startswith(NOT_FOR_CONSOLES)]
    assert len(paths) > 100
    return {path: path.read_text("utf-8") for path in paths}


def test_the_strings_of_the_package_are_ascii():
    found = [
        f"{path}:{node.lineno}"
        for path, text in sources(ROOT / "python/distlab", "*.py").items()
        if not text.isascii()
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Constant) and not str(node.value).isascii()
    ]
    assert found == []


def test_the_strings_of_the_core_are_ascii():
    found = [
        f"{path}: {line}"
        for path, text in sources(ROOT / "src", "*.rs").items()
        if not text.isascii() and "tests" not in path.relative_to(ROOT).as_posix()
        for line in text.partition("#[cfg(test)]\nmod tests {")[0].splitlines()
        if not line.partition("//")[0].isascii()
    ]
    assert found == []


def test_lower_bounds_and_microseconds_print_as_ascii():
    raft = dl.Raft(3, seed=1, network=dl.Network(latency="10us"), disk=dl.Disk(sync=0))
    load = raft.workload(clients=2, rate=50, until="3s")
    raft.at("2.5s").crash("n0").at("2.5s").crash("n1").run(until="4s")
    text = f"{load.latency}\n{load.summary()}"
    assert text.isascii() and ">=" in text and " us" in text


@pytest.mark.thorough
@pytest.mark.parametrize("encoding", ["cp1252", "cp437", "cp932", "ascii"])
def test_the_command_line_escapes_a_path_that_the_encoding_lacks(tmp_path, encoding):
    command = [sys.executable, "-m", "distlab", "notebooks", "my \u0141\u00f3d\u017a"]
    printed = subprocess.check_output(command, cwd=tmp_path, env=os.environ | {"PYTHONIOENCODING": encoding})
    assert rb"my \u0141" in printed and b"jupyter lab" in printed


def test_the_shell_splits_a_printed_command_into_the_same_words(tmp_path):
    (tmp_path / "show.py").write_text("import json, sys; print(json.dumps(sys.argv[1:]))")
    words = ["a b", "it's", "", 't.py::t[a>"b"]', "R+W>N", "a&b|c^d", "my folder\\", 'a\\"b', "5%", "%PATH%", "$HOME"]
    line = shell_command([sys.executable, "show.py", *words])
    assert json.loads(subprocess.check_output(line, shell=True, cwd=tmp_path)) == words


def test_no_pip_command_has_single_quotes_which_cmd_would_keep():
    patterns = ["*.md", "docs/**/*.md", "python/**/*.md", "python/**/*.py", "notebooks/*.*"]
    texts = {path: path.read_bytes() for pattern in patterns for path in ROOT.glob(pattern) if path.is_file()}
    assert b'pip install "' in texts[ROOT / "README.md"]
    assert [path for path, text in texts.items() if re.search(rb"pip install (-\S+ )*'", text)] == []
