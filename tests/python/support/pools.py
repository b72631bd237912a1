"""Helpers for the tests of ``LoadBalancer``."""

import distlab as dl


def instant_pool(servers=10, **options):
    """Return a pool whose messages take no time, as in queueing theory."""
    return dl.LoadBalancer(servers, **{"network": dl.Network(latency=0), "seed": 1, **options})


def finish(pool, **workload):
    """Run a workload to its end, and return it."""
    load = pool.workload(**workload)
    pool.run()
    return load


def share(pool, server, start=0):
    """Return the fraction of the tries, from the one with the index ``start``, that went to a server."""
    return float((pool.assigned()[start:] == server).mean())
