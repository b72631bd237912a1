"""Calibration reproduces known delays in a simulation, and warns on a busy machine."""

from types import SimpleNamespace

import numpy as np
import pytest

import distlab as dl
from distlab.extras.live import calibration
from distlab.extras.live.calibration import OWNER, fit_disk, fit_network, fit_service

MS = 1_000_000
LOCAL = dict.fromkeys("ab", "127.0.0.1")
REMOTE = {"a": "192.0.2.1", "b": "192.0.2.2"}  # only labels: nothing connects to them


class Ping(dl.Node):
    def on_call(self, cx, op, call):
        self.op = op
        cx.send(call[1], "ping")

    def on_message(self, cx, sender, msg):
        if msg == "ping":
            cx.send(sender, "pong")
        else:
            cx.reply(self.op, None)


def simulated_round_trip(network, source, target):
    cluster = dl.Cluster.of({name: Ping() for name in ("a", "b", "c0", "c1")}, hardware=dl.Hardware(network=network))
    op = cluster.call(source, ("read", target))
    assert cluster.run_until(op)
    return op.latency


def test_one_host_gets_the_distribution_of_half_round_trips():
    trips = np.random.default_rng(1).lognormal(12, 0.5, (2, 5_000)).astype(int)
    network = fit_network([("a", "b", trips[0]), (OWNER, "a", trips[1]), (OWNER, "b", [])], LOCAL)
    assert network.fifo and network.places is None
    assert network.latency.samples == pytest.approx(np.quantile(trips, calibration.QUANTILES) / 2e9, rel=0.02)


def test_several_hosts_keep_their_round_trips_and_later_clients_are_with_the_owner():
    network = fit_network([("b", "a", [40 * MS]), (OWNER, "a", [2 * MS] * 20), (OWNER, "b", [30 * MS])], REMOTE)
    expected = {("a", "b"): 0.04, ("c0", "a"): 0.002, ("c1", "a"): 0.002, ("b", "c1"): 0.03}
    assert {pair: simulated_round_trip(network, *pair) for pair in expected} == pytest.approx(expected)


def test_a_slow_disk_counts_as_much_as_a_fast_one_despite_fewer_samples():
    disk = fit_disk({"a": [MS] * 1_000, "b": [100 * MS] * 10, "down": []}, fsync=True)
    assert np.mean(disk.sync.samples) == pytest.approx(0.0505)


def test_service_is_the_mean_over_the_inputs_of_nodes():
    assert fit_service({"a": (9_000, 9), "b": (11_000, 1), OWNER: (MS, 1)}) == 2e-6
    assert fit_service({"a": (0, 0)}) == 0


def test_missing_measurements_are_refused():
    with pytest.raises(dl.LiveError, match="no round trip completed"):
        fit_network([("a", "b", [])], LOCAL)
    with pytest.raises(dl.LiveError, match=r"between the hosts 192\.0\.2\.1 and 192\.0\.2\.2"):
        fit_network([(OWNER, "a", [MS]), (OWNER, "b", [MS])], REMOTE)
    with pytest.raises(dl.LiveError, match="no sync"):
        fit_disk({"a": []}, fsync=True)


def test_utilization_is_the_share_of_busy_ticks_since_the_first_reading(monkeypatch):
    readings = iter(
        ["cpu0 500 0 0 100 0 0 0 0\ncpu1 0 0 0 0 0 0 0 0", "cpu0 503 0 2 110 5 0 0 0\ncpu1 20 0 0 0 0 0 0 0"]
    )
    monkeypatch.setattr(calibration, "Path", lambda _: SimpleNamespace(read_text=lambda encoding: next(readings)))
    monkeypatch.setattr(calibration.os, "sched_getaffinity", lambda _: {0}, raising=False)
    assert calibration.cpu_utilization() == 0.25


@pytest.mark.thorough
def test_a_calibrated_simulation_has_the_injected_disk_delay(monkeypatch):
    monkeypatch.setattr(calibration, "cpu_utilization", lambda: 0.1)
    with dl.Raft(3).live() as raft:
        assert raft.run_until(raft.client("ann").put("x", 1), timeout="60s")
        for node in raft.nodes:
            raft.disk_slow(node, extra="20ms")
        fitted = raft.calibrate()
    assert len(raft.history) == 1
    assert min(fitted["disk"].sync.samples) >= 0.02 and fitted["disk"].fsync and fitted["service"] > 0
    twin = dl.Raft(3, election_timeout=("10s", "20s"), **fitted).run_for("100s")
    put = twin.client("ann").put("x", 1)
    assert twin.run_until(put) and put.latency >= 0.02
    assert fitted["hardware"] == dl.Hardware(**{part: fitted[part] for part in ("network", "disk", "service")})
    assert "own hardware" in repr(twin)


@pytest.mark.slow
def test_a_busy_machine_warns_the_caller_and_unsynced_disks_stay_unsynced(monkeypatch):
    monkeypatch.setattr(calibration, "cpu_utilization", lambda: 0.9)
    with dl.Raft(1, disk=dl.Disk(fsync=False)).live() as raft, pytest.warns(RuntimeWarning, match="busy: 90%") as seen:
        assert not raft.calibrate()["disk"].fsync
    assert seen[0].filename == __file__
