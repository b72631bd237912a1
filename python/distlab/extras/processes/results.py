"""The results of a workload of ``Processes``."""

from __future__ import annotations

from collections import UserDict
from typing import Any, Self

from ..._keys import PickledByKey
from ...errors import NoVerdict

__all__ = ["Results"]


class Unknown(PickledByKey, str):
    """The text ``"unknown"`` of Maelstrom's results. It is false, since it is no pass."""

    __slots__ = ()

    def __bool__(self) -> bool:
        return False


class Results(PickledByKey, UserDict[str, Any]):
    """The fields of ``results.json``, which are true only for a pass.

    This is no ``dict``, because ``json`` would write one that is false as ``{}``.
    """

    def __setitem__(self, name: str, value: Any) -> None:
        self.data[name] = _with_false_unknowns(name, value)

    @property
    def ok(self) -> bool | None:
        """True for a pass, False for a failure, and None if there is no verdict."""
        valid = self["valid"]
        return valid if isinstance(valid, bool) else None

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Self:
        """Return the results if they are a pass. Raise ``AssertionError`` with the reason, or :class:`NoVerdict`."""
        if self.ok is None:
            raise NoVerdict(self["reason"])
        if not self.ok:
            raise AssertionError(self["reason"])
        return self

    def __repr__(self) -> str:
        outcome = {True: "valid", False: "invalid", None: "no verdict"}[self.ok]
        return f"<Results, {outcome}: {self['reason']}>"


def _with_false_unknowns(name: str, value: Any) -> Any:
    """Return a field in which each verdict ``"unknown"`` is false, also those of the single checkers."""
    if isinstance(value, dict):
        return {key: _with_false_unknowns(key, inner) for key, inner in value.items()}
    return Unknown(value) if name == "valid" and isinstance(value, str) else value
