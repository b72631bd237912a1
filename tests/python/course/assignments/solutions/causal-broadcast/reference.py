"""The reference solution of the assignment ``causal-broadcast``: eager relaying, vector clocks and a holdback queue."""

import distlab as dl


class Member(dl.Node):
    def on_start(self, cx):
        self.clock = dict.fromkeys(cx.nodes, 0)  # the number of delivered messages of each origin
        self.held = {}  # (origin, sequence number) -> (vector clock, message)
        self.unacknowledged = {}  # (peer, origin, sequence number) -> (vector clock, message)

    def broadcast(self, cx, message):
        self.accept(cx, cx.id, self.clock[cx.id], (dict(self.clock), message))

    def on_message(self, cx, sender, msg):
        kind, origin, number, body = msg
        if kind == "ack":
            self.unacknowledged.pop((sender, origin, number), None)
            cx.disarm((sender, origin, number))
            return
        is_new = number >= self.clock[origin] and (origin, number) not in self.held
        cx.send(sender, ("ack", origin, number, None))
        if is_new:
            self.accept(cx, origin, number, body)

    def on_timer(self, cx, name):
        peer, origin, number = name
        cx.send(peer, ("data", origin, number, self.unacknowledged[name]))
        cx.arm(name, "100ms")

    def accept(self, cx, origin, number, body):
        for peer in cx.nodes:
            if peer not in (cx.id, origin):
                self.unacknowledged[peer, origin, number] = body
                self.on_timer(cx, (peer, origin, number))
        self.held[origin, number] = body
        while ready := [key for key in self.held if self.is_ready(*key)]:
            for key in ready:
                self.clock[key[0]] += 1
                self.deliver(cx, self.held.pop(key)[1])

    def is_ready(self, origin, number):
        past, _ = self.held[origin, number]
        return all(past[node] <= self.clock[node] for node in past)
