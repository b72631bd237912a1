"""Plots of virtual memory: access times, TLBs, page walks and page faults."""
