"""Import all systems: each registers its cluster class when it is imported."""

from functools import cache
from importlib import import_module
from pkgutil import walk_packages


@cache
def import_all() -> None:
    """Import every system, so that saved clusters of all of them are recognized."""
    for module in walk_packages(import_module(__package__).__path__, f"{__package__}."):
        import_module(module.name)
