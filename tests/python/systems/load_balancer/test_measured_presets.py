"""Pools with presets agree with the runs of HAProxy 2.6 and nginx 1.22 on loopback."""

import json
import statistics
from pathlib import Path

import pytest

import distlab as dl
from support.modelled_proxies import mean, misses, simulate
from support.tiers import scaled

ROOT = Path(__file__).parents[4]
FILES = sorted((ROOT / "tests/cases/proxies").glob("*.json"))
SCENARIOS = [scenario for path in FILES for scenario in json.loads(path.read_bytes())["scenarios"]]

FASTER_HOPS = {"h01": "0.5ms", "h16": "0.1ms"}
"""Known misses, and a latency at which each agrees: the faster a server fails, the more leastconn sends it."""

OTHER_RING = {"xh07", "xh08", "xh17", "xh20"}
"""Known misses, in which HAProxy's ring gives the servers other shares of the keys."""

BY_CHANCE = {"r21", "y07"}
"""Known misses of up to 11 points, in which random losses or errors decide when servers are taken out."""

LATE_CHECK = "d18"
"""A scenario at the edge of agreement, which needs three seeds: the real ``timeout check`` is less late than ours."""

REFUSED = "d20"
"""A scenario whose ``option redispatch`` counts back beyond the first retry."""


@pytest.mark.thorough
def test_presets_agree_with_the_measured_scenarios():
    stable = {scenario["id"]: scenario for scenario in SCENARIOS if not scenario["unstable"]}
    with pytest.raises(dl.ParameterError, match="option_redispatch"):
        misses(stable.pop(REFUSED))
    assert not misses(stable.pop(LATE_CHECK), seeds=3)
    found = {name: figures for name, scenario in stable.items() if (figures := misses(scenario, scaled(1, 3)))}
    print(f"{len(stable) - len(found)} of {len(stable)} others agree; misses as (model, real): {found}")
    assert len(stable) > 170 and found.keys() <= {*FASTER_HOPS, *OTHER_RING, *BY_CHANCE}
    assert not any(misses(stable[name], latency=latency) for name, latency in FASTER_HOPS.items())
    for name in (OTHER_RING | BY_CHANCE) & found.keys():
        model, real = found[name].get("failed", (0, 0))
        assert abs(model - real) < 15


def test_retries_of_503_suspend_all_servers_of_nginx_for_the_same_arrivals_as_in_reality():
    (scenario,) = [scenario for scenario in SCENARIOS if scenario["id"] == "d15"]
    assert [run["failed"] > 50 for run in scenario["runs"]] == [False, True]
    assert not any(misses(scenario | {"runs": [run]}, seeds=1) for run in scenario["runs"])


def about(*topics):
    chosen = [scenario for scenario in SCENARIOS if scenario.get("topic") in topics]
    return pytest.mark.parametrize("scenario", chosen, ids=[scenario["id"] for scenario in chosen])


@about("waiting at a reboot", "unacknowledged at a reboot", "closed before the acknowledgment")
def test_a_lost_request_ends_as_in_reality(scenario):
    assert not misses(scenario, seeds=1)


@about("plain check", "handshake of a check", "methods")
def test_checks_and_retries_fail_as_many_requests_as_in_reality(scenario):
    assert not misses(scenario, seeds=1)


@about("connect gives up", "data gives up")
def test_tcp_gives_up_a_little_before_the_coarse_timers_of_linux(scenario):
    assert 0.96 < simulate(scenario, 0, 0)["p50"] / mean(scenario["runs"])["p50"] <= 1


@about("rehash")
def test_the_keys_of_a_dead_server_go_where_nginx_sends_them(scenario):
    for run in scenario["runs"]:
        assert simulate(scenario, run["seed"], 0)["shares"] == run["shares"]


def test_no_option_of_a_pool_claims_to_be_one_of_envoy():
    options = dl.LoadBalancer, dl.Backlog, dl.Redispatch, dl.HealthCheck, dl.OutlierEjection
    assert not any("Envoy" in option.__doc__ for option in options)
    page = (ROOT / "docs/extras/predicting-a-deployment.md").read_text("utf-8")
    assert all("no preset" in line for line in page.splitlines() if "Envoy" in line)


RING = {"balance": "uri", "hash_type": "consistent"}
CHECKED = {"check": True, "inter": "500ms"}
TWO_TRIES = {"retry": dl.Retry("10ms", tries=2), "timeout": "500ms"}

# The proxy, the fault at 1 s, further options, the window in seconds, and the failed percentage of one real run.
SINGLE_RUNS = {
    "a client's retry is a new request": (dl.HAProxy(), "frozen", TWO_TRIES, (1.2, 8), 11.5),
    "abortonclose does not redispatch": (dl.HAProxy(option_abortonclose=True), "killed", {}, (1.2, 5), 33.2),
    "a hash moves at the last retry": (
        dl.HAProxy(**RING, option_redispatch=True),
        "killed",
        {"timeout": 1.5},
        (1.2, 5),
        37.6,
    ),
    "a hot key waits for its owner": (dl.HAProxy(**RING, maxconn=4, timeout_queue="500ms"), "hot", {}, (2, 6), 40.5),
    "a hot key spills in nginx": (dl.Nginx(hash="$uri consistent", max_conns=4), "hot", {}, (1, 5), 1.7),
    "a frozen server passes a TCP check": (dl.HAProxy(**CHECKED), "frozen", {}, (5, 8), 33.1),
    "it fails an HTTP check": (dl.HAProxy(**CHECKED, option_httpchk=True), "frozen", {}, (1, 6), 18.8),
    "random draws a server twice": (dl.HAProxy(balance="random", timeout_server="1s"), "frozen", {}, (2, 8), 12.8),
    "random two does not": (dl.Nginx(random="two"), "frozen", {}, (2, 7), 5.7),
}


@pytest.mark.parametrize("claim", SINGLE_RUNS)
def test_presets_fail_as_many_requests_as_the_real_program(claim):
    proxy, fault, options, (start, end), real = SINGLE_RUNS[claim]

    def failed(seed):
        pool = dl.LoadBalancer(3, proxy=proxy, work="50ms", workers=4, seed=seed, **{"timeout": "1s"} | options)
        load = pool.workload(until=end, **{"rate": 130, "keys": 1} if fault == "hot" else {"rate": 90, "keys": 300})
        if fault == "frozen":
            pool.at(1).pause("s0")
        elif fault == "killed":
            pool.at(1).crash("s0", lose_unsynced=False)
        pool.run(until=end + 3)
        summary = load.summary(start, end)
        return 100 - 100 * summary.ok / summary.requests

    is_hashed = "consistent" in repr(proxy)  # the real ring gives the servers other shares
    assert statistics.fmean(map(failed, range(5))) == pytest.approx(real, abs=8 if is_hashed else 4)
