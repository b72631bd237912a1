"""The variation ``failed_lookups``: an isolated host cannot reach its name server."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING

from ..resolver import lookup_error, numeric_address
from ..threads import sleep
from .delays import MILLISECOND, Choices, Delays, is_program_running

if TYPE_CHECKING:
    from ..incarnation import Incarnation

__all__ = ["FailedLookups"]

LONGEST_NS = 200 * MILLISECOND
"""The longest time until a lookup fails. Without any delay, a loop of retries would never let the isolation end."""


class FailedLookups:
    """Fails the lookups of all names but those in a machine's ``/etc/hosts``: ``localhost`` and its own."""

    def __init__(self, incarnation: Incarnation, delays: Delays, seed: str) -> None:
        self._incarnation, self._choices = incarnation, Choices(seed)

    def fails(self, name: str) -> bool:
        """Return whether the lookup of a name fails now."""
        incarnation = self._incarnation
        return (
            is_program_running(incarnation)
            and incarnation.kernel.is_isolated()
            and name.removesuffix(".").lower() not in ("", "<broadcast>", "localhost", incarnation.host.name.lower())
            and numeric_address(name) is None
            and ":" not in name
        )

    def failure_seconds(self) -> float:
        """Draw the time that a failing lookup takes."""
        return self._choices.delay_ns(LONGEST_NS) / 1e9

    @staticmethod
    def error() -> socket.gaierror:
        """Return the error of a failing lookup."""
        return lookup_error(socket.EAI_AGAIN, "Temporary failure in name resolution")

    def check(self, name: str) -> None:
        """Block for a while and raise ``gaierror``, if the lookup of a name fails now."""
        if self.fails(name):
            sleep(self.failure_seconds())
            raise self.error()
