"""Copy the notebooks and the manual out of the package, from Python or from the command line."""

from __future__ import annotations

import argparse
import hashlib
import json
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Literal

from .._compat._saved import write_whole
from .._compat.migrations.formats import notebook_checksum_files
from .._support._printable import shell_command
from . import _manual

__all__ = ["copy"]

_LAB_MODULES = ("jupyterlab", "matplotlib", "anywidget", "pandas", "pytest", "aiohttp", "pysyncobj", "redis")
"""Modules by which to tell that the extra ``lab`` is installed."""

_Outcome = Literal["added", "replaced", "removed", "current", "kept"]


def copy(folder: str | Path, *, force: bool = False) -> tuple[list[Path], list[Path]]:
    """Copy the notebooks and the manual into a folder, which is created if needed.

    Each page of the manual becomes a notebook in the subfolder ``manual``. The tutorial and the guide on exam questions
    have cells to run.

    Copying again after an upgrade replaces each notebook that is as distlab has written it, or removes it if the
    package no longer has it. Missing notebooks are written again. A notebook with other cells, outputs or metadata is
    kept; one that was only opened and saved counts as unmodified.

    Parameters
    ----------
    folder : str or Path
        The destination folder.
    force : bool
        Whether to overwrite notebooks that were modified in the folder, which erases those changes.

    Returns
    -------
    copied, kept : list of Path
        The notebooks that now match the package, and the modified ones that were kept.

    Examples
    --------
    >>> import tempfile
    >>> from distlab import notebooks
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     copied, kept = notebooks.copy(folder)
    >>> copied[0].name, kept
    ('00_tour.ipynb', [])
    """
    outcomes = _update(Path(folder), force=force)
    copied = [path for path, outcome in outcomes.items() if outcome not in ("kept", "removed")]
    return copied, [path for path, outcome in outcomes.items() if outcome == "kept"]


def _update(folder: Path, *, force: bool) -> dict[Path, _Outcome]:
    """Bring a folder up to date, and return what happened to each notebook."""
    record = folder / "manual" / ".checksums"
    lists = [path for path in (*notebook_checksum_files(), record) if path.exists()]
    known = {line for path in lists for line in path.read_text(encoding="utf-8", errors="replace").splitlines()}
    outcomes: dict[Path, _Outcome] = {}
    checksums = []
    for name, content in _manual.notebooks():
        target = folder / name
        checksums.append(_checksum(name, content))
        present = _checksum(name, target.read_bytes()) if target.exists() else None
        if not force and present == checksums[-1]:
            outcomes[target] = "current"
        elif force or present is None or present in known:
            target.parent.mkdir(parents=True, exist_ok=True)
            write_whole(target, content)
            outcomes[target] = "added" if present is None else "replaced"
        else:
            outcomes[target] = "kept"
    names = {line.partition("  ")[2] for line in known}
    for path in sorted({*folder.glob("*.ipynb"), *folder.glob("manual/**/*.ipynb")} - outcomes.keys()):
        name = path.relative_to(folder).as_posix()
        if name in names and _checksum(name, path.read_bytes()) in known:
            path.unlink()
            outcomes[path] = "removed"
    record.parent.mkdir(exist_ok=True)
    write_whole(record, "".join(f"{line}\n" for line in checksums).encode())
    return outcomes


def _checksum(name: str, content: bytes) -> str:
    """Return the line that records a notebook. It omits what an editor changes when it only opens and saves one.

    Users' folders store such lines, so this function must keep its results.
    """
    # A file that is not a notebook is recorded by its bytes.
    with suppress(AttributeError, KeyError, RecursionError, TypeError, ValueError):
        notebook = json.loads(content, parse_int=float)  # JavaScript writes 1.0 as 1
        for field in ("kernelspec", "language_info"):
            notebook["metadata"].pop(field, None)
        for cell in notebook["cells"]:
            cell.pop("id", None)
            cell["metadata"].pop("trusted", None)
            if cell["metadata"].get("editable"):
                del cell["metadata"]["editable"]
        content = json.dumps(_normalized([notebook["metadata"], notebook["cells"]]), sort_keys=True).encode()
    return f"{hashlib.sha256(content).hexdigest()}  {name}"


def _normalized(value: Any) -> Any:
    """Join lists of lines and drop empty fields, since a notebook may have either form."""
    if isinstance(value, list):
        return "".join(value) if all(isinstance(item, str) for item in value) else list(map(_normalized, value))
    if isinstance(value, dict):
        fields = {name: _normalized(field) for name, field in value.items()}
        return {name: field for name, field in fields.items() if field not in ("", {}, None)}
    return value


def main(arguments: Sequence[str] | None = None) -> int:
    """Run ``distlab notebooks``."""
    description = "Copy the notebooks and the manual into a folder, or update those that you have not changed."
    parser = argparse.ArgumentParser(prog="distlab notebooks", description=description)
    parser.add_argument("folder", type=Path, metavar="DIR", help="destination folder, which is created if needed")
    parser.add_argument(
        "--force", action="store_true", help="overwrite changed notebooks too, which erases your changes"
    )
    options = parser.parse_args(arguments)
    try:
        outcomes = _update(options.folder, force=options.force)
    except OSError as error:
        parser.error(f"cannot write to {options.folder}: {error.strerror}")
    present = [path for path, outcome in outcomes.items() if outcome != "removed"]
    pages = sum(path.parent != options.folder for path in present)
    print(f"{len(present) - pages} notebooks are in {options.folder}, with {pages} pages of the manual")
    counts = Counter(outcomes.values())
    if counts["added"] < len(outcomes):
        print(f"{counts['replaced']} were replaced, {counts['added']} added, and {counts['current']} were up to date")
    notes = {"kept": "was changed there and is kept", "removed": "was removed, since this version no longer has it"}
    for path, outcome in outcomes.items():
        if outcome in notes:
            print(f"  {path.relative_to(options.folder)} {notes[outcome]}")
    if counts["kept"]:
        print("to get this version of a changed notebook, rename yours and run this command again")
    print("start with 00_tour.ipynb; course.ipynb lists the topics in the order of the lecture notes")
    print("manual/README.ipynb leads to the tutorial, the guide on exam questions and all other pages")
    install = "" if all(map(find_spec, _LAB_MODULES)) else 'pip install "distlab[lab]", then '
    print(f"to open them: {install}{shell_command(['jupyter', 'lab', str(options.folder)])}")
    return 0
