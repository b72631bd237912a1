"""Adapts other packages to hosts, or refuses them by name. Each is patched only if the user imports it."""

from .installation import install, refuse_conflicts

__all__ = ["install", "refuse_conflicts"]
