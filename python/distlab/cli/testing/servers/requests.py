"""Generates the requests of a test of servers, and sends them through the clients.

The workloads of hosts have neither ``cas`` nor mixed transactions, and keep sending to a client that is waiting.
"""

from __future__ import annotations

import itertools
import random
from collections import Counter, deque
from collections.abc import Callable
from typing import Any

import distlab as dl

from .options import ServerOptions

FINAL_ATTEMPTS = 5
"""The number of unsuccessful final reads after which a client gives up. The first may meet a broken connection."""

_STEP_SECONDS = 0.1
"""The time between the final reads of a client."""


class Requests:
    """A seeded source of requests. All written values differ, so that a read shows which write it saw."""

    def __init__(self, options: ServerOptions, seed: int) -> None:
        given = options.common.options
        self.rng = random.Random(f"requests {seed}")
        self._operations = options.operations
        self._write = "append" if given["workload"] == "txn-list-append" else "w"
        self._slots = given.get("key_count", 10 if "txn" in self._operations else 2)
        self._max_writes, self._max_length = given.get("max_writes_per_key", 16), given.get("max_txn_length", 4)
        self._writes = Counter[int]()  # by slot; a slot moves on to a new key after the maximum
        self._values = itertools.count(1)
        self._latest: dict[str, int] = {}  # the last value that was sent for each key

    def draw(self) -> tuple[Any, ...]:
        """Return the next request."""
        kind = self.rng.choice(self._operations)
        if kind == "txn":
            return kind, [self._access() for _ in range(self.rng.randint(1, self._max_length))]
        key = self._key(is_written=kind != "read")
        if kind == "read":
            return kind, key
        if kind == "cas" and key in self._latest:
            return kind, key, self._latest[key], self._value(key)
        return "write", key, self._value(key)

    def final_reads(self) -> list[tuple[Any, ...]]:
        """Return a read of each key that may have been written."""
        return [("txn", [["r", key, None]]) if "txn" in self._operations else ("read", key) for key in self._latest]

    def _access(self) -> list[Any]:
        is_written = self.rng.random() < 0.5
        key = self._key(is_written=is_written)
        return [self._write, key, self._value(key)] if is_written else ["r", key, None]

    def _key(self, *, is_written: bool) -> str:
        slot = self.rng.randrange(self._slots)
        generation = self._writes[slot] // self._max_writes
        self._writes[slot] += is_written
        return f"k{generation * self._slots + slot}"

    def _value(self, key: str) -> int:
        self._latest[key] = next(self._values)
        return self._latest[key]


class Clients:
    """The clients of a test. Each has at most one request in flight. ``run_for`` runs the hosts for some seconds."""

    def __init__(self, hosts: dl.Hosts, options: ServerOptions, run_for: Callable[[float], object]) -> None:
        self._hosts, self._names, self._run_for = hosts, options.clients, run_for
        self._requests = Requests(options, hosts.seed)
        self._last: dict[str, dl.Op] = {}

    def send(self, rate: float, seconds: float) -> None:
        """Send requests as a Poisson process, and wait for their ends. One that finds no idle client is left out."""
        rng = self._requests.rng
        while rate and (gap := rng.expovariate(rate)) < seconds:
            self._run_for(gap)
            seconds -= gap
            if idle := self._idle():
                client = rng.choice(idle)
                self._last[client] = self._hosts.call(client, self._requests.draw())
        self._run_for(seconds)
        while len(self._idle()) < len(self._names):
            self._run_for(_STEP_SECONDS)

    def read_finally(self, count: int) -> list[str]:
        """Let the first ``count`` clients read all written keys. Returns those that have given up."""
        unread = {client: deque(self._requests.final_reads()) for client in self._names[:count]}
        failures = Counter[str]()
        while readers := [client for client, reads in unread.items() if reads and failures[client] < FINAL_ATTEMPTS]:
            self._last = {client: self._hosts.call(client, unread[client][0]) for client in readers}
            self.send(0, _STEP_SECONDS)
            for client, op in self._last.items():
                if op.status == "ok":
                    unread[client].popleft()
                else:
                    failures[client] += 1
        return [client for client, reads in unread.items() if reads]

    def _idle(self) -> list[str]:
        return [name for name in self._names if name not in self._last or self._last[name].status != "pending"]
