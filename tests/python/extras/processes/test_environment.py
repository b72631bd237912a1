"""In virtual time a program gets the variables that it needs, and none that only describe the terminal."""

import os
import sys
import zipfile

import pytest

import distlab as dl
from distlab.extras.processes.environment import fixed_environment, node_environment
from support.node_programs import both_clocks, call, program

GO_HEADER = b"\x7fELF\x04\0\0\0Go\0\0"


@pytest.fixture
def variables(monkeypatch):
    given = {"PATH": os.defpath, "HOME": "/people/ada", "TERM": "xterm", "VERBOSE": "1", "OTHER": "2", "GOPATH": "/go"}
    monkeypatch.setattr(os, "environ", given)
    return given


@both_clocks
def test_a_node_inherits_all_but_the_session(clock, monkeypatch):
    for name, value in {"OWN": "\udcff", "SSH_TTY": "/dev/pts/3", "JAVA_TOOL_OPTIONS": "-Xmx1g"}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    handler = "def on_get(request): reply(request, values=ascii([*map(os.getenv, request['body']['names'])]))"
    with dl.Processes(program(handler), 1, clock=clock) as cluster:
        reply = call(cluster, "get", names=["OWN", "SSH_TTY", "JAVA_TOOL_OPTIONS", "PYTHONDONTWRITEBYTECODE"])
    rest = ["/dev/pts/3", "-Xmx1g", None] if clock == "real" else [None, "-XX:-UsePerfData -Xmx1g", "1"]
    assert reply["values"] == ascii(["\udcff", *rest])


def test_a_script_gets_a_variable_of_the_session_that_it_mentions(variables, tmp_path):
    (tmp_path / "node.py").write_text("os.environ['TERM']")
    assert node_environment([sys.executable, str(tmp_path / "node.py")])["TERM"] == "xterm"


def test_a_node_gets_the_time_zone_and_the_variables_that_its_modules_mention(variables, tmp_path):
    (tmp_path / "node.py").write_text("import colors")
    (tmp_path / "colors.py").write_text("os.environ['TERM']")
    variables["TZ"] = "Asia/Tokyo"
    environment = node_environment([sys.executable, str(tmp_path / "node.py")])
    assert (environment["TZ"], environment["TERM"]) == ("Asia/Tokyo", "xterm")


@pytest.mark.parametrize("count", [0, 1000])
def test_a_go_node_gets_every_variable_however_many_there_are(count, variables, tmp_path):
    (tmp_path / "node").write_bytes(GO_HEADER)
    variables.update(TZ="Asia/Tokyo", TMPDIR="/scratch", no_proxy="*", _a="like a dummy", X="", HUGE="x" * 9999)
    variables.update({f"V{number}": "1" for number in range(count)})
    assert variables.items() < node_environment([str(tmp_path / "node")]).items()


@pytest.mark.parametrize(
    ("command", "files"),
    [
        (["sh", "-c", "echo $VERBOSE $ANOTHER"], {}),
        ([sys.executable, "-m", "pytest"], {"conftest.py": b"getenv('VERBOSE')", "old.log": b"OTHER"}),
        (["./native"], {"native": b"\0SIGTERM\0VERBOSE\0"}),
        (["./run"], {"run": b'#!/bin/sh\nexec "$DIR/raft"', "raft": GO_HEADER + b"SIGTERMVERBOSEGOPATHANOTHER"}),
        (["dotnet", "node.dll"], {"node.dll": "VERBOSE".encode("utf-16-le")}),
    ],
)
def test_a_command_gets_the_variables_that_its_files_mention(command, files, variables, tmp_path):
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    variables["GOGC"] = "off"
    whole, taken = fixed_environment(command, tmp_path)
    assert taken == {"GOGC": "off", "VERBOSE": "1"}
    assert taken.items() < whole.items() and not whole.keys() & {"OTHER", "TERM"}
    assert list(whole) == sorted(whole)


def test_the_classes_in_a_jar_are_searched(variables, tmp_path):
    with zipfile.ZipFile(tmp_path / "node.jar", "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("Node.class", b"\0\7VERBOSE" * 9)
    (tmp_path / "broken.jar").write_text("OTHER")
    assert fixed_environment(["java", "-cp", "broken.jar:node.jar", "Node"], tmp_path)[1] == {"VERBOSE": "1"}


def test_the_environment_of_a_go_command_has_the_same_size_in_every_account(variables, tmp_path):
    def sizes():
        return {name: len(os.fsencode(value)) for name, value in fixed_environment(["./node"], tmp_path)[0].items()}

    (tmp_path / "node").write_bytes(GO_HEADER)
    first = sizes()
    variables.update(
        PATH="/people/zoë/bin:/bin", HOME="/people/zoë", PYTHONPATH="lib", JAVA_TOOL_OPTIONS="-Xmx1g", NEW=""
    )
    assert sizes() == first
    assert fixed_environment(["./node"], tmp_path)[0]["PATH"].startswith("/people/zoë/bin:/bin:")


@pytest.mark.parametrize(("module", "home"), [("", "/nonexistent"), ("os.homedir()", "/people/ada")])
def test_javascript_gets_the_home_folder_only_if_it_uses_it(module, home, variables, tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/node").touch(0o755)
    (tmp_path / "main.js").write_text("require('./module')")
    (tmp_path / "module.js").write_text(module)
    variables["PATH"] = str(tmp_path / "bin")
    assert fixed_environment(["node", "main.js"], tmp_path)[0]["HOME"] == home
