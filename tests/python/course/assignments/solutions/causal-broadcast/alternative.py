"""A second solution of ``causal-broadcast``, without clocks: each member streams its deliveries, in order, to all."""

import distlab as dl


class Member(dl.Node):
    def __init__(self):
        self.log = []
        self.acknowledged = {}  # peer -> length of the prefix of the log that it has

    def on_start(self, cx):
        self.acknowledged = {peer: 0 for peer in cx.nodes if peer != cx.id}
        self.on_timer(cx, "tick")

    def broadcast(self, cx, message):
        self.extend(cx, [message])

    def on_message(self, cx, sender, msg):
        if isinstance(msg, int):
            self.acknowledged[sender] = max(self.acknowledged[sender], msg)
        else:
            cx.send(sender, msg["length"])
            self.extend(cx, msg["suffix"])

    def on_timer(self, cx, name):
        self.push(cx)
        cx.arm("tick", ("150ms", "200ms"))

    def extend(self, cx, messages):
        if new := [it for it in messages if it not in self.log]:
            self.log += new
            for message in new:
                self.deliver(cx, message)
            self.push(cx)

    def push(self, cx):
        for peer, length in self.acknowledged.items():
            if length < len(self.log):
                cx.send(peer, {"suffix": self.log[length:], "length": len(self.log)})
