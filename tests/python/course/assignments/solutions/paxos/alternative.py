"""A second Paxos: integer ballots, retransmission within a ballot, and proposers that tell each other the decision."""

import distlab as dl


class Acceptor(dl.Node):
    def on_message(self, cx, sender, msg):
        state = dict(cx.disk or {"floor": 0, "voted": 0, "vote": None})
        if msg["number"] >= state["floor"]:
            state["floor"] = msg["number"]
            if msg["phase"] == 2:
                state.update(voted=msg["number"], vote=msg["value"])
            cx.write(state)
        cx.send(sender, msg | state)


class Proposer(dl.Node):
    def __init__(self, acceptors):
        self.voters = set(acceptors)
        self.calls = {}
        self.decision = ()
        self.request = None
        self.missing = set()
        self.best = None

    def on_call(self, cx, op, call):
        self.calls[op] = call[1]
        if self.decision:
            self.learn(cx, self.decision)
        elif len(self.calls) == 1:
            cx.arm(("ballot", 0), ("1ms", "5ms"))

    def on_timer(self, cx, name):
        if self.decision:
            return
        if name != "resend":
            size = len(cx.nodes)
            number = (max(cx.disk or 0, name[1]) // size + 2) * size - 1 - cx.nodes.index(cx.id)
            cx.write(number)
            self.best = (0, self.calls[min(self.calls)])
            self.request, self.missing = {"phase": 1, "number": number}, set(self.voters)
        self.transmit(cx)

    def transmit(self, cx):
        for voter in sorted(self.missing):
            cx.send(voter, self.request)
        cx.arm("resend", "80ms")

    def on_message(self, cx, sender, msg):
        if sender not in self.voters:
            self.learn(cx, msg["decision"])
        elif self.request and all(msg[key] == self.request[key] for key in ("phase", "number")):
            if msg["floor"] > msg["number"]:
                self.request = None
                cx.disarm("resend")
                cx.arm(("ballot", msg["floor"]), ("10ms", "400ms"))
            else:
                self.count(cx, sender, msg)

    def count(self, cx, sender, msg):
        self.missing.discard(sender)
        if msg["voted"] > self.best[0]:
            self.best = (msg["voted"], msg["vote"])
        if 2 * len(self.missing) >= len(self.voters):
            return
        if msg["phase"] == 1:
            self.request = {"phase": 2, "number": msg["number"], "value": self.best[1]}
            self.missing = set(self.voters)
            self.transmit(cx)
            return
        self.learn(cx, (msg["value"],))
        for node in cx.nodes:
            if node != cx.id and node not in self.voters:
                cx.send(node, {"decision": self.decision})

    def learn(self, cx, decision):
        for op in self.calls:
            cx.reply(op, decision[0])
        self.decision, self.calls, self.request = decision, {}, None
