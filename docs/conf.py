"""How ``make site`` builds the website: README.md is its first page, and the table of pages there is its menu.

The source folder is the whole repository, so that a link works in a checkout, on the repository's page and here alike.
"""

from __future__ import annotations

import inspect
import re
import sys
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

project = "distlab"
author = "the distlab contributors"

extensions = ["myst_nb", "sphinx.ext.autodoc", "sphinx.ext.napoleon", "sphinx_copybutton"]
root_doc = "README"
include_patterns = ["*.md", "docs/**", "benches/*.md", "notebooks/*"]
exclude_patterns = ["target*", "out", "src", "tests", ".*", "**/.*", "docs/templates", "docs/style"]
templates_path = ["templates"]
nitpicky = True
nitpick_ignore_regex = [("py:class", r"(?!distlab).*")]  # types in words, and those of other packages

html_theme = "furo"
html_title = "distlab"
html_static_path = ["style"]
html_css_files = ["manual.css"]
html_additional_pages = {"index": "index.html"}
html_copy_source = False
html_show_sphinx = False
html_show_search_summary = False  # it is fetched, which a page that was opened as a file may not do
html_math_renderer = "mathml"
copybutton_prompt_text = r">>> |\.\.\. |\$ "
copybutton_prompt_is_regexp = True

myst_heading_anchors = 4
myst_enable_extensions = ["dollarmath"]
nb_execution_mode = "off"  # what notebooks show is stored in them
nb_ipywidgets_js: dict[str, Any] = {}  # which would come from elsewhere
nb_mime_priority_overrides = [("html", "application/vnd.jupyter.widget-view+json", None)]

autodoc_typehints = "none"
autodoc_member_order = "bysource"
autodoc_default_options = {"members": True, "show-inheritance": True}
napoleon_google_docstring = False
napoleon_use_ivar = True
napoleon_use_rtype = False
toc_object_entries_show_parents = "hide"


def add_menu(app: Any, name: str, source: list[str]) -> None:
    """Make the menu of the pages that a table links in its first column."""
    pages = re.findall(r"^\| *\[([^\]]+)\]\(([\w/.-]+)\) *\|", source[0], re.MULTILINE)
    if pages and name in (root_doc, "notebooks/README"):
        entries = "\n".join(f"{title} <{path.rsplit('.', 1)[0]}>" for title, path in pages)
        source[0] += f"\n```{{toctree}}\n:hidden:\n\n{entries}\n```\n"


def add_objects(app: Any, name: str, source: list[str]) -> None:
    """Turn each list of names under ``.. objects::`` into a table of them, and what their docstrings say."""

    def documented(names: re.Match[str]) -> str:
        paths = names[1].split()
        rows = [f"   * - :obj:`{path.removeprefix('distlab.')} <{path}>`\n     - {summary(path)}" for path in paths]
        table = ".. list-table::\n   :widths: 30 70\n\n" + "\n".join(rows)
        return "\n\n".join([table, *map(directive, paths)]) + "\n"

    if name.startswith("docs/reference/"):
        source[0] = re.sub(r"^\.\. objects::\n\n((?: +\S+\n)+)", documented, source[0], flags=re.MULTILINE)


def directive(path: str) -> str:
    """What documents an object."""
    it = resolve(path)
    if inspect.ismodule(it):
        return f".. py:module:: {path}\n\n{inspect.getdoc(it)}"
    if isinstance(it, type):
        return f".. autoclass:: {path}\n   :inherited-members: {', '.join(documented_elsewhere(it)) or 'object'}"
    if callable(it):
        return f".. autofunction:: {path}"
    module, name = path.rsplit(".", 1)
    return f".. py:data:: {name}\n   :module: {module}\n\n   " + words(path).replace("\n", "\n   ")


def documented_elsewhere(it: type) -> list[str]:
    """The bases of a class whose members have a place of their own; those of private bases are shown with the class."""
    public = public_classes()
    private = [base for base in it.__mro__[1:] if base.__module__.startswith("distlab") and base not in public]
    return [
        base.__name__
        for base in it.__mro__[1:]
        if base not in private and (base not in public or all(issubclass(base, other) for other in private))
    ]


@cache
def public_classes() -> frozenset[type]:
    """Every class that the reference lists."""
    pages = Path(__file__).parent.glob("reference/*.rst")
    paths = re.findall(
        r"^ +(distlab\.\S+)$", "\n".join(page.read_text(encoding="utf-8") for page in pages), re.MULTILINE
    )
    return frozenset(it for it in map(resolve, paths) if isinstance(it, type))


def name_bases(app: Any, name: str, it: type, options: Any, bases: list[type]) -> None:
    """Name only bases that the reference has."""
    bases[:] = [base for base in bases if base in public_classes()] or [object]


def summary(path: str) -> str:
    """The first sentence about an object."""
    return " ".join(words(path).split("\n\n")[0].split())


def words(path: str) -> str:
    """What is said about an object: of a constant, the text below it in the module that defines it."""
    from sphinx.pycode import ModuleAnalyzer

    it, name = resolve(path), path.rsplit(".", 1)[1]
    if inspect.ismodule(it) or isinstance(it, type) or callable(it):
        return inspect.getdoc(it) or ""
    for module in [module for module in sys.modules if module.startswith("distlab") and module != "distlab._core"]:
        lines = ModuleAnalyzer.for_module(module).find_attr_docs().get(("", name))
        if lines and getattr(sys.modules[module], name, None) is it:
            return "\n".join(lines).strip()
    raise LookupError(f"nothing is said about {path}")


def resolve(path: str) -> Any:
    """What a dotted name stands for."""
    it = import_module("distlab")
    for part in path.split(".")[1:]:
        it = getattr(it, part)
    return it


def tidy_up(app: Any, doctree: Any) -> None:
    """Link types only where they are public classes; end code without the empty line that doctest wants."""
    from docutils.nodes import Text, literal_block
    from sphinx.addnodes import pending_xref

    for block in doctree.findall(literal_block):
        if len(block.children) == 1:
            block.children[0] = Text(block.astext().rstrip())

    for node in list(doctree.findall(pending_xref)):
        if node.get("refdomain") == "py" and node.get("refspecific"):
            target = node["reftarget"].removeprefix("distlab.")
            if isinstance(getattr(import_module("distlab"), target, None), type):
                node["reftarget"], node["refspecific"] = f"distlab.{target}", False
            else:
                node.replace_self(node.children)


def find_object(app: Any, env: Any, node: Any, content: Any) -> Any:
    """Find what a docstring names without its module: on the same page if there are several, or its class."""
    from sphinx.util.nodes import make_refnode

    known = env.domains["py"].objects
    target = node["reftarget"] if node.get("refdomain") == "py" else ""
    for name in (target, target.rpartition(".")[0]):
        found = [it for it in known if name and f".{it}".endswith(f".{name}")]
        found.sort(key=lambda it: (known[it].docname != node["refdoc"], it.count("."), it))
        if found:
            return make_refnode(app.builder, node["refdoc"], known[found[0]].docname, known[found[0]].node_id, content)
    return None


def link_names(app: Any, doctree: Any, name: str) -> None:
    """Link what pages call ``dl.Raft`` to the reference; a name that is not there is a dead link."""
    from docutils import nodes
    from sphinx.util import logging
    from sphinx.util.nodes import make_refnode

    known = app.env.domains["py"].objects
    for literal in list(doctree.findall(nodes.literal)):
        found = re.match(r"dl\.([A-Za-z_][\w.]*)", literal.astext())
        if found is None or isinstance(literal.parent, nodes.reference):
            continue
        owner, _, member = f"distlab.{found[1]}".rpartition(".")
        bases = getattr(resolve(owner), "__mro__", ())
        names = [f"{owner}.{member}", *(f"distlab.{base.__name__}.{member}" for base in bases)]
        entry = next((known[it] for it in names if it in known), None)
        if entry is None:
            logging.getLogger(__name__).warning("%s is not in the reference", literal.astext(), location=literal)
        else:
            literal.replace_self(make_refnode(app.builder, name, entry.docname, entry.node_id, literal.deepcopy()))


def write_math(writer: Any, node: Any, *, block: bool) -> None:
    """Write a formula as MathML, which browsers draw without a script."""
    from docutils.nodes import SkipNode
    from docutils.utils.math.latex2mathml import tex2mathml

    writer.body.append(tex2mathml(node.astext(), as_block=block))
    raise SkipNode


def setup(app: Any) -> None:
    """Tell Sphinx about the functions above."""
    app.connect("source-read", add_menu)
    app.connect("source-read", add_objects)
    app.connect("autodoc-process-bases", name_bases)
    app.connect("doctree-read", tidy_up)
    app.connect("missing-reference", find_object)
    app.connect("doctree-resolved", link_names)
    app.add_html_math_renderer(
        "mathml",
        inline_renderers=(lambda writer, node: write_math(writer, node, block=False), None),
        block_renderers=(lambda writer, node: write_math(writer, node, block=True), None),
    )
