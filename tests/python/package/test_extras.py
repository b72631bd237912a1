"""Tests that a missing optional dependency is reported with the extra that installs it."""

import sys
import tomllib

import pytest

import distlab as dl
from support.paths import ROOT

EXTRAS = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]


def explored(**options):
    return dl.explore(dl.specs.Peterson(), **options)


@pytest.mark.parametrize(
    ("package", "extra", "use"),
    [
        ("matplotlib", "plot", lambda: dl.Raft(3).plot_ring()),
        ("anywidget", "widgets", lambda: dl.spacetime(dl.Raft(3, trace="full")).widget()),
        ("networkx", "graphs", lambda: explored(graph=True).graph.to_networkx()),
        ("tqdm", "progress", lambda: explored(progress=True)),
        ("tqdm", "progress", lambda: dl.Raft(3).run_for("1ms", progress=True)),
    ],
)
def test_a_missing_package_names_its_extra(package, extra, use, monkeypatch):
    use()
    for name in [it for it in sys.modules if it.partition(".")[0] == package]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, package, None)
    with pytest.raises(dl.plot.MissingExtra) as missing:
        use()
    assert str(missing.value) == f'this needs {package}: pip install "distlab[{extra}]"'
    assert [it for it in EXTRAS[extra] if it.startswith(package)]
