"""Programs in any language as the nodes of a cluster. They speak Maelstrom's protocol on standard input and output.

``cluster.py`` has the public class, ``command.py`` finds the program, ``workload.py`` has the options of a workload,
and ``checking.py`` validates the other arguments. The router, the clients and the checkers are in Rust.
"""

from .cluster import Processes

__all__ = ["Processes"]
