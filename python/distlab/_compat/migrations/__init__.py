"""Upgrades the data that earlier versions have stored, when it is opened. No other Python code knows those versions.

Each reader of stored data passes what it has read to :func:`upgrade`. The other modules of this package register the
steps. They are imported only when old data is opened, and may import any part of distlab. The exception is ``names``,
which ``import distlab`` needs, since ``pickle.load`` looks for a class before any reader runs.
"""

from ._steps import Parts, is_old, is_up_to, set_plain_state, step, upgrade, upgrade_cluster, version_of

__all__ = ["Parts", "is_old", "is_up_to", "set_plain_state", "step", "upgrade", "upgrade_cluster", "version_of"]
