"""Swarms: runs under random faults, their evidence, and the shrinking of their failures."""
