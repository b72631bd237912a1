"""A second solution of ``abd``: one periodic timer, one kind of request, no messages to itself, and one-phase reads."""

import distlab as dl


class Register(dl.Node):
    def on_start(self, cx):
        self.stable = cx.disk or {"incarnation": 0, "cells": {}}
        self.stable["incarnation"] += 1
        cx.write(self.stable)
        self.rounds, self.count = {}, 0
        self.on_timer(cx, "tick")

    def on_timer(self, cx, name):
        for number in self.rounds:
            self.transmit(cx, number)
        cx.arm("tick", ("150ms", "200ms"))

    def on_call(self, cx, op, call):
        self.open_round(cx, op, call, None)

    def on_message(self, cx, sender, msg):
        if "key" in msg:
            cx.send(sender, {"round": msg["round"], "cell": self.merge(cx, msg["key"], msg["cell"])})
        elif msg["round"] in self.rounds:
            self.collect(cx, msg["round"], sender, msg["cell"])

    def merge(self, cx, key, cell):
        """Keep the newer of the stored cell and the given one, and return it."""
        stored = self.stable["cells"].get(key, {"tag": (0, ""), "value": None})
        if cell is None or cell["tag"] <= stored["tag"]:
            return stored
        self.stable["cells"][key] = cell
        cx.write(self.stable)
        return cell

    def open_round(self, cx, op, call, cell):
        self.count += 1
        number, own = (self.stable["incarnation"], self.count), self.merge(cx, call[1], cell)
        self.rounds[number] = (op, call, cell, {})
        self.transmit(cx, number)
        self.collect(cx, number, cx.id, own)

    def transmit(self, cx, number):
        _, call, cell, _ = self.rounds[number]
        for node in cx.nodes:
            if node != cx.id:
                cx.send(node, {"round": number, "key": call[1], "cell": cell})

    def collect(self, cx, number, sender, reported):
        op, call, cell, seen = self.rounds[number]
        seen[sender] = reported
        if 2 * len(seen) <= len(cx.nodes):
            return
        del self.rounds[number]
        # The own cell is at least as new as each tag that this node has issued, so no tag is issued twice.
        newest = max(*seen.values(), self.merge(cx, call[1], None), key=lambda it: it["tag"])
        if cell is not None:
            cx.reply(op, cell["value"] if call[0] == "read" else None)
        elif call[0] == "write":
            self.open_round(cx, op, call, {"tag": (newest["tag"][0] + 1, cx.id), "value": call[2]})
        elif all(it["tag"] == newest["tag"] for it in seen.values()):
            cx.reply(op, newest["value"])
        else:
            self.open_round(cx, op, call, newest)
