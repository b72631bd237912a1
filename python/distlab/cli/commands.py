"""The table of subcommands, and the dispatcher, which imports only the one that it runs."""

from __future__ import annotations

import codecs
import io
import os
import signal
import sys
import traceback
from collections.abc import Sequence

import distlab

from ..errors import LiveError, ParameterError, ParameterTypeError
from ..errors._tla import with_tla_advice
from .status import Interrupted, Status, interrupt_on_signals
from .terminal import show, show_error

COMMANDS = {
    "test": "test a program that speaks Maelstrom's protocol, or any server",
    "check": "check a recorded history against a consistency model",
    "run": "run any command in virtual time with many seeds, to find a flaky test",
    "serve": "print the path of the latest test's report, which needs no server",
    "assignment": "write the task, skeleton and tests of an assignment",
    "grade": "grade submissions of an assignment",
    "sheets": "write a sheet of generated exercises for each student, and a key",
    "notebooks": "copy the notebooks and the manual into a folder",
    "demo": "run a Raft cluster under faults, and write plots (the default)",
}
"""The summary of each subcommand."""


def script() -> int:
    """Run the command line of this process. Unlike :func:`main`, this sets up signals, output and the environment."""
    interrupt_on_signals()
    if isinstance(sys.stdout, io.TextIOWrapper) and codecs.lookup(sys.stdout.encoding).name != "utf-8":
        sys.stdout.reconfigure(errors="backslashreplace")  # a path may have characters that the encoding lacks
    arguments = _with_command(sys.argv[1:])
    if arguments[0] == "demo":
        os.environ.setdefault("MPLBACKEND", "agg")  # plots go to files, so no window is needed
    return main(arguments)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a subcommand, and return its exit status."""
    name, *rest = _with_command(sys.argv[1:] if arguments is None else arguments)
    try:
        return int(_dispatch(name, rest))
    except (ParameterError, ParameterTypeError) as error:
        show_error(with_tla_advice(f"distlab: {error}", *rest))
        return Status.BAD_ARGUMENTS
    except KeyboardInterrupt as interrupt:
        show_error("distlab: interrupted")
        return 128 + (interrupt.number if isinstance(interrupt, Interrupted) else signal.SIGINT)
    except SystemExit:
        raise
    except (OSError, LiveError) as error:
        show_error(f"distlab: {error}")
        return Status.ERROR
    except BaseException:  # Python would exit with 1, which means "invalid". A Rust panic is no Exception.
        show_error(f"{traceback.format_exc()}distlab: internal error; there is no verdict")
        return Status.ERROR


def _with_command(arguments: Sequence[str]) -> Sequence[str]:
    """Insert the default command if there are no arguments, or if they begin with its ``--seed`` or ``--out``."""
    flag = arguments[0].partition("=")[0] if arguments else "--seed"
    is_demo = len(flag) > 2 and any(it.startswith(flag) for it in ("--seed", "--out"))
    return ["demo", *arguments] if is_demo else arguments


def _dispatch(name: str, arguments: Sequence[str]) -> int:
    if name in COMMANDS:
        return _run(name, arguments)
    if name == "help" and arguments:
        return _dispatch(arguments[0], ["--help"])
    if name in ("-h", "--help", "help"):
        show("usage: distlab [--version] COMMAND [ARGUMENT ...]\n\ncommands:")
        for command, summary in COMMANDS.items():
            show(f"  {command:<12}{summary}")
        show("\nFor the flags of a command, run: distlab COMMAND --help")
    elif name in ("-V", "--version"):
        show(f"distlab {distlab.__version__}")
    else:
        raise ParameterError("command", name, f"one of {', '.join(COMMANDS)}")
    return 0


def _run(name: str, arguments: Sequence[str]) -> int:
    """Import one of ``COMMANDS``, run it, and return its exit status."""
    match name:
        case "test":
            from .testing.command import main
        case "check":
            from .check import main
        case "run":
            from .run import main
        case "serve":
            from .serve import main
        case "assignment":
            from .assignment import main
        case "grade":
            from .grade import main
        case "sheets":
            from .sheets import main
        case "notebooks":
            from ..notebooks.copying import main
        case "demo":
            from .demo import main
    return main(arguments)
