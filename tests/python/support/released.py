"""Opens the clusters that released versions have saved, and builds them again from the code in their manifests."""

import ast
import importlib.util
import json
import sys
import warnings
from types import FunctionType

import distlab as dl
from distlab._compat.migrations.replays import upgraded_replay
from support.paths import RELEASES

CLUSTERS = {
    f"{manifest.parent.name}-{entry['file'].rpartition('/')[2]}": (manifest.parent, entry)
    for manifest in sorted(RELEASES.glob("*/manifest.json"))
    for entry in json.loads(manifest.read_bytes())["files"]
    if entry["how"] == "cluster"
}
"""The folder and the entry in the manifest of each saved cluster."""


def module_of(folder, name, monkeypatch):
    """Import a module of a release. All releases use the same names."""
    spec = importlib.util.spec_from_file_location(name, folder / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    monkeypatch.setitem(sys.modules, name, module)
    spec.loader.exec_module(module)
    return module


def code_of(mine):
    """Return the classes and functions that a release's files may name."""
    return [code for code in vars(mine).values() if isinstance(code, type | FunctionType) and code.__module__ == "mine"]


def loaded_and_built(name, monkeypatch):
    """Return a saved cluster, and the result of the code that created it."""
    folder, entry = CLUSTERS[name]
    mine = module_of(folder, "mine", monkeypatch)
    space = {}
    for helpers in ("store", "open", "make"):
        if (folder / f"{helpers}.py").exists():
            space |= vars(module_of(folder, helpers, monkeypatch))
    program = ast.parse(entry["made"])
    # Its assertions describe the messages of that release, but some of them also run the cluster.
    program.body = [ast.Expr(line.test) if isinstance(line, ast.Assert) else line for line in program.body]
    for node in ast.walk(program):
        if isinstance(node, ast.Name) and node.id == "it":
            node.id = "cluster"  # as in a replay
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        loaded = dl.load(folder / entry["file"], nodes=code_of(mine))
        exec(upgraded_replay(ast.unparse(program)), space)
    return loaded, space["cluster"]
