"""Helpers that know no system: lazy imports, argument checks, text, output analysis and child processes."""
