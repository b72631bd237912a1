#!/usr/bin/env python3
"""A node for the broadcast workload: it forwards each new value, and retransmits it until it is acknowledged.

It tolerates partitions and message loss. Its state is in memory only, so a test with ``--nemesis kill`` fails.

    distlab test -w broadcast --bin examples/nodes/broadcast.py --time-limit 20 --rate 10 --nemesis partition
"""

import json
import sys
import threading
import time
from collections import defaultdict
from typing import Any

RETRY_SECONDS = 0.5


class Node:
    """The state of one node. A thread holds ``lock`` while it uses the state or prints."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.name = ""
        self.neighbors: list[str] = []
        self.values: set[int] = set()
        self.acknowledged: defaultdict[str, set[int]] = defaultdict(set)  # the values that each neighbor has

    def send(self, dest: str, **body: Any) -> None:
        """Print one message. Without the flush it would stay in Python's buffer."""
        print(json.dumps({"src": self.name, "dest": dest, "body": body}), flush=True)

    def handle(self, src: str, body: dict[str, Any]) -> None:
        """Handle one message from a client or a neighbor."""

        def reply(**fields: Any) -> None:
            self.send(src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)

        match body["type"]:
            case "init":
                self.name = body["node_id"]
                reply()
            case "topology":
                self.neighbors = body["topology"][self.name]
                reply()
            case "broadcast":
                self.learn({body["message"]})
                reply()
            case "read":
                reply(messages=sorted(self.values))
            case "gossip":
                self.acknowledged[src].update(body["messages"])
                self.learn(set(body["messages"]))
                self.send(src, type="gossip_ok", messages=body["messages"])
            case "gossip_ok":
                self.acknowledged[src].update(body["messages"])
            case other:
                self.send(src, type="error", in_reply_to=body["msg_id"], code=10, text=f"{other} is not supported")

    def learn(self, values: set[int]) -> None:
        """Store values, and forward the new ones at once."""
        self.gossip(values - self.values)
        self.values |= values

    def gossip(self, values: set[int]) -> None:
        """Send each neighbor those of the values that it has not acknowledged."""
        for neighbor in self.neighbors:
            if missing := values - self.acknowledged[neighbor]:
                self.send(neighbor, type="gossip", messages=sorted(missing))

    def retransmit(self) -> None:
        """Resend all unacknowledged values periodically."""
        while True:
            time.sleep(RETRY_SECONDS)
            with self.lock:
                self.gossip(self.values)


def main() -> None:
    """Handle the messages on standard input until it closes."""
    node = Node()
    threading.Thread(target=node.retransmit, daemon=True).start()
    for message in map(json.loads, sys.stdin):
        with node.lock:
            node.handle(message["src"], message["body"])


if __name__ == "__main__":
    main()
