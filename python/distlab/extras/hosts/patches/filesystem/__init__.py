"""Patches of files, their names, locks and memory maps."""
