"""The event loops of hosts, compared with asyncio's own."""

import asyncio
import contextvars
import gc
import io
import logging
import random
import selectors
import signal
import socket
import ssl
import sys
import time

import pytest

import distlab as dl
from support.platforms import WINDOWS, about
from support.tiers import scaled


def on_own_loop(function, *arguments):
    with dl.Hosts({"a": None}, seed=1) as hosts:
        result = hosts.execute("a", function, *arguments, timeout="1h")
        assert hosts.errors == []
        return result


def in_thread(function, *arguments):
    return on_own_loop(lambda: asyncio.run(function(*arguments)))


def in_asyncio(function, *arguments):
    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        return runner.run(function(*arguments))


class SkippingLoop(asyncio.SelectorEventLoop):
    """asyncio's own loop, whose clock jumps over each wait."""

    def __init__(self):
        self.now, loop = 0.0, self

        class Selector(selectors.DefaultSelector):
            def select(self, timeout=None):
                ready = super().select(0 if timeout is not None else 5)
                loop.now += 0 if ready else timeout
                return ready

        super().__init__(Selector())

    def time(self):
        return self.now


on_both_loops = pytest.mark.parametrize("run", [on_own_loop, in_thread])
everywhere = pytest.mark.parametrize("run", [in_asyncio, on_own_loop, in_thread])


# -- the order of callbacks ---------------------------------------------------------------------------


async def random_program(seed):
    """Run random actions, and return their order. Each draws from one generator, so a difference spreads."""
    loop, draw, log = asyncio.get_running_loop(), random.Random(seed), []
    lock, queue, tasks, handles = asyncio.Lock(), asyncio.Queue(2), [], []
    left, right = socket.socketpair()
    loop.add_reader(left, lambda: log.append(("read", left.recv(1))))

    async def locked():
        async with lock:
            await asyncio.sleep(0)

    async def group(depth):
        async with asyncio.TaskGroup() as children:
            for _ in range(2):
                children.create_task(actor(depth))

    async def act(depth):
        name, delay = draw.random(), draw.uniform(1, 9)
        actions = [
            lambda: handles.append(loop.call_soon(log.append, ("soon", name))),
            lambda: handles.append(loop.call_soon_threadsafe(log.append, ("threadsafe", name))),
            lambda: handles.append(loop.call_later(delay, log.append, ("later", name))),
            lambda: handles.append(loop.call_at(loop.time() - delay, log.append, ("past", name))),
            lambda: handles and draw.choice(handles).cancel(),
            lambda: tasks.append(loop.create_task(actor(depth + 1))),
            lambda: tasks.append(asyncio.Task(actor(depth + 1))),
            lambda: tasks and draw.choice(tasks).cancel(),
            lambda: right.send(b"xy"),
            lambda: asyncio.sleep(0),
            lambda: asyncio.sleep(delay),
            lambda: asyncio.gather(actor(depth + 1), actor(depth + 1), return_exceptions=True),
            lambda: asyncio.wait_for(queue.get(), delay),
            lambda: asyncio.wait_for(queue.put(name), delay),
            lambda: group(depth + 1),
            locked,
        ]
        result = draw.choice(actions)()
        try:
            if asyncio.iscoroutine(result) or asyncio.isfuture(result):
                await result
        except TimeoutError:
            log.append(("timeout", name))
        log.append(("done", name))

    async def actor(depth):
        for _ in range(3 if depth < 3 else 0):
            await act(depth)

    await asyncio.gather(*(actor(0) for _ in range(5)))
    await asyncio.sleep(500)
    loop.remove_reader(left)
    left.close(), right.close()
    return log


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@on_both_loops
def test_callbacks_run_in_the_order_of_asyncio(run):
    for seed in range(scaled(15, 500)):
        expected = in_asyncio(random_program, seed)
        assert len(expected) >= 15
        assert run(random_program, seed) == expected, f"seed {seed}"


@on_both_loops
def test_timers_of_one_instant_fire_in_the_order_set_and_never_early(run):
    async def main():
        loop, fired = asyncio.get_running_loop(), []
        for _ in range(50):
            await asyncio.sleep(0.1)
            when = loop.time() + 0.3
            loop.call_at(when, lambda when=when: fired.append(("at", loop.time() >= when)))
            loop.call_later(0.3, fired.append, "later")
            await asyncio.sleep(0.4)
        return fired

    assert run(main) == [("at", True), "later"] * 50


@on_both_loops
def test_infinite_delays_never_end(run):
    async def main():
        loop, fired = asyncio.get_running_loop(), []
        for delay in (float("inf"), 1e300, float("-inf")):
            loop.call_later(delay, fired.append, delay)
            loop.call_at(delay, fired.append, delay)
        await asyncio.sleep(1000)
        return fired

    assert run(main) == [float("-inf")] * 2


# -- arguments and states -----------------------------------------------------------------------------


async def nothing():
    pass


def debugging(loop):
    loop.set_debug(True)
    return loop


BAD_CALLS = {
    "no delay": lambda loop: loop.call_later(None, print),
    "text as delay": lambda loop: loop.call_later("1", print),
    "no time": lambda loop: loop.call_at(None, print),
    "no coroutine": lambda loop: loop.create_task(nothing),
    "factory": lambda loop: loop.set_task_factory(1),
    "handler": lambda loop: loop.set_exception_handler(1),
    "executor": lambda loop: loop.set_default_executor(object()),
    "close": lambda loop: loop.close(),
    "run_forever": lambda loop: loop.run_forever(),
    "run_until_complete": lambda loop: loop.run_until_complete(loop.create_future()),
    "reader": lambda loop: loop.add_reader("x", print),
    "negative descriptor": lambda loop: loop.add_writer(-1, print),
    "signal name": lambda loop: loop.add_signal_handler("INT", print),
    "signal number": lambda loop: loop.remove_signal_handler(1000),
    "signal coroutine": lambda loop: loop.add_signal_handler(signal.SIGTERM, nothing),
    "debug soon": lambda loop: debugging(loop).call_soon(nothing),
    "debug threadsafe": lambda loop: debugging(loop).call_soon_threadsafe(1),
    "debug later": lambda loop: debugging(loop).call_later(1, 1),
    "debug executor": lambda loop: debugging(loop).run_in_executor(None, nothing),
    "set_event_loop": lambda loop: asyncio.set_event_loop(1),
    "as_completed": lambda loop: list(asyncio.as_completed(loop.create_future())),
}


@on_both_loops
def test_bad_calls_raise_what_asyncio_raises(run):
    async def main():
        errors = {}
        for name, call in BAD_CALLS.items():
            if WINDOWS and name.startswith(("signal", "reader", "negative")):  # its default loop lacks these methods
                continue
            with pytest.raises((TypeError, ValueError, RuntimeError)) as caught:
                call(asyncio.get_running_loop())
            errors[name] = caught.type, str(caught.value).split(" at 0x")[0]
        return errors

    assert run(main) == in_asyncio(main)


def test_a_loop_in_a_thread_stops_runs_again_and_closes():
    def main():
        loop, seen = asyncio.new_event_loop(), []
        loop.call_later(2, loop.stop)
        loop.call_later(3, seen.append, "late")
        loop.run_forever()
        seen.append((time.monotonic(), loop.is_running()))
        loop.run_until_complete(asyncio.sleep(2))
        loop.close()
        for call in (loop.run_forever, lambda: loop.call_soon(print), lambda: loop.call_later(1, print)):
            with pytest.raises(RuntimeError, match="Event loop is closed"):
                call()
        return seen

    assert on_own_loop(main) == [(1002, False), "late"]


def test_stopping_the_own_loop_is_refused():
    async def main():
        asyncio.get_running_loop().stop()

    with pytest.raises(dl.NotSimulated, match="stopping the host's own event loop"):
        on_own_loop(main)


def test_a_callback_that_exits_fails_the_run_and_not_the_process():
    async def main():
        asyncio.get_running_loop().call_soon(sys.exit, 3)
        await asyncio.sleep(1)

    with pytest.raises(RuntimeError, match="exited with status 3"):
        on_own_loop(main)


def test_a_subclass_of_the_selector_loop_keeps_its_methods():
    class Counting(asyncio.SelectorEventLoop):
        def __init__(self):
            super().__init__()
            self.tasks_created = 0

        def create_task(self, coroutine, **options):
            self.tasks_created += 1
            return super().create_task(coroutine, **options)

    def main():
        with asyncio.Runner(loop_factory=Counting) as runner:
            runner.run(asyncio.sleep(60))
            return isinstance(runner.get_loop(), Counting), runner.get_loop().tasks_created, time.monotonic()

    assert on_own_loop(main) == (True, 1, 1060)


@pytest.mark.skipif(sys.version_info >= (3, 14), reason="no loop is created implicitly")
@pytest.mark.filterwarnings("ignore:There is no current event loop")
def test_only_the_thread_of_a_program_gets_a_loop_implicitly():
    def main():
        loop = asyncio.get_event_loop()
        with pytest.raises(RuntimeError, match="no current event loop"):
            loop.run_until_complete(loop.run_in_executor(None, asyncio.get_event_loop))
        return loop is asyncio.get_event_loop()

    assert on_own_loop(main)


@on_both_loops
def test_debug_mode_reports_blocking_callbacks_and_calls_from_threads(run, caplog):
    async def main():
        loop = debugging(asyncio.get_running_loop())
        with pytest.raises(RuntimeError, match="Non-thread-safe"):
            await asyncio.to_thread(loop.call_soon, print)
        time.sleep(2)
        await asyncio.sleep(0)
        return repr(loop.call_later(1, int)), repr(asyncio.create_task(nothing())), await asyncio.sleep(2)

    with caplog.at_level(logging.WARNING, "asyncio"):
        handle, task, _ = run(main)
    assert "took 2.000 seconds" in caplog.text
    assert f"created at {__file__}" in handle and "created at" in task and "distlab/extras/hosts" not in task
    assert sys.get_coroutine_origin_tracking_depth() == 0


# -- tasks and generators -----------------------------------------------------------------------------


@everywhere
def test_task_factories_all_tasks_and_current_task(run):
    class Marked(asyncio.Task):
        pass

    async def main():
        loop = asyncio.get_running_loop()
        loop.set_task_factory(lambda loop, coroutine, **options: Marked(coroutine, loop=loop, **options))
        tasks = [asyncio.create_task(asyncio.sleep(1), name="named"), asyncio.Task(asyncio.sleep(1))]
        assert [type(it) for it in tasks] == [Marked, asyncio.Task] and tasks[0].get_name() == "named"
        assert asyncio.all_tasks() == {*tasks, asyncio.current_task()}
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.5):
                await asyncio.gather(*tasks)
        assert asyncio.all_tasks(loop) == {asyncio.current_task()}

    run(main)


@pytest.mark.skipif(sys.version_info < (3, 12), reason="no eager tasks")
@everywhere
def test_eager_tasks_start_at_once(run):
    async def child(seen):
        seen.append(asyncio.current_task() in asyncio.all_tasks())
        await asyncio.sleep(1)

    async def main():
        seen = []
        asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
        task = asyncio.create_task(child(seen))
        seen.append("created")
        await task
        return seen

    assert run(main) == [True, "created"]


async def generator(closed, number):
    try:
        yield
    finally:
        await asyncio.sleep(0)
        closed.append(number)


@everywhere
def test_a_dropped_generator_is_closed_by_its_loop(run):
    async def main():
        closed = []
        await anext(generator(closed, 1))
        await asyncio.sleep(1)
        return closed

    assert run(main) == [1]


@on_both_loops
def test_generators_are_shut_down_in_the_order_of_their_start_even_if_collected(run):
    async def main():
        closed, kept = [], []
        for number in range(100):
            cycle = [generator(closed, number)]
            cycle.append(cycle)
            await anext(cycle[0])
            kept += [cycle] * (number % 2)
        del cycle
        gc.collect(0)
        await asyncio.sleep(1)
        assert closed == []
        await asyncio.get_running_loop().shutdown_asyncgens()
        return closed

    assert run(main) == list(range(100))


# -- unhandled errors ---------------------------------------------------------------------------------


async def fail(label):
    raise ValueError(label)


def throw(label):
    raise ValueError(label)


async def failing_in_every_way():
    loop = asyncio.get_running_loop()
    loop.call_soon(throw, "soon")
    loop.call_later(1, throw, "later")
    loop.create_task(fail("task"))  # noqa: RUF006
    asyncio.Task(fail("direct task"))
    asyncio.gather(fail("gather"))
    loop.run_in_executor(None, throw, "executor")
    loop.create_future().set_exception(ValueError("future"))
    late = loop.create_task(fail("retrieved later"))
    for _ in range(200):
        await loop.create_task(asyncio.sleep(0.01))
    gc.collect(1)
    late.exception()


@pytest.mark.parametrize("program", [failing_in_every_way, lambda: asyncio.run(failing_in_every_way())])
def test_each_unhandled_exception_is_listed_once(program):
    with dl.Hosts({"a": program}) as hosts:
        expected = ["direct task", "executor", "future", "gather", "later", "soon", "task"]
        assert sorted(str(it) for _, it in hosts.run_for("5s").errors) == expected
        assert sorted(str(it) for _, it in hosts.crash("a").run_for("1s").errors) == expected


def test_an_exception_handler_takes_the_errors_of_callbacks():
    async def main():
        loop, seen = asyncio.get_running_loop(), []
        loop.set_exception_handler(lambda _, context: seen.append(str(context["exception"])))
        loop.call_soon(throw, "handled")
        await asyncio.sleep(1)
        return seen

    assert on_own_loop(main) == ["handled"]


# -- calls that do not come from the loop's host ------------------------------------------------------

FOREIGN_CALLS = [
    lambda loop: loop.call_soon(print),
    lambda loop: loop.call_soon_threadsafe(print),
    lambda loop: loop.call_later(1, print),
    lambda loop: loop.run_in_executor(None, print),
    lambda loop: loop.add_reader(10**9, print),
    lambda loop: loop.stop(),
    lambda loop: loop.close(),
]


async def own_loop():
    return asyncio.get_running_loop()


@pytest.mark.parametrize("call", FOREIGN_CALLS)
def test_calls_from_outside_and_from_another_host_are_refused(call):
    with dl.Hosts({"a": None, "b": None}) as hosts:
        loop = hosts.execute("a", own_loop)
        with pytest.raises(dl.NotSimulated, match="from outside"):
            call(loop)
        with pytest.raises(dl.NotSimulated, match="event loop of host 'a'"):
            hosts.execute("b", call, loop)


def test_the_loop_of_an_earlier_incarnation_is_closed_and_refused():
    with dl.Hosts({"a": None}) as hosts:
        loop = hosts.execute("a", own_loop)
        assert hosts.crash("a").recover("a").execute("a", loop.is_closed)
        with pytest.raises(dl.NotSimulated, match="before the restart"):
            hosts.execute("a", loop.call_soon, print)


def test_a_callback_sees_no_variable_of_the_outside():
    variable = contextvars.ContextVar("variable", default="unset")

    async def main():
        loop, seen = asyncio.get_running_loop(), []
        loop.set_exception_handler(lambda *_: (seen.append(variable.get()), variable.set("host")))
        loop.call_soon(throw, "")
        await asyncio.sleep(1)
        return seen

    variable.set("outside")
    assert on_own_loop(main) == ["unset"] and variable.get() == "outside"


# -- transports ---------------------------------------------------------------------------------------


async def connected_streams():
    accepted = asyncio.Queue()
    server = await asyncio.start_server(lambda *streams: accepted.put_nowait(streams), "localhost", 80)
    streams = await asyncio.open_connection("localhost", 80)
    streams += await accepted.get()
    server.close()
    return streams


@on_both_loops
def test_the_repr_of_a_transport_shows_what_it_waits_for(run):
    async def main():
        _, writer, _, other = await connected_streams()
        before = repr(writer.transport)
        other.transport.pause_reading()
        writer.transport.pause_reading()
        writer.write(bytes(2_000_000))
        return before, repr(writer.transport), writer.transport.abort(), other.close(), await asyncio.sleep(1)

    before, after, *_ = run(main)
    assert "read=polling write=<idle" in before and "read=idle write=<polling" in after


@on_both_loops
def test_sendfile_sends_a_part_of_a_file(run, tmp_path):
    data = random.Random(1).randbytes(700_000)
    (tmp_path / "file").write_bytes(data)

    async def main():
        loop, (_, writer, reader, other) = asyncio.get_running_loop(), await connected_streams()
        received = asyncio.create_task(reader.read())
        with open(tmp_path / "file", "rb") as file:
            assert await loop.sendfile(writer.transport, file, 10, 600_000, fallback=False) == 600_000
            assert file.tell() == 600_010
        with pytest.raises(asyncio.SendfileNotAvailableError):
            await loop.sendfile(writer.transport, io.BytesIO(b"end"), fallback=False)
        assert await loop.sendfile(writer.transport, io.BytesIO(b"end")) == 3
        writer.writelines([b"of", memoryview(b"file")])
        writer.close()
        return await received, other.close()

    assert run(main)[0] == data[10:600_010] + b"endoffile"


@on_both_loops
def test_the_socket_methods_of_the_loop(run):
    async def main():
        loop, buffer = asyncio.get_running_loop(), bytearray(4)
        with socket.create_server(("localhost", 80)) as listener, socket.socket() as client:
            listener.setblocking(False), client.setblocking(False)
            accepting = asyncio.create_task(loop.sock_accept(listener))
            await loop.sock_connect(client, ("localhost", 80))
            with (await accepting)[0] as server:
                sending = asyncio.create_task(loop.sock_sendall(client, b"head" + bytes(999_996)))
                count = await loop.sock_recv_into(server, buffer)
                while count < 1_000_000:
                    count += len(await loop.sock_recv(server, 50_000))
                await sending
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(loop.sock_recv(server, 1), 1)
                assert not loop.remove_reader(server)
        return buffer

    assert run(main) == b"head"


@on_both_loops
def test_datagram_endpoints(run):
    class Echo(asyncio.DatagramProtocol):
        def connection_made(self, transport):
            self.datagram_received = lambda data, sender: transport.sendto(data.upper(), sender)

    async def main():
        loop = asyncio.get_running_loop()
        transport, _ = await loop.create_datagram_endpoint(Echo, local_addr=("localhost", 53))
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.setblocking(False)
            await loop.sock_sendto(client, b"ping", ("127.0.0.1", 53))
            return await loop.sock_recvfrom(client, 100), transport.close(), await asyncio.sleep(0)

    assert run(main)[0] == (b"PING", ("127.0.0.1", 53))


@on_both_loops
def test_start_tls_upgrades_a_connection(run):
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    for context in (server, client):  # an anonymous cipher needs no certificate
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("aNULL:!eNULL:@SECLEVEL=0")

    async def main():
        _, writer, reader, other = await connected_streams()
        await asyncio.gather(other.start_tls(server), writer.start_tls(client))
        writer.write(b"secret\n")
        line, cipher = await reader.readline(), writer.get_extra_info("cipher")
        writer.close(), other.close()
        await asyncio.sleep(1)
        return line, cipher is not None

    assert run(main) == (b"secret\n", True)


@everywhere
def test_a_transport_reports_errors_of_its_protocol_and_its_socket(run):
    class Failing(asyncio.Protocol):
        def __init__(self):
            self.lost = asyncio.Future()
            self.connection_lost = self.lost.set_result

        def data_received(self, data):
            throw("data")

    async def main():
        loop, messages, (left, right) = asyncio.get_running_loop(), [], socket.socketpair()
        loop.set_exception_handler(lambda _, context: messages.append(context["message"]))
        _, reading = await loop.connect_accepted_socket(Failing, left)
        transport, writing = await loop.connect_accepted_socket(Failing, right)
        transport.pause_reading()
        transport.write(b"first")
        error = await reading.lost
        while not transport.is_closing():
            transport.write(b"more")
            await asyncio.sleep(1)
        return str(error), isinstance(await writing.lost, ConnectionError), messages

    assert run(main) == ("data", True, ["Fatal error: protocol.data_received() call failed."])


def test_the_collector_cannot_close_a_transport():
    class Closer:
        def __init__(self, transport):
            self.transport, self.cycle = transport, self

        def __del__(self):
            self.transport.close()

    async def main():
        reader, writer, _, other = await connected_streams()
        gc.collect(0)
        Closer(writer.transport)
        gc.collect(0)
        other.write(b"still open\n")
        return await reader.readline(), writer.close(), other.close()

    assert on_own_loop(main)[0] == b"still open\n"


@about("socket.AF_UNIX")
def test_a_unix_server_is_refused_before_it_touches_the_path(tmp_path):
    with pytest.raises(dl.NotSimulated, match="Unix socket"):
        on_own_loop(asyncio.start_unix_server, print, tmp_path / "socket")
