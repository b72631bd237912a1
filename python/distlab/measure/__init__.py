"""Measuring a run: latency and its warm-up, caveats, summaries, the paths of requests, the load of nodes, and capacity.

This package lies below clusters, and reads one only through ``MeasuredRun`` in ``run.py``.

``latency.py`` has the statistics of latencies. ``warm_up.py`` finds where they begin, with the output analysis of
``steady_state.py``. A figure that may mislead gets a ``Caveat`` (``caveats.py``), whose kinds are found in
``latency_caveats.py`` and ``run_caveats.py``. ``load_summary.py`` adds the counts and ``availability.py``.
``causes.py`` reads the steps of a full trace for ``path.py``, and ``breakdown.py`` shows the mean of many paths.
"""
