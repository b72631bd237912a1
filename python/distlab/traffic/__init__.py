"""Arrivals of an open loop whose rate is not constant: rates that change over time, and recorded traces."""
