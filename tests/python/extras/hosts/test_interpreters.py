"""Tests that an untested interpreter is refused before anything is patched, unless the user allows it."""

import re
import sys
import sysconfig
from pathlib import Path

import pytest

import distlab as dl
from distlab.extras.hosts import interpreter
from support.scripts import run_script

UNTESTED = {
    "on Python 3.": lambda patch: patch.setattr(interpreter, "NEWEST_TESTED", (3, sys.version_info.minor - 1)),
    "on free-threaded Python": lambda patch: patch.setitem(sysconfig.get_config_vars(), "Py_GIL_DISABLED", 1),
    "on pypy": lambda patch: patch.setattr(sys.implementation, "name", "pypy"),
}


@pytest.mark.parametrize("name", UNTESTED)
def test_an_untested_interpreter_is_refused_by_name_unless_it_is_allowed(name, monkeypatch):
    monkeypatch.delenv("DISTLAB_ALLOW_UNTESTED_PYTHON", raising=False)
    UNTESTED[name](monkeypatch)
    with pytest.raises(dl.NotSimulated, match=f"{name}.*DISTLAB_ALLOW_UNTESTED_PYTHON=1"):
        dl.Hosts({"a": None})
    monkeypatch.setenv("DISTLAB_ALLOW_UNTESTED_PYTHON", "no")
    with pytest.raises(dl.ParameterError, match="DISTLAB_ALLOW_UNTESTED_PYTHON.*0 or 1.*'no'"):
        dl.Hosts({"a": None})
    monkeypatch.setenv("DISTLAB_ALLOW_UNTESTED_PYTHON", "1")
    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", lambda: dl.here().name) == "a"


@pytest.mark.thorough
@pytest.mark.parametrize("difference", ["", "del ctypes.pythonapi"])
def test_the_refusal_comes_before_any_patch(difference, tmp_path):
    script = f"""
        import ctypes, gc, os, socket, sys, time
        import distlab as dl

        def state():
            return id(type(time.time)), id(type(open)), socket.socket.send, [*sys.meta_path, *gc.callbacks], sys.stdout

        dl.Raft(3)
        os.environ.pop("DISTLAB_ALLOW_UNTESTED_PYTHON", None)
        before, sys.implementation.name = state(), "other"
        {difference}
        try:
            dl.Hosts(dict(a=None), private=["support"])
        except dl.NotSimulated as error:
            print("other" in error.what, state() == before)
    """
    assert run_script(tmp_path, script) == "True True\n"


def test_the_newest_tested_python_is_the_newest_in_the_classifiers():
    project = (Path(__file__).parents[4] / "pyproject.toml").read_text(encoding="utf-8")
    assert (3, max(map(int, re.findall(r"Python :: 3\.(\d+)", project)))) == interpreter.NEWEST_TESTED
