"""Tests that programs written for released versions still run, and that their saved files load completely."""

import subprocess
import sys

import pytest

from support.paths import RELEASES

RELEASED = sorted(path for path in RELEASES.iterdir() if path.is_dir())


def run(script):
    ran = subprocess.run(
        [sys.executable, script.name], cwd=script.parent, capture_output=True, text=True, timeout=600, check=False
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.parametrize("version", RELEASED, ids=lambda path: path.name)
def test_saved_files_load_completely(version):
    run(version / "open.py")


@pytest.mark.thorough
@pytest.mark.parametrize("version", RELEASED, ids=lambda path: path.name)
def test_programs_keep_running(version):
    run(version / "api.py")
