"""Refuses a host the use of packages whose sockets are in C code: uvloop, pycares, grpcio, pyzmq and psycopg.

Replaces the constructors and methods through which they reach the network. Importing them stays allowed, because many
libraries do so without using them.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import partial, wraps
from types import ModuleType
from typing import Any, NamedTuple

from ..scheduler.current import refuse, running
from .tools.after_import import after_import
from .tools.builtin_classes import set_class_attribute


class _Package(NamedTuple):
    name: str
    advice: str
    entry_points: dict[str, dict[str, str]]
    """By module and class, the names of methods, separated by spaces. A missing method is skipped."""
    needs_udp: bool = False  # which commands lack


_GRPC_CALLS = ("UnaryUnary", "UnaryStream", "StreamUnary", "StreamStream")
_PSYCOPG_METHODS = "connect _get_connection_params wait cancel cancel_safe"  # psycopg.connect is bound early

_PACKAGES = (
    _Package(
        "uvloop",
        "Use asyncio's own event loop; for uvicorn, pass loop='asyncio'",
        {"uvloop": {"Loop": "__new__ call_soon_threadsafe run_forever run_until_complete"}},
    ),
    _Package(
        "pycares",
        "aiohttp uses it if aiodns is installed: uninstall aiodns, or give the session "
        "connector=aiohttp.TCPConnector(resolver=aiohttp.ThreadedResolver())",
        {"pycares": {"Channel": "__new__ getaddrinfo gethostbyaddr gethostbyname getnameinfo query search"}},
        needs_udp=True,
    ),
    _Package(
        "grpcio",
        "Use a gRPC library on Python's sockets, such as grpclib",
        {
            "grpc._channel": {
                "Channel": "__new__ subscribe",
                **{
                    f"_{it}MultiCallable": "__call__ future with_call"
                    for it in (*_GRPC_CALLS, "SingleThreadedUnaryStream")
                },
            },
            "grpc._server": {"_Server": "__new__ add_insecure_port add_secure_port start"},
            "grpc.aio._channel": {
                "Channel": "__new__ channel_ready get_state",
                **{f"{it}MultiCallable": "__call__" for it in _GRPC_CALLS},
            },
            "grpc.aio._server": {"Server": "__new__ add_insecure_port add_secure_port start"},
        },
    ),
    _Package(
        "pyzmq",
        "Use Python's sockets or asyncio's streams",
        {"zmq.sugar.socket": {"Socket": "__new__ bind connect poll recv recv_into send"}},
    ),
    _Package(
        "psycopg",
        "Use a driver on Python's sockets, such as asyncpg or pg8000, with a server that runs on a host",
        {
            "psycopg.connection": {"Connection": _PSYCOPG_METHODS},
            "psycopg.connection_async": {"AsyncConnection": _PSYCOPG_METHODS},
            "psycopg2._psycopg": {
                "connection": "__init__ cancel commit cursor poll reset rollback",
                "cursor": "callproc copy_expert copy_from copy_to execute executemany",
            },
        },
    ),
)


def install() -> None:
    """Install the patch."""
    for package in _PACKAGES:
        for name, classes in package.entry_points.items():
            after_import(name, partial(_guard_module, package, classes))


def _guard_module(package: _Package, classes: dict[str, str], module: ModuleType) -> None:
    state = running  # a local reference outlives the module's globals when the interpreter exits

    def check() -> None:
        if state.incarnation is not None or state.importer is not None:
            refuse(
                f"{package.name}, whose sockets are in C code,", package.advice, works_in_command=not package.needs_udp
            )

    for class_name, methods in classes.items():
        if isinstance(cls := getattr(module, class_name, None), type):
            for name in methods.split():
                if name == "__new__":
                    set_class_attribute(cls, name, _guard_creation(cls, check))
                elif (method := inspect.getattr_static(cls, name, None)) is not None:
                    set_class_attribute(cls, name, _guard_method(method, check))


def _guard_creation(cls: Any, check: Callable[[], None]) -> Any:
    """Return a ``__new__`` that checks first. A check in ``__init__`` would leave half an object to finalize."""
    real = cls.__new__

    def create(subclass: type, /, *arguments: Any, **options: Any) -> Any:
        check()
        return real(subclass) if real is object.__new__ else real(subclass, *arguments, **options)

    create.__wrapped__ = cls.__init__  # type: ignore[attr-defined]  # keeps the signature of the class
    return staticmethod(create)


def _guard_method(real: Any, check: Callable[[], None]) -> Any:
    if isinstance(real, classmethod):
        return classmethod(_guard_method(real.__func__, check))

    def guard(*arguments: Any, **options: Any) -> Any:
        check()
        return real(*arguments, **options)

    async def guard_coroutine(*arguments: Any, **options: Any) -> Any:
        check()
        return await real(*arguments, **options)

    return wraps(real)(guard_coroutine if inspect.iscoroutinefunction(real) else guard)
