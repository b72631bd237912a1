"""Unchanged Python programs as the nodes of a cluster, with simulated sockets, threads, clocks and files.

``cluster.py`` has the public class. A ``Host`` (``host.py``) starts an ``Incarnation`` (``incarnation.py``) at each
boot, which runs an event loop (``loop.py``) and threads (``threads.py``), one at a time. ``current.py`` records which
incarnation a thread is running, and the modules in ``patches/`` make the standard library act on that incarnation.
"""

from .. import _moved
from .checked_import import Here, Hosts, here

__all__ = ["Here", "Hosts", "here"]

_moved.keep_names(__name__)
