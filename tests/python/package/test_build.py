"""Tests that the build compiles nothing twice, and that the crates can be packaged."""

import os
import re
import shutil
import subprocess
import tomllib

import pytest

from support.paths import ROOT


def features(*selection):
    """Return the features of each library in a build, without build scripts and macros."""
    command = ["cargo", "tree", "--locked", "--prefix", "none", "--format", "{p}|{f}", *selection]
    lines = subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True).stdout.splitlines()
    return dict(line.removesuffix(" (*)").split("|") for line in lines if line)


@pytest.mark.skipif(not shutil.which("cargo"), reason="needs cargo")
def test_the_module_and_the_rust_tests_enable_the_same_features():
    """A library with other features is compiled again for the tests, and so is every crate that depends on it."""
    module = features("--package", "distlab", "--features", "python", "--edges", "normal,no-proc-macro")
    tests = features("--edges", "normal,dev,no-proc-macro")
    shared = [name for name in module.keys() & tests.keys() if not name.startswith("distlab v")]
    assert len(shared) > 50
    assert {name: (module[name], tests[name]) for name in shared if module[name] != tests[name]} == {}


def test_each_crate_has_a_version_and_includes_no_file_from_outside():
    """A package needs both. ``make crates`` builds the packages themselves."""
    workspace = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]
    crates = [crate for name, crate in workspace["dependencies"].items() if name.startswith("distlab-")]
    assert {crate.get("version") for crate in crates} == {"=" + workspace["package"]["version"]}
    included = [
        (folder, (source.parent / name).resolve())
        for folder in (ROOT / crate["path"] for crate in crates)
        for source in folder.rglob("*.rs")
        if "tests" not in source.relative_to(folder).as_posix()
        for name in re.findall(r'include_\w+!\((?:concat!\()?"(.*?)"', source.read_text("utf-8"))
    ]
    assert included and [path for folder, path in included if not path.is_relative_to(folder)] == []


@pytest.mark.skipif(not shutil.which("sh"), reason="needs a POSIX shell")
def test_a_wheel_is_not_built_without_the_tool_for_its_profile(tmp_path):
    environment = os.environ | {"LLVM_PROFDATA": str(tmp_path / "missing"), "WITHOUT_PGO": ""}
    done = subprocess.run(["sh", ROOT / ".ci/wheel"], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "rustup component add llvm-tools" in done.stderr and "WITHOUT_PGO=1" in done.stderr
