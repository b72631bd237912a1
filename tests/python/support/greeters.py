"""A small cluster of hosts, for the tests that every cluster must pass."""

import asyncio
import random

import distlab as dl


async def server():
    """Respond to each connection with a line, and change the role at random times."""

    def respond(reader, writer):
        writer.write(b"hello")
        writer.close()

    turn = 0
    dl.here().status = lambda: {"role": ("idle", "voting")[turn % 2]}
    await asyncio.start_server(respond, port=80)
    while True:
        await asyncio.sleep(0.1 + random.random() * 0.3)
        turn += 1


class Client:
    async def read(self, key, value=None):
        reader, writer = await asyncio.open_connection(f"n{int(random.random() * 3)}", 80)
        try:
            await reader.read()
        finally:
            writer.close()

    write = read


def greeters(**options):
    """Return three servers, whose clients open a connection for each request."""
    return dl.Hosts(dict.fromkeys(["n0", "n1", "n2"], server), client=Client, **options)
