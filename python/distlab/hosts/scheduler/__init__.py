"""Runs the event loop and the threads of an incarnation, one at a time, until all of them wait."""
