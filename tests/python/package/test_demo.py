"""Tests of ``python -m distlab``: the report, and the plots if matplotlib is installed."""

import os
import sys

import pytest

from distlab.cli import demo
from distlab.cli.commands import main


@pytest.mark.thorough
def test_plots_are_written_to_the_given_folder(tmp_path, capsys):
    out, before = tmp_path / "new" / "out", dict(os.environ)
    assert main(["--out", str(out)]) == 0
    named = capsys.readouterr().out.split("plots:\n")[1].split()
    assert len(named) == 7
    assert str(out / "emat.png") in named
    assert sorted(named) == sorted(map(str, out.iterdir()))
    assert {**os.environ, "PYTEST_CURRENT_TEST": ""} == {**before, "PYTEST_CURRENT_TEST": ""}, (
        "the demo must not change the environment, which selects the plotting backend"
    )


def test_without_matplotlib_the_report_names_the_missing_extra(tmp_path, capsys, monkeypatch):
    for name in [it for it in sys.modules if it.partition(".")[0] == "matplotlib"]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    assert main(["--out", str(tmp_path / "out")]) == 0
    report = capsys.readouterr().out
    assert "the history is linearizable" in report
    assert report.endswith('plots:\n  this needs matplotlib: pip install "distlab[plot]"\n')
    assert not (tmp_path / "out").exists()


@pytest.mark.thorough
def test_the_latency_is_calm_but_for_the_three_faults(monkeypatch, capsys):
    loads = []
    monkeypatch.setattr("distlab.cli.demo.draw", lambda raft, load, out: loads.append(load) or [])
    assert main([]) == 0
    times, p99 = loads[0].plot().lines[0].get_data()
    near = [(start - 0.2 < times) & (times < start + 1.3) for start in (demo.CRASH, demo.PARTITION, demo.POWER_FAILURE)]
    assert all(p99[chosen].max() > 0.1 for chosen in near) and p99[~(near[0] | near[1] | near[2])].max() < 0.02
    assert "loses messages" not in capsys.readouterr().out


@pytest.mark.thorough
def test_the_report_names_the_loss_of_the_network():
    assert "the network loses messages at random: 1." in demo.report(*demo.experiment(seed=7))
