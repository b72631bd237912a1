"""Unchanged Python programs as the nodes of a cluster, with simulated sockets, threads, clocks and files.

``cluster.py`` has the public class. A ``Host`` (``host.py``) starts an ``Incarnation`` at each boot, and
``replaying.py`` forks by repeating the run. The layers are, from the bottom: ``scheduler/``, ``files/``, ``python/``
and ``commands/``, the host, and ``patches/``. ``interpreter.py`` refuses versions above ``NEWEST_TESTED``. Raise it
together with the classifiers; ``.ci/versions`` fails once a newer Python is available.
"""

from .checked_import import Here, Hosts, here

__all__ = ["Here", "Hosts", "here"]
