"""Hosts that are run from a task of a real event loop, as in a notebook, leave that loop as it is."""

import asyncio
import contextvars
import sys
import warnings

import pytest

import distlab as dl
from distlab._usercode import current_run
from distlab.errors._warn import _BLOCK
from support.scripts import run_script

OF_A_RUN = (_BLOCK, current_run._current)
VARIABLE = contextvars.ContextVar("variable", default="unset")

pytestmark = pytest.mark.filterwarnings("ignore:.*(EventLoopPolicy|event_loop_policy):DeprecationWarning")


def surroundings():
    return (
        asyncio.get_running_loop(),
        asyncio.current_task(),
        asyncio.all_tasks(),
        asyncio.get_event_loop_policy(),
        sys.get_asyncgen_hooks(),
        sys.get_coroutine_origin_tracking_depth(),
        {variable: value for variable, value in contextvars.copy_context().items() if variable not in OF_A_RUN},
    )


async def intrusive():
    seen = VARIABLE.get(), len(asyncio.all_tasks())
    VARIABLE.set("host")
    asyncio.get_running_loop().set_debug(True)
    asyncio.set_event_loop_policy(asyncio.DefaultEventLoopPolicy())
    asyncio.set_event_loop(None)
    sys.set_asyncgen_hooks(None, None)
    await asyncio.wait_for(asyncio.to_thread(asyncio.run, asyncio.sleep(1)), 2)
    return seen


def test_the_outer_loop_and_its_task_are_untouched():
    async def failing():
        await asyncio.sleep(1)
        raise KeyError

    async def main():
        VARIABLE.set("outside")
        before = surroundings()
        with dl.Hosts({"a": None, "b": intrusive}) as hosts:
            assert hosts.execute("a", intrusive) == ("unset", 1)
            with pytest.raises(KeyError):
                hosts.execute("a", failing)
            assert surroundings() == before
            assert not hosts.crash("b").recover("b").run_until(lambda: surroundings() != before, "5s")
            assert hosts.errors == []
        assert surroundings() == before
        return await asyncio.create_task(asyncio.sleep(0, "goes on"))

    assert asyncio.run(main()) == "goes on"


def test_unwinding_a_host_cannot_reach_the_outer_task():
    seen = []

    async def program():
        try:
            await asyncio.sleep(10)
        finally:
            seen.append(asyncio.current_task())

    async def main():
        dl.Hosts({"a": program}).run_for("1s").close()
        assert len(seen) == 1 and asyncio.current_task() not in (None, *seen)

    asyncio.run(main())


def test_an_invariant_sees_the_hooks_of_the_outside():
    with dl.Hosts({"a": lambda: asyncio.sleep(1)}) as hosts:
        seen = []
        hosts.watch({"records": lambda _: seen.append(sys.get_asyncgen_hooks()) or True})
        hosts.run_for("2s")
    assert len(seen) > 1 and set(seen) == {sys.get_asyncgen_hooks()}


def test_a_host_does_not_use_the_policy_of_the_outside():
    class Failing(asyncio.DefaultEventLoopPolicy):
        def new_event_loop(self):
            raise AssertionError

    previous = asyncio.get_event_loop_policy()
    asyncio.set_event_loop_policy(Failing())
    try:
        with dl.Hosts({"a": None}) as hosts:
            assert hosts.execute("a", lambda: asyncio.run(asyncio.sleep(30, "slept"))) == "slept"
    finally:
        asyncio.set_event_loop_policy(previous)


CELL = """
import asyncio, logging, sys, time
import distlab as dl

logging.basicConfig(stream=sys.stdout, format="%(message)s")

async def server():
    async def serve(reader, writer):
        print("served", await reader.readline(), flush=True)
        await asyncio.to_thread(logging.warning, "logged in a thread")
        writer.close()
    await asyncio.start_server(serve, "0.0.0.0", 80)

async def client():
    reader, writer = await asyncio.open_connection("server", 80)
    writer.write(b"hi\\n")
    await reader.read()
    writer.close()
    await asyncio.sleep(50)

await asyncio.sleep(0)
before = asyncio.get_running_loop(), asyncio.current_task()
hosts = dl.Hosts({"server": server, "ann": None}, seed=1)
hosts.execute("ann", client)
hosts.execute("ann", lambda: asyncio.run(client()))
assert before == (asyncio.get_running_loop(), asyncio.current_task()) and hosts.errors == []
await asyncio.sleep(0.01)
print(int(hosts.now))
"""


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:Proactor event loop does not implement:RuntimeWarning")  # from pyzmq on Windows
def test_hosts_run_and_print_in_a_notebook():
    nbclient, nbformat = pytest.importorskip("nbclient"), pytest.importorskip("nbformat")
    cells = [CELL, "hosts.execute('ann', client); hosts.close(); print(int(hosts.now))"]
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(it) for it in cells])
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        nbclient.NotebookClient(notebook, timeout=60).execute()
    served = "served b'hi\\n'\nlogged in a thread\n"
    printed = ["".join(it.text for it in cell.outputs) for cell in notebook.cells]
    assert printed == [2 * served + "100\n", served + "150\n"]


@pytest.mark.slow
@pytest.mark.parametrize("early", [True, False])
def test_hosts_run_under_a_reentrant_outer_loop(tmp_path, early):
    pytest.importorskip("nest_asyncio2")
    script = f"""
        import asyncio, nest_asyncio2
        import distlab as dl

        async def work():
            tasks = [asyncio.create_task(asyncio.sleep(1, number)) for number in range(20)]
            async with asyncio.timeout(5):
                return [it.result() for it in (await asyncio.wait(tasks))[0]]

        def story():
            with dl.Hosts({{"a": None}}, seed=1) as hosts:
                return hosts.execute("a", work), hosts.execute("a", lambda: asyncio.run(work())), hosts.errors

        async def main():
            {early} or story()
            nest_asyncio2.apply()
            assert story() == story() and story()[2] == []
            print(asyncio.run(asyncio.sleep(0, "nested")))

        asyncio.run(main())
    """
    assert run_script(tmp_path, script, seconds=60) == "nested\n"
