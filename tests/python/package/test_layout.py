"""Rules for the files of the package that import-linter cannot express."""

import ast
from collections import Counter
from pathlib import Path

import pytest

import distlab as dl
from distlab._support import _deferred

PACKAGE = Path(dl.__file__).parent
LOADERS = {
    "_stored_names.install()",
    "__getattr__, __dir__, __all__ = _lazy.lazy(__name__)",
}


def code_in(source):
    """Return the statements that are not the docstring, an import from the package, ``__all__`` or a loader."""
    statements = ast.parse(source)
    found = []
    for statement in statements.body[ast.get_docstring(statements) is not None :]:
        match statement:
            case ast.ImportFrom(module="__future__") | ast.Assign([ast.Name("__all__")], ast.List()):
                pass
            case ast.ImportFrom(level=level) if level:
                pass
            case _ if ast.unparse(statement) not in LOADERS:
                found.append(ast.unparse(statement))
    return found


def test_init_files_only_export():
    found = {str(it): code_in(it.read_text(encoding="utf-8")) for it in PACKAGE.rglob("__init__.py")}
    assert len(found) > 20
    assert {name: code for name, code in found.items() if code} == {}


@pytest.mark.parametrize("code", ["LIMIT = 1", "def f():\n    pass", "import os", "register()", "__all__ = names()"])
def test_code_in_an_init_file_is_found(code):
    assert code_in(f'"""A package."""\nfrom .a import A\n__all__ = ["A"]\n{code}') == [code]


def test_modules_do_not_import_public_names_from_the_top():
    """``from .. import Raft`` would reach a higher layer through the lazy loader, where import-linter cannot follow."""
    modules = {it.name.partition(".")[0] for it in PACKAGE.iterdir()}
    found = []
    for path in PACKAGE.rglob("*.py"):
        top = "." * len(path.relative_to(PACKAGE).parts)
        for line in map(str.strip, path.read_text(encoding="utf-8").splitlines()):
            if line.startswith(f"from {top} import "):
                found += [(path.name, it.name) for it in ast.parse(line).body[0].names]
    assert found
    assert [it for it in found if it[1] not in modules] == []


def deferred_names(source):
    """Return the names that a module takes from ``_deferred`` inside functions, and those that it takes on import."""
    tree = ast.parse(source)
    bodies = (part for node in ast.walk(tree) if isinstance(node, ast.FunctionDef) for part in node.body)
    in_functions = {node for part in bodies for node in ast.walk(part)}
    late, early = set(), set()
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(ast.Name("_deferred"), name):
                (late if node in in_functions else early).add(name)
            case ast.ImportFrom(module, names) if (module or "").endswith("_deferred"):
                early.update(alias.name for alias in names)
    return late, early


@pytest.mark.thorough
def test_deferred_modules_are_all_used_and_only_inside_functions():
    sources = (path.read_text(encoding="utf-8") for path in PACKAGE.rglob("*.py") if path.stem != "_deferred")
    late, early = zip(*(deferred_names(source) for source in sources if "_deferred" in source), strict=True)
    assert set().union(*early) == set()
    assert set().union(*late) == set(_deferred._full_names())


@pytest.mark.parametrize(
    "code",
    ["from .._deferred import plot", "class A:\n    draw = _deferred.plot.bars", "def f(a=_deferred.plot):\n    pass"],
)
def test_a_deferred_module_that_is_used_on_import_is_found(code):
    assert deferred_names(code) == (set(), {"plot"})


def test_only_listed_modules_are_deferred():
    for name, full_name in _deferred._full_names().items():
        assert getattr(_deferred, name).__name__ == full_name
    assert _deferred.plot is dl.plot
    assert not hasattr(_deferred, "cli")


def test_no_folder_has_more_than_30_source_files():
    counts = Counter(path.parent for path in PACKAGE.rglob("*") if path.suffix in (".py", ".pyi", ".js"))
    assert len(counts) > 20
    assert {folder: count for folder, count in counts.items() if count > 30} == {}
