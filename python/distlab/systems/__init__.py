"""The built-in systems, one module or package each. They use the terms of their papers."""

from ._discovery import import_all as import_all
