"""Fault runs of hosts, and the stories of their failures. Swarms reach all of it through ``harness.py``.

``strategies.py`` and ``outages.py`` aim the runs at storage and failover. ``reports.py`` repeats a failure, whose steps
``steps.py`` and ``crashes.py`` collect and ``story.py`` selects. ``diagnostics.py`` and ``logs.py`` add the exceptions
and the output.
"""
