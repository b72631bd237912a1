"""A module that ``runpy`` runs on a host replaces no module of the caller or of another host."""

import runpy
import sys
from functools import partial

import pytest

import distlab as dl

SCRIPT = """
import sys, time
time.sleep(1)
seen.append(vars(sys.modules[__name__]) is globals())
time.sleep(seconds)
"""


@pytest.mark.parametrize("name", ["__main__", "<run_path>", "json.tool"])
def test_each_host_has_its_own_module(tmp_path, name):
    (path := tmp_path / "node.py").write_text(SCRIPT)
    seen, before = [], sys.modules.get(name)

    def program(seconds):
        runpy.run_path(str(path), {"seen": seen, "seconds": seconds}, name)
        seen.append(sys.modules.get(name) is before)

    with dl.Hosts({"a": partial(program, 0.5), "b": partial(program, 1000), "c": partial(program, 1000)}) as hosts:
        assert hosts.run_for("2s") and sys.modules.get(name) is before
    assert seen == [True] * 4 and sys.modules.get(name) is before
