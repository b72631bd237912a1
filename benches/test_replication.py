"""Deliveries a second of a chain's writes beside those of bare messages: ``make bench``.

Nothing here asserts a time.
"""

import pytest

import distlab as dl

WRITES, AT_ONCE = 48_000, 16
# Of a write: request, two forwards, answer, two acknowledgements.
DELIVERIES = 6 * WRITES


def test_echo(measured):
    def setup():
        pair = dl.Cluster.of({"a": {"echo": {}}, "b": {"echo": {}}}, trace="off")
        for _ in range(AT_ONCE):
            pair.inject("a", "b", {"echo": {"ping": DELIVERIES // AT_ONCE}})
        return pair

    measured(DELIVERIES, setup)


@pytest.mark.parametrize("system", [dl.Chain, dl.PrimaryBackup])
def test_writes(measured, system):
    """Three servers, a hundred keys; each client asks for one write after the other."""

    def setup():
        store = system(3, seed=3, trace="off").run_for("2s")
        return store, store.workload(clients=AT_ONCE, reads=0.0, keys=100, limit=WRITES)

    def serve(both):
        store, load = both
        store.run_for("15s")
        assert load.counts()["ok"] == WRITES

    measured(DELIVERIES, setup, serve)
