"""Sphinx configuration for ``make site``. README.md is the first page, and docs/README.md gives the menu.

The source folder is the whole repository, so that relative links work in a checkout, on GitHub and on the site.
"""

from __future__ import annotations

import inspect
import json
import posixpath
import re
import sys
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).parent / "tools"))

from live_pages import FIRST_CODE, player_code, write_page
from topics import topics

from distlab.notebooks._manual import RUNNABLE
from page_pictures import all_pictures, pictures_in

BROWSER = Path(__file__).parent.parent / "browser"

project = "distlab"
author = "the distlab contributors"

extensions = ["myst_nb", "sphinx.ext.autodoc", "sphinx.ext.napoleon", "sphinx_copybutton"]
root_doc = "README"
include_patterns = ["*.md", "docs/**", "benches/*.md", "benches/*/*.md", "notebooks/*"]
exclude_patterns = ["target*", "out", "browser", "src", "tests", ".*", "**/.*", "docs/templates", "docs/style"]
templates_path = ["templates"]
nitpicky = True
nitpick_ignore_regex = [("py:class", r"(?!distlab).*")]  # informal type names, and types of other packages

html_theme = "furo"
html_title = "distlab"
html_static_path = ["style"]
html_css_files = ["manual.css"]
html_js_files = ["manual.js"]
html_additional_pages = {"index": "index.html"}
html_copy_source = False
html_show_sphinx = False
html_math_renderer = "mathml"
copybutton_prompt_text = r">>> |\.\.\. |\$ "
copybutton_prompt_is_regexp = True

myst_heading_anchors = 4
myst_enable_extensions = ["dollarmath"]
nb_execution_mode = "off"  # the notebooks have stored outputs
nb_ipywidgets_js: dict[str, Any] = {}  # do not load widget scripts from a CDN
nb_mime_priority_overrides = [("html", "application/vnd.jupyter.widget-view+json", None)]

autodoc_typehints = "none"
autodoc_member_order = "bysource"
autodoc_default_options = {"members": True, "show-inheritance": True}
napoleon_google_docstring = False
napoleon_custom_sections = [("Other Parameters", "params_style"), "Combining parameters", "Methods by task"]
napoleon_use_ivar = True
napoleon_use_rtype = False
toc_object_entries_show_parents = "hide"


def add_menu(app: Any, name: str, source: list[str]) -> None:
    """Give the first page the menu of the manual's index, and the indexes of notebooks and extras their own."""
    if name == root_doc:
        index = Path(__file__).with_name("README.md").read_text(encoding="utf-8")
        source[0] += toctree("", ["All pages </docs/README>"]) + menu(index, "docs")
    elif name in ("notebooks/README", "docs/extras/README"):
        source[0] += menu(source[0], posixpath.dirname(name))


def menu(index: str, folder: str) -> str:
    """Return the links in the first column of each table of an index as a menu, under the titles of its sections."""
    found = ""
    for section in re.split(r"^(?=## )", index, flags=re.MULTILINE):
        if pages := re.findall(r"^\| *\[([^\]]+)\]\(([\w/.-]+)\.\w+\) *\|", section, re.MULTILINE):
            heading = re.match(r"## (.+)", section)
            entries = [f"{title} <{posixpath.normpath(f'/{folder}/{path}')}>" for title, path in pages]
            found += toctree(heading[1] if heading else "", entries)
    return found


def toctree(caption: str, entries: list[str]) -> str:
    """Return the directive for one part of the menu."""
    options = [":hidden:", f":caption: {caption}"] if caption else [":hidden:"]
    return "\n".join(["", "```{toctree}", *options, "", *entries, "```", ""])


def convert_anchors(app: Any, name: str, source: list[str]) -> None:
    """Convert links to the headings of notebooks from Jupyter's anchors, which keep case and punctuation."""
    source[0] = re.sub(r"(?<=\.ipynb#)[^)\s]+(?=\))", lambda found: re.sub(r"[^\w-]", "", found[0].lower()), source[0])


def link_course(app: Any, name: str, source: list[str]) -> None:
    """In ``make browser-site``, put a link to JupyterLite below the title of each page that can run there."""
    if not app.tags.has("course"):
        return
    lab = f"{'../' * name.count('/')}course/lab/index.html?path="
    folder, _, stem = name.partition("/")
    if name == root_doc:
        text = f'<a class="course" href="{lab}00_tour.ipynb">Start the course in your browser</a>'
    elif folder == "notebooks" and f"{stem}.ipynb" in (BROWSER / "left-out.txt").read_text(encoding="utf-8"):
        text = "> This notebook cannot run in a browser. It needs an [installed distlab](../docs/installation.md)."
    elif folder == "notebooks" or f"{name}.md".startswith(RUNNABLE):
        path = stem if folder == "notebooks" else f"manual/{stem}"
        text = f'<a class="course" href="{lab}{path}.ipynb">Open this page as a notebook</a>'
    else:
        return
    if source[0].startswith("{"):
        notebook = json.loads(source[0])
        notebook["cells"][0]["source"] = "".join(notebook["cells"][0]["source"]).replace("\n", f"\n\n{text}\n", 1)
        source[0] = json.dumps(notebook)
    else:
        source[0] = source[0].replace("\n", f"\n\n{text}\n", 1)


def fill_templates(app: Any, name: str, template: str, context: dict[str, Any], doctree: Any) -> None:
    """Tell the menu whether the site starts with a live cluster, and give the search the topics of the pages."""
    context["has_live_cluster"] = app.tags.has("course")
    if name == "search":
        context["topics"] = json.dumps(topics())


def add_players(app: Any, name: str, source: list[str]) -> None:
    """Embed a player below each picture whose code makes one. :func:`write_pictures` writes its page."""
    for picture in pictures_in(source[0]):
        if picture.has_player:
            address = f"{'../' * name.count('/')}_players/{picture.name}.html"
            frame = f'<iframe class="player" src="{address}" title="An interactive player" loading="lazy"></iframe>'
            source[0] = source[0].replace(picture.markup, f"{picture.markup}\n\n{frame}")


def write_pictures(app: Any, error: Exception | None) -> None:
    """Run the code of the pages, and write their players and, in place of the committed files, their pictures."""
    if error is None and app.builder.format == "html":
        players = Path(app.outdir, "_players")
        players.mkdir(exist_ok=True)
        for picture in all_pictures():
            png, player = picture.make()
            Path(app.outdir, "_images", picture.path.name).write_bytes(png)
            if player is not None and app.tags.has("course"):
                write_page(players / f"{picture.name}.html", Path(app.outdir), player_code(picture.blocks[-1]))
            elif player is not None:
                player.to_html(players / f"{picture.name}.html")
        if app.tags.has("course"):
            write_page(Path(app.outdir, "index.html"), Path(app.outdir), FIRST_CODE, is_first=True)


def add_objects(app: Any, name: str, source: list[str]) -> None:
    """Expand each list of names under ``.. objects::`` into a summary table and their documentation."""

    def documented(names: re.Match[str]) -> str:
        paths = names[1].split()
        rows = [f"   * - :obj:`{path.removeprefix('distlab.')} <{path}>`\n     - {summary(path)}" for path in paths]
        table = ".. list-table::\n   :widths: 30 70\n\n" + "\n".join(rows)
        return "\n\n".join([table, *map(directive, paths)]) + "\n"

    if name.startswith("docs/reference/"):
        source[0] = re.sub(r"^\.\. objects::\n\n((?: +\S+\n)+)", documented, source[0], flags=re.MULTILINE)


def directive(path: str) -> str:
    """Return the directive that documents an object."""
    it = resolve(path)
    if inspect.ismodule(it):
        return f".. py:module:: {path}\n\n{inspect.getdoc(it)}"
    if isinstance(it, type):
        return f".. autoclass:: {path}\n   :inherited-members: {', '.join(documented_elsewhere(it)) or 'object'}"
    if callable(it):
        return f".. autofunction:: {path}"
    module, name = path.rsplit(".", 1)
    return f".. py:data:: {name}\n   :module: {module}\n\n   " + documentation(path).replace("\n", "\n   ")


def documented_elsewhere(it: type) -> list[str]:
    """Return the bases of a class that have their own entry. Members of private bases are shown with the class."""
    public = public_classes()
    private = [base for base in it.__mro__[1:] if base.__module__.startswith("distlab") and base not in public]
    return [
        base.__name__
        for base in it.__mro__[1:]
        if base not in private and (base not in public or all(issubclass(base, other) for other in private))
    ]


@cache
def public_classes() -> frozenset[type]:
    """Return every class that the reference lists."""
    pages = Path(__file__).parent.glob("reference/*.rst")
    paths = re.findall(
        r"^ +(distlab\.\S+)$", "\n".join(page.read_text(encoding="utf-8") for page in pages), re.MULTILINE
    )
    return frozenset(it for it in map(resolve, paths) if isinstance(it, type))


def name_bases(app: Any, name: str, it: type, options: Any, bases: list[type]) -> None:
    """Show only those base classes that the reference lists."""
    bases[:] = [base for base in bases if base in public_classes()] or [object]


def link_methods(app: Any, what: str, name: str, it: Any, options: Any, lines: list[str]) -> None:
    """Link the names in a cluster's list of methods by task."""
    tasks = import_module("distlab.cluster.tasks")
    if tasks.HEADING in lines:
        start = lines.index(tasks.HEADING) + 2
        common = resolve("distlab.Cluster")
        lines[start : [*lines, ""].index("", start)] = [
            f"- **{title}:** "
            + ", ".join(f":obj:`~{'distlab.Cluster' if hasattr(common, own) else name}.{own}`" for own in names)
            for title, names in tasks.methods_by_task(it).items()
        ]


def summary(path: str) -> str:
    """Return the first paragraph of an object's documentation."""
    return " ".join(documentation(path).split("\n\n")[0].split())


def documentation(path: str) -> str:
    """Return an object's docstring. For a constant, this is the string that follows its definition."""
    from sphinx.pycode import ModuleAnalyzer

    it, name = resolve(path), path.rsplit(".", 1)[1]
    if inspect.ismodule(it) or isinstance(it, type) or callable(it):
        return inspect.getdoc(it) or ""
    for module in [module for module in sys.modules if module.startswith("distlab") and module != "distlab._core"]:
        lines = ModuleAnalyzer.for_module(module).find_attr_docs().get(("", name))
        if lines and getattr(sys.modules[module], name, None) is it:
            return "\n".join(lines).strip()
    raise LookupError(f"{path} has no documentation")


def resolve(path: str) -> Any:
    """Return the object that a dotted name refers to."""
    it = import_module("distlab")
    for part in path.split(".")[1:]:
        it = getattr(it, part)
    return it


def tidy_up(app: Any, doctree: Any) -> None:
    """Link only types that are public classes, and strip the blank line that ends a doctest block."""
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
    """Resolve an unqualified name in a docstring, preferring the same page and falling back to its class."""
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
    """Link names such as ``dl.Raft`` to the reference, and warn about those that it lacks."""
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
    """Write a formula as MathML, which browsers render without a script."""
    from docutils.nodes import SkipNode
    from docutils.utils.math.latex2mathml import tex2mathml

    writer.body.append(tex2mathml(node.astext(), as_block=block))
    raise SkipNode


def setup(app: Any) -> None:
    """Register the hooks above with Sphinx."""
    app.connect("source-read", add_menu)
    app.connect("source-read", add_objects)
    app.connect("source-read", add_players)
    app.connect("source-read", convert_anchors)
    app.connect("source-read", link_course)
    app.connect("autodoc-process-bases", name_bases)
    app.connect("autodoc-process-docstring", link_methods, priority=400)  # before napoleon
    app.connect("doctree-read", tidy_up)
    app.connect("missing-reference", find_object)
    app.connect("doctree-resolved", link_names)
    app.connect("html-page-context", fill_templates)
    app.connect("build-finished", write_pictures)
    app.add_html_math_renderer(
        "mathml",
        inline_renderers=(lambda writer, node: write_math(writer, node, block=False), None),
        block_renderers=(lambda writer, node: write_math(writer, node, block=True), None),
    )
