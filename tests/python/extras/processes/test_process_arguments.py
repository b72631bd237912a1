"""Tests of the arguments of ``Processes`` and of its workloads. They start no process."""

import sys
from pathlib import Path

import numpy as np
import pytest

import distlab as dl
from distlab.extras.processes.checking import check_arguments, request_json
from distlab.extras.processes.command import resolve_command
from distlab.extras.processes.workload import TOPOLOGIES, WORKLOADS, Flags, Settings

REJECTED = (dl.ParameterError, dl.ParameterTypeError)


@pytest.fixture
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data").mkdir()
    for name in ("node.py", "raft"):
        Path(name).write_text("#!/bin/sh\n")
    return Path.cwd()


def test_existing_paths_become_absolute(here):
    found = resolve_command([sys.executable, "node.py", "./data", "--script=node.py"])
    assert found == [sys.executable, f"{here}/node.py", f"{here}/data", f"--script={here}/node.py"]
    assert resolve_command(["sh", "raft"])[1] == f"{here}/raft"


def test_other_words_stay_as_they_are(here):
    words = ["raft", "data", ".", "./new", "new.db", "", "-v", "--x=", "a." * 5_000]
    assert resolve_command(["node.py", *words]) == [sys.executable, f"{here}/node.py", *words]


def test_an_executable_script_chooses_its_interpreter_if_it_names_one(here):
    script = Path("node.py")
    script.chmod(0o755)
    assert resolve_command(script) == [f"{here}/node.py"]
    script.write_text("pass")
    assert resolve_command(script) == [sys.executable, f"{here}/node.py"]


@pytest.mark.usefixtures("here")
@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("command", ["missing.py", "raft", "data", "sh raft", "", [], 7, ["sh", 7], ["sh", "a\0"], ["sh", "\ud800"]]),
        ("nodes", [0, 1_001, 1.5, True, "n0", [], ["a", "a"], ["a/b"], [".."], ["c0"], ["lin-kv"]]),
        ("clock", ["fast", None]),
        ("seed", [-1, "x"]),
        ("network", ["10ms"]),
        ("folder", [7, "raft"]),
        ("log_net_send", ["yes"]),
        ("log_net_recv", [2]),
        ("trace", ["loud"]),
    ],
)
def test_bad_arguments_are_rejected_by_name(name, values):
    for value in values:
        with pytest.raises(REJECTED, match=f"^{name}"):
            dl.Processes(**{"command": "node.py", name: value})


@pytest.mark.parametrize(
    ("name", "value"), [("disk", dl.Disk()), ("service", "1ms"), ("manual", True), ("check_invariants", True)]
)
def test_options_of_simulated_nodes_are_refused(name, value):
    with pytest.raises(dl.LiveError, match=name):
        dl.Processes("sh", **{name: value})


BAD_FLAGS = {
    "rate": [1e300],
    "concurrency": [0, "0n", "n", "2x", 2**31],
    "until": [0],
    "time_limit": [0],
    "nemesis": ["partition,fire", "ring", [7]],
    "nemesis_interval": [0],
    "availability": [1.5],
    "consistency_models": [[]],
    "key_count": [0, 2**40],
}


@pytest.mark.parametrize("name", Flags.__annotations__)
def test_bad_flags_are_rejected_by_name(name):
    for value in ["x", -1, float("nan"), object(), *BAD_FLAGS.get(name, [])]:
        with pytest.raises(REJECTED, match=f"^{name}"):
            check_arguments("sh", 3, "real", "txn-list-append", **{name: value})


def test_unknown_and_conflicting_flags_are_rejected():
    with pytest.raises(dl.ParameterError, match="unique-ids"):
        Settings.of("ehco", {}, 1)
    with pytest.raises(TypeError, match=r"'clients'.*concurrency"):
        Settings.of("echo", {"clients": 2}, 1)
    with pytest.raises(dl.ParameterError, match=r"^time_limit"):
        Settings.of("echo", {"until": 2, "time_limit": 2}, 1)
    with pytest.raises(dl.ParameterError, match=r"^until"):
        Settings.of("echo", {"start": 2, "until": 2}, 1)


@pytest.mark.parametrize("name", WORKLOADS)
def test_only_lin_kv_has_two_clients_per_node(name):
    for topology in TOPOLOGIES:
        assert Settings.of(name, {"topology": topology}, 3).options["concurrency"] == (6 if name == "lin-kv" else 3)


def test_the_timeout_of_lin_kv_grows_with_the_latency():
    assert [Settings.of("lin-kv", {}, 3, it).options["timeout"] for it in (0, 3 * 10**8)] == [10**9, 3 * 10**9]


def test_a_request_is_json_with_a_type():
    assert request_json({"type": "add", "delta": np.int64(2)}) == '{"type":"add","delta":2}'
    for body in ("read", {}, {"type": "a", "msg_id": 1}, {"type": "a", "x": b""}, {"type": "a", "x": float("nan")}):
        with pytest.raises(REJECTED, match=r"^body"):
            request_json(body)
