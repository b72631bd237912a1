"""The library packages declare only what real Go declares, with the same types and constant values."""

import subprocess
from pathlib import Path

import pytest

from support import real_go
from support.paths import ROOT

LIBRARY = ROOT / "src" / "go" / "library"
CHECKER = Path(__file__).with_name("go_signatures.go")

REDUCED = {"net.TCPAddr.IP", "net/http.Handler", "testing.TB"}
"""Names whose types have only a part of Go's methods, because the rest is not modelled."""

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def compare(tmp_path_factory):
    """Return a function that gives the mismatches of a library, and the number of names compared."""
    go = real_go.find_go()
    source = CHECKER.read_text(encoding="utf-8")
    checker = real_go.build(go, {"checker": source}, tmp_path_factory.mktemp("checker"))["checker"]

    def run(library: Path) -> tuple[list[str], int]:
        done = subprocess.run([checker, library], env=real_go.ENVIRONMENT, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        *mismatches, count = done.stdout.splitlines()
        return sorted(mismatches), int(count)

    return run


def test_every_exported_name_is_declared_as_in_go(compare):
    mismatches, count = compare(LIBRARY)
    assert [it for it in mismatches if it.split()[0] not in REDUCED] == []
    assert count > 700


def test_wrong_declarations_are_found(compare, tmp_path):
    (tmp_path / "strconv").mkdir()
    (tmp_path / "strconv" / "wrong.go").write_text(
        "package strconv\n"
        "const IntSize = 16\n"
        "type NumError struct{ Num int }\n"
        "func (e *NumError) Missing() {}\n"
        "func Itoa(i int64) string\n"
        "func Quote(renamed string) string\n"
    )
    mismatches, _ = compare(tmp_path)
    wrong = ["IntSize", "Itoa", "NumError.Missing", "NumError.Num"]
    assert [it.split()[0] for it in mismatches] == [f"strconv.{it}" for it in wrong]
