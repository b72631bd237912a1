"""Unchanged Python programs as the nodes of a cluster, with simulated sockets, threads, clocks and files.

``cluster.py`` has the public class. A ``Host`` (``host.py``) starts a ``Life`` (``life.py``) at each boot, which runs
an event loop (``loop.py``) and threads (``threads.py``), one at a time. ``current.py`` records which life a thread is
running, and the modules in ``patches/`` make the standard library act on that life.
"""

from .cluster import Hosts
from .here import Here, here

__all__ = ["Here", "Hosts", "here"]
