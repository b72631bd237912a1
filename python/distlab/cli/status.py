"""The ways in which a command ends: exit statuses, usage errors and signals."""

from __future__ import annotations

import argparse
import signal
from enum import IntEnum
from typing import Literal, NoReturn

from ..errors import ParameterError

STOP_SIGNALS = [it for it in signal.Signals if it.name in ("SIGINT", "SIGTERM", "SIGHUP")]
"""The signals after which a command cleans up and exits."""


class Status(IntEnum):
    """An exit status, as in Jepsen."""

    VALID = 0
    INVALID = 1
    UNKNOWN = 2
    BAD_ARGUMENTS = 254
    ERROR = 255

    @classmethod
    def of(cls, valid: object) -> Status:
        """Return the status of a verdict. Anything but True and False is unknown."""
        return cls.VALID if valid is True else cls.INVALID if valid is False else cls.UNKNOWN

    @property
    def outcome(self) -> Literal["valid", "invalid", "unknown"]:
        """The verdict in one word. An error gives no verdict, which is unknown."""
        return "valid" if self is Status.VALID else "invalid" if self is Status.INVALID else "unknown"


class Parser(argparse.ArgumentParser):
    """A parser that raises ``ParameterError``, because argparse's own exit status, 2, is a verdict."""

    def error(self, message: str) -> NoReturn:
        raise ParameterError("", problem=f"{message}\nFor the flags, run: {self.prog} --help")


class Interrupted(KeyboardInterrupt):
    """The process received one of the ``STOP_SIGNALS``."""

    def __init__(self, number: int) -> None:
        super().__init__(number)
        self.number = number


def interrupt_on_signals() -> None:
    """Make the ``STOP_SIGNALS`` raise :class:`Interrupted`, except those that are ignored, as under ``nohup``."""

    def interrupt(number: int, _frame: object) -> None:
        raise Interrupted(number)

    for number in STOP_SIGNALS:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, interrupt)


def duration(text: str) -> float | str:
    """Convert a plain number of seconds, and leave a text with a unit unchanged."""
    try:
        return float(text)
    except ValueError:
        return text
