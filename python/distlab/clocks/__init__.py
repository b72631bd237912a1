"""Logical clocks and clocks with error bounds, which tell the order of two events from their timestamps.

A timestamp is the state of a process's clock after an event. :meth:`tick` returns the timestamp of the next event of
the process, :meth:`receive` that of receiving a message. Timestamps are immutable: each call returns a new one.

- :class:`Lamport`: a counter and a process. A cause has a smaller timestamp than its effects;
- :class:`Vector`: a counter for each process. ``a < b`` holds exactly if ``a`` happened before ``b``;
- :class:`Hybrid`: like a Lamport timestamp, but close to physical time;
- :class:`Interval`: a time known to lie between two bounds, as in TrueTime.

:class:`RoundTrips` computes retransmission timeouts from measured round-trip times.
"""

from ._common import Relation
from .hybrid import Hybrid
from .interval import Interval
from .lamport import Lamport, possible_relations
from .round_trips import RoundTrips
from .vector import Vector

__all__ = ["Hybrid", "Interval", "Lamport", "Relation", "RoundTrips", "Vector", "possible_relations"]
