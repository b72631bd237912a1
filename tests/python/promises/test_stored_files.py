"""Tests that the files that released versions have stored load completely."""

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
