"""The flags of ``distlab test``, which include all of Maelstrom's and Jepsen's."""

from __future__ import annotations

import argparse
import difflib
import math
import re
from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

from ..._support._text_files import ENCODING_HELP, checked_encoding
from ...errors import ParameterError
from ...units import canonical
from ..status import Parser

Reader = Callable[[str, str], Any]
"""A function that converts the text of a flag. Its second argument is the flag's name, for error messages."""


def _text(text: str, name: str) -> str:
    if not text:
        raise ParameterError(name, text, "a value")
    return text


def _command_line(text: str, name: str) -> str:
    """Join the lines of a command outside of its quotes, so that it can be printed on one."""
    parts = r"""((?:[ \t\r\n]|\\\n)+)|'[^']*'|"(?:[^"\\]|\\.)*+"|\\."""
    joined = re.sub(
        parts, lambda part: " " * bool(part[1].replace("\\\n", "")) if part[1] else part[0], text, flags=re.S
    )
    return _text(joined, name)


def _list(text: str, _name: str) -> list[str]:
    return [it.strip() for it in text.split(",") if it.strip()]


def _integer(least: int) -> Reader:
    def read(text: str, name: str) -> int:
        if not re.fullmatch(r"\+?[0-9]{1,20}", text) or not least <= int(text) < 2**64:
            raise ParameterError(name, text, f"an integer from {least} to 2**64 - 1")
        return int(text)

    return read


def _number(allowed: str, least: float = 0.0, most: float = 1e9) -> Reader:
    def read(text: str, name: str) -> float:
        try:
            number = float(Fraction(text) if "/" in text else text)  # Maelstrom reads ratios such as 1/2
        except (ValueError, ArithmeticError):
            number = math.nan
        if not least <= number <= most:
            raise ParameterError(name, text, allowed)
        return number

    return read


def _choice(*choices: str) -> Reader:
    def read(text: str, name: str) -> str:
        word: str = canonical(text, choices)
        if word not in choices:
            raise ParameterError(name, text, f"one of {', '.join(choices)}")
        return word

    return read


def _availability(text: str, name: str) -> Any:
    return text if text == "total" else _number("a share from 0 to 1, or total", most=1)(text, name)


def _concurrency(text: str, name: str) -> int | str:
    if not re.fullmatch(r"0?[1-9][0-9]{0,18}n?", text):
        raise ParameterError(name, text, "a positive integer, optionally followed by n, such as 10 or 2n")
    return text if text.endswith("n") else int(text)


_count = _integer(1)
_seconds = _number("a number of seconds above 0, up to 1e9", least=1e-9)
_wait = _number("a number of seconds from 0 to 1e9")
_milliseconds = _number("a number of milliseconds from 0 to 1e9")


class Flag(NamedTuple):
    """A flag. One without a ``metavar`` is a switch, and takes no value."""

    name: str
    metavar: str | None
    help: str
    read: Reader = _text

    @property
    def keyword(self) -> str:
        """The name in Python, such as ``time_limit``."""
        return self.name[2:].replace("-", "_")


GENERAL = (
    Flag(
        "--workload",
        "NAME",
        "echo, unique-ids, broadcast, g-set, g-counter, pn-counter, lin-kv (default), txn-list-append, "
        "txn-rw-register or kafka",
    ),
    Flag(
        "--bin",
        "FILE",
        "the program of a node (required, unless --server is given); a .py or .js file need not be executable",
    ),
    Flag("--clock", "CLOCK", "real (default), or virtual: faster and repeatable, on Linux", _choice("real", "virtual")),
    Flag(
        "--seed",
        "N",
        "seed of the requests and faults; in virtual time, of the whole run (default: random)",
        _integer(0),
    ),
    Flag("--test-count", "N", "run up to N tests with consecutive seeds, until one is not valid (default: 1)", _count),
    Flag(
        "--jobs",
        "N",
        "tests at a time, with the virtual clock (default: the number of cores); the lowest failing seed is "
        "reported, and the folders of later ones are removed",
        _count,
    ),
)
NODES = (
    Flag(
        "--node-count", "N", "run up to 1,000 nodes n0, n1, ...; overrides the next three flags, which add up", _count
    ),
    Flag("--nodes", "A,B", "node names (default: n1 to n5)", _list),
    Flag("--node", "NAME", "one node name; may be repeated"),
    Flag("--nodes-file", "FILE", "file with one node name per line, and # comments"),
    Flag("--encoding", "NAME", ENCODING_HELP, checked_encoding),
    Flag(
        "--latency", "MS", "mean latency between nodes (default: 0; with --server 1, also for clients)", _milliseconds
    ),
    Flag(
        "--latency-dist",
        "NAME",
        "constant (default), uniform (from 0 to twice the mean) or exponential",
        _choice("constant", "uniform", "exponential"),
    ),
)
WORKLOAD = (
    Flag("--time-limit", "SECONDS", "duration of the requests and faults (default: 60)", _seconds),
    Flag("--rate", "RATE", "requests per second of all clients (default: 5)", _number("a number from 0 to 1e9")),
    Flag("--concurrency", "N", "clients; 3n means three per node (default: 1n, for lin-kv 2n)", _concurrency),
    Flag(
        "--nemesis",
        "A,B",
        "faults: partition, kill, pause, and network faults such as lossy; with --server, also the power losses "
        "crash and torn_crash",
        _list,
    ),
    Flag(
        "--nemesis-interval",
        "SECONDS",
        "mean time from a fault to its repair, and on to the next (default: 10)",
        _seconds,
    ),
    Flag("--recovery", "SECONDS", "wait before the final reads (default: 10)", _wait),
    Flag("--topology", "NAME", "for broadcast: grid (default), line, total, tree, tree2, tree3 or tree4"),
    Flag(
        "--key-count",
        "N",
        "keys in use at a time, for transactions and kafka (default: 10), and lin-kv with --server (default: 2)",
        _count,
    ),
    Flag("--max-txn-length", "N", "maximum number of accesses in a transaction (default: 4)", _count),
    Flag("--max-writes-per-key", "N", "writes after which a key is retired (default: 16)", _count),
    Flag("--availability", "SHARE", "share of the requests that must succeed: 0 to 1, or total", _availability),
    Flag(
        "--consistency-models",
        "A,B",
        "models for transactions (default: strict-serializable); with --server, also for lin-kv (linearizable)",
        _list,
    ),
    Flag("--allow-idle-nodes", None, "give a verdict although some nodes serve no request, as followers that refuse"),
    Flag("--lenient", None, "only warn of the anomalies that Maelstrom accepts"),
    Flag("--strict", None, "make every anomaly invalid (default)"),
)
"""The flags that are keywords of ``Processes.workload``."""
OUTPUT = (
    Flag("--store", "DIR", "folder for the results (default: store)"),
    Flag(
        "--log-stderr",
        None,
        "print the nodes' standard error, with control characters escaped; with --server, at the end",
    ),
    Flag("--log-net-send", None, "print each message when it is sent"),
    Flag("--log-net-recv", None, "print each message when it is delivered"),
)
SERVERS = (
    Flag(
        "--server",
        "COMMAND",
        "the command line of a server, with {name}, {index}, {number}, {address}, {nodes}, {peers}, and lists such as "
        "{nodes:{name}:80}; up to 10,000 characters, with a shell's quoting (for pipes and &&, use sh -c)",
        _command_line,
    ),
    Flag(
        "--client",
        "CLIENT",
        "a command line that speaks JSON lines, which may have {nodes} and {nodes:...}; or FILE.py:CLASS with a "
        "method for each operation, whose constructor may take name, node and nodes",
        _command_line,
    ),
    Flag("--files", "A,B", "files and folders to copy into the working directory of each host", _list),
    Flag("--prepared-disk", "FOLDER", "each server starts with an exact copy of this folder, which may have {name}"),
    Flag("--localhost", None, "all hosts share the address 127.0.0.1 and its ports"),
    Flag("--warm-up", "SECONDS", "time before the first request and fault (default: 5)", _wait),
    Flag("--timeout", "SECONDS", "time after which the outcome of a request is unknown (default: 5)", _seconds),
    Flag("--disk-sync", "MS", "duration of a sync (default: 1)", _milliseconds),
    Flag("--operations", "A,B", "requests of lin-kv: read,write (default), and optionally cas and delete", _list),
    Flag(
        "--shrink-limit",
        "SECONDS",
        "real time for shrinking, which Ctrl+C also ends (default: 30; with --plan, 0)",
        _wait,
    ),
    Flag(
        "--plan",
        "FILE",
        "a saved dl.Plan, such as the shrunk-plan.json of a failure; it replaces the faults and, if it has a "
        "schedule, the requests and --time-limit",
    ),
)
"""The flags that only a test of servers takes."""
NOT_FOR_SERVERS = ("bin", "topology", "lenient", "strict", "log_net_send", "log_net_recv")
_GROUPS = {
    "test": GENERAL,
    "servers with their own protocol": SERVERS,
    "nodes and network": NODES,
    "requests, faults and checks": WORKLOAD,
    "output": OUTPUT,
}
FLAGS = {flag.keyword: flag for group in _GROUPS.values() for flag in group}

_SHORT = {"--workload": ["-w"], "--node": ["-n"]}
_LONG_DASH = "[\u2010-\u2015\u2212]"  # which a word processor puts in place of hyphens
_IGNORED_VALUES = ("--username", "--password", "--ssh-private-key")
_IGNORED_SWITCHES = ("--no-ssh", "--strict-host-key-checking", "--leave-db-running", "--logging-json")


def _parser() -> Parser:
    parser = Parser(
        prog="distlab test",
        usage="%(prog)s -w WORKLOAD --bin FILE [FLAG ...] [[--] ARGUMENT ...]\n"
        "       %(prog)s --server COMMAND --client CLIENT [FLAG ...]",
        description="Run copies of a program that speaks Maelstrom's protocol, or of any server, inject faults, "
        "and check the history.",
        epilog=f"Ignored flags of Jepsen: {', '.join(_IGNORED_SWITCHES + _IGNORED_VALUES)}. "
        f"Refused with --server: --clock real, {', '.join(FLAGS[keyword].name for keyword in NOT_FOR_SERVERS)}. "
        "Flags cannot be abbreviated. If one is given twice, the last value counts. "
        "Exit status: 0 valid, 1 invalid, 2 unknown, 254 bad arguments, 255 a node or distlab failed.",
        allow_abbrev=False,
    )
    parser.add_argument(
        "arguments",
        nargs="*",
        metavar="ARGUMENT",
        help="passed to the program, with existing paths made absolute; put its flags after --",
    )
    for title, flags in _GROUPS.items():
        group = parser.add_argument_group(title)
        for flag in flags:
            names = [*_SHORT.get(flag.name, []), flag.name]
            if flag.metavar:
                group.add_argument(*names, action="append", metavar=flag.metavar, help=flag.help)
            else:
                group.add_argument(*names, action="append_const", const="", help=flag.help)
    parser.add_argument(*_IGNORED_VALUES, help=argparse.SUPPRESS)
    parser.add_argument(*_IGNORED_SWITCHES, action="store_true", help=argparse.SUPPRESS)
    return parser


def parse(words: Sequence[str]) -> tuple[dict[str, Any], list[str]]:
    """Return the values of the given flags by keyword, and the arguments for the program.

    Examples
    --------
    >>> parse(["-w", "echo", "fast", "--rate=2", "--no-ssh", "--", "--debug"])
    ({'workload': 'echo', 'rate': 2.0}, ['fast', '--debug'])
    """
    end = words.index("--") if "--" in words else len(words)
    parser = _parser()
    given, unknown = parser.parse_known_intermixed_args(words[:end])
    if unknown:
        similar = difflib.get_close_matches(unknown[0].partition("=")[0], [it.name for it in FLAGS.values()], n=1)
        hint = f" Did you mean {similar[0]}?" if similar else ""
        parser.error(f"unknown flag {unknown[0]}.{hint} Flags for the program go after --.")
    _refuse_long_dashes(parser, given.arguments)
    values = {}
    for keyword, flag in FLAGS.items():
        if texts := getattr(given, keyword):
            # Before Python 3.13, argparse turns the value of --flag=-- into an empty list.
            found = [flag.read("--" if it == [] else it, flag.name) if flag.metavar else True for it in texts]
            values[keyword] = found if keyword == "node" else found[-1]
    return values, [*given.arguments, *words[end + 1 :]]


def _refuse_long_dashes(parser: Parser, arguments: Sequence[str]) -> None:
    """Refuse a flag that would be taken for an argument of the program, since the test would run without it."""
    flags = {name.lstrip("-"): name for flag in FLAGS.values() for name in (flag.name, *_SHORT.get(flag.name, ()))}
    for word in arguments:
        name = re.sub(_LONG_DASH, "-", word.partition("=")[0])
        if name.startswith("-") and (flag := flags.get(name.lstrip("-"))):
            parser.error(f"{word} has a long dash: write {flag}. Arguments for the program go after --.")


def unparse(values: dict[str, Any], arguments: Sequence[str]) -> list[str]:
    """Return words that :func:`parse` reads as these values, which must not include ``node``, and arguments."""
    words = []
    for keyword, value in values.items():
        flag = FLAGS[keyword]
        text = ",".join(value) if isinstance(value, list) else str(value)
        if isinstance(value, float):
            text = text.removesuffix(".0")
        if not flag.metavar:
            words.append(flag.name)
        else:
            words += [f"{flag.name}={text}"] if text.startswith("-") else [flag.name, text]
    return [*words, "--", *arguments] if arguments else words
