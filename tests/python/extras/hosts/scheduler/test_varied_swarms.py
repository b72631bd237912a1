"""Default swarms find the bugs that need a variation, and pass correct servers."""

import threading
from functools import partial

import pytest

import distlab as dl
from distlab.experiments.swarms.random_plans import random_variations
from support import varied_store
from support.tiers import scaled
from support.varied_store import HAZARDS, has_no_errors


def swarm(make, runs, **options):
    return dl.swarm(make, runs=runs, until="2s", check=has_no_errors, **options)


@pytest.mark.thorough
@pytest.mark.parametrize("bug", ["split_streams", "short_writes", "thread_switches", "failed_lookups"])
def test_a_planted_bug_shrinks_to_its_variation_and_replays(bug):
    (failure,) = swarm(partial(varied_store.make, bug=bug), 40, max_failures=1).failures
    least = failure.shrink()
    assert list(least.plan.variations) == [bug]
    assert [next(iter(fault)) for _, _, fault in least.plan.episodes] == ["isolate"] * (bug == "failed_lookups")
    with pytest.raises((AssertionError, OSError), match="truncated reply|lost an update|name resolution|getaddrinfo"):
        exec(least.replay, {})
    with varied_store.make(failure.seed, bug, variations=False) as hosts:
        has_no_errors(dl.endure(hosts, until="2s"))


@pytest.mark.thorough
def test_endure_varies_only_without_a_plan():
    def endure(plan):
        for seed in range(3):
            with varied_store.make(seed, "split_streams") as hosts:
                dl.endure(hosts, plan, until="1s")

    endure([])
    with pytest.raises(AssertionError, match="truncated reply"):
        endure(None)


def test_a_tolerance_switches_variations_off_one_by_one():
    drawn = set()
    for seed in range(10):
        with dl.Hosts({"a": None}, seed=seed) as hosts:
            drawn.add(names := frozenset(random_variations(hosts)))
            hosts.tolerance = dl.Tolerance(variations=["loop_lag", "short_writes"])
            assert set(random_variations(hosts)) == names & {"loop_lag", "short_writes"}
    assert len(drawn) > 3 and len(frozenset.union(*drawn)) == 5


@pytest.mark.thorough
def test_a_correct_threaded_server_passes():
    swarm(varied_store.make, scaled(5, 60)).raise_if_bad()


def on_aiohttp():
    from aiohttp import web

    app, values = web.Application(), {}

    async def handle(request):
        if body := await request.read():
            values[request.path] = body
        return web.Response(body=values.get(request.path, b""))

    app.router.add_post("/{key}", handle)
    web.run_app(app, port=80, print=None)


def on_fastapi():
    import uvicorn
    from fastapi import Body, FastAPI, Response

    app, values, lock = FastAPI(), {}, threading.Lock()

    @app.post("/{key}")
    def handle(key: str, body: bytes = Body(b"")):
        with lock:
            values[key] = body or values.get(key, b"")
            return Response(values[key])

    uvicorn.run(app, host="0.0.0.0", port=80, log_level="critical")


def on_http_server():
    from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

    values, lock = {}, threading.Lock()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            size = int(self.headers.get("Content-Length", 0))
            if len(body := self.rfile.read(size)) == size:
                with lock:
                    body = values[self.path] = body or values.get(self.path, b"")
                self.send_response_only(200)
                self.end_headers()
                self.wfile.write(body)

    ThreadingHTTPServer(("", 80), Handler).serve_forever()


class AiohttpClient:
    def __init__(self):
        import aiohttp

        self.session, self.errors = aiohttp.ClientSession("http://store"), aiohttp.ClientConnectionError

    async def read(self, key, body=b""):
        try:
            async with self.session.post(f"/{key}", data=body, raise_for_status=True) as response:
                return int(value) if (value := await response.read()) else None
        except self.errors as error:
            raise ConnectionError from error

    async def write(self, key, value):
        await self.read(key, b"%4000d" % value)


class RequestsClient:
    def __init__(self):
        import requests

        self.session = requests.Session()
        self.session.trust_env = False

    def read(self, key, body=b""):
        response = self.session.post(f"http://store/{key}", data=body, timeout=1)
        assert response.ok
        return int(response.content) if response.content else None

    def write(self, key, value):
        self.read(key, b"%4000d" % value)


def web_store(server, client, seed):
    hosts = dl.Hosts({"store": server}, client=client, timeout="2s", seed=seed)
    load = {"clients": 3, "keys": 2, "think": "100ms"}
    hosts.tolerance = dl.Tolerance(HAZARDS, most_down=1, consistent="linearizable", load=load)
    return hosts


@pytest.mark.slow
@pytest.mark.parametrize(
    ("server", "client"), [(on_aiohttp, AiohttpClient), (on_fastapi, AiohttpClient), (on_http_server, RequestsClient)]
)
def test_a_correct_web_server_passes_and_its_runs_repeat(server, client):
    for seed in range(5):
        with web_store(server, client, seed) as hosts:
            dl.endure(hosts, until="2s").again().close()
    swarm(partial(web_store, server, client), scaled(10, 40)).raise_if_bad()
