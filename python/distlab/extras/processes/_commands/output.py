"""The output of a run, in bounded memory."""

from __future__ import annotations

from .failed_tests import FailedTests
from .messages import exit_message, known_message

HEAD_LENGTH = 100_000
TAIL_LENGTH = 900_000


class Output:
    """The first and last characters of an output, and the first message of a failure between them."""

    def __init__(self) -> None:
        self._head = self._tail = self._omitted_message = ""
        self._omitted = self.length = 0
        self._failed_tests = FailedTests()

    def add(self, text: str) -> None:
        """Append text."""
        self.length += len(text)
        self._failed_tests.add(text)
        room = HEAD_LENGTH - len(self._head)
        self._head += text[:room]
        self._tail += text[room:]
        if len(self._tail) > 2 * TAIL_LENGTH:
            self._shorten()

    def _shorten(self) -> None:
        if len(self._tail) > TAIL_LENGTH:
            self._omitted_message = self._omitted_message or known_message(self._tail)
            self._omitted += len(self._tail) - TAIL_LENGTH
            self._tail = self._tail[-TAIL_LENGTH:]

    def text(self) -> str:
        """Return the output, with a line in place of the omitted part."""
        self._shorten()
        gap = f"\n[distlab: {self._omitted:,} characters omitted]\n" if self._omitted else ""
        return self._head + gap + self._tail

    def message(self, status: int) -> str:
        """Return the message of a run that has failed with an exit status."""
        text = self.text()
        return known_message(text) or self._omitted_message or exit_message(text, status)

    def failed_tests(self) -> tuple[str, ...]:
        """Return the names of the tests that have failed, also in the omitted part."""
        return self._failed_tests.names(self.text())
