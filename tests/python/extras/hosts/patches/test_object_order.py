"""Sets of tasks, futures, protocols, transports, writers and queues have the same order in every run."""

import asyncio
import concurrent.futures
import copy
import inspect
import queue

import pytest

import distlab as dl


def on_host(function, *arguments):
    with dl.Hosts({"a": None}, seed=1) as hosts:
        return hosts.execute("a", function, *arguments)


class Slotted(asyncio.Protocol):
    __slots__ = ()


class OwnFuture(asyncio.Future):
    pass


class Writer(asyncio.StreamWriter):
    def __del__(self):
        pass


MAKERS = {
    "task": lambda: asyncio.create_task(asyncio.sleep(0)),
    "direct task": lambda: asyncio.Task(asyncio.sleep(0)),
    "future": lambda: asyncio.get_running_loop().create_future(),
    "direct future": asyncio.Future,
    "future subclass": OwnFuture,
    "gather": lambda: asyncio.gather(asyncio.sleep(0)),
    "protocol": asyncio.DatagramProtocol,
    "protocol with slots": Slotted,
    "transport": asyncio.Transport,
    "writer": lambda: Writer(None, None, None, asyncio.get_running_loop()),
    "queue": asyncio.PriorityQueue,
    "thread queue": queue.Queue,
    "concurrent future": concurrent.futures.Future,
}


async def make_many(make):
    made = [make() for _ in range(30)]
    hashes = [hash(it) for it in made]
    await asyncio.sleep(0.001)
    return made, hashes


@pytest.mark.parametrize("kind", MAKERS)
def test_objects_of_a_host_hash_alike_in_every_run_and_keep_their_hash(kind):
    (made, hashes), (_, again) = (on_host(make_many, MAKERS[kind]) for _ in range(2))
    assert hashes == again == [hash(it) for it in made] and len(set(hashes)) == 30


@pytest.mark.parametrize("kind", MAKERS)
def test_objects_of_the_outside_hash_by_address_also_on_a_host(kind):
    on_host(make_many, MAKERS[kind])  # frees addresses that had numbers
    made, hashes = asyncio.run(make_many(MAKERS[kind]))
    assert hashes == [object.__hash__(it) for it in made] == on_host(lambda: [hash(it) for it in made])


def test_the_classes_behave_as_before():
    class ByValue:
        def __hash__(self):
            return 7

    class Hashable(asyncio.Protocol, ByValue):
        pass

    class Unhashable(asyncio.Protocol, dict):
        pass

    def check():
        assert hash(Hashable()) == 7 and Unhashable(a=1) == {"a": 1}
        with pytest.raises(TypeError, match="unhashable"):
            hash(Unhashable())
        with pytest.raises(TypeError, match="takes no arguments"):
            asyncio.Protocol(1)
        assert list(inspect.signature(asyncio.Queue).parameters) == ["maxsize"]
        assert type(copy.copy(Slotted())) is Slotted

    on_host(check)
    check()


def test_all_tasks_and_task_names_do_not_depend_on_other_hosts():
    async def names():
        tasks = [asyncio.Task(asyncio.sleep(1)) for _ in range(300)]
        for task in tasks[::3] + tasks[20:250]:
            task.cancel()
        await asyncio.sleep(0.5)
        return [it.get_name() for it in asyncio.all_tasks()]

    alone = on_host(names)
    with dl.Hosts({"a": names, "b": names}).run_for("0.1s"):
        assert on_host(names) == alone and "Task-1" in alone


def test_as_completed_starts_coroutines_in_the_order_given():
    started = []

    async def start(number):
        started.append(number)

    async def main():
        coroutines = [start(number) for number in range(50)]
        for it in asyncio.as_completed(iter(coroutines[::-1] + coroutines)):
            await it

    on_host(main)
    assert started == list(range(50))[::-1]
