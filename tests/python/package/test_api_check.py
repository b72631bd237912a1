"""Tests of the API compatibility check behind ``make api``, on a package of two files."""

import os
import subprocess
import sys

import pytest

from support.paths import ROOT

TOOL = ROOT / ".ci" / "api"

FIRST = """
from ._base import Faults

__all__ = ["Cluster", "Refused", "load", "save"]
SECOND = 1.0

class Refused(ValueError): ...

class Cluster(Faults):
    def __init__(self, nodes=3, *, seed=0, **options):
        super().__init__(**options)
        self.nodes = nodes
    def run(self, until=None): ...
    def step(self, count=1): ...
    def stop(self, at=None): ...
    @property
    def now(self): ...

def load(path, /, mode="r", *, check=True): ...
def save(path): ...
def helper(): ...
"""
BASE = """
class Faults:
    def __init__(self, *, disk=None): ...
    def crash(self, node, lose=True): ...
    def wipe(self, node): ...
    def _hidden(self): ...
"""

FINE = [  # file, old text, new text
    ("clusters", "def helper", "def other"),
    ("clusters", "SECOND", "MINUTE"),
    ("clusters", "until=None", "until=None, progress=False"),
    ("clusters", 'mode="r"', "mode=chr(114)"),
    ("clusters", "seed=0, **", "seed=0, disk=None, **"),
    (
        "clusters",
        "class Cluster(Faults):",
        "class Run(Faults):\n    def run(self, until=None): ...\nclass Cluster(Run):",
    ),
    ("_base", "_hidden", "_changed"),
]
BREAKING = [  # file, old text, new text, expected report
    ("clusters", "def save", "def write", "save: public object was removed (in tiny.clusters)"),
    ("clusters", "def run", "def go", "run: public object was removed (in tiny.Cluster, tiny.clusters.Cluster)"),
    ("clusters", "self.nodes", "self.names", "nodes: public object was removed"),
    ("clusters", "count=1", "number=1", "step(count): parameter was removed"),
    ("clusters", "at=None", "at", "stop(at): parameter is now required"),
    ("clusters", "*, check=True", "**options", "load(check): parameter was removed"),
    ("clusters", "(ValueError)", "(KeyError)", "Refused: is no longer a ValueError"),
    ("_base", "def wipe", "def erase", "wipe: public object was removed"),
    ("_base", "disk=None", "disks=None", "__init__(disk): parameter was removed"),
    ("_base", "lose=True", "lose=False", "crash(lose): parameter default was changed: True -> False"),
    ("_base", "self, node, lose", "self, *, node, lose", "crash(node): parameter kind was changed"),
]


def run(folder, *arguments):
    settings = os.environ | {"PYTHONPATH": str(folder), "PYTHONDONTWRITEBYTECODE": "1"}
    command = [sys.executable, TOOL, *arguments, folder / "v1"]
    ran = subprocess.run(command, env=settings, capture_output=True, text=True, check=False)
    assert not ran.stderr
    return ran.returncode, ran.stdout


@pytest.fixture
def released(tmp_path):
    for name in ("tiny", "v1"):
        (tmp_path / name).mkdir()
    (tmp_path / "tiny" / "__init__.py").write_text('from .clusters import Cluster\n\n__all__ = ["Cluster"]\n')
    (tmp_path / "tiny" / "clusters.py").write_text(FIRST)
    (tmp_path / "tiny" / "_base.py").write_text(BASE)
    assert run(tmp_path, "--write", "tiny") == (0, "")
    return tmp_path


def edit(folder, name, old, new):
    path = folder / "tiny" / f"{name}.py"
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new))


@pytest.mark.thorough
def test_private_api_may_change(released):
    for change in FINE:
        edit(released, *change)
    assert run(released) == (0, "since v1: no breaking changes\n")


def test_breaking_changes_are_reported(released):
    for *change, _ in BREAKING:
        edit(released, *change)
    code, said = run(released)
    assert code == 1
    assert [it for *_, it in BREAKING if f"\n  {it}" not in said] == []
    assert said.startswith(f"since v1: breaking changes: {said.count(chr(10)) - 1}\n")


@pytest.mark.thorough
@pytest.mark.parametrize("value", ["os.environ", "dict(os.environ)", 'os.environ["PYTHONPATH"]'])
def test_a_default_that_shows_the_environment_is_not_stored(released, value):
    stored = (released / "v1" / "offered.json.xz").read_bytes()
    edit(released, "clusters", "SECOND = 1.0", "import os")
    edit(released, "clusters", "count=1", f"count={value}")
    code, said = run(released, "--write", "tiny")
    assert code == 1 and "tiny.clusters.Cluster.step(count): the default depends on this machine" in said
    assert str(released) not in said and (released / "v1" / "offered.json.xz").read_bytes() == stored


@pytest.mark.thorough
def test_names_may_move_if_the_old_path_still_works(released):
    module = released / "tiny" / "clusters.py"
    module.rename(module.with_name("_moved.py"))
    edit(released, "__init__", ".clusters", "._moved")
    assert run(released) == (1, "since v1: breaking changes: 1\n  clusters: module was removed (in tiny)\n")
    module.write_text("from ._moved import *\n")
    assert run(released)[0] == 0


@pytest.mark.thorough
def test_an_allowed_break_needs_a_reason_and_must_occur(released):
    (released / "v1" / "corrections.toml").write_text('"tiny.*.run(until)" = "it was never read"\n')
    code, said = run(released)
    assert code == 1
    assert "'tiny.*.run(until)' matches no change" in said
    edit(released, "clusters", "until=None", "")
    assert run(released)[0] == 0


@pytest.mark.thorough
def test_a_correction_can_allow_one_change_of_a_name_and_no_other(released):
    (released / "v1" / "corrections.toml").write_text('"*: is no longer a ValueError" = "it was never caught so"\n')
    edit(released, "clusters", "(ValueError)", "(KeyError)")
    assert run(released)[0] == 0
    edit(released, "clusters", "class Refused(KeyError): ...", "Refused = 1")
    assert run(released)[0] == 1
