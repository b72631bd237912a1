"""The base class of settings, such as a network or a hazard."""

from __future__ import annotations

from typing import Any

from ._saved import Savable

__all__ = ["Setting"]


class Setting(Savable):
    """The base class of settings objects. Invalid values raise an error at creation, and not at first use."""

    __slots__ = ()

    def __post_init__(self) -> None:
        self.to_data()

    def to_data(self) -> Any:
        """Return the setting as data for the native module."""
        raise NotImplementedError(f"{type(self).__name__} does not define to_data()")  # pragma: no cover
