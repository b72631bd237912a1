"""A laboratory for distributed systems.

Every protocol runs on the same deterministic discrete-event simulator, with fault injection, consistency checking,
model checking, measurements and plots.

>>> import distlab as dl
>>> raft = dl.Raft(5, seed=7, check_invariants=True)
>>> load = raft.workload(clients=4, rate=200, until="3s")
>>> raft.at("1s").crash("n0").at("2s").recover("n0").run(until="4s").now
4.0
>>> load.counts()["fail"]
0

Pass durations as numbers of seconds, as strings such as ``"150ms"``, or as ``timedelta``. Results are in seconds.

Completion and ``dir(dl)`` offer the common names. ``dl.__all__`` and the reference also list results, errors and the
rarer options.
"""

from ._compat.migrations import names as _stored_names
from ._support import _lazy

_stored_names.install()
__getattr__, __dir__, __all__ = _lazy.lazy(__name__)
