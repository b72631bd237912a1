"""Adds JupyterLite with the course to the manual's website in ``out/browser-site``. ``make browser-site`` runs this."""

import hashlib
import json
import re
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from compile_packages import compile_packages
from licences import write_licences
from runtime import PRELOADED, read_wheel, write_runtime
from tools import HOME, PLATFORM, ROOT, get, run, script
from update_files import update_files

HERE = Path(__file__).resolve().parent
SITE = ROOT / "out/browser-site"
KERNEL = "@jupyterlite/pyodide-kernel-extension"

LEFT_OUT = (HERE / "left-out.txt").read_text().split()
"""The notebooks that need hosts or real programs."""

PAGE = "manual/guide/browser.ipynb"
FIRST_PAGES = ("00_tour.ipynb", "README.ipynb")


def cached(name: str, recipe: str, make: Callable[[Path], None]) -> list[Path]:
    """Return the wheels that ``make`` writes into a folder. It is called again only when its recipe changes."""
    folder = HOME / name
    digest = hashlib.sha256((HERE / recipe).read_bytes() + (HERE / "tools.txt").read_bytes()).hexdigest()
    if not (folder / digest).exists():
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        make(folder)
        (folder / digest).touch()
    return sorted(folder.glob("*.whl"))


def download_packages(folder: Path) -> None:
    """Download the wheels of ``packages.txt``."""
    options = ["--no-deps", "--only-binary=:all:", f"--platform={PLATFORM}", f"--dest={folder}"]
    get("the wheels in browser/packages.txt", "python", "-m", "pip", "download", *options, "-r", HERE / "packages.txt")


def write_jupyterlite(course: Path, wheels: list[Path], preloaded: list[str]) -> None:
    """Write JupyterLab for the browser, with the extensions that show widgets."""
    # The queries keep a browser from using the scripts of an earlier version of the site.
    version = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(HERE.glob("web/*")))).hexdigest()[:8]
    kernel = {
        "pyodideUrl": f"./pyodide/runtime.js?{version}",
        "disablePyPIFallback": True,
        "loadPyodideOptions": {"packages": preloaded},
    }
    page = {
        "appName": "distlab",
        "contentsAllJsonFile": "all.json",
        "exposeAppInBrowser": True,  # for the tests
        "showLoadingIndicator": True,
        "litePluginSettings": {f"{KERNEL}:kernel": kernel},
        "settingsOverrides": {
            "@jupyterlab/docmanager-extension:plugin": {"autosaveInterval": 5},
            "@jupyterlab/notebook-extension:tracker": {
                "autoStartDefaultKernel": True,
                "maxNumberOutputs": 1000,  # more than web/lab_output.js keeps, or the last ones would be hidden
                "windowingMode": "none",  # a browser prints only the cells that are drawn, and cannot wait for others
            },
        },
    }
    extensions = [str(path) for path in wheels if path.name.startswith(("anywidget-", "jupyterlab_widgets-"))]
    build = {
        "apps": ["lab"],
        "federated_extensions": extensions,
        "no_sourcemaps": True,
        "no_unused_shared_packages": True,
    }
    shutil.rmtree(course, ignore_errors=True)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "jupyter-lite.json").write_text(
            json.dumps({"jupyter-lite-schema-version": 0, "jupyter-config-data": page})
        )
        Path(folder, "jupyter_lite_config.json").write_text(json.dumps({"LiteBuildConfig": build}))
        run("jupyter-lite", "build", "--output-dir", course, cwd=Path(folder))
    add_extension(course, version)


def add_extension(course: Path, version: str) -> None:
    """Add the site's extension to JupyterLab, and the script and the styles that its page needs before that."""
    (folder := course / "extensions/distlab").mkdir(exist_ok=True)
    code = script("supervisor.js", "lab_output.js", "lab_extension.js")
    (folder / "extension.js").write_text(f"{{\n{code}}}\n", encoding="utf-8")
    settings = json.loads((path := course / "jupyter-lite.json").read_text(encoding="utf-8"))
    extension = {"name": "distlab", "load": f"extension.js?{version}", "extension": "./extension"}
    settings["jupyter-config-data"]["federated_extensions"].append(extension)
    path.write_text(json.dumps(settings, indent=1), encoding="utf-8")
    page = (path := course / "lab/index.html").read_text(encoding="utf-8")
    page = page.replace("<link", f"<script>\n{script('failures.js', 'lab_start.js')}</script>\n<link", 1)
    styles = script("lab.css") + light_print(course)
    path.write_text(page.replace("</head>", f"<style>\n{styles}</style></head>"), encoding="utf-8")


def light_print(course: Path) -> str:
    """Return the style that prints in the colours of JupyterLab's light theme, since browsers print no background."""
    theme = (course / "build/themes/@jupyterlab/theme-light-extension/index.css").read_text(encoding="utf-8")
    (variables,) = re.findall(r":root\{[^}]*\}", theme)
    return f"@media print {{ html{variables} }}\n"


def write_notebooks(course: Path) -> None:
    """Write the folder of ``distlab notebooks``, without those that cannot run, and with a note for students."""
    files = course / "files"
    run(ROOT / ".venv/bin/python", "-m", "distlab", "notebooks", files)
    (files / "manual/.checksums").unlink()
    for name in LEFT_OUT:
        (files / name).unlink()
    link = re.compile(rf"\[([^\[\]]+)\]\((?:\.\./)*(?:{'|'.join(map(re.escape, LEFT_OUT))})[^)]*\)")
    for path in files.rglob("*.ipynb"):
        notebook = json.loads(path.read_text(encoding="utf-8"))
        # The kernel would set these. Merely opening a notebook would then save a copy, which hides later versions.
        notebook["metadata"]["kernelspec"] = {
            "name": "python",
            "display_name": "Python (Pyodide)",
            "language": "python",
        }
        notebook["metadata"]["language_info"] |= {"codemirror_mode": {"name": "python", "version": 3}, "version": "3.8"}
        for cell in notebook["cells"]:
            if cell["cell_type"] == "markdown":
                cell["source"] = link.sub(r"\1 (needs an installed distlab)", "".join(cell["source"]))
        if path.parent == files and path.name in FIRST_PAGES:
            note = (HERE / "note.md").read_text(encoding="utf-8").replace("docs/guide/browser.md", PAGE)
            notebook["cells"].insert(0, {"cell_type": "markdown", "id": "browser", "metadata": {}, "source": note})
        path.write_text(json.dumps(notebook, indent=1, ensure_ascii=False), encoding="utf-8")
    shutil.copy(HERE / "update_files.py", course)
    update_files(course)


def main() -> None:
    """Build the site."""
    wheels = cached("downloaded", "packages.txt", download_packages)
    wheels += cached("compiled", "compile_packages.py", compile_packages)
    print("==> Building JupyterLite", flush=True)
    write_jupyterlite(course := SITE / "course", wheels, PRELOADED)
    write_notebooks(course)
    wheels += (ROOT / "out/browser").glob("*.whl")
    wheels += (course / "extensions" / KERNEL).glob("static/pypi/*.whl")
    unused = ("jupyterlab_widgets-", "widgetsnbextension-3.")
    packages = [read_wheel(path) for path in wheels if not path.name.startswith(unused)]
    write_runtime(course / "pyodide", packages)
    (SITE / ".nojekyll").touch()  # GitHub Pages would hide the folders that begin with an underscore
    write_licences(SITE, packages)
    print(f"The site is in {SITE.relative_to(ROOT)}. To try it: python3 -m http.server -d {SITE.relative_to(ROOT)}")


if __name__ == "__main__":
    sys.exit(main())
