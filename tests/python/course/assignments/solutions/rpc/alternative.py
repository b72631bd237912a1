"""Exactly-once RPC by stop-and-wait: sequence numbers, one periodic timer, and only the last result of each client."""

from dataclasses import dataclass

import distlab as dl


@dataclass(frozen=True)
class Request:
    number: tuple
    key: str
    amount: int


class Client(dl.Node):
    def on_start(self, cx):
        cx.write((cx.disk or 0) + 1)
        self.queue, self.sequence = [], 0
        self.on_timer(cx, "tick")

    def on_call(self, cx, op, call):
        self.sequence += 1
        self.queue.append((op, Request((cx.disk, self.sequence), *call[1:])))
        if len(self.queue) == 1:
            self.transmit(cx)

    def transmit(self, cx):
        if self.queue:
            cx.send("server", self.queue[0][1])

    def on_timer(self, cx, name):
        self.transmit(cx)
        cx.arm(name, ("200ms", "400ms"))

    def on_message(self, cx, sender, msg):
        if self.queue and msg["number"] == self.queue[0][1].number:
            cx.reply(self.queue.pop(0)[0], msg["total"])
            self.transmit(cx)


class Server(dl.Node):
    def on_message(self, cx, sender, msg):
        counters, last = cx.disk or ({}, {})
        if sender not in last or msg.number > last[sender]["number"]:
            counters[msg.key] = counters.get(msg.key, 0) + msg.amount
            last[sender] = {"number": msg.number, "total": counters[msg.key]}
            cx.write((counters, last))
        cx.send(sender, last[sender])
