"""``dl.HAProxy`` and ``dl.Nginx``: their directives one by one, their input, and the tools of a pool that has one."""

import pickle
from datetime import timedelta

import numpy as np
import pytest

import distlab as dl
from support.drawn_options import survives
from support.drawn_proxies import drawn_presets
from support.tiers import scaled

INSTANT = dl.Network(latency=0)

BUSY = [
    dl.HAProxy(balance="uri", maxconn=1, option_redispatch=True, timeout_connect="200ms", check=True, inter="300ms"),
    dl.Nginx(least_conn=True, max_conns=3, fail_timeout=1, proxy_connect_timeout="200ms"),
]

FAULTS = {
    "frozen": lambda pool, server="s0": pool.pause(server),
    "killed": lambda pool, server="s0": pool.crash(server, lose_unsynced=False),
    "lost": lambda pool, server="s0": pool.crash(server),
    "isolated": lambda pool, server="s0": pool.isolate(server),
}


def pool_of(proxy, servers=3, **options):
    usual = {"work": "100ms", "network": INSTANT, "seed": 1, "check_invariants": True}
    return dl.LoadBalancer(servers, proxy=proxy, **usual | options)


def outcome(pool, key=None):
    """Return the error or else the server of one request, and its duration."""
    start, request = pool.now, pool.request(key)
    pool.run_until(request, timeout=200)
    return request.error or request.server, round(pool.now - start, 3)


# ---- connections and retries


@pytest.mark.parametrize(
    ("proxy", "fault", "expected"),
    [
        (dl.HAProxy(), "killed", ("refused", 3)),
        (dl.HAProxy(timeout_connect="200ms"), "killed", ("refused", 0.6)),
        (dl.HAProxy(retry_on="500"), "killed", ("refused", 0)),
        (dl.HAProxy(option_redispatch=True), "killed", ("s1", 0.1)),
        (dl.HAProxy(timeout_connect="2s", timeout_server="1s"), "lost", ("no server", 8)),
        (dl.HAProxy(timeout_connect="2s", option_redispatch=True), "isolated", ("s1", 2.1)),
        (dl.HAProxy(timeout_connect="2s", timeout_server="5s"), "frozen", ("timeout", 5)),
        (dl.HAProxy(timeout_server="1s", retry_on="response-timeout"), "frozen", ("timeout", 4)),
        (dl.HAProxy(retries=0), "lost", ("no server", 131)),
        (dl.Nginx(), "killed", ("s1", 0.1)),
        (dl.Nginx(proxy_next_upstream="off"), "killed", ("refused", 0)),
        (dl.Nginx(proxy_next_upstream_tries=1), "killed", ("refused", 0)),
        (dl.Nginx(proxy_connect_timeout=2, proxy_read_timeout=5), "isolated", ("s1", 2.1)),
        (dl.Nginx(proxy_connect_timeout=2, proxy_read_timeout=5), "frozen", ("s1", 5.1)),
        (dl.Nginx(proxy_connect_timeout=2, proxy_next_upstream="error"), "lost", ("no server", 2)),
    ],
    ids=str,
)
def test_a_request_to_a_failed_server_ends_as_the_directives_say(proxy, fault, expected):
    assert outcome(FAULTS[fault](pool_of(proxy))) == expected


def test_a_handshake_is_retransmitted_every_second_at_first():
    assert outcome(pool_of(dl.HAProxy()).isolate("s0", duration="1.5s")) == ("s0", 2.1)


@pytest.mark.parametrize(("every", "waits"), [(True, 2), (1, 0), (2, 1), (-2, 1), (-3, 0)])
def test_a_hashed_request_leaves_its_server_at_the_interval_of_redispatch(every, waits):
    pool = pool_of(dl.HAProxy(balance="uri", hash_type="consistent", option_redispatch=every))
    owner, _ = outcome(pool, "key")
    server, duration = outcome(FAULTS["killed"](pool, owner), "key")
    assert server in set(pool.servers) - {owner} and duration == waits + 0.1


@pytest.mark.parametrize(
    ("proxy", "fault", "status"),
    [
        (dl.Nginx(proxy_read_timeout=1), "frozen", "info"),
        (dl.Nginx(proxy_read_timeout=1, proxy_next_upstream="timeout non_idempotent"), "frozen", "ok"),
        (dl.Nginx(proxy_connect_timeout=1), "lost", "ok"),
        (dl.HAProxy(timeout_server="1s", retry_on="response-timeout", option_redispatch=True), "frozen", "ok"),
    ],
    ids=str,
)
def test_a_write_is_a_post(proxy, fault, status):
    site = dl.System({"web": dl.LoadBalancer(2, proxy=proxy, backend="db"), "db": dl.Chain()}, seed=1)
    load = FAULTS[fault](site, "web.s0").workload(reads=0, limit=1)
    site.run_for("5s")
    assert [op.status for op in load] == [status]
    may_repeat = (fault, status) == ("frozen", "ok")
    assert site.tolerance.consistent == (None if may_repeat else "linearizable")


@pytest.mark.parametrize(("aborts", "served"), [(False, 5), (True, 2)])
def test_haproxy_serves_clients_that_have_left_unless_it_aborts(aborts, served):
    pool = pool_of(dl.HAProxy(maxconn=1, option_abortonclose=aborts), 1, timeout="150ms")
    for _ in range(5):
        pool.request()
    assert pool.run().served() == {"s0": served} and pool.dropped()["lb0"] == 5 - served


# ---- checks and suspensions


@pytest.mark.parametrize(
    ("options", "fault", "earliest"),
    [
        ({}, "killed", 2),
        ({"fall": 5}, "killed", 4),
        ({}, "lost", 5),
        ({"timeout_connect": "100ms"}, "isolated", 5),
        ({"timeout_connect": "100ms", "timeout_check": "3s"}, "lost", 2.3),
        ({"option_httpchk": True}, "frozen", 5),
        ({"option_httpchk": True, "timeout_check": "100ms"}, "frozen", 5),
        ({"option_httpchk": True, "timeout_connect": "100ms", "timeout_check": "3s"}, "frozen", 11),
    ],
    ids=str,
)
def test_checks_take_a_server_down_within_one_interval_of_the_earliest_time(options, fault, earliest):
    pool = FAULTS[fault](pool_of(dl.HAProxy(check=True, inter="1s", **options)).run(until=2))
    assert "s0" in pool.run(until=2 + earliest - 0.001).available()
    assert pool.run(until=2 + earliest + 1).available() == ["s1", "s2"]


def test_a_server_returns_after_rise_checks():
    pool = pool_of(dl.HAProxy(check=True, inter="1s", rise=4)).crash("s0", lose_unsynced=False, duration=5)
    assert ["s0" in pool.run(until=time).available() for time in (7.99, 9)] == [False, True]


@pytest.mark.parametrize(("gap", "is_suspended"), [(1, True), (4, False)])
def test_nginx_adds_up_failures_within_its_window_despite_successes(gap, is_suspended):
    pool = pool_of(dl.Nginx(hash="$uri", max_fails=2, fail_timeout=2, proxy_next_upstream="http_500"))
    for _ in range(2):
        owner, _ = outcome(pool.run_for(gap), "key")
        assert outcome(pool.fail_fast(owner), "key")[0] != owner
        pool.fail_fast(owner, 0)
    assert (owner not in pool.available()) == is_suspended


@pytest.mark.parametrize(("servers", "meanwhile"), [(2, "no server"), (1, "s0")])
def test_nginx_has_no_live_upstreams_after_all_have_failed_unless_there_is_only_one(servers, meanwhile):
    pool = pool_of(dl.Nginx(), servers)
    for server in pool.servers:
        pool.crash(server, lose_unsynced=False, duration=1)
    assert outcome(pool)[0] == "refused"
    assert outcome(pool.run(until=9.9))[0] == meanwhile
    assert outcome(pool.run(until=11.1))[0] in pool.servers


# ---- weights and keys

HASHED = [dl.HAProxy(balance="uri"), dl.Nginx(hash="$uri"), dl.Nginx(hash="$uri consistent")]


@pytest.mark.parametrize(
    "proxy", [dl.HAProxy(), dl.HAProxy(balance="random(1)"), dl.Nginx(random=True), *HASHED], ids=str
)
def test_requests_follow_the_weights(proxy):
    pool = pool_of(proxy, weights=[3, 0, 1], work="1ms").add_server(weight=4)
    pool.workload(rate=100, keys=10_000, limit=1_600)
    assert list(pool.run().served().values()) == pytest.approx([600, 0, 200, 800], rel=0.2)


@pytest.mark.parametrize("proxy", HASHED, ids=str)
def test_warm_caches_hold_the_keys_that_the_proxy_sends_them(proxy):
    pool = pool_of(proxy, weights=[3, 0, 2], cache=100, hit_work="1ms")
    pool.workload(rate=100, keys=100, limit=100, warm=True)
    assert pool.run().hit_rate() == 1


# ---- input


def test_values_may_be_copied_from_a_configuration():
    minute = dl.HAProxy(timeout_server="60s")
    assert {dl.HAProxy(timeout_server=time) for time in ("1m", "60000", timedelta(minutes=1))} == {minute}
    assert dl.HAProxy(timeout_server=0, retries=np.int64(3)) == dl.HAProxy()
    assert dl.HAProxy(retry_on=["conn-failure", 500]) == dl.HAProxy(retry_on="conn-failure  500")
    assert dl.HAProxy(option_redispatch=True) != dl.HAProxy(option_redispatch=1)
    assert {repr(dl.Nginx(fail_timeout=time)) for time in (90, "90", "1m30s", "1m 30s")} == {
        "Nginx(fail_timeout='90s')"
    }


@pytest.mark.parametrize(
    ("preset", "options", "message"),
    [
        (dl.HAProxy, {"timeout_connect": 5000}, 'timeout_connect.*"5000ms"'),
        (dl.HAProxy, {"inter": "0.5"}, "inter.*its unit"),
        (dl.HAProxy, {"inter": "0"}, "inter.*above 0"),
        (dl.HAProxy, {"timeout_client": "1s"}, "timeout_client.*no directive of this name is modelled"),
        (dl.HAProxy, {"weight": 2}, "weights="),
        (dl.HAProxy, {"balance": "source"}, "balance.*leastconn.*source"),
        (dl.HAProxy, {"retry_on": "conn-failure 404"}, "retry_on.*404"),
        (dl.HAProxy, {"retry_on": "none 500"}, "retry_on.*alone"),
        (dl.HAProxy, {"retries": 1, "option_redispatch": -2}, "option_redispatch.*at least -1"),
        (dl.Nginx, {"hash": "$remote_addr"}, "hash.*keys.*remote_addr"),
        (dl.Nginx, {"hash": "$uri$remote_addr consistent"}, "hash.*keys.*remote_addr"),
        (dl.Nginx, {"backup": True}, "backup"),
        (dl.Nginx, {"fail_timeout": "500ms"}, "fail_timeout.*whole seconds"),
        (dl.Nginx, {"proxy_read_timeout": "9" * 100 + "x"}, "proxy_read_timeout"),
        (dl.Nginx, {"hash": "$uri", "least_conn": True}, "hash.*least_conn"),
        (dl.Nginx, {"proxy_next_upstream": ""}, "proxy_next_upstream"),
    ],
)
def test_a_directive_that_is_invalid_or_not_modelled_is_refused_by_name(preset, options, message):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=message):
        preset(**options)


def test_options_that_contradict_a_preset_are_refused_by_name():
    others = {"policy": "round-robin", "backlog": 0, "redispatch": 3, "health_check": "1s", "fanout": 2, "choices": 2}
    for name, value in (others | {"ejection": dl.OutlierEjection(), "slow_start": 1, "weights": [1, 1, 257]}).items():
        with pytest.raises(dl.ParameterError, match=f"(?i)(?=.*{name}).*proxy"):
            pool_of(dl.HAProxy(balance="leastconn"), **{name: value})
    for call in (
        lambda: pool_of("haproxy"),
        lambda: pool_of(dl.HAProxy()).set_weight("s0", 1.5),
        lambda: pool_of(dl.HAProxy()).prediction(1),
        lambda: dl.compare_policies(["random"], proxy=dl.Nginx()),
    ):
        with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=r"(?i)proxy"):
            call()


# ---- tools


@pytest.mark.parametrize("proxy", BUSY, ids=["haproxy", "nginx"])
def test_copies_continue_with_the_pending_requests(proxy, tmp_path):
    pool = pool_of(proxy, network=dl.Network(latency="10ms"), timeout="1s")
    pool.workload(rate=40, keys=50, until=3)
    pool.crash("s0").pause("s1", duration=2).run(until=1).save(tmp_path / "pool")
    copies = [pool.fork(), dl.load(tmp_path / "pool"), pickle.loads(pickle.dumps(pool))]
    assert {copy.run(until=5).fingerprint for copy in copies} == {pool.run(until=5).fingerprint}
    assert all(copy.settings.proxy == proxy and type(proxy).__name__ in repr(copy) for copy in copies)


@pytest.mark.parametrize(
    "proxy", [dl.HAProxy(retries=1, timeout_connect="1s"), dl.Nginx(proxy_connect_timeout=1)], ids=str
)
def test_the_model_checker_finds_only_the_mutant(proxy):
    def explored(mutant):
        return dl.LoadBalancer(1, work="1ms", proxy=proxy, mutant=mutant).explore(10, faults=dl.Budget(duplicates=1))

    assert explored(None).violation is None
    assert explored("serve_duplicates").violation.property == "ServedOnce"


@pytest.mark.thorough
def test_drawn_presets_raise_no_alarm():
    found = survives(drawn_presets, scaled(20, 1_000), until="3s")
    assert found.evidence.faults > found.runs and found.evidence.successes > 5 * found.runs
