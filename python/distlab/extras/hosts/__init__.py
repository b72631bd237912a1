"""Unchanged Python programs as the nodes of a cluster, with simulated sockets, threads, clocks and files.

``cluster.py`` has the public class. A ``Host`` (``host.py``) starts an ``Incarnation`` at each boot, and
``replaying.py`` forks by repeating the run. The layers are, from the bottom: ``scheduler/``, ``files/``, ``python/``
and ``commands/``, the host, and ``patches/``. ``interpreter.py`` refuses versions above ``NEWEST_TESTED``. Raise it
together with the classifiers; ``.ci/versions`` fails once a newer Python is available.

A host runs a Python program or a command that was not written for the simulator. It is the one kind of node whose state
is not data. So it cannot be saved or model-checked, and a fork repeats the run from a log of the calls on the world.

Its network stack is a protocol: non-blocking BSD sockets over the simulated TCP. The bindings call Python only when the
program has work. The *scheduler* then runs the event loop and the threads, one at a time, until all of them wait.
*Patches* make the standard library act on the running host. They stand on the scheduler, which knows nothing of them.

- The host's own event loop runs inside a handler, so it cannot wait: ``time.sleep`` and ``fsync`` move its clock ahead,
  and its effects are held back until the simulator has caught up.
- The patches are installed with the first ``Hosts``, and stay. Outside of hosts, each calls the original.
- Some patches, and the files of Windows, depend on CPython's object layout. So hosts refuse an untested Python version.

All commands of an incarnation share one tracer (``src/extras/tracer``), which runs their TCP calls on the host's stack,
without Python. A Unix socket mirrors the readiness of each connection, so ``epoll`` and ``fork`` stay the kernel's.

A host's files are real. The crate ``src/extras/disk`` logs each change, by Python code or by a command, until it is
durable. A crash undoes all of these changes, or a part of them. ``patches/filesystem/locations.py`` decides where each
path leads: a host reads the user's working directory, and its first change to a name copies that to its own disk.

``swarms/`` has the strategies of fault runs, and the stories of their failures.
"""

from .checked_import import Here, Hosts, here

__all__ = ["Here", "Hosts", "here"]
