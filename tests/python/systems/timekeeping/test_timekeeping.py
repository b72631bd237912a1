"""Clock synchronization and mutual exclusion: accuracy, invalid input, plots and committed fingerprints."""

import pickle

import numpy as np
import pytest

import distlab as dl

MS = 1e-3


def constant_network(latency="5ms", **options):
    return dl.Network(latency=latency, **options)


# -- NTP --------------------------------------------------------------------------------------------------


def test_the_error_is_half_the_asymmetry():
    for there, back in [(0.0, 0.08), (0.08, 0.0), (0.03, 0.01)]:
        ways = dl.Network(latency=0.0, places=[0, 1], between=[[0, back], [there, 0]])
        ntp = dl.Ntp((1, 1), network=ways, offsets={"s1n0": "5s"}, check_invariants=True).run_for("1s")
        status = ntp.status("s1n0")
        assert status["delay"] == pytest.approx(there + back, abs=1e-9)
        assert ntp.clock("s1n0").error == pytest.approx((there - back) / 2, abs=1e-9)
        assert abs(ntp.clock("s1n0").error) <= status["delay"] / 2 + 1e-9


def test_strata_fall_back_and_end_at_16():
    ntp = dl.Ntp((2, 2, 1), seed=4, check_invariants=True).run_for("1min")
    assert ntp.strata() == {"s0n0": 0, "s0n1": 0, "s1n0": 1, "s1n1": 1, "s2n0": 2}
    assert ntp.references == ["s0n0", "s0n1"]
    first = ntp.upstream("s2n0")
    second = ntp.crash(first).run_for("4min").upstream("s2n0")
    assert {first, second} == {"s1n0", "s1n1"}
    ntp.crash(second).run_for("4min")
    assert (ntp.stratum("s2n0"), ntp.upstream("s2n0"), np.isnan(ntp.clock("s2n0").bound)) == (16, None, True)


def test_a_falseticker_is_found():
    upstreams = {"a": [], "b": [], "wrong": [], "client": ["a", "b", "wrong"]}
    ntp = dl.Ntp(upstreams, seed=1, offsets={"wrong": "-2s"}).run_for("1min")
    assert ntp.falsetickers("client") == ["wrong"]
    assert abs(ntp.clock("client").error) < 2 * MS


def test_a_clock_is_slewed_or_stepped():
    slewed = dl.Ntp((1, 1), network=constant_network(), offsets={"s1n0": "-100ms"})
    errors = dl.clock_errors(slewed, "5min", "1s", ["s1n0"])
    rates = np.diff(errors.error[1:, 0])
    assert rates.max() == pytest.approx(500e-6, rel=1e-4) and rates.min() >= 0
    assert slewed.status("s1n0")["steps"] == 0 and abs(errors.error[-1, 0]) < 1e-9
    stepped = dl.Ntp((1, 1), network=constant_network(), offsets={"s1n0": "-129ms"}).run_for("1s")
    assert stepped.status("s1n0")["steps"] == 1 and abs(stepped.clock("s1n0").error) < 1e-9


def test_a_large_offset_is_a_spike_until_it_has_lasted():
    """RFC 5905, section 12: an offset above 128 ms is stepped only after 900 s, unless the clock was never set."""
    ntp = dl.Ntp((1, 1), seed=1, network=dl.Network(latency="5ms")).run_for("5min")
    ntp.skew("s1n0", offset="300ms").run_for("10s")
    assert ntp.status("s1n0")["steps"] == 0
    ntp.run_for("14min")
    status, clock = ntp.status("s1n0"), ntp.clock("s1n0")
    assert status["steps"] == 0 and status["offset"] == pytest.approx(-0.3, abs=1e-6)
    assert clock.error == pytest.approx(0.3, abs=1e-6) and clock.bound >= 0.3
    ntp.run_for("2min")
    assert ntp.status("s1n0")["steps"] == 1 and abs(ntp.clock("s1n0").error) < 1e-6
    passing = dl.Ntp((1, 1), seed=1, network=dl.Network(latency="5ms")).run_for("5min")
    passing.skew("s1n0", offset="300ms").run_for("10min").skew("s1n0", offset="-300ms").run_for("30min")
    assert passing.status("s1n0")["steps"] == 0 and abs(passing.clock("s1n0").error) < 1e-6
    for stepout, expected in ((0, 1), ("1min", 1), ("1h", 0)):
        other = dl.Ntp((1, 1), seed=1, network=dl.Network(latency="5ms"), stepout=stepout).run_for("5min")
        other.skew("s1n0", offset="300ms").run_for("2min")
        assert other.status("s1n0")["steps"] == expected


def test_offset_and_delay_of_four_timestamps():
    """An exercise of Coulouris et al. on two NTP servers: the offset is 10.013 s, with an error of at most 0.038 s."""
    stamps = 34 * 60 + np.array([13.430, 23.480, 25.700, 15.725])
    offset, delay = dl.clock_offset(*stamps)
    assert (offset, delay) == (pytest.approx(10.0125), pytest.approx(0.075))
    assert dl.clock_offset(*stamps).bound == pytest.approx(0.0375)
    epoch = 1_760_000_000_000_000_000
    assert dl.clock_offset(epoch, epoch + 131, epoch + 135, epoch + 45) == (110.5, 41)
    many = dl.clock_offset([0, 0], np.array([130, 25]), (135, 30), np.array([45.0, 55.0]))
    assert (many.offset.tolist(), many.delay.tolist(), many.bound.tolist()) == ([110, 0], [40, 50], [20, 25])
    ntp = dl.Ntp((1, 1), network=dl.Network(latency="5ms"), offsets={"s1n0": "-50ms"}).run_for("1s").status("s1n0")
    assert dl.clock_offset(-0.05, 0.005, 0.005, -0.04) == (pytest.approx(ntp["offset"]), pytest.approx(ntp["delay"]))


@pytest.mark.parametrize(
    ("stamps", "named"),
    [
        ((0, 1, 2, "x"), "t4"),
        ((0, 1, 2, float("nan")), "t4"),
        ((0, [1, float("inf")], 2, 3), "t2"),
        ((0, 5, 4, 9), "t3"),
        (([5, 1], 1, 2, 4), r"t4\[0\]"),
        (([1, 2], [1, 2, 3], 3, 4), "t1, t2, t3, t4"),
        ((True, 1, 2, 3), "t1"),
        ((None, 1, 2, 3), "t1"),
        ((0, 2**64, 2**64, 1), "t2"),
        ((-(2**62), 2**62, 2**62, 1), "2\\^62 apart"),
    ],
)
def test_invalid_timestamps_are_rejected(stamps, named):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=named):
        dl.clock_offset(*stamps)


def test_mutants_break_invariants():
    for mutant, name in [("always_step", "SlewRate"), ("forget_root", "ErrorBound")]:
        network = dl.Network(latency=dl.Exponential("20ms"))
        ntp = dl.Ntp((3, 3, 3), seed=2, network=network, drift_ppm={"s1n0": 14, "s2n0": -14}, mutant=mutant)
        ntp.watch()
        with pytest.raises(dl.InvariantViolation) as caught:
            ntp.run_for("30min")
        assert caught.value.invariant == name
    assert set(dl.Ntp.mutants) == {"always_step", "no_dispersion", "forget_root", "trust_stratum", "trust_frequency"}


def test_hardware_beyond_the_tolerance_breaks_the_bound():
    def run(change_ppm=0, **options):
        ntp = dl.Ntp((1, 1), network=constant_network("10us"), check_invariants=["ErrorBound"], **options)
        ntp.run_for("5min").skew("s1n0", drift_ppm=change_ppm).run_for("5min")

    for options in {"change_ppm": 80}, {"drift_ppm": {"s1n0": 600}}:
        with pytest.raises(dl.InvariantViolation, match="ErrorBound"):
            run(**options)
    run(change_ppm=80, tolerance_ppm=80)


def test_the_bound_allows_for_a_frequency_that_is_not_known_yet():
    options = {"network": constant_network("10us"), "drift_ppm": {"s1n0": 200}, "check_invariants": True}
    dl.Ntp((1, 1), **options).run_for("5min")
    with pytest.raises(dl.InvariantViolation, match="ErrorBound"):
        dl.Ntp((1, 1), mutant="trust_frequency", **options).run_for("5min")


@pytest.mark.parametrize("drift_ppm", [0, 50, -200, 490])
@pytest.mark.parametrize("seed", range(2))
def test_ntp_learns_its_frequency_and_beats_a_single_poll(drift_ppm, seed):
    ntp = dl.Ntp((1, 1, 1), drift_ppm={"s1n0": drift_ppm, "s2n0": -drift_ppm}, seed=seed)
    cristian = dl.Cristian(1, drift_ppm={"c0": drift_ppm}, seed=seed)
    filtered, single = (dl.clock_errors(cluster, "30min", every="7s") for cluster in (ntp, cristian))
    assert filtered.within_bound() and abs(filtered.error).max() < 2.6 * MS
    assert abs(filtered.of("s1n0")["error"]).mean() < 0.7 * abs(single.of("c0")["error"]).mean()
    assert ntp.status("s1n0")["frequency_ppm"] == pytest.approx(-drift_ppm, abs=2)


def test_ntp_follows_a_change_of_frequency_and_keeps_time_without_its_server():
    ntp = dl.Ntp((1, 1), seed=1).run_for("10min").skew("s1n0", drift_ppm=100).run_for("20min")
    assert abs(ntp.crash("s0n0").run_for("10min").clock("s1n0").error) < 2 * MS  # the hardware gains 60 ms


def test_cristian_and_berkeley_by_worked_numbers():
    ways = dl.Network(latency=0.0, places=[0, 1], between=[[0, "10ms"], ["40ms", 0]])
    cristian = dl.Cristian(1, network=ways, min_delay="10ms", step=0, offsets={"c0": "-7s"}).run_for("1s")
    assert cristian.status("c0")["delay"] == pytest.approx(0.05)
    assert cristian.clock("c0").error == pytest.approx(0.015)
    assert 0.015 <= cristian.clock("c0").bound < 0.01502
    minutes = {"m0": "25min", "m1": "-10min", "m2": "24h"}
    berkeley = dl.Berkeley(3, gamma="1h", network=constant_network(), offsets=minutes).run_for("1s")
    assert [berkeley.clock(name).error for name in berkeley.nodes] == pytest.approx([300.0] * 4)
    assert berkeley.status("m0") == {"role": "member", "adjusted": -1200.0}


def test_a_timeout_from_round_trips_stays_within_its_bounds():
    trips = dl.clocks.RoundTrips(["1s"])
    assert trips.timeout(minimum="5s", maximum="9s") == 5.0
    assert trips.timeout(maximum="2s") == 2.0


def test_resync_period_is_delta_by_two_rho():
    rho, delta = 100.0, 10 * MS
    period = dl.resync_period(delta, rho)
    clocks = [dl.DriftingClock(drift_ppm=rho), dl.DriftingClock(drift_ppm=-rho)]
    assert dl.delta_synchronized(clocks, period, delta)
    assert not dl.delta_synchronized(clocks, period * 1.001, delta)

    def apart(poll):
        cluster = dl.Cristian(
            2, poll=poll, step=0, tolerance_ppm=rho, network=constant_network(0.0), drift_ppm={"c0": rho, "c1": -rho}
        )
        return dl.clock_errors(cluster, "10min", "0.1s")

    assert dl.delta_synchronized(apart(period), None, delta * 1.0002)
    assert not dl.delta_synchronized(apart(period * 1.1), None, delta)


# -- TrueTime ---------------------------------------------------------------------------------------------


def test_the_sawtooth_matches_the_paper():
    tt = dl.TrueTime(1, gps=1, atomic=0, epsilon="1ms", network=constant_network(0.0))
    assert tt.run_for("29.999999999s").clock("dc0.d0").bound == 7 * MS
    bound = dl.clock_errors(tt.run_for(1e-9), "29.99s", "10ms", ["dc0.d0"]).bound[:, 0]
    assert bound[0] == 1 * MS and (np.diff(bound) * 1e9).round().tolist() == [2_000] * 2_999
    middles = dl.clock_errors(tt.run_for("15ms"), "29.99s", "10ms", ["dc0.d0"]).bound[:, 0]
    assert middles.mean() == pytest.approx(4 * MS, abs=1e-9)


def test_commits_wait_twice_the_bound_and_half_of_that_is_not_enough():
    def run(seed, mutant):
        drift = {"dc0.d0": 190, "dc0.d1": -190}
        tt = dl.TrueTime(2, seed=seed, poll=("15s", "30s"), drift_ppm=drift, mutant=mutant, check_invariants=True)
        tt.run_for("3s")
        for i in range(80):
            tt.run_for("0.5s")
            tt.run_until(tt.commit("dc0.d0"))
            tt.run_until(tt.commit(f"dc0.d{1 - i % 2}"))

    for seed in range(5):
        run(seed, None)
    with pytest.raises(dl.InvariantViolation, match="ExternalConsistency"):
        for seed in range(5):
            run(seed, "half_wait")


def test_a_clock_fault_is_caught():
    tt = dl.TrueTime(1, seed=1).run_for("5s")
    watched = tt.fork().watch().skew("dc0.d0", offset="-50ms")
    with pytest.raises(dl.InvariantViolation, match="ErrorBound"):
        watched.run_for("1min")
    tt.skew("dc0.d0", offset="-50ms")
    wait = tt.commit_wait("dc0.d0", "1h")
    assert tt.run_for("1min").evicted() == ["dc0.d0"]
    assert (wait.status, wait.stamp) == ("fail", None)
    with pytest.raises(dl.ClockError, match="the clock of dc0.d0 is wrong"):
        tt.interval("dc0.d0")
    with pytest.raises(dl.ClockError, match="down"):
        tt.crash("dc0.d0").interval("dc0.d0")


def test_faulty_masters_are_detected_and_remote_ones_do_not_widen_the_interval():
    tt = dl.TrueTime(1, gps=3, datacenters=3, offsets={"dc0.gps1": "1s"}).run_for("10s")
    assert tt.liars("dc0.d0") == ["dc0.gps1"]
    assert len(tt.masters) == 12 and tt.daemons == ["dc0.d0", "dc1.d0", "dc2.d0"]
    assert tt.interval("dc1.d0").epsilon < 4 * MS


def test_after_and_before():
    tt = dl.TrueTime(1).run_for("10s")
    assert tt.after("dc0.d0", 9.9) and not tt.after("dc0.d0", 10.0)
    assert tt.before("dc0.d0", 10.1) and not tt.before("dc0.d0", 10.0)


# -- mutual exclusion -------------------------------------------------------------------------------------


@pytest.mark.parametrize(("algorithm", "each"), [("lamport", 3), ("ricart_agrawala", 2)])
def test_messages_of_an_entry(algorithm, each):
    for n in range(1, 7):
        cluster = dl.MutualExclusion(n, algorithm=algorithm, check_invariants=True)
        load = cluster.workload(limit=20)
        assert cluster.run_for("10s").metrics["sent"] == 20 * each * (n - 1)
        assert load.counts()["ok"] == 20
        entries = cluster.entries()
        assert len(entries["node"]) == 20 and bool((entries["start"][1:] >= entries["end"][:-1]).all())


@pytest.mark.parametrize("mutant", [None, "forget_restart"])
def test_a_crash_ends_an_entry(mutant):
    cluster = dl.MutualExclusion(2, network=constant_network(fifo=True), algorithm="ricart_agrawala", mutant=mutant)
    cluster.acquire("n0")
    assert cluster.run(until="1s").crash("n1").entries()["end"].tolist() == [pytest.approx(np.nan, nan_ok=True)]
    cluster.run(until="2s").crash("n0").recover("n0").run(until="3s").crash("n0")
    assert (cluster.inside, cluster.entries()["end"].tolist()) == ([], [2.0])


def test_lamports_algorithm_needs_fifo_channels():
    network = dl.Network(latency=("1ms", "20ms"), fifo=False)
    with pytest.raises(dl.ParameterError, match="fifo"):
        dl.MutualExclusion(3, network=network)
    with pytest.raises(dl.InvariantViolation, match="MutualExclusion"):
        for seed in range(50):
            cluster = dl.MutualExclusion(3, network=network, unsafe=True, seed=seed)
            cluster.watch(["MutualExclusion"])
            cluster.workload(limit=50)
            cluster.run_for("5s")
    cluster = dl.MutualExclusion(3, algorithm="ricart_agrawala", network=network, check_invariants=True)
    load = cluster.workload(limit=50)
    assert load.counts()["ok"] == 0 and cluster.run_for("10s") and load.counts()["ok"] == 50


def test_every_order_of_two_entries_is_safe_and_without_acks_it_is_not():
    enter = {"mutual_exclusion": {"enter": {"hold": 1}}}

    def explored(**options):
        cluster = dl.MutualExclusion(2, network=dl.Network(fifo=True), **options)
        return cluster.explore(calls={"n0": [enter], "n1": [enter]}, invariants=True)

    found = explored()
    assert found.complete and not found.violations
    other = explored(algorithm="ricart_agrawala")
    assert other.complete and not other.violations
    assert explored(mutant="enter_without_acks").violations


def test_a_restarted_node_no_longer_takes_part():
    cluster = dl.MutualExclusion(3, check_invariants=True).crash("n2").run_for("1s").recover("n2").run_for("1s")
    assert cluster.phases()["n2"] == "forgotten"
    assert cluster.acquire("n2").stamp is None
    blocked = cluster.acquire("n0")
    assert (cluster.run_for("10s").inside, blocked.status) == ([], "pending")


# -- samples, wander, saving ------------------------------------------------------------------------------


def test_clock_wander_is_bounded_and_reproducible():
    def run(seed, **options):
        cluster = dl.Ntp((1, 1), seed=seed).wander("s1n0", **options)
        return dl.clock_errors(cluster, "30min", "10s", ["s1n0"])

    one, same, other = (run(seed, step_ppm=2, most_ppm=10) for seed in (1, 1, 2))
    assert (one.hardware == same.hardware).all() and not (one.hardware == other.hardware).all()
    rates = np.diff(one.hardware[:, 0]) / 10
    assert np.abs(rates).max() <= 10e-6 + 1e-9 and len(np.unique(rates.round(9))) > 100
    assert one.within_bound()
    assert not run(1, step_ppm=0, most_ppm=10).hardware.any()


def test_samples_match_the_clock_readings():
    cluster = dl.Ntp((1, 2), seed=1, drift_ppm={"s1n0": 10}).run_for("1s")
    errors = dl.clock_errors(cluster, "25s", "10s")
    assert errors.time.tolist() == [1.0, 11.0, 21.0] and cluster.now == 26.0
    assert errors.of("s1n0")["hardware"] == pytest.approx([1e-5, 11e-5, 21e-5], abs=1e-9)
    assert errors.bound[:, 0].tolist() == [1e-6] * 3, "a reference's bound is its precision"
    down = dl.clock_errors(cluster.crash("s1n1"), "10s", "10s")
    assert down.up[:, 2].tolist() == [False, False] and down.spread()[0] == np.abs(down.error[0, :2]).max()
    assert dl.delta_synchronized(errors, "12s", "1s") and pickle.loads(pickle.dumps(errors)).nodes == errors.nodes


@pytest.mark.parametrize(
    "made",
    [
        lambda: dl.Ntp((1, 2), offsets={"s1n0": "1s"}),
        lambda: dl.Cristian(1, offsets={"c0": "1s"}),
        lambda: dl.Berkeley(2, offsets={"m0": "50ms"}),
        lambda: dl.TrueTime(1),
        lambda: dl.MutualExclusion(2),
    ],
)
def test_clusters_can_be_saved_and_loaded(made):
    cluster = made().run_for("3s")
    again = dl.load(cluster.save())
    assert type(again) is type(cluster)
    assert again.run_for("1min").fingerprint == cluster.run_for("1min").fingerprint
    assert [again.status(name) for name in again.nodes] == [cluster.status(name) for name in cluster.nodes]
    assert cluster.fork().run_for("1s").now == cluster.now + 1
    with pytest.raises(dl.ParameterError, match="saved"):
        type(cluster).load_from(dl.Raft(3).save())


def test_invalid_arguments_are_rejected():
    ntp = dl.Ntp((1, 1))
    wrong = dl.ParameterError, dl.ParameterTypeError, dl.UnknownNode
    for call, match in [
        (lambda: dl.Ntp(()), "nodes"),
        (lambda: dl.Ntp((1, 0)), "nodes"),
        (lambda: dl.Ntp("abc"), "nodes"),
        (lambda: dl.Ntp({"a": ["b"]}), "b"),
        (lambda: dl.Ntp({"a": ["a"]}), "nodes"),
        (lambda: dl.Ntp({"a": "b"}), "nodes"),
        (lambda: dl.Ntp(poll=0), "poll"),
        (lambda: dl.Ntp(slew_ppm=1e6), "slew_ppm"),
        (lambda: dl.Ntp(stepout=-1), "stepout"),
        (lambda: dl.Ntp(stepout="long"), "stepout"),
        (lambda: dl.Ntp(slew_ppm=float("nan")), "slew_ppm"),
        (lambda: dl.Ntp(tolerance_ppm=-1), "tolerance_ppm"),
        (lambda: dl.Ntp(drift_ppm={"s1n0": -1e6}), "drift_ppm"),
        (lambda: dl.Ntp(drift_ppm={"nobody": 1}), "nobody"),
        (lambda: dl.Ntp(offsets=[1]), "offsets"),
        (lambda: dl.Ntp(mutant="x"), "mutant"),
        (lambda: ntp.wander("s1n0", step_ppm=2, most_ppm=1), "step_ppm"),
        (lambda: ntp.wander("s1n0", most_ppm=1e6), "most_ppm"),
        (lambda: ntp.wander("s1n0", every=0), "every"),
        (lambda: ntp.wander("nobody"), "nobody"),
        (lambda: ntp.clock("nobody"), "nobody"),
        (
            lambda: dl.TrueTime().run_for("5s").workload(until="3s"),
            "until: expected a time after the start, 5 s, got '3s'",
        ),
        (lambda: dl.TrueTime().workload([]), r"clients: .*none twice, got \[\]"),
        (lambda: dl.MutualExclusion().workload(["n1", "n1"]), r"clients: .*none twice, got \['n1', 'n1'\]"),
        (lambda: dl.Cristian(["server"]), "nodes"),
        (lambda: dl.Cristian(max_delay=0), "max_delay"),
        (lambda: dl.Cristian(max_delay=0), "max_delay"),
        (lambda: dl.Berkeley(["master"]), "nodes"),
        (lambda: dl.TrueTime(gps=0, atomic=0), "gps"),
        (lambda: dl.TrueTime(0), "nodes"),
        (lambda: dl.TrueTime(1.5), "nodes"),
        (lambda: dl.MutualExclusion(algorithm="token"), "algorithm"),
        (lambda: dl.MutualExclusion(0), "nodes"),
        (lambda: dl.clock_errors(ntp, "1s", 0), "every"),
        (lambda: dl.clock_errors(ntp, "1h", "1us"), "every"),
        (lambda: dl.clock_errors(ntp, "1s", "1s", []), "nodes"),
        (lambda: dl.clock_errors("ntp", "1s", "1s"), "cluster"),
        (lambda: dl.delta_synchronized([], 1, 1), "clocks"),
        (lambda: dl.delta_synchronized([3], 1, 1), "clocks"),
        (lambda: dl.delta_synchronized([float], None, 1), "t"),
        (lambda: dl.resync_period(0, 1), "delta"),
        (lambda: dl.resync_period(1, 0), "drift_ppm"),
        (lambda: dl.DriftingClock(drift_ppm=-1e6), "drift_ppm"),
        (lambda: dl.plot.clock_error({}), "runs"),
        (lambda: dl.plot.clock_error([1]), "runs"),
    ]:
        with pytest.raises(wrong, match=match):
            call()


def test_exploring_a_clock_that_wanders_is_refused():
    with pytest.raises(dl.DistlabError, match="wanders"):
        dl.MutualExclusion(2).wander("n0").explore()


# -- plots ------------------------------------------------------------------------------------------------


@pytest.fixture
def figure():
    pytest.importorskip("matplotlib").use("Agg")
    plt = pytest.importorskip("matplotlib.pyplot")
    yield plt
    plt.close("all")


def test_clock_errors_are_drawn(figure):
    ntp = dl.Ntp((1, 2), seed=1, drift_ppm={"s1n0": 10, "s1n1": -10})
    errors = dl.clock_errors(ntp, "5min", "5s")
    ax = dl.plot.clock_error(errors, seed=1)
    assert [line.get_label() for line in ax.lines] == ["s0n0", "s1n0", "s1n1"]
    assert np.allclose(ax.lines[1].get_ydata(), errors.error[:, 1])
    ax = dl.plot.clock_error({"on": errors, "off": errors}, of="pairs", hardware=True)
    assert [line.get_label() for line in ax.lines] == ["on", "off", "on, hardware", "off, hardware"]
    assert np.allclose(ax.lines[0].get_ydata(), np.maximum(errors.spread(), 1e-9))
    assert ax.get_yscale() == "log"


def test_the_sawtooth_plot_marks_bound_violations(figure):
    tt = dl.TrueTime(1, seed=1)
    tt.run_for("1s").at("45s").skew("dc0.d0", offset="20ms")
    ax = dl.plot.truetime(dl.clock_errors(tt, "55s", "0.1s"), node="dc0.d0")
    assert any("exceeds the bound" in text.get_text() for text in ax.texts)
    with pytest.raises(dl.UnknownNode):
        dl.plot.truetime(dl.clock_errors(tt, "1s", "1s"), node="nobody")
    with pytest.raises(dl.ParameterError, match="node"):
        dl.plot.truetime(dl.clock_errors(dl.Berkeley(1), "1s", "1s"))


COMMITTED = {
    "ntp": (lambda: dl.Ntp((1, 2, 4), seed=3), 0xBA37B1E1D1C1347D),
    "truetime": (lambda: dl.TrueTime(3, seed=3), 0x77A9DD942AF5FAF1),
    "berkeley": (lambda: dl.Berkeley(["a", "b", "c"], seed=3), 0x85114288CB55EA1F),
}


@pytest.mark.parametrize("name", COMMITTED)
def test_committed_fingerprints(name):
    """Fingerprints are equal on every platform and build. They change only if a protocol's behavior does."""
    make, fingerprint = COMMITTED[name]
    assert hex(make().run_for("60s").fingerprint) == hex(fingerprint)
