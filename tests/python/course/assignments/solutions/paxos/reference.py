"""Single-decree Paxos as in "Paxos made simple": the reference solution."""

import distlab as dl

NO_BALLOT = (0, "")


class Acceptor(dl.Node):
    def on_start(self, cx):
        self.promised, self.accepted = cx.disk or (NO_BALLOT, (NO_BALLOT, None))

    def on_message(self, cx, sender, msg):
        kind, ballot, value = msg
        if ballot < self.promised:
            cx.send(sender, ("reject", ballot, self.promised))
        elif kind == "prepare":
            self.promised = ballot
            cx.write((ballot, self.accepted))
            cx.send(sender, ("promise", ballot, self.accepted))
        else:
            self.promised, self.accepted = ballot, (ballot, value)
            cx.write((self.promised, self.accepted))
            cx.send(sender, ("accepted", ballot, None))


class Proposer(dl.Node):
    def __init__(self, acceptors):
        self.acceptors = acceptors

    def on_start(self, cx):
        self.round = cx.disk or 0  # the highest round used or seen
        self.ballot = self.value = self.expected = None
        self.replies = {}
        self.waiting = []

    def on_call(self, cx, op, call):
        self.waiting.append(op)
        if len(self.waiting) == 1:
            self.value = call[1]
            self.on_timer(cx, "retry")

    def on_timer(self, cx, name):
        self.round += 1
        cx.write(self.round)
        self.ballot = (self.round, cx.id)
        self.begin_phase(cx, ("prepare", self.ballot, None), "promise")
        cx.arm("retry", ("100ms", "300ms"))

    def begin_phase(self, cx, request, expected):
        self.expected, self.replies = expected, {}
        for acceptor in self.acceptors:
            cx.send(acceptor, request)

    def on_message(self, cx, sender, msg):
        kind, ballot, content = msg
        if kind == "reject":
            self.round = max(self.round, content[0])
        elif kind == self.expected and ballot == self.ballot:
            self.replies[sender] = content
            if len(self.replies) > len(self.acceptors) // 2:
                self.on_quorum(cx)

    def on_quorum(self, cx):
        if self.expected == "promise":
            accepted = [it for it in self.replies.values() if it[0] != NO_BALLOT]
            if accepted:
                self.value = max(accepted, key=lambda it: it[0])[1]
            self.begin_phase(cx, ("accept", self.ballot, self.value), "accepted")
            return
        for op in self.waiting:
            cx.reply(op, self.value)
        self.expected, self.replies, self.waiting = None, {}, []
        cx.disarm("retry")
