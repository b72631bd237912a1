"""The names that completion offers for ``distlab``, and suggestions for unknown names."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from pathlib import Path

__all__ = ["common_names", "suggestions"]


def common_names(stub: str) -> list[str]:
    """Return the names that a stub marks with the comment ``# common``: those that programs usually type."""
    return re.findall(r" as (\w+) +# common$", Path(stub).read_text(encoding="utf-8"), re.MULTILINE)


def suggestions(package: str, name: str, origins: Mapping[str, tuple[str, str]]) -> list[str]:
    """Return the full names of up to three public objects that ``name`` may mean, ignoring case and underscores.

    ``origins`` has the module and the original name of each of the package's names. No module is imported.
    """
    if name.startswith("_") or not name.isidentifier():
        return []
    folder = Path(sys.modules[package].__path__[0])
    paths = {own: own for own in origins if not own.startswith("_")}
    for own, (home, original) in origins.items():
        for path in _exported(folder.joinpath(*home.split("."), original), own):
            paths.setdefault(path.rpartition(".")[2], path)
    keys = {known: _key(known) for known in paths}
    wanted = _key(name)
    best = (
        get_close_matches(wanted, keys.values(), n=1, cutoff=0.85)
        # A longer form of a name, as ConsistentHashing is of hashing.
        or sorted((key for key in keys.values() if len(key) > 3 and wanted.endswith(key)), key=len)[-1:]
        or get_close_matches(wanted, keys.values(), n=1, cutoff=0.7)
    )
    found = [name] if name in paths else [known for known, key in keys.items() if key in best]
    found = [known for known in found if known[0].isupper() == name[0].isupper()] or found  # Raft, or the module raft
    return [f"{package}.{paths[known]}" for known in found[:3]]


def _key(name: str) -> str:
    return name.replace("_", "").casefold()


def _exported(module: Path, prefix: str) -> Iterator[str]:
    """Yield the dotted names in ``__all__`` of a module and of the modules that it exports; none if it is no module."""
    source = module / "__init__.py" if module.is_dir() else module.with_suffix(".py")
    if not module.name.islower() or not source.is_file():
        return
    for statement in ast.parse(source.read_bytes()).body:
        match statement:
            case ast.Assign([ast.Name("__all__")], ast.List() as listed):
                names = ast.literal_eval(listed)
                yield from (f"{prefix}.{name}" for name in names)
                for name in names:
                    yield from _exported(module / name, f"{prefix}.{name}")
