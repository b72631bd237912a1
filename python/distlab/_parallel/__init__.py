"""The one runner of seeds, for sweeps, swarms, comparisons of policies, ``distlab test`` and ``distlab run``.

- ``_runner``: the loop over seeds, with their order, the time limit and Ctrl+C. ``_progress`` reports on it.
- ``_batches``: ``Work``, which each kind of experiment subclasses, and its scheduling on an executor.
- ``_executors``, ``_adapters``: the executors of other libraries. ``_workers``: distlab's own worker processes.
- ``_calls``: plain calls on an executor, for the map tasks of MapReduce.
- ``_payload``: the pickles of users' code.
- ``_reachable``, ``_effects``: detect the side effects of users' code, which keep a swarm in the calling process.
"""
