"""Tests that the two steps of CI together run each test of the default tier exactly once."""

import os
import re
import subprocess
import sys
import tomllib

import pytest

from support.paths import ROOT


def selected(tier):
    files = ["tests/python/promises", "tests/python/docs/test_notebooks.py", "docs/guide"]
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-n0", *files]
    listed = subprocess.check_output(command, cwd=ROOT, env=os.environ | {"DISTLAB_TESTS": tier}, text=True)
    return [line for line in listed.splitlines() if "::" in line]


@pytest.mark.thorough
def test_the_quick_tier_and_the_rest_partition_the_python_tests():
    quick, rest = selected("quick"), selected("rest")
    assert quick and rest
    assert sorted(quick + rest) == sorted(selected(""))


def manifest(folder):
    return tomllib.loads((folder / "Cargo.toml").read_text("utf-8"))


def test_every_crate_with_tests_is_in_exactly_one_step():
    script = (ROOT / ".ci/rust-tests").read_text("utf-8")
    lists = re.search(r"QUICK_PACKAGES=.*%s ' (.*)\).*\nOTHER_CRATES='(.*)'", script).groups()
    named = ["distlab", *(f"distlab-{name}" for name in " ".join(lists).split())]
    members = [ROOT / folder for folder in manifest(ROOT)["workspace"]["default-members"]]
    assert sorted(named) == sorted(manifest(folder)["package"]["name"] for folder in members)
    others = {path.parent for path in ROOT.glob("src/**/Cargo.toml")} - set(members)
    assert others
    assert [path for folder in others for path in folder.rglob("*.rs") if b"#[test]" in path.read_bytes()] == []
