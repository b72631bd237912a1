"""Histories and traces of a run, and their checkers: consistency models and the happens-before order."""
