"""Patches of sockets, selectors and name resolution."""
