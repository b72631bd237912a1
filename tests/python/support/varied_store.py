"""A threaded store and its client. Each of its planted bugs shows only under one variation."""

import contextlib
import socket
import threading
import time
from functools import partial

import distlab as dl

SIZE = 4000
HAZARDS = ("pause", "isolate", "lossy", "duplicates", "slow")


def receive(connection, bug):
    data = connection.recv(SIZE)
    while bug != "split_streams" and len(data) < SIZE and (more := connection.recv(SIZE - len(data))):
        data += more
    return data


def store(bug):
    values, counts, served, lock = {}, {}, [], threading.Lock()

    def serve(connection):
        with connection, contextlib.suppress(OSError):
            connection.settimeout(1000)
            if len(request := receive(connection, None)) < SIZE:
                return
            key, *value = request.split()
            with contextlib.nullcontext() if bug == "thread_switches" else lock:
                number = counts["all"] = counts.get("all", 0) + 1
            assert number not in served, "lost an update"
            served.append(number)
            if value:
                values[key] = value[0]
            reply = values.get(key, b"").ljust(SIZE)
            connection.send(reply) if bug == "short_writes" else connection.sendall(reply)

    listener = socket.create_server(("", 80))
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],)).start()


def monitor(bug):
    while True:
        with contextlib.suppress((ConnectionError, TimeoutError) if bug == "failed_lookups" else OSError):
            socket.create_connection(("store", 80), timeout=0.2).close()
        time.sleep(0.2)


class Client:
    def __init__(self, bug):
        self.bug = bug

    def read(self, key):
        return int(value) if (value := self.request(key)) else None

    def write(self, key, value):
        self.request(f"{key} {value}")

    def request(self, text):
        with socket.create_connection(("store", 80), timeout=1) as connection:
            connection.sendall(str(text).encode().ljust(SIZE))
            reply = receive(connection, self.bug)
        assert len(reply) == SIZE, "truncated reply"
        return reply.strip()


def make(seed, bug=None, variations=True):
    programs = {"store": partial(store, bug), "monitor": partial(monitor, bug)}
    hosts = dl.Hosts(programs, client=partial(Client, bug), seed=seed)
    load = {"clients": 3, "keys": 2, "think": "100ms"}
    hosts.tolerance = dl.Tolerance(HAZARDS, most_down=1, consistent="linearizable", load=load, variations=variations)
    return hosts


def has_no_errors(hosts):
    for _, error in hosts.errors:
        raise AssertionError(str(error))
