"""Installs the patches of all other packages."""

from . import coverage, dask, freezegun, green_threads, psutil, pytest_socket, trio, twisted

__all__ = ["install", "refuse_conflicts"]


def install() -> None:
    """Install the patches."""
    for library in (coverage, dask, freezegun, green_threads, psutil, pytest_socket, trio, twisted):
        library.install()


def refuse_conflicts() -> None:
    """Refuse a process in which another package has replaced what hosts build on. This changes nothing."""
    green_threads.refuse_if_active()
