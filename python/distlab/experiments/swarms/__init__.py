"""Swarms: runs under random faults, their evidence, and the shrinking of their failures.

``harness.py`` has all that differs between kinds of clusters. It chooses a run's strategy and length with
``strategies.py`` and ``run_lengths.py``, and ``fault_run.py`` executes it.
``recovery.py`` and ``evidence.py`` decide whether a pass counts, and ``untried.py`` reports what no run did, from the
records of ``_tried.py`` and ``_lines.py``. A failure goes through ``shrinking.py``, ``end_shrinking.py``,
``storytelling.py`` and ``replay_code.py``.
"""
