"""A run of hosts that shows every source of order and randomness. Other processes import it to repeat the run."""

import asyncio
import os
import random
import secrets
import uuid

import distlab as dl


async def everything():
    loop, seen = asyncio.get_running_loop(), []
    for number in range(20):
        loop.call_later(1, seen.append, number)
    await asyncio.sleep(2)
    assert seen == list(range(20)), "timers of one instant fire in the order in which they were set"
    tasks = [asyncio.create_task(asyncio.sleep(1, number)) for number in range(50)]
    done, _ = await asyncio.wait(tasks)
    seen.append([it.result() for it in done])
    seen.append([await it for it in asyncio.as_completed([asyncio.sleep(0, n) for n in range(50)])])
    seen += [random.random(), random.sample(range(99), 3), random.Random().random(), os.urandom(4)]
    seen += [secrets.token_hex(4), uuid.uuid4(), tasks[0].get_name()]
    await asyncio.gather(*(asyncio.to_thread(lambda n=n: seen.append((n, random.random()))) for n in range(8)))
    return repr(seen)


def story(seed, litter=0):
    """Return what two hosts have seen, and the fingerprint. ``litter`` lists are allocated first, to move addresses."""
    _kept = [[object() for _ in range(n % 7)] for n in range(litter)]
    with dl.Hosts({"a": None, "b": None}, seed=seed) as hosts:
        return hosts.execute("a", everything), hosts.execute("b", everything), hosts.fingerprint
