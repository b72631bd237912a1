"""Compares paths and maps those in volumes, with the drives and the case rules of Windows."""

from __future__ import annotations

import os

__all__ = ["VOLUMES", "as_seen_by", "is_rooted", "is_within", "name_in_volumes"]

VOLUMES = ".volumes"
"""The folder of a disk that holds its volumes."""


def is_within(path: str, folder: str) -> bool:
    """Return whether a normalized path is a folder, or is below it."""
    return os.path.normcase(path + os.sep).startswith(os.path.normcase(folder + os.sep))


def is_rooted(path: str) -> bool:
    """Return whether a path is absolute, or lacks only a drive for that."""
    return os.path.isabs(path) or path.startswith((os.sep, "/"))


def as_seen_by(volume: str, path: str) -> str:
    """Return a normalized, rooted path with a drive only if a volume has one. A volume without is on all drives."""
    return os.path.abspath(path) if os.path.splitdrive(volume)[0] else os.path.splitdrive(path)[1]


def name_in_volumes(path: str) -> str:
    """Return the place of a normalized, rooted path in a host's folder. Its drive becomes a folder."""
    drive, rest = os.path.splitdrive(path)
    folders = (part.strip(":?.") for part in drive.split(os.sep))
    return os.path.join(VOLUMES, *filter(None, folders)) + rest
