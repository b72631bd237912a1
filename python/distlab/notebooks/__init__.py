"""The notebooks that come with the package, and the function that copies them into a folder."""

from .._compat import _moved
from .copying import copy

__all__ = ["copy"]

_moved.keep_names(__name__)
