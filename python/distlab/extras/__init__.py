"""The extras: real programs, real processes and the readers of logs. Each explains itself in its ``__init__.py``.

They stand on the laboratory, which imports them only at the entry points that ARCHITECTURE.md lists.
"""
