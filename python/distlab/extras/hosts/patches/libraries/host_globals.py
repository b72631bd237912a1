"""Gives each incarnation its own version of a global object of a shared module."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ...scheduler.current import running

__all__ = ["HostGlobal"]


class HostGlobal:
    """Forwards to ``shared`` outside of hosts, and on a host to an object that ``create`` returns at its first use."""

    def __init__(self, shared: object, create: Callable[[], object]) -> None:
        self.__shared, self.__create = shared, create

    def __target(self) -> Any:
        if (incarnation := running.incarnation) is None:
            return self.__shared
        copies = incarnation.threading.copies
        if id(self) not in copies:
            copies[id(self)] = self.__create()
        return copies[id(self)]

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__target(), name)

    def __iter__(self) -> Any:
        return iter(self.__target())

    def __bool__(self) -> bool:
        return bool(self.__target())

    def __len__(self) -> int:
        return len(self.__target())

    def __getitem__(self, key: object) -> Any:
        return self.__target()[key]

    def __setitem__(self, key: object, value: object) -> None:
        self.__target()[key] = value

    def __delitem__(self, key: object) -> None:
        del self.__target()[key]

    def __next__(self) -> Any:
        return next(self.__target())
