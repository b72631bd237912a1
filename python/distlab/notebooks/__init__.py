"""The notebooks that come with the package, and the function that copies them into a folder."""

from .copying import copy

__all__ = ["copy"]
