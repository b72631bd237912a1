"""Reads the recorded causes of whole runs."""

import sys
from collections import Counter
from itertools import pairwise

from distlab.cluster.steps import records_of
from distlab.measure.causes import causes_among, legs_of


def causes_of(cluster):
    records = records_of(cluster._view.handler_calls(0, sys.maxsize), with_kills=True)
    return causes_among(cluster.trace, records, cluster)


def owners_of(causes, message):
    """Return the numbers of the clients' operations that a message serves."""
    scope = causes.of_event(message)
    return {number for part, number in (scope.owners if scope else ()) if not part}


def seconds_by_kind(cluster):
    """Return the time of all answered operations by kind. The legs of each must be consecutive, and fill its latency."""
    causes, sums = causes_of(cluster), Counter()
    for op in cluster._view.operations():
        if op["replied_ns"] is not None:
            legs = legs_of(causes, ("", op["id"]), op["called_ns"], op["replied_ns"])
            edges = [(None, op["called_ns"]), *((leg.start, leg.end) for leg in legs), (op["replied_ns"], None)]
            assert all(before[1] == after[0] for before, after in pairwise(edges)), op
            for leg in legs:
                sums[leg.kind] += (leg.end - leg.start) / 1e9
    return sums
