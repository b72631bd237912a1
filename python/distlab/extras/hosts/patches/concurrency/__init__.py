"""Patches of event loops, tasks, threads, locks and queues."""
