"""Copy the notebooks out of the package, from Python or from the command line."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from pathlib import Path

from .._compat._saved import write_whole
from .._support._printable import shell_command

__all__ = ["copy"]


def copy(folder: str | Path, *, force: bool = False) -> tuple[list[Path], list[Path]]:
    """Copy the notebooks into a folder, which is created if needed.

    Parameters
    ----------
    folder : str or Path
        The destination folder.
    force : bool
        Whether to overwrite notebooks that were modified in the folder. By default they are kept.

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
    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    copied, kept = [], []
    for source in sorted(_source_folder().glob("*.ipynb")):
        target = folder / source.name
        if target.exists() and not force and target.read_bytes() != source.read_bytes():
            kept.append(target)
        else:
            write_whole(target, source.read_bytes())
            copied.append(target)
    return copied, kept


def _source_folder() -> Path:
    """Return the folder of the notebooks: ``notebooks/`` of a checkout, or this package if a wheel installed it."""
    here = Path(__file__).resolve().parent
    root = here.parent.parent.parent
    is_checkout = here == root / "python" / "distlab" / "notebooks" and (root / "src" / "py").is_dir()
    return root / "notebooks" if is_checkout else here


def main(arguments: Sequence[str] | None = None) -> int:
    """Run ``distlab notebooks``."""
    parser = argparse.ArgumentParser(prog="distlab notebooks", description="Copy the notebooks into a folder.")
    parser.add_argument("folder", type=Path, metavar="DIR", help="destination folder, which is created if needed")
    parser.add_argument("--force", action="store_true", help="overwrite notebooks that you have changed")
    options = parser.parse_args(arguments)
    try:
        copied, kept = copy(options.folder, force=options.force)
    except OSError as error:
        parser.error(f"cannot write to {options.folder}: {error.strerror}")
    print(f"{len(copied)} notebooks are in {options.folder}")
    for path in kept:
        print(f"  {path.name} was changed there and is kept; --force overwrites it")
    print("start with 00_tour.ipynb; course.ipynb lists the topics in the order of the lecture notes")
    jupyter = shell_command(["jupyter", "lab", str(options.folder)])
    print(f'to open them: pip install "distlab[lab]", then {jupyter}')
    return 0
