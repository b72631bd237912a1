"""Under a preset, the network behaves as TCP does, and paths, methods and statuses mean what they mean in HTTP."""

import posixpath
import random
import zlib
from itertools import pairwise
from urllib.parse import unquote

import pytest

import distlab as dl

PRESETS = pytest.mark.parametrize("proxy", [dl.Nginx(), dl.HAProxy()], ids=["nginx", "haproxy"])
HOP = dl.Network(latency="1ms")


@PRESETS
@pytest.mark.parametrize(
    "options",
    [{}, {"hardware": "datacenter"}, {"network": dl.Network(loss=0.1, duplicate=0.1, fifo=True)}],
    ids=["links", "interfaces", "network"],
)
def test_loss_only_delays_requests(proxy, options):
    pool = dl.LoadBalancer(
        3, proxy=proxy, work="50ms", workers=4, seed=1, trace="full", check_invariants=True, **options
    )
    load = pool.workload(rate=20, until="20s")
    for server in pool.servers:
        pool.degrade_link("lb0", server, loss=0.2)
    pool.run()
    assert {op.status for op in load} == {"ok"} and sum(pool.served().values()) == len(load)
    assert max(op.latency for op in load) > 1 and pool.metrics["lost"] > 100
    counted = pool.metrics
    assert counted["sent"] + counted["duplicated"] == counted["delivered"] + counted["lost"]


def test_without_a_preset_a_lost_message_stays_lost():
    pool = dl.LoadBalancer(1, work="1ms", timeout="10s").script_messages("lb0", "s0", ["lost"])
    request = pool.request()
    assert pool.run_until(request) and request.status != "ok"


@PRESETS
@pytest.mark.parametrize(
    ("start", "cut", "resent"),
    [
        *[(0.0031, cut, resent) for cut, resent in [(0.1, 0.2), (0.3, 0.4), (0.5, 0.8), (3, 3.2), (20, 25.6)]],
        *[(0.0135, cut, resent) for cut, resent in [(0.005, 0.01), (0.1, 0.21), (0.5, 0.61), (2.5, 3.01)]],
        *[(0, cut, resent) for cut, resent in [(0.5, 1), (3.5, 4), (6, 7), (8, 11)]],
    ],
)
def test_a_cut_delays_a_request_a_response_or_a_handshake_until_its_next_timeout(proxy, cut, resent, start):
    pool = dl.LoadBalancer(1, proxy=proxy, work="10ms", network=HOP)
    request = pool.request()
    pool.at(start).cut("lb0", "s0", duration=cut).run()
    assert request.status == "ok" and request.latency == pytest.approx(resent + 0.016, abs=0.002)


def test_the_timeout_doubles_up_to_two_minutes_and_tcp_gives_up_924_seconds_after_its_probe():
    pool = dl.LoadBalancer(1, proxy=dl.HAProxy(), work="10ms", network=HOP, trace="full")
    request = pool.request()
    pool.at(0.0031).cut("lb0", "s0", duration=1000).run(until=1200)
    copies = {row["id"] for row in pool.trace.rows(kind="send", label="forward")}
    lost = [row["time"] for row in pool.trace.rows(kind="drop") if row["id"] in copies]
    waits = [later - earlier for earlier, later in pairwise(lost)]
    assert waits == pytest.approx([0.2, *(0.2 * 2**n for n in range(10)), *[120] * 6], abs=0.002)
    assert request.error == "reset" and request.latency == pytest.approx(0.2 + 924.6, abs=0.01)
    assert request.path().latency == pytest.approx(request.latency)


@pytest.mark.parametrize("is_checked", [False, True])
def test_requests_and_checks_repeat_their_handshakes_alike_for_131_seconds(is_checked):
    proxy = dl.HAProxy(retries=0, **{"check": True, "inter": "200s"} if is_checked else {})
    pool = dl.LoadBalancer(1, proxy=proxy, network=HOP, trace="full").crash("s0")
    request = None if is_checked else pool.request()
    pool.run_until(request or (lambda pool: pool.now > 0 and not pool.available()), timeout="300s")
    sent = [row["time"] for row in pool.trace.rows(kind="send") if row["label"].endswith("connect")]
    assert [*sent, pool.now] == pytest.approx([0, 1, 2, 3, 4, 5, 7, 11, 19, 35, 67, 131], abs=0.003)


def test_a_check_sends_nothing_after_its_timeout():
    pool = dl.LoadBalancer(1, proxy=dl.HAProxy(check=True, inter="2500ms"), trace="full").isolate("s0").run(until=9)
    assert [row["time"] for row in pool.trace.rows(kind="send")] == pytest.approx([0, 1, 2, 5, 6, 7], abs=0.003)


def test_the_page_of_a_check_has_the_time_that_a_repeated_handshake_leaves():
    pool = dl.LoadBalancer(1, proxy=dl.HAProxy(check=True, inter="3500ms", option_httpchk=True), network=HOP)
    pool.isolate("s0", duration="0.5s").pause("s0").run(until=3.4)
    assert pool.available() == ["s0"] and pool.run(until=3.6).available() == []


@pytest.mark.parametrize(("page", "accepts"), [(False, True), (True, False)])
def test_only_a_check_with_a_page_takes_a_place_in_the_listen_queue(page, accepts):
    proxy = dl.HAProxy(check=True, inter="100ms", fall=100, option_httpchk=page, timeout_connect="50ms", retries=0)
    pool = dl.LoadBalancer(1, proxy=proxy, listen_backlog=3).run_for("1s").pause("s0").run_for("3s")
    request = pool.request()
    pool.run_for("1s").resume("s0").run_until(request)
    assert (request.status == "ok") == accepts


@PRESETS
def test_a_proxy_sends_nothing_while_it_waits_for_a_machine_that_has_rebooted(proxy):
    pool = dl.LoadBalancer(2, proxy=proxy, work="100ms")
    request = pool.request()
    sent = pool.run_for("50ms").crash("s0", duration="2s").metrics["sent"]
    assert pool.run(until="59s").metrics["sent"] == sent and request.status == "pending"


@PRESETS
@pytest.mark.parametrize("hardware", [{"network": HOP}, {"hardware": "datacenter"}], ids=["links", "interfaces"])
def test_a_request_is_repeated_to_a_lost_machine_until_that_resets_it(proxy, hardware):
    pool = dl.LoadBalancer(1, proxy=proxy, trace="full", **hardware)
    request = pool.request()
    while not pool.trace.rows(kind="send", label="forward"):
        pool.step()
    pool.crash("s0", duration=1).run()
    assert (request.error, pool.served()) == ("reset", {"s0": 0}) and request.latency == pytest.approx(1.6, abs=0.02)
    assert request.path().latency == pytest.approx(request.latency)


@PRESETS
@pytest.mark.parametrize("downtime", [0.1, None])
def test_a_retransmission_is_reset_if_its_process_was_killed(proxy, downtime):
    pool = dl.LoadBalancer(1, proxy=proxy, network=HOP)
    request = pool.request()
    pool.at(0.0035).cut("lb0", "s0", duration=1).at(0.5).crash("s0", lose_unsynced=False, duration=downtime).run()
    assert request.error == "reset" and request.latency == pytest.approx(1.6, abs=0.02)


@PRESETS
def test_killing_a_paused_server_resets_the_requests_that_it_has_not_read(proxy):
    pool = dl.LoadBalancer(1, proxy=proxy, network=HOP, trace="full").pause("s0")
    request = pool.request()
    pool.at(1).crash("s0", lose_unsynced=False).run()
    assert request.error == "reset" and request.latency == pytest.approx(1.002)
    assert request.path().latency == pytest.approx(request.latency)


@pytest.mark.parametrize(
    ("proxy", "tolerates"),
    [
        (dl.HAProxy(), False),
        (dl.HAProxy(timeout_server="5s"), True),
        (dl.HAProxy(option_abortonclose=True), True),
        (dl.Nginx(), True),
    ],
)
def test_the_fault_model_has_power_loss_only_if_the_proxy_stops_waiting(proxy, tolerates):
    pool = dl.LoadBalancer(1, proxy=proxy, work="100ms", timeout="1s")
    pool.request()
    pool.run_for("50ms").crash("s0", duration=1).run(until=100)
    assert (pool.status("lb0")["outstanding"] == 0) == ("crash" in pool.tolerance.hazards) == tolerates


@PRESETS
def test_a_retransmission_survives_saving_and_shows_in_the_views(proxy):
    pool = dl.LoadBalancer(1, proxy=proxy, work="10ms", network=HOP, trace="full")
    request = pool.request()
    pool.at(0.005).cut("lb0", "s0", duration=1).run(until=0.5)
    assert dl.load(pool.save()).run().fingerprint == pool.run().fingerprint
    assert request.path().latency == pytest.approx(request.latency)
    assert dl.player(pool, start=0).cluster(pool.now).served() == {"s0": 1}
    assert dl.plot.sequence(pool) is not None


def test_a_run_does_not_wait_for_a_link_that_stays_cut_and_a_lost_machine_resends_nothing():
    pool = dl.LoadBalancer(1, proxy=dl.HAProxy(), work="10ms", network=HOP, timeout="2s")
    request = pool.request()
    assert pool.at(0.005).cut("lb0", "s0").run().now < 10 and request.status == "info"
    pool = dl.LoadBalancer(1, proxy=dl.HAProxy(), work="10ms", network=HOP)
    request = pool.request()
    pool.at(0.005).cut("lb0", "s0", duration=1).at(0.5).crash("s0", duration=0.1).run(until=30)
    assert request.status == "pending"


@pytest.mark.parametrize("backlog", [None, 0, 20])
def test_a_paused_server_accepts_one_more_connection_than_its_backlog(backlog):
    proxy = dl.HAProxy(timeout_connect="100ms", retries=0)
    pool = dl.LoadBalancer(1, proxy=proxy, work="1us", listen_backlog=backlog)
    for _ in range(2):
        pool.pause("s0")
        requests = [pool.request() for _ in range(600)]
        pool.run_for("1s").resume("s0").run()
        assert sum(request.status == "ok" for request in requests) == (511 if backlog is None else backlog) + 1


def test_a_server_that_fails_its_first_check_is_down_at_once():
    def down_at(crashed, seed):
        pool = dl.LoadBalancer(4, proxy=dl.HAProxy(check=True), seed=seed)
        pool.at(crashed).crash("s2", lose_unsynced=False)
        return pool.run_until(lambda pool: "s2" not in pool.available() and pool.now > 0) and pool.now

    assert all(down_at(0, seed) == pytest.approx(1, abs=0.01) for seed in range(5))
    later = [down_at(10, seed) for seed in range(10)]
    assert 14 < min(later) < max(later) - 0.5 and max(later) < 16.1


def servers_of(proxy, urls):
    pool = dl.LoadBalancer(7, proxy=proxy, work="1us")
    requests = [pool.request(url) for url in urls]
    pool.run()
    return [request.server for request in requests]


@pytest.mark.parametrize(
    ("by_path", "whole"),
    [
        (dl.HAProxy(balance="uri"), dl.HAProxy(balance="uri whole")),
        (dl.HAProxy(balance="uri", hash_type="consistent"), dl.HAProxy(balance="uri whole", hash_type="consistent")),
        (dl.Nginx(hash="$uri"), dl.Nginx(hash="$request_uri")),
        (dl.Nginx(hash="$uri consistent"), dl.Nginx(hash="$request_uri consistent")),
    ],
)
def test_the_query_counts_only_where_the_program_hashes_it(by_path, whole):
    urls = [f"/search?q={number}" for number in range(50)]
    assert set(servers_of(by_path, urls)) == set(servers_of(whole, ["/search"]))
    assert len(set(servers_of(whole, urls))) > 4


def test_nginx_hashes_the_normalized_path():
    draw, pieces = random.Random(1), ["/", "/", "//", "/.", "/x/..", "a", "%61", "%2F", "é", "%C3%A9", "%", "%z", "b."]
    urls = [f"/k{number}/" + "".join(draw.choices(pieces, k=4)) + "/z?q=1" for number in range(300)]
    paths = [posixpath.normpath(unquote(url.partition("?")[0])).encode() for url in urls]
    assert servers_of(dl.Nginx(hash="$uri"), urls) == [f"s{(zlib.crc32(path) >> 16 & 0x7FFF) % 7}" for path in paths]


@pytest.mark.parametrize("is_joined", [False, True])
@pytest.mark.parametrize("keys", [None, list("abcdefghi")])
def test_nginx_repeats_each_idempotent_method_and_no_other(is_joined, keys):
    methods = ["GET", "PUT", "DELETE", "MOVE", "MKCOL", "UNLOCK", "POST", "PATCH", "LOCK"]
    pool = dl.LoadBalancer(2, proxy=dl.Nginx(proxy_read_timeout="1s", max_fails=0), weights=[1000, 1])
    cluster = dl.System({"web": pool}) if is_joined else pool
    load = cluster.workload(trace=dl.RequestTrace(range(1, 10), keys=keys, kinds=methods))
    cluster.pause("web.s0" if is_joined else "s0").run(until="15s")
    assert [op.status == "ok" for op in load] == [True] * 6 + [False] * 3


def test_nginx_does_not_repeat_a_post_that_only_reads():
    proxy = dl.Nginx(proxy_read_timeout="1s", max_fails=0)
    site = dl.System({"web": dl.LoadBalancer(2, proxy=proxy, weights=[1000, 1])})
    load = site.workload(
        trace=dl.RequestTrace([1, 2], keys=["/a", "/b"], kinds=["GET", "POST"], rename={"POST": "read"})
    )
    site.pause("web.s0").run(until="10s")
    assert [op.status == "ok" for op in load] == [True, False]


def test_nginx_goes_round_robin_after_21_hashes_that_find_no_server():
    pool = dl.LoadBalancer(3, proxy=dl.Nginx(hash="$uri"), weights=[10_000, 1, 1], work="1us")
    pool.crash("s0", lose_unsynced=False)
    for _ in range(10):
        pool.run_until(pool.request("/a"))
    assert pool.served() == {"s0": 0, "s1": 5, "s2": 5}


def test_methods_are_refused_where_generated_keys_cannot_carry_them():
    with pytest.raises(dl.ParameterError, match="could not tell POST"):
        dl.LoadBalancer(2, proxy=dl.Nginx(hash="$uri")).workload(trace=dl.RequestTrace([1], kinds=["POST"]))


@pytest.mark.parametrize("status", [500, 502, 503, 504])
@pytest.mark.parametrize("listed", [500, 502, 503, 504])
def test_an_error_is_retried_if_its_status_is_listed(status, listed):
    for proxy in (
        dl.Nginx(proxy_next_upstream=f"http_{listed}"),
        dl.HAProxy(retry_on=f"{listed}", option_redispatch=1),
    ):
        pool = dl.LoadBalancer(2, proxy=proxy, errors={"s0": 1}, error_status=status)
        request = pool.request()
        assert pool.run_until(request) and (request.status == "ok") == (status == listed)


def test_errors_without_a_status_are_refused_if_only_other_statuses_are_retried():
    usual = dl.Nginx(proxy_next_upstream="error timeout invalid_header http_502 http_503 http_504")
    pool = dl.LoadBalancer(2, proxy=usual)
    for use in (
        lambda: dl.LoadBalancer(2, proxy=usual, errors=0.1),
        lambda: pool.fail_fast("s0"),
        lambda: dl.LoadBalancer(2, proxy=usual).at(1).fail_fast("s0"),
    ):
        with pytest.raises(dl.ParameterError, match="only 502, 503, 504.*error_status=502"):
            use()
    dl.LoadBalancer(2, proxy=dl.Nginx(proxy_next_upstream="http_500 http_503"), errors=0.1)


def test_settings_that_cannot_mean_what_they_say_are_named():
    with pytest.raises(TypeError, match="balancers="):
        dl.Nginx(worker_processes=4)
    with pytest.raises(dl.ParameterError, match="error_status.*500, 502, 503, 504"):
        dl.LoadBalancer(proxy=dl.Nginx(), error_status=404)
    with pytest.warns(dl.NoEffectWarning, match="listen_backlog.*without proxy="):
        dl.LoadBalancer(listen_backlog=5)
    with pytest.raises(dl.ParameterError, match="'90s': HAProxy reads only 1m"):
        dl.HAProxy(timeout_server="1m30s")
    with pytest.raises(dl.ParameterError, match="24.8 days.*'25d'"):
        dl.HAProxy(timeout_server="25d")
    with pytest.raises(dl.ParameterError, match="at least 1ms.*'500us'"):
        dl.Nginx(proxy_read_timeout="500us")


@pytest.mark.thorough
@pytest.mark.parametrize("loss", [0, 0.05])
def test_a_swarm_leaves_the_losses_of_a_connection_to_tcp(loss):
    def make(seed):
        return dl.LoadBalancer(2, proxy=dl.HAProxy(), timeout="5s", network=dl.Network(loss=loss), seed=seed)

    assert {"partition", "lossy"} <= set(make(0).tolerance.hazards)
    assert dl.swarm(make, runs=30).ok
