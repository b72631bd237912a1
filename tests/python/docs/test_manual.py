"""The manual has no dead links, its index lists every page, and its reference and table of formats are complete."""

import importlib
import re
import subprocess
import sys

import pytest

import distlab as dl
from support.namespaces import NAMESPACES
from support.notebooks import parts
from support.paths import ROOT

PAGES = [
    *sorted(ROOT.glob("*.md")),
    ROOT / "notebooks" / "README.md",
    *sorted(ROOT.glob("benches/**/*.md")),
    *sorted(ROOT.glob("docs/**/*.md")),
]


def listed():
    """Return the names that the reference documents."""
    pages = "\n".join(path.read_text(encoding="utf-8") for path in ROOT.glob("docs/reference/*.rst"))
    return re.findall(r"^ +distlab\.(\S+)$", pages, re.MULTILINE)


def anchors(page):
    """Return the anchors of a page's headings, as GitHub and the website generate them, or a notebook's."""
    if page.suffix == ".ipynb":
        return set(parts(page))
    titles = re.findall(r"^#+ (.+)$", page.read_text(encoding="utf-8"), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


def test_reference_has_every_public_name():
    public = set()
    for namespace in NAMESPACES:
        module = importlib.import_module(f"distlab.{namespace}".rstrip("."))
        names = [name for name in module.__all__ if not name.startswith("__")]
        public |= {
            f"{namespace}.{name}".lstrip(".")
            for name in names
            if not namespace or getattr(dl, name, None) is not getattr(module, name)
        }
    missing = public - set(listed())
    assert not missing, f"add to a list in docs/reference: {', '.join(sorted(missing))}"
    assert len(set(listed())) == len(listed()), "something is listed twice"


@pytest.mark.parametrize("page", PAGES, ids=lambda path: str(path.relative_to(ROOT)))
def test_no_link_is_dead(page):
    text = re.sub(r"^```.*?^```", "", page.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)
    for link in re.findall(r"\]\(([^)\s]+)\)", text):
        if link.startswith("https://"):
            continue
        path, _, anchor = link.partition("#")
        target = (page.parent / path).resolve() if path else page
        assert target.exists(), f"{page.name}: {link}"
        assert not anchor or anchor in anchors(target), f"{page.name}: {link}"


def test_the_indexes_list_every_page():
    docs = ROOT / "docs"
    unlisted = []
    for page in docs.glob("**/*.md"):
        folder = docs / "extras" if page.parent.name == "extras" and page.name != "README.md" else docs
        if f"]({page.relative_to(folder).as_posix()}) |" not in (folder / "README.md").read_text(encoding="utf-8"):
            unlisted.append(page)
    assert unlisted == [docs / "README.md"]


def test_only_the_installation_page_names_distlab_to_pip():
    """No package index has distlab, so ``pip install "distlab[plot]"`` needs the explanation that is given there."""
    naming = [it.name for it in PAGES if re.search(r"pip install ['\"]?distlab", it.read_text(encoding="utf-8"))]
    assert naming == ["hosting.md", "installation.md"]  # the first adds the wheel to a site's own index


def test_no_example_assigns_to_an_underscore():
    """``conftest.py`` at the root lets an example omit a result that is of no interest."""
    assignment = re.compile(r"^(>>>|\.\.\.) +_ = ", re.MULTILINE)
    assert [it.name for it in PAGES if assignment.search(it.read_text(encoding="utf-8"))] == []


@pytest.mark.slow
def test_website_has_no_warnings(tmp_path):
    pytest.importorskip("myst_nb", reason="the extra docs is not installed")
    command = [
        sys.executable,
        "-m",
        "sphinx",
        "-q",
        "-b",
        "dummy",
        "-c",
        "docs",
        "-d",
        tmp_path,
        ".",
        tmp_path / "site",
    ]
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=600, check=False)
    assert ran.returncode == 0 and not ran.stderr, ran.stderr


def test_every_name_in_the_reference_exists():
    for path in listed():
        it = dl
        for part in path.split("."):
            it = getattr(it, part)
