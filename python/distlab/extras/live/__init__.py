"""Live clusters: the simulated protocols as real processes, on TCP and synced files.

``cluster.py`` starts and stops a live cluster, ``refusals.py`` lists what only a simulation can do, ``folder.py`` and
``hosts.py`` place the nodes, ``earlier_runs.py`` continues a folder, and ``calibration.py``
fits a simulation to measurements. ``node.py`` is the program of a node; ``user_code.py`` collects the classes that it
needs, and ``shipping.py`` carries them and its exceptions.

Every node imports this file at its start, so it imports nothing.

In a live cluster, each server is a process under a keeper, whose event loop is another ``sim::Backend``. Servers talk
to each other directly. The owner sends them the faults in force, and they report their trace rows. Built-in clients
stay in the owner's world, so one clock stamps the history. The Rust side is ``src/extras/live``.
"""
