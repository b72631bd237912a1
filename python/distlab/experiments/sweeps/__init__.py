"""Sweeps: an experiment at every point of a grid, its checkpoint file, and ready-made experiments."""
