"""Clients' requests: single operations, workloads, and their summaries."""
