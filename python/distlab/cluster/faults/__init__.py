"""Faults: the methods that inject them, fault plans and their shrinking, and fault models."""

from ..._compat import _moved

_moved.keep_names(__name__)
