"""Helpers that know no system: lazy imports, argument checks, text and child processes."""
