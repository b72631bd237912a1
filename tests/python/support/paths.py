"""The folders of the repository that tests read."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
CASE_FILES = ROOT / "tests" / "cases"
GO_PROGRAMS = ROOT / "tests" / "go"
RELEASES = ROOT / "tests" / "released"
PYTHON_TESTS = ROOT / "tests" / "python"
"""A child process needs this folder on its path to import ``support``."""
