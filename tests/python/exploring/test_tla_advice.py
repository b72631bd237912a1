"""Every way to give a TLA+ specification fails with a pointer to the guide, and no other error has that pointer."""

import io
import re
from collections import namedtuple

import pytest

import distlab as dl
from distlab.cli.commands import main
from support.paths import ROOT

POINTER = '"Translating TLA+" in docs/guide/model-checking.md'
GUIDE = (ROOT / "docs/guide/model-checking.md").read_text(encoding="utf-8")
MODULE = re.search(r"^## Translating TLA\+\n.*?```text\n(.*?)```", GUIDE, re.MULTILINE | re.DOTALL)[1]

READERS = {
    "explore": dl.explore,
    "explore with names": lambda given: dl.explore(given, invariants=["TypeOK"]),
    "explore with a configuration": lambda given: dl.explore(given, config="Takeover.cfg"),
    "Spec": dl.Spec,
    "load": lambda given: dl.load(source=given),
    "load_from": dl.Raft.load_from,
    "Counterexample.load": dl.Counterexample.load,
    "Plan.load": dl.Plan.load,
    "check": dl.check,
    "check against it": lambda given: dl.History.parse("C1: Wx1").check(spec=given),
    "History.parse": dl.History.parse,
    "History.from_edn": dl.History.from_edn,
    "History.from_jsonl": dl.History.from_jsonl,
    "swarm": dl.swarm,
}


@pytest.fixture
def folder(tmp_path, monkeypatch):
    for name, text in {"Takeover.tla": MODULE, "spec.txt": MODULE, "bad.txt": "?", "good.txt": "C1: Wx1 Rx1"}.items():
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def message(reader, given):
    with pytest.raises((dl.DistlabError, OSError, TypeError)) as raised:
        reader(given)
    return str(raised.value)


@pytest.mark.parametrize("name", READERS)
def test_a_function_points_to_the_guide_only_for_tla(name, folder):
    path = folder / "Takeover.tla"
    texts = MODULE, MODULE.encode(), "Init == x = 0\nNext == x' = 1", "(* --algorithm count\nvariables x = 0;"
    with path.open() as file:
        for given in (path, path.name, "MISSING.TLA", file, *texts):
            assert message(READERS[name], given).count(POINTER) == 1, given
    for given in ("bad.txt", "atlas.tla.txt", "module ----"):
        assert "TLA+" not in message(READERS[name], given)


@pytest.mark.usefixtures("folder")
@pytest.mark.parametrize(
    "command",
    [
        "check Takeover.tla",
        "check spec.txt --format edn",
        "check -",
        "check Takeover.tla -w kafka",
        "check good.txt --spec Takeover.tla",
        "check good.txt --spec Takeover.tla:Next",
        "check Takeover.tla --config Takeover.cfg",
        "explore Takeover.tla",
        "test Takeover.tla",
        "run Takeover.tla",
        "Takeover.tla",
    ],
)
def test_a_command_points_to_the_guide(command, capsys, monkeypatch):
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(MODULE.encode())))
    assert main(command.split()) == 254
    assert capsys.readouterr().err.count(POINTER) == 1


def test_valid_files_are_read_whatever_their_names(folder):
    dl.Raft(3).save("saved.tla")
    assert len(dl.load("saved.tla").nodes) == 3
    (folder / "good.txt").rename("history.tla")
    assert main(["check", "history.tla", "--no-report"]) == 0


@pytest.mark.usefixtures("folder")
def test_errors_keep_their_types():
    with pytest.raises(dl.SaveFileError, match="TLA"):
        dl.load("spec.txt")
    with pytest.raises(FileNotFoundError, match="TLA"):
        dl.load("missing.tla")


def test_the_other_bases_of_a_spec_still_get_their_arguments():
    assert type("Sized", (dl.Spec, namedtuple("Size", "nodes")), {})(3).nodes == 3
    assert type("Sized", (dl.Spec, dict), {})(nodes=3)["nodes"] == 3
