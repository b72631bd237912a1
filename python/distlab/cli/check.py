"""``distlab check``: checks a recorded history against consistency models, and writes a report."""

from __future__ import annotations

import argparse
import ast
import json
import runpy
import sys
import warnings
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from .. import _core
from ..checkers import _history_text as texts
from ..checkers.history import History
from ..checkers.verdict import MODELS, Verdict
from ..errors import HistoryError, ParameterError, ParameterTypeError
from ..errors.vacuous import quietly
from .history_files import FORMATS, read_history
from .report.page import MAX_REASON, shorten
from .report.verdicts import explain, outcome_of, write_check_report
from .status import Parser, Status
from .terminal import shell_command, show, show_error

_FLAGS = ("model", "spec", "initial", "versions", "time_limit", "states", "memory")
"""The parameters of ``History.check`` that an error may name."""


def main(arguments: Sequence[str]) -> int:
    """Check a history, print the verdicts, write the report, and return the exit status."""
    try:
        return _run(_parser().parse_args(arguments), shell_command(["distlab", "check", *arguments]))
    except (ParameterError, ParameterTypeError) as error:
        if error.parameter in _FLAGS:
            error.parameter = f"--{error.parameter.replace('_', '-')}"
        show_error(f"distlab: {shorten(str(error), MAX_REASON)}")
        return Status.BAD_ARGUMENTS


def _parser() -> Parser:
    parser = Parser(
        prog="distlab check",
        description="Check a recorded history against consistency models. The exit status is 0 if all hold, 1 if one"
        " is violated, 2 if the result is unknown or there is nothing to check, and 254 for bad arguments or files.",
        epilog=f"Models: {', '.join(MODELS)}. The default is linearizable, or strict-serializable for transactions."
        " For Maelstrom's broadcast, set and counter workloads, use eventual.",
        allow_abbrev=False,
    )
    parser.add_argument("file", metavar="FILE", help="a history, a folder with a history.edn, or - for standard input")
    add = parser.add_argument_group("checking").add_argument
    add("-m", "--model", action="append", metavar="A,B", help="the models, or all for those that apply")
    add("--spec", help="the type of the objects, such as queue, or your own as FILE.py:NAME (inferred)")
    add("--initial", metavar="VALUE", help="the initial state of the objects, as JSON or @FILE")
    add("--versions", metavar="MAP", help='the version order of each key, such as {"x": [1, 2]}, or @FILE')
    add("--time-limit", default="60", metavar="TIME", help="for each model: seconds, a duration or none (60)")
    add("--states", type=int, metavar="N", help="give up after this many states (no limit)")
    add("--memory", default="4GB", metavar="SIZE", help="give up at this memory use (4GB)")
    add("--shrink", action=argparse.BooleanOptionalAction, default=True, help="minimize a counterexample (yes)")
    add = parser.add_argument_group("input").add_argument
    add("--format", choices=FORMATS, help="Jepsen's history.edn or history.txt, JSON, or 'C1: W(x,1)' (detected)")
    add("--nil", choices=("nothing", "unknown"), help="a read of nil saw the initial value, or is ignored (nothing)")
    add("--keyed", action=argparse.BooleanOptionalAction, help="whether values are [key value] (inferred)")
    add = parser.add_argument_group("output").add_mutually_exclusive_group().add_argument
    add("-o", "--report", type=Path, metavar="PATH", help="the HTML report (FILE.html in the current folder)")
    add("--no-report", action="store_true", help="write no report")
    return parser


def _run(flags: argparse.Namespace, command: str) -> Status:
    models, path = _models(flags.model or ()), _history_path(flags.file)
    report = None if flags.no_report else _report_path(flags.report, path)
    source = "standard input" if path is None else path.name
    with warnings.catch_warnings(record=True) as caught, quietly():
        warnings.simplefilter("always", UserWarning)
        initial = _value(flags.initial, "initial")
        history = read_history(path, flags.format, initial=initial, nil=flags.nil, keyed=flags.keyed)
        verdicts = _check(history, models, flags, initial)
    if _lacks_values(history):
        verdicts = [
            replace(it, vacuous="no read or write has a value") if it.ok and not it.vacuous else it for it in verdicts
        ]
    messages = list(dict.fromkeys(str(it.message) for it in caught))
    for message in messages:
        show_error(f"warning: {message}")
    counts = ", ".join(f"{count:,} {status}" for status, count in history.counts().items())
    show(f"operations: {len(history):,} ({counts})")
    for headline, reason in map(explain, verdicts):
        show("\n  ".join([headline, *filter(None, shorten(reason, MAX_REASON).split("\n"))]))
    if not flags.model and verdicts[0].ok is False and {"add", "broadcast"}.intersection(history.columns["kind"]):
        show("If the replicas of a set or counter need only converge, use --model eventual.")
    if report is not None:
        try:
            report.parent.mkdir(parents=True, exist_ok=True)
            write_check_report(history, verdicts, report, source=source, command=command, warnings=messages)
        except OSError as error:
            problem = f"cannot write {report}: {error.strerror}"
            if flags.report is not None:
                raise ParameterError("--report", problem=problem) from None
            show_error(f"warning: {problem}; --report chooses another path")
        else:
            show(f"report: {report}")
    return Status[outcome_of(*verdicts).upper()]


def _models(given: Sequence[str]) -> list[str] | None:
    """Return the standard names of the models in comma-separated lists, or None for ``all``."""
    names = [name.strip() for it in given for name in it.split(",")]
    return None if names == ["all"] else list(dict.fromkeys(map(_core.History.model_name, names)))


def _history_path(given: str) -> Path | None:
    """Return the file of the history, or None for standard input."""
    if not given:
        raise ParameterError("FILE", given, "a path, or - for standard input")
    if given == "-":
        return None
    with suppress(OSError):  # reading reports it
        if Path(given).is_dir():
            return Path(given, "history.edn")
    return Path(given)


def _report_path(given: Path | None, history: Path | None) -> Path:
    path = given or Path(f"{'history' if history is None else history.name}.html")
    with suppress(OSError):
        if history is not None and path.samefile(history):
            raise ParameterError("--report", str(path), "a file other than the history")
    return path


def _check(history: History, models: Sequence[str] | None, flags: argparse.Namespace, initial: Any) -> list[Verdict]:
    spec = _spec(flags.spec)
    options = {
        "initial": initial,
        "versions": _versions(_value(flags.versions, "versions"), history),
        "time_limit": None if flags.time_limit.lower() == "none" else _number(flags.time_limit),
        "states": flags.states,
        "memory": _number(flags.memory),
        "shrink": flags.shrink,
    }
    default = "strict-serializable" if history.native.is_transactional else "linearizable"
    try:
        if models is None:
            return list(history.classify(spec, **options).values())
        return [history.check(it, spec, **options) for it in models or [default]]
    except HistoryError as error:
        if spec is not None or not {"echo", "generate", "poll"}.intersection(history.columns["kind"]):
            raise
        hint = "No consistency model describes the workloads echo, unique-ids and kafka; distlab test checks them."
        raise HistoryError("", problem=f"{error}\n{hint}") from None


def _lacks_values(history: History) -> bool:
    """Return whether all operations are reads and writes of null, as in a log whose field of values is misnamed."""
    if not len(history) or history.native.is_transactional:
        return False
    columns = history.columns
    values = (it for name in ("argument", "result") for it in columns[name])
    return all(it is None for it in values) and set(columns["kind"]) == {"read", "write"}


def _number(text: str) -> float | str:
    """Convert a plain number, and leave a text with a unit unchanged."""
    for convert in (int, float):
        with suppress(ValueError):
            return convert(text)
    return text


def _value(text: str | None, parameter: str) -> Any:
    """Parse JSON or a Python literal, or the contents of the file ``@FILE``. A single word is a string."""
    if text is None or text == "nil":
        return None
    if text.startswith("@"):
        try:
            text = texts.text(Path(text[1:]), "").strip()
        except OSError as error:
            raise ParameterError(parameter, problem=f"cannot read {text[1:]}: {error.strerror}") from None
    with suppress(ValueError, RecursionError):
        return json.loads(text)
    with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
        return ast.literal_eval(text)
    if text and not text.isidentifier():
        raise ParameterError(parameter, text, 'JSON, such as 0, "a text", [1, 2] or {"x": [1]}')
    return text


def _versions(given: Any, history: History) -> Any:
    """Match the keys of a version order with those of the transactions. JSON has no keys other than strings."""
    if not isinstance(given, dict):
        return given
    columns = history.columns
    keys = {}
    for kind, key, argument in zip(columns["kind"], columns["key"], columns["argument"], strict=True):
        keys.update({repr(it[1]): it[1] for it in argument or ()} if kind == "txn" else {repr(key): key})
    for key in given:
        if repr(key) not in keys and key not in keys:
            raise ParameterError("versions", key, "keys that occur in the history")
    return {key if repr(key) in keys else keys[key]: order for key, order in given.items()}


def _spec(given: str | None) -> Any:
    """Return the name of a built-in specification, or execute ``FILE.py`` and return its ``NAME``."""
    if given is None or (":" not in given and not given.endswith(".py")):
        return given
    file, _, name = given.rpartition(":")
    if not file or not name:
        raise ParameterError("spec", given, "FILE.py:NAME")
    folder = str(Path(file).absolute().parent)
    sys.path.insert(0, folder)  # as for a script, so that it can import its neighbours
    try:
        found = runpy.run_path(file).get(name)
    except (Exception, SystemExit) as error:  # the status of an exit would be taken for a verdict
        raise ParameterError("spec", problem=f"cannot load {file}: {type(error).__name__}: {error}") from None
    finally:
        sys.path.remove(folder)
    if found is None:
        raise ParameterError("spec", problem=f"{file} does not define {name}")
    return found
