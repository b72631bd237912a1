"""Patches of the state that a real process has to itself: imports, loggers, signals and streams."""
