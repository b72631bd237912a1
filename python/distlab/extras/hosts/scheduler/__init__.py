"""Runs the event loop and the threads of an incarnation, one at a time, until all of them wait.

``incarnation.py`` schedules ``loop.py`` and ``threads.py``, and ``current.py`` records which incarnation a thread runs.
``process.py`` swaps in its arguments, streams and directory for each turn, under one lock. ``variations/`` and
``winsock.py`` replace its kernel with a proxy, so plain runs on Linux call the kernel directly.
"""
