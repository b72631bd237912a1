"""Exceptions for invalid arguments, unknown names and unreadable files."""

from __future__ import annotations

import re
from typing import Any

from ._frames import ShortTraceback
from ._tla import with_tla_advice
from .base import DistlabError, _portable, _short

__all__ = [
    "HistoryError",
    "MissingKey",
    "ParameterError",
    "ParameterTypeError",
    "SaveFileError",
    "SerializationError",
    "TraceError",
    "TreeMismatch",
    "UnknownNode",
]

_ONLY_VALUE = (
    r"(?!['0-9]\S* for )"  # "0 for no limit" explains one of several values
    r"(?P<value>None|False|True|[0-9][0-9.]*|'[^']*')"
    r"(?:,? (?:together )?(?P<condition>(?:with|without|unless|under|if|when) .*)"
    r"|(?P<reason>(?::|, since|, because| for) .*))"
)
"""The form of ``allowed`` for an argument that must keep one value, as in "None with retry=" or "False, since ..."."""


class _AboutParameter(DistlabError, ShortTraceback):
    """An argument, or a part of one, is not valid.

    Attributes
    ----------
    parameter : str
        The argument or its part, as a path: ``network.loss``, ``message['term'][3]``.
    value : object
        The value that was given.
    allowed : str
        A description of the allowed values.
    problem : str or None
        A description of the problem, if "expected ..., got ..." is not enough.
    """

    __module__ = "distlab"

    _at_outer_variant = False  # set by the bindings if the value names no variant of the enum that it must be

    def __init__(self, parameter: str, value: Any = None, allowed: str = "", problem: str | None = None) -> None:
        super().__init__(parameter, value, allowed, problem)
        self.parameter = parameter
        self.value = value
        self.allowed = allowed
        self.problem = problem

    def _message(self, *, without: str = "") -> str:
        """Return the message, which names the parameter unless that is ``without``."""
        text = self.problem or with_tla_advice(self._contrast(), self.value)
        return f"{self.parameter}: {text}" if self.parameter and self.parameter != without else text

    def _contrast(self) -> str:
        """Contrast the value with the allowed ones. If there is only one, the reason matters most, and comes first."""
        value = _short.repr(self.value)
        if not (only := re.fullmatch(_ONLY_VALUE, self.allowed, re.DOTALL)):
            return f"expected {self.allowed}, got {value}"
        advice = f"leave out {self.parameter}" if only["value"] == "None" else f"use {only['value']}"
        if only["condition"]:
            return f"{value} is not allowed {only['condition']}. Change that, or {advice}"
        return f"{value} is not allowed{only['reason']}. {advice[0].upper()}{advice[1:]}"

    def __str__(self) -> str:
        return self._message()

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.parameter, _portable(self.value), self.allowed, self.problem)


class ParameterError(_AboutParameter, ValueError):
    """An argument has the right type, but its value is not allowed.

    Examples
    --------
    >>> import distlab as dl
    >>> str(dl.ParameterError("loss", 1.5, "a number from 0 to 1"))
    'loss: expected a number from 0 to 1, got 1.5'
    """

    __module__ = "distlab"


class HistoryError(ParameterError):
    """Data cannot be read as a history. ``parameter`` names the row, or the line and column.

    Examples
    --------
    >>> import distlab as dl
    >>> try:
    ...     dl.History.parse("C1: W(x,1)@[3,0]")
    ... except dl.HistoryError as error:
    ...     print("before it is invoked" in str(error))
    True
    """

    __module__ = "distlab"


class TraceError(ParameterError):
    r"""A recorded trace of memory accesses or requests cannot be read: it is malformed, damaged or truncated.

    Attributes
    ----------
    parameter : str
        A description of the line or record, or ``"path"`` if the problem concerns the whole file.
    value : str or None
        The text of that line or record.
    line : int or None
        The line number, starting at 1. For a truncated or damaged trace, it is the last line that could be read.
    record : int or None
        The record number, for a binary trace.

    Examples
    --------
    >>> import io
    >>> import distlab as dl
    >>> try:
    ...     dl.memory.read_trace(io.StringIO("I  0401ab70,3\nI  0401"))
    ... except dl.TraceError as error:
    ...     print(error.line, error.value)
    2 I  0401
    """

    __module__ = "distlab"

    def __init__(
        self,
        parameter: str,
        value: Any = None,
        allowed: str = "",
        problem: str | None = None,
        line: int | None = None,
        record: int | None = None,
    ) -> None:
        super().__init__(parameter, value, allowed, problem)
        self.line = line
        self.record = record

    def __reduce__(self) -> tuple[Any, ...]:
        data = (self.parameter, _portable(self.value), self.allowed, self.problem)
        return type(self), (*data, self.line, self.record)


class ParameterTypeError(_AboutParameter, TypeError):
    """An argument has the wrong type."""

    __module__ = "distlab"


class SerializationError(_AboutParameter, TypeError):
    """A value cannot be sent, written to disk or saved, because it is not plain data."""

    __module__ = "distlab"


class UnknownNode(DistlabError, ShortTraceback, KeyError):
    """There is no node with this name.

    Attributes
    ----------
    node : object
        The unknown name; a tuple if there are several.
    known : tuple of str
        The names of all nodes.
    """

    __module__ = "distlab"

    def __init__(self, node: Any, known: tuple[str, ...] = ()) -> None:
        super().__init__(node, tuple(known))
        self.node = node
        self.known = tuple(known)

    def __str__(self) -> str:
        names = ", ".join(self.known[:20]) + (", ..." if len(self.known) > 20 else "")
        several = isinstance(self.node, tuple)
        text = f"no nodes {', '.join(map(str, self.node))}" if several else f"no node {_short.repr(self.node)}"
        return f"{text}; there are: {names}" if names else text

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (_portable(self.node), self.known)


class MissingKey(DistlabError, ShortTraceback, KeyError):
    """A Merkle tree does not have this key.

    Attributes
    ----------
    key : object
        The missing key.
    """

    __module__ = "distlab"

    def __init__(self, key: Any) -> None:
        super().__init__(key)
        self.key = key

    def __str__(self) -> str:
        return f"no key {_short.repr(self.key)}"

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (_portable(self.key),)


class TreeMismatch(DistlabError, ShortTraceback, ValueError):
    """Two Merkle trees cannot be compared, because they are built differently.

    Attributes
    ----------
    what : str
        The property that differs: ``"hashes"``, ``"orders"``, ``"rings"``, ``"ranges"``, ``"splits"`` or ``"sizes"``.
    ours, theirs : str
        The value of that property in each of the two trees.

    Examples
    --------
    >>> import distlab as dl
    >>> try:
    ...     dl.hashing.MerkleTree(leaves=8).diff(dl.hashing.MerkleTree(leaves=16))
    ... except dl.TreeMismatch as error:
    ...     print(error)
    trees of different sizes: 8 leaves and 16 leaves
    """

    __module__ = "distlab"

    def __init__(self, what: str, ours: str = "", theirs: str = "") -> None:
        super().__init__(what, ours, theirs)
        self.what = what
        self.ours = ours
        self.theirs = theirs

    def __str__(self) -> str:
        return f"trees of different {self.what}: {self.ours} and {self.theirs}"


class SaveFileError(DistlabError, ShortTraceback, ValueError):
    """A file or saved value cannot be read: it is damaged, of another kind, or from a newer version."""

    __module__ = "distlab"
