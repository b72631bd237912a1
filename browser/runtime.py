"""Writes Pyodide and the site's packages into a folder, with a lock file that lists only them.

A student waits for the download, for unpacking, and for Python to compile each module that it imports. So the packages
lose the files that no program uses, are compressed with zstd, and get bytecode for the modules that the tour imports.
Bytecode for the other modules would only make the download larger.
"""

import gzip
import hashlib
import io
import json
import marshal
import re
import shutil
import tarfile
import tempfile
import warnings
import zipfile
from collections.abc import Collection
from dataclasses import dataclass
from email import message_from_bytes
from importlib.util import MAGIC_NUMBER, cache_from_source, source_hash
from pathlib import Path

from compression import zstd
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from tools import HOME, PYODIDE, ROOT, run, script

PRELOADED = ["distlab", "micropip", "piplite", "ipykernel", "comm", "pyodide-kernel", "jedi", "ipython"]
"""The packages that every kernel loads. JupyterLite loads any other package when a cell imports it."""

EXTRA_NEEDS = {"distlab": ["matplotlib", "anywidget", "tqdm"]}
"""The extras of distlab that it imports by itself, so that no cell names them."""

NOT_NEEDED = {"pexpect", "jupyterlab-widgets", "tzdata"}
"""Requirements that a kernel does not load. JupyterLite mocks the first, the page has the second, and a cell that needs
the 600 files of the third can import it."""

UNUSED = re.compile(
    r"""\.data/ | \.dist-info/RECORD$ | ^distlab/notebooks/(docs/|.*\.ipynb$|README\.md$)
    | ^(numpy|matplotlib|mpl_toolkits|networkx|contourpy|IPython|traitlets)/(.*/)?(tests/|.*\.pyi$)
    | ^(numpy|fontTools)/.*\.(a|c|h|pxd|pyx)$ | ^numpy/f2py/ | ^anywidget/(lab|nb)extension/
    | ^jedi/third_party/(django-stubs|typeshed/stubs)/""",
    re.VERBOSE,
)
"""Tests, type stubs, files for compilers, and copies of what the page already has."""

RUNTIME = {"pyodide.js": "pyodide.mjs", "pyodide.asm.js": "pyodide.asm.mjs", "pyodide.asm.wasm": "pyodide.asm.wasm"}
"""The files of Pyodide by their names in the site. nginx has no content type for ``.mjs``."""

PACKED_WASM = "pyodide.asm.wasm.gzip"
OWN_MODULES = ("sitecustomize.py", "_distlab_signals.py", "_distlab_kernel.py", "_distlab_live.py")

SITE_PACKAGES, STDLIB = "/lib/python3.14/site-packages", "/lib/python314.zip"
_ENVIRONMENT = {
    "sys_platform": "emscripten",
    "platform_system": "Emscripten",
    "platform_machine": "wasm32",
    "extra": "",
}

_TOUR = """
import json, sys
result = open(sys.argv[1], "w")
import _distlab_live, _distlab_signals, piplite, pyodide_kernel
shell = pyodide_kernel.ipython_shell
shell.send_comm = lambda *parts: None
shell.kernel._parent_header = {"header": {}}
for cell in json.load(open("notebooks/00_tour.ipynb"))["cells"]:
    if cell["cell_type"] == "code":
        shell.run_cell("".join(cell["source"])).raise_error()
json.dump([getattr(module, "__file__", None) for module in list(sys.modules.values())], result)
result.close()
"""


@dataclass
class Package:
    """A wheel's name, version, required packages, and files by their paths."""

    name: str
    version: str
    needs: list[str]
    files: dict[str, bytes]


def read_wheel(path: Path) -> Package:
    """Return the package of a wheel, without its unused files."""
    files = {name: content for name, content in _read_zip(path).items() if not UNUSED.search(name)}
    metadata = message_from_bytes(next(files[name] for name in files if re.fullmatch(r"[^/]+-info/METADATA", name)))
    required = [Requirement(line) for line in metadata.get_all("Requires-Dist", [])]
    needs = {canonicalize_name(need.name) for need in required if not need.marker or need.marker.evaluate(_ENVIRONMENT)}
    name = canonicalize_name(metadata["Name"])
    return Package(name, metadata["Version"], sorted({*needs, *EXTRA_NEEDS.get(name, [])} - NOT_NEEDED), files)


def write_runtime(folder: Path, packages: list[Package]) -> None:
    """Write Pyodide and the packages. They are written twice, since a run of the tour tells what it imports."""
    if missing := {need for package in packages for need in package.needs} - {package.name for package in packages}:
        raise SystemExit(f"browser/packages.txt lacks {', '.join(sorted(missing))}.")
    _write(folder, packages, imported=(), level=1)
    with tempfile.TemporaryDirectory(dir=ROOT / "out") as temporary:
        result = Path(temporary, "modules.json")
        run(ROOT / ".ci/pyodide", "-c", _TOUR, result.relative_to(ROOT))
        imported = set(json.loads(result.read_text()))
    _write(folder, packages, imported, level=19)


def _write(folder: Path, packages: list[Package], imported: Collection[str], level: int) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for name, original in RUNTIME.items():
        shutil.copyfile(PYODIDE / original, folder / name)
    # Servers do not compress it by default. With the suffix .gz, some would declare an encoding.
    wasm = (folder / "pyodide.asm.wasm").read_bytes()
    (folder / PACKED_WASM).write_bytes(gzip.compress(wasm, min(level, 9), mtime=0))
    loader = script("failures.js", "drive.js", "runtime.js")
    (folder / "runtime.js").write_text(loader, encoding="utf-8")
    (folder / "live_worker.js").write_text(f"{loader}\n{script('live_worker.js')}", encoding="utf-8")
    # zipimport looks for bytecode beside the source.
    library = _read_zip(PYODIDE / "python_stdlib.zip")
    library |= {name: (ROOT / "browser" / name).read_bytes() for name in OWN_MODULES}
    library |= {f"{name}c": code for name, code in _bytecode(library, STDLIB, imported).items()}
    with zipfile.ZipFile(folder / "python_stdlib.zip", "w") as archive:
        for name, content in library.items():
            archive.writestr(zipfile.ZipInfo(name), content, zipfile.ZIP_DEFLATED, min(level, 9))
    archives = {}
    for package in packages:
        compiled = _bytecode(package.files, SITE_PACKAGES, imported)
        files = package.files | {cache_from_source(name): code for name, code in compiled.items()}
        _write_tar(path := folder / f"{package.name}-{package.version}.zst.tar", files, level)
        archives[path] = package
    write_lock(folder, archives)


def write_lock(folder: Path, archives: dict[Path, Package]) -> None:
    """Write Pyodide's list of packages, with those whose archives are in the folder."""
    loaded = ("pyodide.js", "pyodide.asm.js", PACKED_WASM, "python_stdlib.zip")
    lock = json.loads((PYODIDE / "pyodide-lock.json").read_text()) | {"packages": {}}
    # The sizes are for web/runtime.js, which shows the progress and notices a truncated file.
    lock["runtime"] = {path.name: {"size": path.stat().st_size} for path in folder.glob("py*") if path.name in loaded}
    for path, package in archives.items():
        lock["packages"][package.name] = {
            "name": package.name,
            "version": package.version,
            "file_name": path.name,
            "size": path.stat().st_size,
            "sha256": hashlib.sha256(path.read_bytes()).hexdigest(),
            "install_dir": "site",
            "package_type": "package",
            "imports": sorted({re.split(r"[/.]", name)[0] for name in package.files if name.endswith(".py")}),
            "depends": package.needs,
        }
    (folder / "pyodide-lock.json").write_text(json.dumps(lock, indent=1))


def _bytecode(files: dict[str, bytes], location: str, imported: Collection[str]) -> dict[str, bytes]:
    """Return the .pyc file of each imported source. It is valid whatever the source's time of change (PEP 552)."""
    found = {}
    for name, source in files.items():
        if name.endswith(".py") and (path := f"{location}/{name}") in imported:
            with warnings.catch_warnings(action="ignore"):
                code = compile(source, path, "exec", dont_inherit=True)
            found[name] = MAGIC_NUMBER + (1).to_bytes(4, "little") + source_hash(source) + marshal.dumps(code)
    return found


def _read_zip(path: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(path) as archive:
        return {name: archive.read(name) for name in archive.namelist() if not name.endswith("/")}


def _write_tar(path: Path, files: dict[str, bytes], level: int) -> None:
    """Write a tar file, compressed as a whole. Pyodide insists on the suffix .tar, but detects the compression."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for name, content in sorted(files.items()):
            (entry := tarfile.TarInfo(name)).size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    # The highest level takes minutes for all packages, so its results are kept.
    kept = HOME / "archives" / f"{path.name}.{level}.{hashlib.sha256(buffer.getvalue()).hexdigest()}"
    if not kept.exists():
        kept.parent.mkdir(exist_ok=True)
        for older in kept.parent.glob(f"{path.name}.{level}.*"):
            older.unlink()
        path.write_bytes(zstd.compress(buffer.getvalue(), level))
        path.replace(kept)
    shutil.copyfile(kept, path)
