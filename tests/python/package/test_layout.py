"""Rules for the files of the package that import-linter cannot express."""

import ast
from pathlib import Path

import pytest

import distlab as dl

PACKAGE = Path(dl.__file__).parent
LOADERS = {
    "_moved.install()",
    "_moved.keep_names(__name__)",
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
