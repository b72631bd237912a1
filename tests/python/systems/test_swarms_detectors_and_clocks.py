"""Randomized fault injection for failure detectors and clock synchronization, with options drawn from the seed."""

import pytest

import distlab as dl
from support.drawn_options import Draw, survives


def swim(seed):
    draw = Draw(seed)
    nodes = draw.of(1, 2, 3, 5, 10, 20)
    every, timeout = draw.of(("1s", None), ("0.2s", None), ("1s", "50ms"), ("0.5s", "0.4s"))
    return dl.Swim(
        nodes,
        every=every,
        timeout=timeout,
        helpers=draw.of(None, 0, max(nodes - 2, 0)),
        targets=draw.of("round robin", "random"),
        alpha=draw.of(1, 5),
        beta=draw.of(1, 6),
        confirmations=draw.of(0, 1, 3),
        patience=draw.of(0, 2, 8),
        revive=draw.of(1, 10),
        seed=seed,
        **draw.environment(),
    )


def heartbeats(seed):
    draw = Draw(seed)
    phi = dl.Phi(
        draw.of(3, 8, 16),
        window=draw.of(1, 5, 1_000),
        least=draw.of("10ms", "100ms"),
        pause=draw.of(0, "0.5s"),
        model=draw.of("normal", "exponential"),
    )
    detector = draw.of(dl.Told(draw.of("1ms", "10ms", "2s")), dl.Timeout(draw.of("1.5s", "4s")), phi, phi)
    every = draw.of("50ms", "0.3s", "1s")
    return dl.Heartbeats(
        draw.of(1, 2, 3, 5, 8), every=every, detector=detector, seed=seed, **draw.environment(disk=False)
    )


def _hardware(draw, names, most_ppm):
    """Return clock options with initial offsets, and with drift within the bound that the protocol assumes."""
    return {
        "offsets": {name: draw.of(0, "1ms", "-50ms", "3s", "-20s") for name in names},
        "drift_ppm": {name: draw.of(0, 0.5, -0.5, 1, -1) * most_ppm for name in names},
    }


def _discipline(draw):
    return {
        "poll": draw.of("0.2s", "1s", ("0.5s", "3s"), "16s"),
        "slew_ppm": draw.of(50, 500, 100_000),
        "step": draw.of(0, "1ms", "128ms", "1h"),
    }


def ntp(seed):
    draw = Draw(seed)
    widths, tolerance = draw.of((1, 1), (1, 2, 4), (3, 2), (2, 2, 2, 2), (1,) * 6), draw.of(0, 15, 500)
    names = [f"s{level}n{i}" for level, width in enumerate(widths) if level for i in range(width)]
    return dl.Ntp(
        widths,
        burst=draw.of("0.1s", "2s"),
        stepout=draw.of(0, "2s", "15min"),
        tolerance_ppm=tolerance,
        precision=draw.of(0, "1us", "1ms"),
        seed=seed,
        **_discipline(draw),
        **_hardware(draw, names, tolerance),
        **draw.environment(disk=False),
    )


def cristian(seed):
    draw = Draw(seed)
    clients, tolerance = draw.of(1, 2, 6), draw.of(0, 15, 500)
    return dl.Cristian(
        clients,
        retry=draw.of("50ms", "1s"),
        most_delay=draw.of(None, "5ms", "100ms"),
        tolerance_ppm=tolerance,
        seed=seed,
        **_discipline(draw),
        **_hardware(draw, [f"c{i}" for i in range(clients)], tolerance),
        **draw.environment(disk=False),
    )


def berkeley(seed):
    draw = Draw(seed)
    members = draw.of(1, 3, 8)
    return dl.Berkeley(
        members,
        patience=draw.of("10ms", "1s", ("0.1s", "5s")),
        gamma=draw.of(0, "10ms", "1s", "1h"),
        seed=seed,
        **_discipline(draw),
        **_hardware(draw, ["master", *(f"m{i}" for i in range(members))], 100),
        **draw.environment(disk=False),
    )


def truetime(seed):
    draw = Draw(seed)
    daemons, centres, tolerance = draw.of(1, 3, 5), draw.of(1, 1, 2, 3), draw.of(0, 200, 2_000)
    gps, atomic = draw.of((2, 1), (1, 0), (0, 1), (0, 3), (1, 1), (4, 2))
    return dl.TrueTime(
        daemons,
        gps=gps,
        atomic=atomic,
        datacenters=centres,
        poll=draw.of("0.3s", ("1s", "3s"), "30s"),
        patience=draw.of("50ms", "1s"),
        tolerance_ppm=tolerance,
        atomic_tolerance_ppm=draw.of(0, 1, 50),
        epsilon=draw.of(0, "1ms", "50ms"),
        seed=seed,
        **_hardware(draw, [f"dc{dc}.d{i}" for dc in range(centres) for i in range(daemons)], tolerance),
        **draw.environment(disk=False),
    )


@pytest.mark.parametrize("make", [swim, heartbeats, ntp, cristian, berkeley, truetime])
def test_a_system_survives_faults_under_any_options(make):
    survives(make, 25)


@pytest.mark.parametrize(
    "make",
    [
        lambda network: dl.Swim(20, helpers=0, network=network),
        lambda network: dl.Heartbeats(30, detector=dl.Timeout("1.5s", every="1s"), network=network),
    ],
    ids=["Swim", "Heartbeats"],
)
def test_suspicions_need_not_end_if_the_network_keeps_causing_them(make):
    assert "suspected" in make(dl.Network(loss=0.0001)).tolerance.idle
    dl.endure(make(dl.Network(loss=0.05)), until="3s")


@pytest.mark.parametrize("system", [dl.Swim, dl.Heartbeats])
def test_long_periods_get_time_to_recover(system):
    cluster = system(3, every="1000s")
    dl.endure(cluster, dl.Plan([(1, {"isolate": {"node": "n0"}}), (5_001, "heal")]))
    assert cluster.now > 5_001 + 301
