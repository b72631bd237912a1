"""Swarms: runs under random faults, their evidence, and the shrinking of their failures.

``harness.py`` has all that differs between kinds of clusters. It chooses a run's strategy and length with
``strategies.py`` and ``run_lengths.py``, and ``fault_run.py`` executes it.
``recovery.py`` and ``evidence.py`` decide whether a pass counts, and ``untried.py`` reports what no run did, from the
records of ``_tried.py`` and ``_lines.py``. A failure goes through ``shrinking.py``, ``end_shrinking.py``,
``storytelling.py`` and ``replay_code.py``.

- The adversary's decisions are recorded as a plan and a schedule, which repeat the run without it.
- A step that is not possible at its time has no effect. So every part of a schedule is a schedule too, which shrinking
  relies on.
- The memory of an invariant is part of the world, so forks and model checking copy and compare it like any other state.
- Nodes with their own hazards and budget, such as a part or a role, form a ``FaultGroup``, which every strategy
  respects.
- The timers of a swarm's first runs set the lengths of later ones, so executors wait for those first runs. Under
  pytest, a seed's own run does, and copies of its cluster make the others; code with side effects repeats its test
  instead (``experiments/pytest/_seeded_search.py``).
- Variations of disks (``src/sim/machine/disk_variations.rs``) are part of a plan, and spare the writes of atomic
  handlers.
- ``src/sim/machine/interruption.rs`` defines what a crash within a handler can leave, for the simulator and the model
  checker alike. The engine chooses such crashes under every strategy, and the plan then names them
  (``src/sim/faults/crash_points.rs``).
- Nodes start before any plan is known. To crash a first start, the engine withdraws its recorded effects and executes
  them again, without the handler (``src/sim/world/faults/first_starts.rs``).
- A search removes the costs that the user has not stated (``src/sim/world/control/costs.rs``). The starts are executed
  again in the same way, so a new cluster then equals one that was created as ``"ideal"``.
- A search tests each node, whereas a client leaves one that hangs. So it repeats a new cluster's setup without the
  client nodes that its workloads do not need (``cluster/clients/method.py``).
- A pass needs evidence: a request must succeed after the repair. An outage that may be correct is a *doubt*, since no
  default can tell a fenced node from a stuck one. Doubts, and runs that tested nothing, leave no verdict until the
  fault model settles them.

Swarms of Python nodes use worker processes speculatively (``_placement.py``).
"""
