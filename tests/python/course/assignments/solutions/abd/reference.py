"""The reference solution of the assignment ``abd``: two phases, with a retransmission timer for each operation."""

from dataclasses import dataclass

import distlab as dl

UNWRITTEN = ((0, 0), None)
"""The timestamp and the value of a key before its first write."""


@dataclass
class Request:
    call: tuple
    phase: str
    entry: tuple | None
    responses: dict


class Register(dl.Node):
    def on_start(self, cx):
        self.entries = cx.disk or {}  # key -> (timestamp, value)
        self.requests = {}  # operation -> Request

    def on_call(self, cx, op, call):
        self.begin(cx, op, Request(call, "query", None, {}))

    def begin(self, cx, op, request):
        self.requests[op] = request
        self.on_timer(cx, op)

    def on_timer(self, cx, op):
        request = self.requests[op]
        for node in cx.nodes:
            if node not in request.responses:
                cx.send(node, (request.phase, op, request.call[1], request.entry))
        cx.arm(op, "100ms")

    def on_message(self, cx, sender, msg):
        kind, op, key, entry = msg
        if kind == "query":
            cx.send(sender, ("query reply", op, key, self.entries.get(key, UNWRITTEN)))
        elif kind == "store":
            if entry[0] > self.entries.get(key, UNWRITTEN)[0]:
                self.entries[key] = entry
                cx.write(self.entries)
            cx.send(sender, ("store reply", op, key, None))
        elif (request := self.requests.get(op)) and kind == f"{request.phase} reply":
            request.responses[sender] = entry
            if len(request.responses) > len(cx.nodes) / 2:
                self.on_quorum(cx, op, request)

    def on_quorum(self, cx, op, request):
        is_read = request.call[0] == "read"
        if request.phase == "store":
            self.finish(cx, op, request.entry[1] if is_read else None)
            return
        timestamp, value = max(request.responses.values(), key=lambda entry: entry[0])
        if not is_read:
            timestamp, value = (timestamp[0] + 1, op), request.call[2]
        self.begin(cx, op, Request(request.call, "store", (timestamp, value), {}))

    def finish(self, cx, op, result):
        del self.requests[op]
        cx.disarm(op)
        cx.reply(op, result)
