"""Private packages, and shared modules that a host is the first to import."""

import asyncio
import importlib
import pickle
import random
import socket
import sys
import textwrap
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module

import pytest

import distlab as dl
from support.scripts import run_script


@pytest.fixture
def write(tmp_path, monkeypatch):
    """Return a function that writes modules, which are forgotten when the test ends."""
    monkeypatch.syspath_prepend(tmp_path)

    def write(**texts):
        for name, text in texts.items():
            path = tmp_path / ("shop/__init__.py" if name == "shop" else name.replace("shop_", "shop/") + ".py")
            path.parent.mkdir(exist_ok=True)
            path.write_text(textwrap.dedent(text))
        importlib.invalidate_caches()

    yield write
    for name in [it for it in sys.modules if it.startswith(("shop", "lib_"))]:
        del sys.modules[name]


SHOP = {
    "shop": "from . import stock\ndef lazily():\n    from .orders import Order\n    return Order",
    "shop_stock": "count = 0",
    "shop_orders": """
        from __future__ import annotations
        import dataclasses, typing
        Amount = int
        @dataclasses.dataclass
        class Order:
            amount: Amount
        assert typing.get_type_hints(Order) == {"amount": int}
    """,
}


def sell():
    import shop.stock

    shop.stock.count += 1
    assert import_module("shop.stock") is shop.stock is sys.modules["shop.stock"] is dict(sys.modules)["shop.stock"]
    return shop.stock.count


async def sell_on_the_loop():
    await asyncio.sleep(1)
    return sell()


def shops():
    return dl.Hosts({"a": None, "b": None}, private=["shop"], seed=1)


def test_each_incarnation_has_its_own_copy_for_its_loop_and_threads(write):
    write(**SHOP)
    with shops() as hosts:
        assert [hosts.execute(it, sell) for it in "aab"] + [hosts.execute("a", sell_on_the_loop)] == [1, 2, 1, 3]
        assert hosts.crash("a").recover("a").execute("a", sell) == 1
        assert not [it for it in sys.modules if it.startswith("shop")]


def test_the_outsides_copy_is_invisible_and_untouched(write):
    write(**SHOP)
    assert [sell(), sell()] == [1, 2]
    with shops() as hosts:
        assert hosts.execute("a", lambda: ("shop" in sys.modules, "shop" in list(sys.modules))) == (False, False)
        assert (hosts.execute("a", sell), sell()) == (1, 3)
    with dl.Hosts({"a": None}) as sharing:
        assert sharing.execute("a", sell) == 4


def test_lazy_imports_and_pickles_use_the_incarnations_copy(write):
    def order_class():
        cls = import_module("shop").lazily()
        assert pickle.loads(pickle.dumps(cls(5))) == cls(5)
        return cls

    write(**SHOP)
    with shops() as hosts:
        assert hosts.execute("a", order_class) is hosts.execute("a", order_class) is not hosts.execute("b", order_class)


@pytest.mark.thorough
def test_clusters_in_several_real_threads_do_not_share_copies(write):
    def run(_):
        with shops() as hosts:
            return [hosts.execute(it, sell_on_the_loop) for it in "ab" * 10], "shop" in sys.modules

    write(**SHOP)
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(run, range(4))) == [(sorted([*range(1, 11)] * 2), False)] * 4


@pytest.mark.slow
def test_the_table_of_modules_is_a_plain_dict_unless_a_cluster_has_private_packages(tmp_path):
    script = """
        import gc, sys, distlab as dl
        for private in [], ["shop"]:
            with dl.Hosts({"a": None}, private=private) as hosts:
                hosts.execute("a", __import__, "shop")
                print(type(sys.modules) is dict)
        del hosts
        gc.collect()
        print(type(sys.modules) is dict)
    """
    (tmp_path / "shop.py").touch()
    assert run_script(tmp_path, script, seconds=30).split() == ["True", "False", "True"]


def test_a_private_module_runs_on_the_host_and_its_other_threads_wait_for_it(write):
    def import_twice():
        with ThreadPoolExecutor(2) as pool:
            return list(pool.map(lambda _: import_module("shop").ready, range(2)))

    write(shop="import time, distlab\ntime.sleep(5)\nready = distlab.here().name, time.monotonic()")
    with shops() as hosts:
        assert hosts.execute("b", import_twice) == [("b", 1005)] * 2


def test_an_import_that_waits_or_crashes_does_not_hold_up_other_incarnations(write):
    write(shop="import time\ntime.sleep(5)\nready = time.time() % 100")
    with dl.Hosts({"a": lambda: import_module("shop"), "b": None}, private=["shop"]) as hosts:
        hosts.run_for("1s").crash("a")
        assert hosts.execute("b", import_module, "shop").ready == 6
        assert hosts.recover("a").execute("a", import_module, "shop").ready == 11


def test_threads_that_import_each_others_modules_do_not_deadlock(write):
    def import_both():
        with ThreadPoolExecutor(2) as pool:
            return [it.done for it in pool.map(import_module, ["shop.x", "shop.y"])]

    text = "import time\ntime.sleep(1)\nimport shop.{}\ndone = True"
    write(shop="", shop_x=text.format("y"), shop_y=text.format("x"))
    with shops() as hosts:
        assert hosts.execute("a", import_both) == [True, True]


@pytest.mark.parametrize(
    "private", ["json", 5, [5], [""], ["numpy.random"], ["socket"], ["distlab"], ["__main__"], ["no_such_package"]]
)
def test_bad_private_packages_are_rejected(private):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match="private"):
        dl.Hosts({"a": None}, private=private)


def test_a_run_is_the_same_whether_or_not_a_shared_module_was_imported_before(write):
    async def program():
        import lib_busy

        task = asyncio.create_task(asyncio.sleep(0))
        drawn = random.random(), uuid.uuid4(), time.monotonic(), task.get_name(), hash(task), threading.Thread().name
        return drawn, lib_busy.variable.get(None), lib_busy.loop, type(lib_busy.probe)

    write(
        lib_busy="""
            import asyncio, contextvars, random, socket, threading, time, uuid
            random.random(), uuid.uuid4(), time.sleep(0.001), [time.time() for _ in range(2000)]
            threading.Thread(), hash(asyncio.Queue())
            variable = contextvars.ContextVar("variable")
            variable.set(1)
            loop = asyncio._get_running_loop()
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", 0))
        """
    )
    first, second = (dl.Hosts({"a": None}, seed=1).execute("a", program) for _ in range(2))
    assert first == second and first[1:] == (None, None, socket.socket)


@pytest.mark.parametrize(
    "statement",
    [
        "with socket.socket() as it: it.connect(ADDRESS)",
        "with socket.socket(type=socket.SOCK_DGRAM) as it: it.sendto(b'x', ADDRESS)",
        "with socket.socket() as it: it.bind(('127.0.0.1', 0)), it.listen()",
        "socket.getaddrinfo(*ADDRESS)",
        "subprocess.run([sys.executable, '-c', ''])",
    ],
)
def test_a_shared_module_cannot_leave_the_simulation_while_a_host_imports_it(write, statement):
    with socket.create_server(("127.0.0.1", 0)) as listener, dl.Hosts({"a": None}) as hosts:
        start = f"import socket, subprocess, sys\nADDRESS = {listener.getsockname()}"
        write(lib_eager=f"{start}\ntry:\n    {statement}\nexcept Exception:\n    pass")
        with pytest.raises(dl.NotSimulated, match="host 'a'.*import it before"):
            hosts.execute("a", import_module, "lib_eager")
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()


def test_a_shared_module_may_look_for_a_c_library(write):
    write(lib_native="import ctypes.util\npath = ctypes.util.find_library('c')")
    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", import_module, "lib_native").path == import_module("ctypes.util").find_library("c")


@pytest.mark.slow
def test_a_host_can_import_the_module_whose_import_runs_its_cluster(tmp_path):
    (tmp_path / "outer.py").write_text(
        "import importlib, distlab as dl\nvalue = 7\nhosts = dl.Hosts({'a': None})\n"
        "print(hosts.execute('a', lambda: __import__('outer').value + importlib.import_module('outer').value))"
    )
    assert run_script(tmp_path, "import outer", seconds=30) == "14\n"
