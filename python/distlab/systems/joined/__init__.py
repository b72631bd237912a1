"""``System``: a cluster whose parts are other clusters, which call each other.

``description`` copies and validates the parts. Each is then constructed again as a ``part.Part``, an object of its own
class over a ``world.PartWorld``, which shows one part of the system's world as if it were a whole world. ``names``
resolves the names in faults and regions. ``fault_model`` and ``fault_load`` derive what a swarm does to a system.

For pictures, ``graph`` and ``views`` arrange the parts and nodes. ``spans`` reconstructs a request from the ``records``
of the parts, and ``latency`` adds up critical paths.

A call between parts is a list such as ``["write", key, value]``, and its result is an outcome with a value. The callee
turns the list into its own request (``Protocol::compose_list``). The callee is a *guest*: an ordinary client of the
called part, which shares the links and faults of the calling node. A pool carries the list in the field ``body`` of its
messages.

Breakdowns and waterfalls need no trace: each part logs the *milestones* of its requests
(``src/sim/world/joining/request_log.rs``), such as the end of a server's work, or the moment at which a message begins
to wait at a paused node. A law holds them to the paths of a full trace.

A pool's *mover* reshards its backend (``src/protocols/load_balancer/resharding/``). Its steps are commands in the
groups' logs, whose stores then refuse the keys of other groups (``src/components/store/shard/``).
"""

from .cluster import System

__all__ = ["System"]
