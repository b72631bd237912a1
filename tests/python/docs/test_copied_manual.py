"""``distlab notebooks`` writes the whole manual, with its pictures and without dead links."""

import json
import re
import runpy
import shutil
import tomllib

import pytest

from distlab import notebooks
from distlab.notebooks import _manual, copying
from support.notebooks import RUNNABLE_PAGES
from support.paths import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("course").resolve()


@pytest.fixture(scope="module")
def cells(folder):
    """The cells of each copied notebook, by its path."""
    return {path: json.loads(path.read_bytes())["cells"] for path in notebooks.copy(folder)[0]}


def prose(*cells):
    text = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
    return re.sub(r"```.*?```", "", text, flags=re.DOTALL)


@pytest.mark.thorough
def test_every_page_can_be_reached_from_the_tour_and_no_link_is_dead(folder, cells):
    reached = [folder / "00_tour.ipynb"]
    for path in reached:
        for name, anchor in re.findall(r"\]\((?!https://|attachment:)([^)#\s]*)#?([^)\s]*)\)", prose(*cells[path])):
            target = (path.parent / name).resolve() if name else path
            assert target in cells, (path, name)
            titles = re.findall(r"^#+ (.+)", prose(*cells[target]), re.MULTILINE)
            assert anchor in ["", *(title.replace("`", "").replace(" ", "-") for title in titles)], (path, name)
            if target not in reached:
                reached.append(target)
    assert set(reached) == set(cells)
    assert {page.stem for page in ROOT.glob("docs/**/*.md")} <= {path.stem for path in reached}


def test_every_picture_is_attached_to_its_cell(cells):
    shown = [
        cell["attachments"][address.removeprefix("attachment:")]["image/png"]
        for notebook in cells.values()
        for cell in notebook
        for address in re.findall(r"!\[.*?\]\((.+?)\)", prose(cell))
    ]
    assert shown and all(encoded.startswith("iVBOR") for encoded in shown)


def test_the_course_links_to_the_guide_on_exam_questions(folder, cells):
    assert "[exam questions](manual/guide/exam-questions.ipynb)" in prose(*cells[folder / "course.ipynb"])


def test_a_file_that_is_not_copied_is_named(folder, cells):
    assert "(`CONTRIBUTING.md` in distlab's source)" in prose(*cells[folder / "manual/README.ipynb"])


def test_all_examples_of_the_tutorial_and_the_exam_guide_are_code_cells(folder, cells):
    for name in RUNNABLE_PAGES:
        assert ">>>" not in json.dumps(cells[folder / name])
        assert [compile(cell["source"], name, "exec") for cell in cells[folder / name] if cell["cell_type"] == "code"]


@pytest.mark.slow
def test_every_copy_is_a_valid_notebook(cells):
    nbformat = pytest.importorskip("nbformat")
    for path in cells:
        nbformat.validate(json.loads(path.read_bytes()))


@pytest.mark.thorough
def test_the_files_that_the_wheel_includes_give_the_same_notebooks(tmp_path):
    for rule in PROJECT["tool"]["maturin"]["include"]:
        for source in ROOT.glob(rule["path"]) if rule.get("format") != "sdist" else ():
            target = tmp_path / rule["to"] / source.relative_to(ROOT)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, target)
    installed = runpy.run_path(shutil.copy(_manual.__file__, tmp_path / "distlab/notebooks"))
    assert list(installed["notebooks"]()) == list(_manual.notebooks())


@pytest.fixture
def package(monkeypatch):
    """The notebooks of a small package, which a test can change."""
    contents = dict.fromkeys(["a.ipynb", "b.ipynb", "manual/a.ipynb", "manual/b.ipynb"], b"old")
    monkeypatch.setattr(_manual, "notebooks", contents.items)
    return contents


def test_an_upgrade_replaces_only_unmodified_notebooks_and_counts_all(package, tmp_path, capsys):
    paths, _ = notebooks.copy(tmp_path)
    for path in paths[::2]:
        path.write_bytes(b"mine")
    package.update(dict.fromkeys(package, b"new"))
    for _ in range(2):
        copying.main([str(tmp_path)])
        assert [path.read_bytes() for path in paths] == [b"mine", b"new", b"mine", b"new"]
        assert capsys.readouterr().out.startswith(f"2 notebooks are in {tmp_path}, with 2 pages")


def test_installing_is_advised_only_if_a_package_is_missing(package, tmp_path, capsys, monkeypatch):
    for missing in (None, "jupyterlab", "anywidget"):
        monkeypatch.setattr(copying, "find_spec", lambda name, missing=missing: name != missing)
        copying.main([str(tmp_path)])
        assert ('pip install "distlab[lab]"' in capsys.readouterr().out) == bool(missing)


def test_the_extra_lab_has_pandas_and_pytest():
    lab = PROJECT["project"]["optional-dependencies"]["lab"]
    assert {"pandas", "pytest"} <= {requirement.partition(">")[0] for requirement in lab}
