"""Nodes written in Python, their properties with memory, and the summary and load of any node."""
