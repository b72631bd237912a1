"""The systems: a module or package for each, with the terms of its paper."""

from ._discovery import import_all as import_all
