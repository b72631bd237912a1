"""Tests uvicorn with FastAPI, httpx over TLS, and a chat on websockets.

The packages are in the extra ``test-all``. They are imported in functions, because the default tier collects this file.
"""

import asyncio
import ssl
import time
from functools import partial

import pytest

import distlab as dl
from support.tripwire import tripwire  # noqa: F401

pytestmark = pytest.mark.slow


@pytest.fixture
def tls():
    """The path of the shop's key and certificate, and a client's context that trusts it."""
    import trustme

    authority, trusting = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    authority.configure_trust(trusting)
    with authority.issue_cert("shop").private_key_and_cert_chain_pem.tempfile() as pem:
        yield pem, trusting


def shop(pem):
    import uvicorn
    from fastapi import FastAPI

    app, charges = FastAPI(), []
    dl.here().status = lambda: {"charges": len(charges)}

    @app.post("/charge")
    def charge():
        time.sleep(0.5)
        charges.append(time.time())
        return len(charges)

    uvicorn.run(app, host="0.0.0.0", port=443, ssl_certfile=pem, log_level="critical")


async def buy(trusting, times=1, host="shop"):
    import httpx

    async with httpx.AsyncClient(verify=trusting, timeout=2, trust_env=False) as client:

        async def once():
            while True:
                try:
                    return (await client.post(f"https://{host}/charge")).json()
                except httpx.TimeoutException:
                    pass

        return sorted(await asyncio.gather(*(once() for _ in range(times))))


def open_shop(pem):
    return dl.Hosts({"shop": partial(shop, pem), "ann": None}, seed=3).run_for("1s")


def test_def_endpoints_overlap(tls):
    pem, trusting = tls
    with open_shop(pem) as hosts:
        assert hosts.execute("ann", buy, trusting, 5) == [1, 2, 3, 4, 5] and hosts.now < 1.6


def test_def_endpoints_run_in_threads_of_their_own_incarnation(tls):
    pem, trusting = tls
    with open_shop(pem) as first, open_shop(pem) as second:
        assert first.execute("ann", buy, trusting) == second.execute("ann", buy, trusting) == [1]
        assert first.fingerprint == second.fingerprint
        assert first.crash("shop").recover("shop").run_for("1s").execute("ann", buy, trusting) == [1]


def test_a_retry_charges_twice_and_the_run_repeats_although_its_encrypted_bytes_differ(tls):
    pem, trusting = tls

    def run():
        with open_shop(pem) as hosts:
            hosts.at(hosts.now + 0.25).cut("shop", "ann", oneway=True).at(hosts.now + 3).heal()
            assert hosts.execute("ann", buy, trusting) == [2] and hosts.status("shop")["charges"] == 2
            return hosts.fingerprint, hosts.now

    assert run() == run()


def test_a_certificate_for_another_name_is_rejected(tls):
    import httpx

    pem, trusting = tls
    with open_shop(pem) as hosts, pytest.raises(httpx.ConnectError, match="CERTIFICATE_VERIFY_FAILED"):
        hosts.execute("ann", buy, trusting, 1, hosts.address("shop"))


async def chat():
    from websockets.asyncio.server import broadcast, serve
    from websockets.exceptions import ConnectionClosedError

    members = set()

    async def member(connection):
        members.add(connection)
        try:
            async for text in connection:
                broadcast(members, text)
        except ConnectionClosedError:
            pass
        finally:
            members.remove(connection)

    dl.here().status = lambda: {"members": len(members)}
    await serve(member, "0.0.0.0", 80)


async def talk():
    """Return the reasons for which eight connections have ended, and the order in which they received messages."""
    from websockets.asyncio.client import connect
    from websockets.exceptions import ConnectionClosedError

    order = []

    async def one(number):
        async with connect("ws://chat", proxy=None) as connection:
            await asyncio.sleep(1)
            await connection.send(str(number))
            try:
                async for text in connection:
                    order.append((number, text))
            except ConnectionClosedError as error:
                return error.sent.reason

    return set(await asyncio.gather(*map(one, range(8)))), order


def test_pings_notice_a_partition_and_a_broadcast_to_a_set_repeats():
    def run(litter):
        _kept = [bytearray(n % 700) for n in range(litter)]  # moves every address
        with dl.Hosts({"chat": chat, "ann": None}, seed=3) as hosts:
            hosts.at("5s").isolate("chat")
            reasons, order = hosts.execute("ann", talk, timeout="10min")
            assert reasons == {"keepalive ping timeout"} and len(order) == 64 and 40 <= hosts.now < 61
            assert hosts.run_for("20s").status("chat")["members"] == 0
            return order, hosts.fingerprint

    assert run(0) == run(3000) == run(20_000)


def test_a_run_with_variations_repeats_although_the_sizes_of_its_handshakes_differ(tls):
    pem, trusting = tls
    for seed in range(10):
        with dl.Hosts({"shop": partial(shop, pem), "ann": None}, seed=seed, variations=True) as hosts:
            assert len(hosts.run_for("1s").execute("ann", buy, trusting, 5)) == 5
            with hosts.again() as twin:
                assert twin.fingerprint == hosts.fingerprint
