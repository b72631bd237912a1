"""Tests of the ways to install from source. A tiny crate stands in for the workspace, with the real backend and wrapper."""

import json
import platform
import shutil
import subprocess
import sys
import tarfile
import tomllib
import zipfile

import pytest

from support.paths import ROOT
from support.pictures import free_port, needs
from support.platforms import about

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.skipif(not (shutil.which("cargo") and shutil.which("git")), reason="needs cargo and git"),
    needs("maturin", "pip"),
    about("os.fork"),  # the compiler that records its arguments is a shell script
]

BUILD_FILES = ("backend.py", "few-passes.sh", ".cargo/config.toml")
FEW_PASSES = "-Cno-prepopulate-passes"

MANIFEST = """
[workspace]

[package]
name = "standin"
version = "1.0.0"
edition = "2024"

[profile.release]
opt-level = 2
"""

PIP = (sys.executable, "-m", "pip", "install", "--no-cache-dir")
UV = (sys.executable, "-m", "uv", "pip", "install", "--no-cache", "--python", sys.executable)
INSTALLERS = [pytest.param(PIP, id="pip"), pytest.param(UV, id="uv", marks=needs("uv"))]


def run(*command, cwd):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def script(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n", "utf-8")
    path.chmod(0o755)
    return str(path)


def build_sdist(source):
    """Build a source distribution in a folder, as a build frontend does, and return its path."""
    run(sys.executable, "-B", "-c", "import backend; backend.build_sdist('dist')", cwd=source)
    (sdist,) = (source / "dist").glob("*.tar.gz")
    return sdist


class StandIn:
    """A project without Git, whose program prints a word."""

    def __init__(self, folder):
        self.folder, self.source, self.log = folder, folder / "source", folder / "compiler.log"
        for name in ("src", ".cargo"):
            (self.source / name).mkdir(parents=True)
        for name in BUILD_FILES:
            shutil.copy(ROOT / name, self.source / name)
        system = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["build-system"]
        settings = ["[build-system]", *(f"{key} = {json.dumps(value)}" for key, value in system.items())]
        settings += ["[project]", 'name = "standin"', 'version = "1.0.0"']
        (self.source / "pyproject.toml").write_text("\n".join(settings), "utf-8")
        (self.source / "Cargo.toml").write_text(MANIFEST, "utf-8")
        (self.source / "src/main.rs").write_text('fn main() { println!("installed"); }', "utf-8")

    def git_url(self):
        author = ("-c", "user.name=A", "-c", "user.email=a@example.org", "-c", "commit.gpgsign=false")
        for command in (("init",), ("add", "."), (*author, "commit", "--message=Start")):
            run("git", *command, cwd=self.source)
        return f"git+{self.source.as_uri()}"

    def install(self, installer, *requirement):
        """Install the program and run it. Return the arguments with which it was compiled."""
        options = ("--no-build-isolation", "--no-index", "--target", "site")
        run(*installer, *options, *requirement, cwd=self.folder)
        assert run(self.folder / "site/bin/standin", cwd=self.folder) == "installed\n"
        (line,) = (line for line in self.log.read_text("utf-8").splitlines() if "--crate-name standin" in line)
        return line.split()

    def wheel_tag(self, *options):
        """Build a wheel, and return its platform tag."""
        command = ("wheel", "--no-build-isolation", "--no-index", "--no-cache-dir", *options, ".")
        run(sys.executable, "-m", "pip", *command, cwd=self.source)
        (wheel,) = self.source.glob("*.whl")
        tag = wheel.stem.rpartition("-")[2]
        assert tag.partition(".")[0] in zipfile.Path(wheel, "standin-1.0.0.dist-info/WHEEL").read_text("utf-8")
        return tag


@pytest.fixture
def project(tmp_path, monkeypatch):
    for name in ("RUSTC_WRAPPER", "RUSTC_WORKSPACE_WRAPPER", "CARGO_TARGET_DIR", "MATURIN_PEP517_ARGS"):
        monkeypatch.delenv(name, raising=False)
    made = StandIn(tmp_path)
    monkeypatch.setenv("RUSTC", script(tmp_path / "rustc", f'echo "$*" >>"{made.log}"\nexec rustc "$@"'))
    return made


@pytest.mark.parametrize("installer", INSTALLERS)
def test_a_git_url_is_compiled_with_few_passes(project, installer):
    assert FEW_PASSES in project.install(installer, project.git_url())


@pytest.mark.parametrize("installer", INSTALLERS)
def test_an_sdist_that_was_built_without_git_is_compiled_with_few_passes(project, installer):
    assert FEW_PASSES in project.install(installer, build_sdist(project.source))


def test_an_editable_install_from_files_without_modes_is_compiled_with_few_passes(project):
    (project.source / "few-passes.sh").chmod(0o644)
    assert FEW_PASSES in project.install(PIP, "--editable", project.source)


@pytest.mark.skipif(not shutil.which("sccache"), reason="needs sccache")
def test_sccache_runs_the_wrapper(project, monkeypatch, tmp_path_factory):
    home = tmp_path_factory.mktemp("sccache")  # the path of a socket must be short
    monkeypatch.setenv("RUSTC_WRAPPER", "sccache")
    monkeypatch.setenv("SCCACHE_DIR", str(home / "cache"))
    monkeypatch.setenv("SCCACHE_SERVER_UDS", str(home / "socket"))
    monkeypatch.setenv("SCCACHE_SERVER_PORT", str(free_port()))  # for versions that have no Unix socket
    run("sccache", "--start-server", cwd=home)
    try:
        assert FEW_PASSES in project.install(PIP, project.source)
    finally:
        run("sccache", "--stop-server", cwd=home)


@pytest.mark.parametrize(("variable", "keeps_ours"), [("RUSTC_WRAPPER", True), ("RUSTC_WORKSPACE_WRAPPER", False)])
def test_a_wrapper_of_the_user_is_run(project, monkeypatch, variable, keeps_ours):
    monkeypatch.setenv(variable, script(project.folder / "own", 'exec "$@" --cfg=own'))
    arguments = project.install(PIP, project.source)
    assert "--cfg=own" in arguments
    assert (FEW_PASSES in arguments) == keeps_ours


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="needs Linux with glibc")
@pytest.mark.parametrize(
    ("options", "start"), [((), "manylinux_2_"), (("--config-settings=build-args=--compatibility linux",), "linux_")]
)
def test_the_tag_of_a_wheel_names_its_glibc_unless_the_user_chooses_one(project, options, start):
    assert project.wheel_tag(*options).startswith(start)


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="needs a Git checkout")
def test_the_real_sdist_has_its_build_files_and_no_output_without_git(tmp_path):
    for name in run("git", "ls-files", "-z", ":!tests/released", cwd=ROOT).split("\0")[:-1]:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    output = {"dist/old.whl", "env/pyvenv.cfg", "out/ring.png"}
    for name in output:
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).touch()
    with tarfile.open(build_sdist(tmp_path)) as sdist:
        names = {name.partition("/")[2] for name in sdist.getnames()}
    assert set(BUILD_FILES) - names == set()
    assert names & output == set()
