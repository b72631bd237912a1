"""Commands on hosts: finds and starts them under the tracer, and delivers their events.

``command_lookup.py``, ``running.py`` and ``machine.py`` do these three jobs. ``mounts.py`` and ``system_files.py`` give
each host its own ``/tmp``, ``/etc/hosts`` and statistics, without namespaces or privileges.
"""
