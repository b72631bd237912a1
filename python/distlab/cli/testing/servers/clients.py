"""Sends the requests of a test of servers, from the generator of workloads or from a plan.

Unlike an open loop of hosts, it sends nothing to a client that is waiting for a response.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Iterable
from typing import Any

import distlab as dl

from .... import units
from ...._core import RequestGenerator, nanoseconds
from ....cluster.faults.event_schedule import Step
from .options import ServerOptions

FINAL_ATTEMPTS = 5
"""The number of unsuccessful final reads after which a client gives up. The first may meet a broken connection."""

_DELETE_WEIGHT = 0.5
"""The weight of deletes, where other kinds have 1. A deleted key cannot show that its writes were lost."""

_STEP_NS = units.SECOND // 10
"""The time between the final reads of a client."""


def generator_of(options: ServerOptions, seed: int, end_ns: int) -> RequestGenerator:
    """Return the generator for the flags of a test."""
    given, counts = options.common.options, Counter(options.operations)
    weights = {kind: count * (_DELETE_WEIGHT if kind == "delete" else 1) for kind, count in counts.items()}
    workload = {
        "clients": list(range(len(options.clients))),
        "arrivals": {"poisson": {"rate": given["rate"]}},
        "keys": {"uniform": {"n": given.get("key_count", 10 if "txn" in weights else 2)}},
        "mix": {"update" if kind == "write" else kind: weight for kind, weight in weights.items()},
        "max_txn_length": given.get("max_txn_length", 4),
        "max_writes_per_key": given.get("max_writes_per_key", 16),
        "appends": given["workload"] == "txn-list-append",
        "first_value": 1,
        "until": end_ns,
    }
    return RequestGenerator(workload, seed)


def accesses_of(call: Any) -> list[tuple[str, str]]:
    """Return the kind and the key of each access of a request."""
    return [(kind, key) for kind, key, *_ in (call[1] if call[0] == "txn" else [call])]


class Clients:
    """The clients of a test. ``run_until`` runs the hosts, and ``sent`` has the requests before the final reads."""

    def __init__(self, hosts: dl.Hosts, options: ServerOptions, run_until: Callable[[int], None]) -> None:
        self._hosts, self._options, self._run_until = hosts, options, run_until
        self._last: dict[str, dl.Op] = {}
        self.sent: list[Step] = []

    def generate(self, end_ns: int) -> None:
        """Send generated requests. Each goes to the first idle client from the drawn one on, or is left out."""
        if not self._options.common.options["rate"]:
            return
        names, generator = self._options.clients, generator_of(self._options, self._hosts.seed, end_ns)
        while arrival := generator.next_arrival(self._hosts._world.now):
            time_ns, first = arrival
            self._run_until(time_ns)
            if client := next(filter(self._is_idle, names[first:] + names[:first]), None):
                self._send(client, generator.next_call())

    def replay(self, steps: Iterable[Step]) -> None:
        """Send the requests of a schedule. One whose client is not idle is left out."""
        for seconds, step in steps:
            self._run_until(nanoseconds(seconds, "plan"))
            if self._is_idle(step["call"]["node"]):
                self._send(step["call"]["node"], step["call"]["call"])

    def finish(self, end_ns: int) -> None:
        """Run until this time, and on until all requests have ended."""
        self._run_until(end_ns)
        while not all(map(self._is_idle, self._last)):
            self._run_until(self._hosts._world.now + _STEP_NS)

    def read_finally(self, count: int) -> list[str]:
        """Let the first ``count`` clients read all written keys. Returns those that have given up."""
        accesses = (access for _, step in self.sent for access in accesses_of(step["call"]["call"]))
        keys = dict.fromkeys(key for kind, key in accesses if kind not in ("read", "r"))
        calls = [("txn", [["r", key, None]]) if "txn" in self._options.operations else ("read", key) for key in keys]
        unread = {client: deque(calls) for client in self._options.clients[:count]}
        failures = Counter[str]()
        while readers := [client for client, reads in unread.items() if reads and failures[client] < FINAL_ATTEMPTS]:
            self._last = {client: self._hosts.call(client, unread[client][0]) for client in readers}
            self.finish(self._hosts._world.now + _STEP_NS)
            for client, op in self._last.items():
                if op.status == "ok":
                    unread[client].popleft()
                else:
                    failures[client] += 1
        return [client for client, reads in unread.items() if reads]

    def _send(self, client: str, call: Any) -> None:
        self.sent.append((self._hosts._now, {"call": {"node": client, "call": call}}))
        self._last[client] = self._hosts.call(client, call)

    def _is_idle(self, client: str) -> bool:
        return client not in self._last or self._last[client].status != "pending"
