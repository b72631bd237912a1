"""The techniques with which patches replace functions, methods and classes.

``redirect.py`` and ``builtin_classes.py`` change built-ins in place, which reaches names that were bound earlier.
"""
