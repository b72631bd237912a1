"""Imports the public names, and explains it if an untested Python lacks the internals that their modules look up."""

from .interpreter import require_tested_python

try:
    from .cluster import Hosts
    from .here import Here, here
except (AttributeError, ImportError, LookupError):
    require_tested_python()
    raise

__all__ = ["Here", "Hosts", "here"]
