"""The extras: real programs, real processes and the readers of logs. Each folder has a README.

They stand on the laboratory, which imports them only at the entry points that ARCHITECTURE.md lists.
"""
