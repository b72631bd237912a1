"""Programs in any language as the nodes of a cluster. They speak Maelstrom's protocol on standard input and output.

``cluster.py`` has the public class, ``command.py`` finds the program, ``workload.py`` has the options of a workload,
and ``checking.py`` validates the other arguments. The router, the clients and the checkers are in Rust.

A node can be *external*: the world carries its messages, applies its faults and records them, but hands its inputs to a
``live::pacing::Driver`` instead of a handler. So traces, histories, plans and plots need no code for processes. On the
real clock a background thread advances the world, and Python's ``run`` only waits.

The driver of ``dl.Processes`` runs Maelstrom's clients and services. It reaches programs through the trait ``Program``:

- On the real clock, a program runs freely, on non-blocking pipes. Its parent is a keeper (``_support/_keeper.py``),
  which kills it when the owner ends.
- In virtual time, it runs one thread at a time, under ptrace and seccomp. The kernel kills a tracee when its tracer
  ends.

The real kernel is the tracer's oracle: ``tests/python/extras/kernel`` runs each of its programs untraced, under
``distlab run`` and on a host, and compares the results.

``distlab run`` (``run_command.py`` and ``_commands/``) uses the tracer without a world. It builds Go programs with a
patched runtime, and patches other threaded programs in memory (``src/extras/tracer/switches``). In both, a schedule is
a default order and a set of switches with stable identities. So every subset is a schedule too, and one shrinker serves
all languages.
"""

from .cluster import Processes

__all__ = ["Processes"]
