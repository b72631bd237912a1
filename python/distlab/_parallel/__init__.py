"""Runs many seeds on workers."""
