"""Experiments: runs under random faults, sweeps over parameters, and a pytest plugin."""

from .._support import _lazy

# Lazy, because every run of pytest imports this package to load the plugin.
__getattr__, __dir__, __all__ = _lazy.lazy(__name__)
