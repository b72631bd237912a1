"""The same seed gives the same run, whatever else differs between processes."""

import gc
import hashlib
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import distlab as dl


async def server():
    import asyncio
    import secrets

    writers = set()

    async def serve(reader, writer):
        writers.add(writer)
        for _ in range(3):
            line = await reader.readline()
            token = await asyncio.to_thread(secrets.token_hex, 2)
            for it in writers:  # the order of a set of objects
                it.write(token.encode() + line)
        writers.remove(writer)
        writer.close()

    await asyncio.start_server(serve, "0.0.0.0", 80)


async def chat():
    import asyncio
    import datetime as dt
    import email.utils  # a process that has not imported these does so on the host
    import random
    import uuid

    async def member():
        await asyncio.sleep(random.expovariate(10))
        reader, writer = await asyncio.open_connection("server", 80)
        heard = []
        for _ in range(3):
            garbage = [uuid.uuid1()]
            garbage.append(garbage)
            writer.write(f"{garbage[0]} {random.gauss()} {email.utils.formatdate()}\n".encode())
            heard.append((await reader.readline(), dt.datetime.now(dt.UTC)))
        heard.append(await reader.read())
        writer.close()
        return heard

    done, _ = await asyncio.wait([asyncio.create_task(member()) for _ in range(6)])
    return [it.result() for it in done]


def story(seed=7, **options):
    """Return a digest of all that the clients of a lossy chat have heard, before and after the server restarts."""
    with dl.Hosts({"server": server, "a": None, "b": None}, seed=seed, network=dl.Network(loss=0.05), **options) as it:
        heard = it.execute("a", chat), it.crash("server").recover("server").execute("b", chat)
        return hashlib.sha256(repr((heard, it.now, it.fingerprint)).encode()).hexdigest()


@pytest.mark.thorough
def test_a_run_depends_on_its_seed_but_not_on_addresses_the_collector_or_the_thread():
    first, thresholds = story(), gc.get_threshold()
    litter = [[object()] * (it % 7) for it in range(5000)][::3]
    try:
        gc.set_threshold(20, 5, 10**6)
        assert story() == first != story(8) and litter
    finally:
        gc.set_threshold(*thresholds)
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(story, [7] * 3)) == [first] * 3


def test_a_run_does_not_depend_on_the_trace_level():
    assert len({story(trace=it) for it in ("off", "summary", "full")}) == 1


@pytest.mark.slow
def test_other_processes_give_the_same_run():
    def in_process(preparation):
        code = f"{preparation}\nimport test_determinism\nprint(test_determinism.story())"
        path = os.pathsep.join([str(Path(__file__).parent), *sys.path])
        environment = os.environ | {"PYTHONHASHSEED": "1", "PYTHONPATH": path}
        return subprocess.check_output([sys.executable, "-c", code], env=environment, timeout=100)

    preparations = [
        "",
        "import gc; gc.disable()",
        "import gc; gc.set_threshold(50); litter = [[object()] * (it % 7) for it in range(77777)][::3]",
        "import email.utils, secrets, tempfile, uuid; uuid.uuid1(node=1); tempfile.gettempdir()",
        "import distlab, random; distlab.Hosts({'x': None}).execute('x', random.gauss); random.gauss()",
    ]
    assert len(set(map(in_process, preparations))) == 1
