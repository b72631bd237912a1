"""``distlab notebooks`` updates the folder of an earlier version, and keeps every edit."""

import copy
import json
import re
import runpy
import shutil
import subprocess
import tarfile
from io import BytesIO

import pytest

from distlab import notebooks
from distlab._compat.migrations.formats import notebook_checksum_files
from distlab.notebooks import _manual, copying
from support.paths import RELEASES, ROOT

PINNED = sorted(path.name for path in RELEASES.iterdir() if path.is_dir())
OUTPUT = {"output_type": "execute_result", "data": {"text/plain": "1\n2", "application/json": [1.0]}}
OLD = {
    "cells": [
        {"cell_type": "markdown", "metadata": {}, "source": "# Title\nExercise"},
        {"cell_type": "code", "metadata": {}, "source": "f()", "execution_count": None, "outputs": [OUTPUT]},
    ],
    "metadata": {"language_info": {"version": "3.11.2"}},
    "nbformat": 4,
    "nbformat_minor": 4,
}
OLD_CHECKSUM = "5411a0b5d7bedca4d967955bd7ca63de1e9c53fcdd696c201e86b8d876a621df"  # must never change
NEW = json.dumps(OLD).replace("Title", "New title").encode()


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The folder of a release without a record. Today's version has a new a.ipynb, and no gone.ipynb."""
    lists, folder = tmp_path / "released", tmp_path / "course"
    lists.mkdir()
    folder.mkdir()
    (lists / "old.txt").write_text(f"{OLD_CHECKSUM}  a.ipynb\n{OLD_CHECKSUM}  gone.ipynb\n", newline="\r\n")
    monkeypatch.setattr(copying, "notebook_checksum_files", lists.iterdir)
    monkeypatch.setattr(_manual, "notebooks", {"a.ipynb": NEW}.items)
    (folder / "a.ipynb").write_text(json.dumps(OLD))
    return folder


def as_an_editor_saves(notebook):
    """Return the text of a notebook after it was opened and saved on Windows."""
    notebook = copy.deepcopy(notebook) | {"nbformat_minor": 5}
    notebook["metadata"] |= {"kernelspec": {"name": "mine"}, "language_info": {"version": "3.13.0"}}
    for number, cell in enumerate(notebook["cells"]):
        cell.update(id=f"c{number}", source=cell["source"].splitlines(keepends=True))
        cell["metadata"] |= {"editable": True, "trusted": True, "slideshow": {"slide_type": ""}}
    return json.dumps(notebook, indent=1, sort_keys=True).replace("1.0", "1").replace("\n", "\r\n").encode()


@pytest.mark.parametrize("content", [json.dumps(OLD).encode(), as_an_editor_saves(OLD)], ids=["as copied", "saved"])
def test_a_released_notebook_is_replaced(folder, content):
    (folder / "a.ipynb").write_bytes(content)
    assert notebooks.copy(folder) == ([folder / "a.ipynb"], [])
    assert (folder / "a.ipynb").read_bytes() == NEW


def test_every_edit_is_kept_and_erasing_it_is_not_advised(folder, capsys):
    text = json.dumps(OLD)
    edits = [
        *(text.replace(old, new) for old, new in [("Exercise", "Answer"), ("f()", "f() "), ("1\\n2", "3")]),
        text.replace("markdown", "raw"),
        text.replace('"metadata": {}', '"metadata": {"tags": ["solution"]}'),
        text.replace('"metadata": {}', '"metadata": {"editable": false}'),
        text.replace('"language_info"', '"authors": "me", "language_info"'),
        json.dumps(OLD | {"cells": OLD["cells"][::-1]}),
        *(text[:-5], "", "[]", '{"cells": [1], "metadata": {}}'),
    ]
    for edit in edits:
        (folder / "a.ipynb").write_text(edit)
        copying.main([str(folder)])
        printed = capsys.readouterr().out
        assert (folder / "a.ipynb").read_text() == edit
        assert "a.ipynb was changed there and is kept" in printed and "rename" in printed and "--force" not in printed


def test_a_notebook_that_is_no_longer_shipped_is_removed_unless_it_was_edited(folder, capsys):
    for name in "gone.ipynb", "my copy.ipynb":
        shutil.copy(folder / "a.ipynb", folder / name)
    copying.main([str(folder)])
    assert "gone.ipynb was removed" in capsys.readouterr().out
    assert sorted(path.name for path in folder.glob("*.ipynb")) == ["a.ipynb", "my copy.ipynb"]
    (folder / "gone.ipynb").write_bytes(NEW)
    notebooks.copy(folder)
    assert (folder / "gone.ipynb").read_bytes() == NEW


def test_a_second_run_writes_only_missing_notebooks(folder, capsys):
    saved = as_an_editor_saves(json.loads(NEW))
    (folder / "a.ipynb").write_bytes(saved)
    copying.main([str(folder)])
    assert "0 were replaced, 0 added, and 1 were up to date" in capsys.readouterr().out
    assert (folder / "a.ipynb").read_bytes() == saved
    (folder / "a.ipynb").unlink()
    notebooks.copy(folder)
    assert (folder / "a.ipynb").read_bytes() == NEW


def test_the_record_of_a_folder_serves_as_the_list_of_its_release(folder, monkeypatch):
    notebooks.copy(folder)
    shutil.move(folder / "manual" / ".checksums", folder.with_name("released") / "new.txt")
    monkeypatch.setattr(_manual, "notebooks", {"a.ipynb": b"newer"}.items)
    assert notebooks.copy(folder) == ([folder / "a.ipynb"], [])


def test_every_release_has_its_checksums():
    assert sorted(path.stem for path in notebook_checksum_files()) == PINNED, "see CONTRIBUTING.md"
    for path in notebook_checksum_files():
        assert re.fullmatch(r"([0-9a-f]{64}  \S+\.ipynb\n){9,}", path.read_text(encoding="utf-8")), path.name


@pytest.mark.thorough
@pytest.mark.parametrize("release", PINNED)
def test_the_checksums_are_those_of_the_released_notebooks(release, tmp_path):
    command = ["git", "archive", release, "--", "*.ipynb", "*.md", "*.p[ny]*"]
    archive = shutil.which("git") and subprocess.run(command, cwd=ROOT, capture_output=True, check=False).stdout
    if not archive:
        pytest.skip("needs the history of the repository")
    with tarfile.open(fileobj=BytesIO(archive)) as files:
        for member in (member for member in files if member.isfile()):
            (tmp_path / member.name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / member.name).write_bytes(files.extractfile(member).read())
    (tmp_path / "src" / "py").mkdir(parents=True, exist_ok=True)  # marks a checkout
    generator = tmp_path / "python/distlab/notebooks/_manual.py"
    copied = ((path.name, path.read_bytes()) for path in tmp_path.glob("**/notebooks/*.ipynb"))
    written = runpy.run_path(str(generator))["notebooks"]() if generator.exists() else copied
    listed = (
        next(path for path in notebook_checksum_files() if path.stem == release)
        .read_text(encoding="utf-8")
        .splitlines()
    )
    assert {copying._checksum(name, content) for name, content in written} == set(listed)
