"""The program of a live node. Its owner runs this module as ``__main__``.

A node restarts after every crash, so a built-in one imports neither numpy nor the cluster classes.
"""

from ... import _core
from . import shipping

if __name__ == "__main__":
    _core.run_node(shipping)
