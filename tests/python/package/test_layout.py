"""Rules for the files of the package that import-linter cannot express."""

import ast
import tomllib
from collections import Counter
from importlib.util import resolve_name
from pathlib import Path

import pytest

import distlab as dl
from support.paths import ROOT

PACKAGE = Path(dl.__file__).parent
LOADERS = {
    "_stored_names.install()",
    "__getattr__, __dir__, __all__ = _lazy.lazy(__name__)",
    "__getattr__, __dir__, __all__ = _lazy.lazy(__name__, library='matplotlib')",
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


def imported_at_once(source, package):
    """Return the modules and names that a module imports by relative imports while it is itself imported."""
    imports = (statement for statement in ast.parse(source).body if isinstance(statement, ast.ImportFrom))
    return {
        f"{resolve_name('.' * statement.level + (statement.module or ''), package)}.{alias.name}"
        for statement in imports
        for alias in statement.names
    }


def test_a_module_finds_its_imports_outside_of_functions():
    source = "from .. import plot\nfrom .a import b\ndef f():\n    from .. import widgets"
    assert imported_at_once(source, "distlab.memory") == {"distlab.plot", "distlab.memory.a.b"}


@pytest.mark.thorough
def test_imports_against_the_order_of_layers_are_only_inside_functions():
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"]["importlinter"][
        "contracts"
    ]
    exceptions = [rule.split(" -> ") for contract in contracts for rule in contract.get("ignored_imports", ())]
    exceptions = [pair for pair in exceptions if "migrations" not in " ".join(pair)]
    above_plots = (
        "distlab.cli",
        "distlab.course.assignments",
        "distlab.course.practice",
        "distlab.widgets",
        "distlab.plot",
    )
    found = []
    for path in PACKAGE.rglob("*.py"):
        module = ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts)
        names = imported_at_once(path.read_text(encoding="utf-8"), module.rpartition(".")[0])
        for importer, imported in exceptions:
            if importer == module or (importer == "distlab.**" and not module.startswith(above_plots)):
                found += [(module, name) for name in names if f"{name}.".startswith(imported.removesuffix("**"))]
    assert len(exceptions) > 10
    assert found == []


def test_no_folder_has_more_than_30_source_files():
    counts = Counter(path.parent for path in PACKAGE.rglob("*") if path.suffix in (".py", ".pyi", ".js"))
    assert len(counts) > 20
    assert {folder: count for folder, count in counts.items() if count > 30} == {}
