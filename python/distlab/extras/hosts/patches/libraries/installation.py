"""Installs the patches of all other packages."""

from . import anyio, coverage, dask, freezegun, green_threads, psutil, pytest_socket, trio, twisted

__all__ = ["install", "refuse_conflicts"]


def install() -> None:
    """Install the patches."""
    for library in (anyio, coverage, dask, freezegun, green_threads, psutil, pytest_socket, trio, twisted):
        library.install()


def refuse_conflicts() -> None:
    """Refuse a process in which another package has replaced what hosts build on. This changes nothing."""
    green_threads.refuse_if_active()
