"""``distlab check``: checks a recorded history against consistency models or a workload, and writes a report."""

from __future__ import annotations

import argparse
import ast
import json
import sys
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext, redirect_stdout, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from .. import _core
from .._support._text_files import ENCODING_HELP
from ..checkers import _history_text as texts
from ..checkers.history import History
from ..checkers.verdict import MODELS, Verdict
from ..errors import HistoryError, ParameterError, ParameterTypeError
from ..errors._tla import with_tla_advice
from ..extras.processes.workload import WORKLOADS
from ..units import canonical
from ..widgets._pages.page import MAX_REASON, outcome_text, shorten
from .check_workload import WITHOUT_MODEL, StoredTest, check_workload, evident_workloads, write_workload_report
from .definitions import load_definition
from .history_files import FORMATS, Source
from .report.verdicts import explain, outcome_of, with_flags, write_check_report
from .status import Parser, Status
from .terminal import shell_command, show, show_error

_FLAGS = ("model", "spec", "initial", "versions", "time_limit", "states", "memory")
"""The parameters of ``History.check`` that an error may name."""


_MODEL_FLAGS = ("spec", "initial", "versions", "nil", "keyed", "times", "ignore")
"""The flags that only consistency models take. Like ``--model``, they turn off the inference of a workload."""

_LIMIT_FLAGS = ("time_limit", "states", "memory", "shrink")
_VALID: dict[str, bool | str] = {"valid": True, "invalid": False, "unknown": "unknown"}


@dataclass(frozen=True)
class _Result:
    """A finished check. ``verdicts`` are as ``--json`` prints them, and ``lines`` as the terminal shows them."""

    status: Status
    counts: dict[str, int]
    verdicts: list[dict[str, Any]]
    lines: list[str]
    warnings: list[str]
    write_report: Callable[..., None]


def main(arguments: Sequence[str]) -> int:
    """Check a history, print the verdicts, write the report, and return the exit status."""
    try:
        return _run(_parser().parse_args(arguments), shell_command(["distlab", "check", *arguments]))
    except (ParameterError, ParameterTypeError) as error:
        if error.parameter == "consistency_models":
            error.parameter = "model"
        if error.parameter in _FLAGS:
            error.parameter = _flag(error.parameter)
        message = with_tla_advice(shorten(str(error), MAX_REASON), *arguments)
        show_error(f"distlab: {message}")
        if "--json" in arguments:
            _show_json(Status.BAD_ARGUMENTS, error=message)
        return Status.BAD_ARGUMENTS
    except (SystemExit, KeyboardInterrupt):
        raise
    except BaseException as error:  # the dispatcher prints the traceback
        if "--json" in arguments:
            _show_json(Status.ERROR, error=f"{type(error).__name__}: {error}")
        raise


def _flag(keyword: str) -> str:
    return f"--{keyword.replace('_', '-')}"


def _show_json(status: Status, **fields: Any) -> None:
    absent: dict[str, Any] = {"error": None, "operations": None, "verdicts": [], "warnings": [], "report": None}
    show(json.dumps({"valid": _VALID[status.outcome], "status": int(status), **absent, **fields}, indent=2))


def _parser() -> Parser:
    parser = Parser(
        prog="distlab check",
        description="Check a recorded history against consistency models, or as distlab test checks a workload."
        " The exit status is 0 if all hold, 1 if one is violated,"
        " 2 if there is no verdict, as when there is nothing to check, and 254 for bad arguments or files.",
        epilog=f"Models: {', '.join(MODELS)}. The default is linearizable, or strict-serializable for transactions."
        " For Jepsen's set and bank tests, use set-full, bank or bank-negative-balances."
        f" Workloads: {', '.join(WORKLOADS)}. Without a flag for models, the workload is inferred from the folder of a"
        " test, or from operations that only one workload has. Keyed registers with the errors 20 or 22 imply "
        "lin-kv, which checks those errors too; the model linearizable ignores failed operations.",
        allow_abbrev=False,
    )
    parser.add_argument("file", metavar="FILE", help="a history, a folder with a history.edn, or - for standard input")
    add = parser.add_argument_group("checking").add_argument
    add("-m", "--model", action="append", metavar="A,B", help="the models, or all for those that apply")
    add("-w", "--workload", metavar="NAME", help="check as distlab test does, such as kafka (inferred)")
    add("--lenient", action="store_true", help="for a workload: only warn of the anomalies that Maelstrom accepts")
    add("--partial", action="store_true", help="for a workload: a type of request may never succeed in this log")
    add(
        "--spec",
        help="the type of the objects, such as queue, or siblings for Dynamo; FILE.py:NAME executes that file and uses"
        " your own (inferred)",
    )
    add(
        "--initial",
        metavar="VALUE",
        help='the initial state of the objects, as JSON or @FILE. For a bank, the balances, such as {"0": 100}; '
        "otherwise a bank with deposits starts empty, and one without may start with any balances",
    )
    add("--versions", metavar="MAP", help='the version order of each key, such as {"x": [1, 2]}, or @FILE')
    add("--time-limit", default="60", metavar="TIME", help="for each model: seconds, a duration or none (60)")
    add("--states", type=int, metavar="N", help="give up after this many states (no limit)")
    add("--memory", default="4GB", metavar="SIZE", help="give up at this memory use (4GB)")
    add("--shrink", action=argparse.BooleanOptionalAction, default=True, help="minimize a counterexample (yes)")
    add = parser.add_argument_group("input").add_argument
    add(
        "--format",
        type=str.lower,
        choices=FORMATS,
        help="Jepsen's history.edn or history.txt, JSON, CSV, or 'C1: W(x,1)' (detected)",
    )
    add("--ignore", action="append", metavar="NAME", help="a column of a CSV file that means nothing to the check")
    add("--encoding", metavar="NAME", help=ENCODING_HELP)
    add(
        "--nil",
        type=str.lower,
        choices=("nothing", "unknown"),
        help="a read of nil saw the initial value, or is ignored (nothing)",
    )
    add("--keyed", action=argparse.BooleanOptionalAction, help="whether values are [key value] (inferred)")
    add(
        "--times",
        type=str.lower,
        choices=("columns", "lockstep"),
        help="of typed operations: time runs to the right (lockstep)",
    )
    output = parser.add_argument_group("output")
    output.add_argument("--json", action="store_true", help="print the verdict, or the error, as one JSON object")
    add = output.add_mutually_exclusive_group().add_argument
    add("-o", "--report", type=Path, metavar="PATH", help="the HTML report (FILE.html in the current folder)")
    add("--no-report", action="store_true", help="write no report")
    return parser


def _run(flags: argparse.Namespace, command: str) -> Status:
    models, path = _models(flags.model or ()), _history_path(flags.file)
    report = None if flags.no_report else _report_path(flags.report, path)
    _check_workload_flags(flags, models)
    source, test = Source.read(path, flags.format, flags.encoding), StoredTest.of(path)
    if test.has_servers and not flags.model and flags.workload is None:
        models = test.models
    with redirect_stdout(sys.stderr) if flags.json else nullcontext():  # a user's specification may print
        result = _by_workload(source, test, models or (), flags) or _by_models(source, models, flags)
    for message in result.warnings:
        show_error("warning: " + message.replace("\n", "\n  "))
    if not flags.json:
        counts = ", ".join(f"{count:,} {status}" for status, count in result.counts.items())
        show("\n".join([f"operations: {sum(result.counts.values()):,} ({counts})", *result.lines]))
    if report is not None:
        try:
            report.parent.mkdir(parents=True, exist_ok=True)
            with redirect_stdout(sys.stderr) if flags.json else nullcontext():  # it runs the specification again
                result.write_report(report, source="standard input" if path is None else path.name, command=command)
        except OSError as error:
            problem, report = f"cannot write {report}: {error.strerror}", None
            if flags.report is not None:
                raise ParameterError("--report", problem=problem) from None
            result.warnings.append(f"{problem}; --report chooses another path")
            show_error(f"warning: {result.warnings[-1]}")
    if flags.json:
        operations = {"count": sum(result.counts.values()), **result.counts}
        written = None if report is None else str(report)
        _show_json(
            result.status, operations=operations, verdicts=result.verdicts, warnings=result.warnings, report=written
        )
    elif report is not None:
        show(f"report: {report}")
    return result.status


def _with_reason(headline: str, reason: str) -> str:
    return "\n  ".join([headline, *filter(None, shorten(reason, MAX_REASON).split("\n"))])


def _check_workload_flags(flags: argparse.Namespace, models: Sequence[str] | None) -> None:
    """Refuse an unknown workload, and the flags that its checker would ignore."""
    if flags.workload is None:
        return
    flags.workload = canonical(flags.workload, WORKLOADS)
    if flags.workload not in WORKLOADS:
        raise ParameterError("--workload", flags.workload, f"one of {', '.join(WORKLOADS)}")
    for keyword in _MODEL_FLAGS:
        if getattr(flags, keyword) is not None:
            raise ParameterError(_flag(keyword), problem="applies to consistency models, and not with --workload")
    if models is None or (models and not flags.workload.startswith("txn-")):
        raise ParameterError("--model", problem="with --workload, it can only name isolation levels of transactions")


def _by_workload(source: Source, test: StoredTest, models: Sequence[str], flags: argparse.Namespace) -> _Result | None:
    """Check the history as that of a workload. Return None if none is given or evident."""
    known = flags.workload
    if known is None and (flags.model or any(getattr(flags, keyword) is not None for keyword in _MODEL_FLAGS)):
        return None
    known = known or test.workload
    for workload in [known] if known else evident_workloads(source):
        try:
            results = check_workload(source, workload, test, models, lenient=flags.lenient, partial=flags.partial)
            return _workload_result(workload, source, results, flags)
        except HistoryError:  # other tests use the same names for their operations, and a model may describe them
            if known or workload in WITHOUT_MODEL:
                raise
    return None


def _workload_result(workload: str, source: Source, results: dict[str, Any], flags: argparse.Namespace) -> _Result:
    defaults = _parser()
    ignored = [_flag(keyword) for keyword in _LIMIT_FLAGS if getattr(flags, keyword) != defaults.get_default(keyword)]
    results["warnings"] += [f"{flag} does not apply to the workload {workload}" for flag in ignored]
    status = Status.of(results["valid"])
    verdict = {"model": None, "workload": workload, "valid": results["valid"], "anomaly": None}
    return _Result(
        status,
        {name: results["stats"][f"{name}-count"] for name in ("ok", "fail", "info")},
        [{**verdict, "reason": results["reason"], "blamed": results["blamed"], "figures": results["workload"]}],
        [_with_reason(f"{workload}: {outcome_text(status.outcome)}", results["reason"])],
        results["warnings"],
        partial(write_workload_report, results, source),
    )


def _by_models(source: Source, models: Sequence[str] | None, flags: argparse.Namespace) -> _Result:
    """Check the history against consistency models."""
    if flags.lenient or flags.partial:
        flag = "--lenient" if flags.lenient else "--partial"
        raise ParameterError(flag, problem="applies only to a workload; name it with --workload")
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        initial = _value(flags.initial, "initial", flags.encoding)
        history = source.history(
            initial=initial, nil=flags.nil, keyed=flags.keyed, times=flags.times, ignore=flags.ignore
        )
        verdicts = _check(history, models, flags, initial)
    if doubt := _doubt_of_input(history, initial):
        verdicts = [verdict if verdict.ok is None else verdict._undecided(doubt) for verdict in verdicts]
    messages = list(dict.fromkeys(str(it.message) for it in caught))
    return _Result(
        Status[outcome_of(*verdicts).upper()],
        history.counts(),
        [_verdict_fields(verdict) for verdict in verdicts],
        [*(_with_reason(*explain(verdict)) for verdict in verdicts), *_hints(source, history, verdicts, flags)],
        messages,
        partial(write_check_report, history, verdicts, warnings=messages),
    )


def _verdict_fields(verdict: Verdict) -> dict[str, Any]:
    return {
        "model": verdict.model,
        "workload": None,
        "valid": _VALID[outcome_of(verdict)],
        "anomaly": verdict.anomaly or None,
        "reason": explain(verdict)[1],
        "blamed": sorted(verdict.culprits or verdict.rows),
        "figures": {"algorithm": verdict.algorithm, "states": verdict.states},
    }


def _is_bank(history: History) -> bool:
    return not {"transfer", "deposit", "withdraw"}.isdisjoint(history.columns["kind"])


def _doubt_of_input(history: History, initial: Any) -> str | None:
    """Return the reason why a verdict would not be about the history that its author means, or None."""
    if isinstance(initial, dict) and not _is_bank(history):
        unstated = sorted(_keys_read_unwritten(history) - set(map(str, initial)))
        if unstated:
            return f"--initial lacks the key {unstated[0]}, which may be read in its initial state. Add it"
    return None


def _keys_read_unwritten(history: History) -> set[str]:
    """Return the keys on which an operation may have seen the initial state: all but the reads of written values."""
    written = {(str(op.key), repr(op.argument)) for op in history if op.kind == "write"}
    return {
        str(op.key)
        for op in history
        if op.key is not None
        and op.kind != "write"
        and (op.kind != "read" or (op.status == "ok" and (str(op.key), repr(op.result)) not in written))
    }


def _hints(source: Source, history: History, verdicts: Sequence[Verdict], flags: argparse.Namespace) -> Iterator[str]:
    """Yield the rare readings that would change a verdict, and the flags that the user may have meant."""
    for verdict in verdicts:
        if verdict.assumption and verdict.ok is not None:
            yield f"{verdict.model}: {with_flags(verdict.assumption)}."
    if history.counts()["fail"] and "lin-kv" in evident_workloads(source):
        yield "To check the errors that reveal a key's state too, use --workload lin-kv."
    if verdicts[0].ok is not False:
        return
    kinds = set(history.columns["kind"])
    if not flags.model and kinds & {"add", "broadcast"}:
        yield "If the replicas of a set or counter need only converge, use --model eventual."
    if history.initial is None and "deposit" in kinds:
        yield "The accounts are taken to start empty. If they do not, give their balances with --initial."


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
        "versions": _versions(_value(flags.versions, "versions", flags.encoding), history),
        "time_limit": None if flags.time_limit.lower() == "none" else _number(flags.time_limit),
        "states": flags.states,
        "memory": _number(flags.memory),
        "shrink": flags.shrink,
    }
    default = "strict-serializable" if history.native.is_transactional else "linearizable"
    # A name with one meaning, such as pl-3, is checked as it was given.
    names = {_core.History.model_name(name): name for it in (models and flags.model) or () for name in it.split(",")}
    try:
        if models is None:
            return list(history.classify(spec, **options).values())
        return [history.check(names.get(it, it), spec, **options) for it in models or [default]]
    except HistoryError as error:
        if spec is not None or not {"echo", "generate", "poll"}.intersection(history.columns["kind"]):
            raise
        hint = "No consistency model describes the workloads echo, unique-ids and kafka; use --workload."
        raise HistoryError("", problem=f"{error}\n{hint}") from None


def _number(text: str) -> float | str:
    """Convert a plain number, and leave a text with a unit unchanged."""
    for convert in (int, float):
        with suppress(ValueError):
            return convert(text)
    return text


def _value(text: str | None, parameter: str, encoding: str | None) -> Any:
    """Parse JSON or a Python literal, or the contents of the file ``@FILE``. A single word is a string."""
    if text is None or text == "nil":
        return None
    if text.startswith("@"):
        try:
            text = texts.text(Path(text[1:]), "", encoding).strip()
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
    return load_definition(given, "spec")
