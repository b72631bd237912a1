"""Plots that belong to one system."""
