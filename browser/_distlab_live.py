"""Runs the code of a live page, and answers its player. ``web/live_worker.js`` calls :func:`handle`."""

import ast
import base64
import builtins
import contextlib
import io
import json
import linecache
import os
import re
import sys
import traceback
import types
from collections.abc import Callable
from importlib.machinery import ModuleSpec, PathFinder
from typing import Any

from pyodide.ffi import JsException

import distlab as dl

OUTPUT_LIMIT = 10_000
"""The number of characters that are shown from the start of a long output, and from its end."""

_PROMPT = re.compile(r"\s*(>>>|\.\.\.)( |$)")

_main = sys.modules["__main__"] = types.ModuleType("__main__")
_main.dl = dl
_shown: dl.widgets.Player | None = None
_made: dl.widgets.Player | None = None  # the last player of the present run
_runs = 0


class PackageFinder:
    """The last finder of modules: it downloads a package of the site when the code first imports it."""

    def __init__(self, install: Callable[[str], bool]) -> None:
        self._install = install

    def find_spec(self, name: str, path: list[str] | None = None, target: object = None) -> ModuleSpec | None:
        """Find a module that no other finder has found."""
        try:
            if path is not None or not self._install(name):
                return None
        except JsException as error:  # an ImportError would be taken for a package that is not installed
            raise ConnectionError(error.message) from None
        PathFinder.invalidate_caches()
        return PathFinder.find_spec(name)


class _Output(io.StringIO):
    """Keeps the start and the end of the output, so that an endless loop that prints cannot fill the memory."""

    _start = ""  # it is set once the output is too long; the buffer then has the end
    _omitted_lines = 0

    def write(self, text: str) -> int:
        super().write(text)
        if self.tell() > 10 * OUTPUT_LIMIT:
            self._shorten()
        return len(text)

    def _shorten(self) -> None:
        """Drop the middle of the output, in whole lines unless they are very long."""
        text = self.getvalue()
        first = 0 if self._start else text.rfind("\n", 0, OUTPUT_LIMIT) + 1 or OUTPUT_LIMIT
        last = text.find("\n", -OUTPUT_LIMIT, -1) + 1 or len(text) - OUTPUT_LIMIT
        self._start, self._omitted_lines = (
            self._start or text[:first],
            self._omitted_lines + text.count("\n", first, last),
        )
        super().__init__(text[last:])
        self.seek(0, io.SEEK_END)

    def shown(self) -> str:
        """Return the output, with a line in place of the omitted part."""
        if self.tell() > (OUTPUT_LIMIT if self._start else 2 * OUTPUT_LIMIT):
            self._shorten()
        if not self._start:
            return self.getvalue()
        omitted = {0: "part of a line", 1: "1 line"}.get(self._omitted_lines, f"{self._omitted_lines:,} lines")
        return "\n".join([self._start.removesuffix("\n"), f"[{omitted} omitted]", self.getvalue()])


def start(install: Callable[[str], bool]) -> None:
    """Prepare for the first run. ``install`` downloads the package with a module, and returns whether one has it."""
    sys.meta_path.append(PackageFinder(install))
    os.environ["MPLBACKEND"] = "agg"
    builtins.input = _refuse_input
    _watch_players()


def _watch_players() -> None:
    """Note each new player, since the code need not keep it in a variable."""
    initialize = dl.widgets.Player.__init__

    def initialize_and_note(player: dl.widgets.Player, *arguments: Any) -> None:
        global _made
        initialize(player, *arguments)
        _made = player

    dl.widgets.Player.__init__ = initialize_and_note


def _refuse_input(prompt: object = "") -> str:
    raise OSError("input() needs a notebook; on this page, write the value into the code")


def handle(request: str) -> str:
    """Return the response to a request of the page, both as JSON."""
    asked = json.loads(request)
    if "code" in asked:
        return json.dumps(_run(asked["code"]))
    assert _shown is not None
    answer = _shown._respond(asked)
    return json.dumps({"payload": _shown.payload, "answer": answer})


def _run(code: str) -> dict[str, Any]:
    """Execute code as a notebook's cell. Return its output, its figures, and the last player that it has made."""
    global _shown, _made
    _made, reply, output = None, {}, _Output()
    with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
        try:
            reply["code"] = _without_prompts(code)
            value = _evaluate(reply["code"])
            if isinstance(value, dl.widgets.Player):
                _made = value
            elif value is not None and not type(value).__module__.startswith("matplotlib"):
                print(repr(value))
            reply["figures"] = _figures()
            if _made is not None:
                reply["payload"], _shown = _made.payload, _made
        except BaseException as error:
            reply |= {"error": _explain(error), "isStopped": isinstance(error, KeyboardInterrupt)}
        finally:
            if pyplot := sys.modules.get("matplotlib.pyplot"):
                pyplot.close("all")
    return reply | {"output": output.shown()}


def _without_prompts(code: str) -> str:
    """Return code without the prompts of pasted examples. As in a doctest, their output ends at an empty line.

    The output becomes comments, and the editor shows the result, so that no line is skipped unseen.
    """
    if not _fails_at_prompt(code):
        return code
    lines, is_example = [], False
    for line in code.split("\n"):
        prompt = _PROMPT.match(line)
        if prompt and (is_example or prompt[1] == ">>>"):
            lines.append(line[prompt.end() :])
            is_example = True
        else:
            is_example = is_example and bool(line.strip())
            lines.append(f"# {line}" if is_example else line)
    return "\n".join(lines)


def _fails_at_prompt(code: str) -> bool:
    """Return whether a prompt keeps code from being parsed. One in a docstring does not."""
    try:
        ast.parse(code)
    except SyntaxError as error:
        return (error.text or "").lstrip().startswith(">>>")
    return False


def _evaluate(code: str) -> object:
    """Execute code, and return the value of its last statement if that is an expression."""
    global _runs
    _runs += 1
    name = f"<run {_runs}>"
    linecache.cache[name] = (len(code), None, code.splitlines(keepends=True), name)
    tree = ast.parse(code, name)
    last = tree.body.pop() if tree.body and isinstance(tree.body[-1], ast.Expr) else None
    exec(compile(tree, name, "exec"), vars(_main))
    return last and eval(compile(ast.Expression(last.value), name, "eval"), vars(_main))


def _figures() -> list[str]:
    """Return the open figures as PNG files in base64."""
    if (pyplot := sys.modules.get("matplotlib.pyplot")) is None:
        return []
    files = {number: io.BytesIO() for number in pyplot.get_fignums()}
    for number, file in files.items():
        pyplot.figure(number).savefig(file, format="png", bbox_inches="tight")
    return [base64.b64encode(file.getvalue()).decode() for file in files.values()]


def _explain(error: BaseException) -> str:
    """Return the traceback of an error, with only the lines of the page's code."""
    report = traceback.TracebackException.from_exception(error)
    report.stack[:] = [frame for frame in report.stack if frame.filename.startswith("<run ")]
    return "".join(report.format(chain=False))
