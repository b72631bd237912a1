"""Tests that the files that released versions have stored load completely."""

import re
import subprocess
import sys

import pytest

from support.paths import RELEASES, ROOT

RELEASED = sorted(path for path in RELEASES.iterdir() if path.is_dir())


def run(script):
    ran = subprocess.run(
        [sys.executable, script.name], cwd=script.parent, capture_output=True, text=True, timeout=600, check=False
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.parametrize("version", RELEASED, ids=lambda path: path.name)
def test_saved_files_load_completely(version):
    run(version / "open.py")


EARLIER_VERSION = re.compile(
    r"(?<![\d.])0\.[1-9]\d*\.0(?![.\d])|\b(older|earlier) (saves?|pickles?)\b|\breleased (versions?|types?|runs?)\b"
)


def test_only_the_migrations_speak_of_an_earlier_version():
    sources = [*ROOT.glob("python/**/*.py"), *ROOT.glob("python/**/*.pyi"), *ROOT.glob("src/**/*.rs")]
    texts = {path.relative_to(ROOT).as_posix(): path.read_text(encoding="utf-8") for path in sources}
    speaking = [name for name, text in texts.items() if EARLIER_VERSION.search(text.partition("#[cfg(test)]")[0])]
    assert any("migrations" in name for name in speaking)
    assert [name for name in speaking if "migrations" not in name] == []
