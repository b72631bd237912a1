"""The final reads by which a fault run checks that Dynamo is eventually consistent."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .cluster import Dynamo

__all__ = ["read_until_settled"]

MAX_ROUNDS = 50
"""The maximum number of rounds of reads. More than two are needed only while messages are lost or time out."""


def read_until_settled(shop: Dynamo, keys: list[str], pause: float) -> float:
    """Make all clients read all keys in rounds of ``pause`` seconds. Return the start time of the second round.

    The first round repairs the replicas, so the reads of the second must agree. But a read or its repair can be lost
    or time out even after all faults are repaired. Keys whose reads differ or fail are therefore read again, until two
    rounds in a row were undisturbed.
    """
    clients, since, calm_rounds = [shop.client(name) for name in shop.clients], shop._now, 0
    for number in range(MAX_ROUNDS):
        before, unreachable = _disturbances(shop), any(shop.status(it).get("unreachable") for it in shop.nodes)
        reads = [[client.get(key) for key in keys] for client in clients]
        shop.run_for(pause)
        calm_rounds = 0 if unreachable or _disturbances(shop) != before else calm_rounds + 1
        if number == 0:
            since = shop._now
            continue
        results = [[(it.status, sorted(map(repr, it.values))) for it in own] for own in zip(*reads, strict=True)]
        keys = [key for key, own in zip(keys, results, strict=False) if any(it != ("ok", own[0][1]) for it in own)]
        if not keys or calm_rounds >= 2:
            break
    return since


def _disturbances(shop: Dynamo) -> int:
    """Count the lost messages and the timeouts so far."""
    metrics = shop.metrics
    return int(metrics["lost"] + metrics["notes"].get("unreachable", 0))
