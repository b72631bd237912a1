"""Exactly-once RPC with a timer for each call, and a durable table of all results."""

import distlab as dl


class Client(dl.Node):
    def on_start(self, cx):
        self.pending = {}

    def on_call(self, cx, op, call):
        self.pending[op] = call
        self.on_timer(cx, op)

    def on_timer(self, cx, op):
        cx.send("server", (*self.pending[op], op))
        cx.arm(op, "100ms")

    def on_message(self, cx, sender, msg):
        _, op, total = msg
        if self.pending.pop(op, None):
            cx.disarm(op)
            cx.reply(op, total)


class Server(dl.Node):
    def on_start(self, cx):
        self.counters, self.results = cx.disk or ({}, {})

    def on_message(self, cx, sender, msg):
        _, key, amount, op = msg
        if op not in self.results:
            self.results[op] = self.counters[key] = self.counters.get(key, 0) + amount
            cx.write((self.counters, self.results))
        cx.send(sender, ("result", op, self.results[op]))
