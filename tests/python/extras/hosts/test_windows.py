"""Programs that use the paths, locks, event loops and sockets of Windows."""

import asyncio
import errno
import os
import random
import select
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

import pytest

import distlab as dl
from distlab.extras.hosts.files.initial_files import InitialFiles
from distlab.extras.hosts.python.command_line import parse_command_line
from support.platforms import about
from support.refusals import refusal

pytestmark = about("nt")


def execute(function, *arguments, **options):
    with dl.Hosts({"a": None, "b": None}, **options) as hosts:
        result = hosts.execute("a", function, *arguments, timeout="1h")
        assert hosts.errors == []
        return result


def error_of(function, *arguments):
    with pytest.raises(OSError, match=r"\d") as caught:
        function(*arguments)
    return caught.value.winerror or caught.value.errno


# -- files and command lines ------------------------------------------------------------------------------


@pytest.mark.parametrize("spell", [str.swapcase, "\\\\?\\{}".format, lambda path: Path(path[2:]).as_posix()])
def test_a_power_loss_reaches_a_file_under_each_of_its_paths(spell):
    with dl.Hosts({"a": None}, files={"log": "old"}) as hosts:
        hosts.execute("a", lambda: Path(spell(os.path.abspath("log"))).write_text("new"))
        assert hosts.execute("a", Path("log").read_text) == "new"
        assert hosts.crash("a").recover("a").execute("a", Path("log").read_text) == "old"


def test_volumes_on_two_drives_are_apart_and_ignore_case():
    def program():
        return Path("q:/DATA/f").read_text(), Path(r"R:\data\f").read_text(), sorted(os.listdir(".volumes"))

    files = {"Q:/Data/f": "one", "r:/data/F": "other"}
    assert execute(program, volumes=[r"Q:\data", "R:/data"], files=files) == ("one", "other", ["Q", "R"])


@pytest.mark.parametrize("name", ["C:f", r"\f", r"..\f", "a:80.log", "logs/nul.txt", "what?", "dot."])
def test_a_name_that_cannot_be_in_the_folder_is_rejected(name):
    with pytest.raises(dl.ParameterError, match="files"):
        dl.Hosts({"a": None}, files={name: ""})


def test_a_lock_is_tried_ten_times_in_simulated_time():
    def program():
        import msvcrt

        first, second = (os.open("lock", os.O_RDWR) for _ in range(2))
        msvcrt.locking(first, msvcrt.LK_NBLCK, 1)
        errors = [error_of(msvcrt.locking, second, mode, 1) for mode in (msvcrt.LK_NBLCK, msvcrt.LK_LOCK)]
        msvcrt.locking(first, msvcrt.LK_UNLCK, 1)
        msvcrt.locking(second, msvcrt.LK_LOCK, 1)
        return errors, time.monotonic()

    assert execute(program, files={"lock": ""}) == ([errno.EACCES, errno.EDEADLOCK], 1009)


def test_a_command_line_has_paths_with_backslashes():
    files = {"bin/main.py": "import sys; print(*sys.argv[1:], input())", "data/in.txt": "typed"}
    done = execute(rf""""{sys.executable}" .\Bin\main.py data\ "\\a b\c" 'd\e' < data\in.txt""", files=files)
    assert done.stdout == r"data\ \\a b\c d\e typed" + "\n"


def test_random_arguments_survive_the_quoting_of_subprocess():
    rng = random.Random(1)
    for _ in range(1000):
        words = tuple("".join(rng.choices('a "\\\\', k=rng.randrange(6))) for _ in range(3))
        line = subprocess.list2cmdline(["-c", "pass", *words])
        assert parse_command_line(line, "program", InitialFiles(), os.getcwd()).arguments == words, line


def test_the_refusal_of_a_command_names_the_platform():
    with pytest.raises(dl.NotSimulated, match=r"need Linux.*this is Windows"):
        dl.Hosts({"a": ["redis-server"]})
    with pytest.raises(dl.NotSimulated, match="this is Windows"):
        dl.Hosts({"a": None}, client=["client"])
    with pytest.raises(dl.NotSimulated, match="this is Windows"):
        execute(["redis-cli"])


def test_the_console_has_no_keys_for_a_host():
    import msvcrt

    assert not execute(msvcrt.kbhit)
    assert refusal(msvcrt.getwch).what == "reading standard input"


# -- event loops ------------------------------------------------------------------------------------------


def by_policy(policy):
    asyncio.set_event_loop_policy(policy)
    return asyncio.new_event_loop()


LOOPS = {
    "class": lambda: asyncio.ProactorEventLoop(),
    "proactor": lambda: asyncio.ProactorEventLoop(proactor=asyncio.IocpProactor()),
    "subclass": lambda: type("Own", (asyncio.ProactorEventLoop,), {})(),
    "policy": lambda: by_policy(asyncio.WindowsProactorEventLoopPolicy()),
    "selector": lambda: by_policy(asyncio.WindowsSelectorEventLoopPolicy()),
}


@pytest.mark.filterwarnings("ignore:.*policy:DeprecationWarning")
@pytest.mark.parametrize("name", LOOPS)
def test_each_kind_of_loop_runs_on_simulated_time_and_sockets(name):
    async def greet(_, writer):
        writer.write(await asyncio.sleep(60, b"hello"))
        writer.close()

    async def main():
        assert isinstance(asyncio.get_running_loop(), asyncio.ProactorEventLoop) == (name != "selector")
        async with await asyncio.start_server(greet, port=80):
            reader, writer = await asyncio.open_connection("a", 80)
            greeting = await reader.read()
            writer.close()
        return greeting, time.monotonic()

    def program():
        with asyncio.Runner(loop_factory=LOOPS[name]) as runner:
            return runner.run(main())

    assert execute(program) == (b"hello", 1060)


def test_a_named_pipe_is_refused():
    assert refusal(lambda: asyncio.ProactorEventLoop().start_serving_pipe(None, None)).what == "a named pipe"


# -- sockets and pipes ------------------------------------------------------------------------------------


def test_select_reports_a_failed_connect_as_exceptional():
    def connect(address):
        with socket.create_server(("", 80)), socket.socket() as sock:
            sock.setblocking(False)
            assert sock.connect_ex(address) == errno.WSAEWOULDBLOCK
            ready = [len(group) for group in select.select([sock], [sock], [sock])]
            return ready, sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) or sock.connect_ex(address)

    assert execute(connect, ("b", 80)) == ([0, 0, 1], errno.WSAECONNREFUSED)
    assert execute(connect, ("a", 80)) == ([0, 1, 0], errno.WSAEISCONN)


def test_each_call_after_a_reset_reports_it():
    def program():
        theirs, ours = socket.socketpair()
        theirs.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("hh", 1, 0))
        theirs.close()
        assert select.select([ours], [], [ours]) == ([ours], [], [])
        return {error_of(ours.recv, 1), error_of(ours.recv, 1), error_of(ours.send, b"x")}

    assert execute(program) == {errno.WSAECONNRESET}


def test_calls_in_the_wrong_state_have_the_errors_of_winsock():
    def program():
        idle, datagrams, (ours, _) = socket.socket(), socket.socket(type=socket.SOCK_DGRAM), socket.socketpair()
        idle.setsockopt(socket.SOL_SOCKET, socket.SO_EXCLUSIVEADDRUSE, 1)
        assert error_of(idle.send, b"x") == errno.WSAENOTCONN
        assert error_of(idle.getsockname) == error_of(idle.listen) == error_of(datagrams.recv, 1) == errno.WSAEINVAL
        ours.shutdown(socket.SHUT_RD)
        assert error_of(ours.recv, 1) == errno.WSAESHUTDOWN
        datagrams.bind(("", 5))
        assert error_of(datagrams.send, b"x") == errno.WSAENOTCONN
        datagrams.sendto(b"long", ("a", 5))
        assert error_of(datagrams.recvfrom_into, bytearray(2)) == errno.WSAEMSGSIZE
        datagrams.connect(("b", 5))
        datagrams.send(b"x")
        assert error_of(datagrams.recv, 1) == errno.WSAECONNRESET
        with pytest.raises(socket.gaierror, match="11001] getaddrinfo failed"):
            socket.getaddrinfo("absent", 80)
        with pytest.raises(ConnectionRefusedError, match="WinError 10061"):
            socket.create_connection(("b", 80), timeout=1)

    execute(program)


def test_keep_alive_can_be_set_by_ioctl():
    def server():
        with socket.create_server(("", 80)):
            time.sleep(100)

    def wait():
        sock = socket.create_connection(("b", 80))
        sock.ioctl(socket.SIO_KEEPALIVE_VALS, (1, 5000, 500))
        return error_of(sock.recv, 1), round(time.monotonic())

    with dl.Hosts({"a": None, "b": server}) as hosts:
        hosts.at("1s").isolate("b")
        assert hosts.execute("a", wait, timeout="1min") == (errno.WSAETIMEDOUT, 1010)


def test_a_pipe_has_the_errors_of_files():
    def program():
        reader, writer = os.pipe()
        os.close(reader)
        errors = error_of(os.write, writer, b"x"), error_of(os.read, reader, 1), error_of(os.read, writer, 1)
        os.close(writer)
        return errors

    assert execute(program) == program()
