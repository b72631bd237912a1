"""Support for code that users write: deterministic sets, warnings about mistakes, a watchdog, and digests.

``walker.py`` finds all that a function or object can reach, and ``modules.py`` tells users' code from libraries.
"""
