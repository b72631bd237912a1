"""Checks that the calling thread has the real standard library."""

import asyncio
import os
import queue
import random
import selectors
import signal
import socket
import sys
import tempfile
import threading
import time
from datetime import UTC, datetime

import pytest

import distlab as dl


def assert_real():
    """Assert that clocks, randomness, sockets, threads and event loops are the real ones."""
    with tempfile.TemporaryFile() as file:
        written = os.fstat(file.fileno()).st_mtime
    assert abs(time.time() - written) < 3600 and abs(datetime.now(UTC).timestamp() - written) < 3600
    began = time.perf_counter_ns()
    assert any(time.perf_counter_ns() != began for _ in range(900)), "a host's clock stands still for 1,000 readings"

    twin = random.Random()
    twin.setstate(random._inst.getstate())
    assert random.random() == twin.random()

    near, far = socket.socketpair()
    with near, far, selectors.DefaultSelector() as selector:
        assert type(near) is socket.socket and socket.SocketType.fileno(near) >= 0
        selector.register(far, selectors.EVENT_READ)
        near.send(b"x")
        assert selector.select(60) and far.recv(1) == b"x"

    results = queue.SimpleQueue()
    thread = threading.Thread(target=lambda: results.put(threading.get_ident()))
    thread.start()
    assert results.get(timeout=60) == thread.ident != threading.get_ident() in sys._current_frames()
    thread.join()

    async def loop_module():
        return type(asyncio.get_running_loop()).__module__

    assert asyncio.run(loop_module()).startswith("asyncio.") and sys.get_asyncgen_hooks() == (None, None)
    if threading.current_thread() is threading.main_thread():  # any cluster defers Ctrl+C while it runs
        assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
    with pytest.raises(TypeError):  # a host would be refused first
        os.kill(None, 0)
    with pytest.raises(dl.HandlerError):
        dl.here()
