"""A second Raft: one timer, a no-op in each term, one entry in each message, and replication that waits for a beat."""

import distlab as dl


class Server(dl.Node):
    def on_start(self, cx):
        self.epoch, self.choice, self.entries = cx.disk or (0, None, ((0, None),))
        self.mode, self.done = "follower", 0
        self.backers, self.progress, self.clients = [], {}, {}
        self.rest(cx)

    def status(self):
        log = [list(entry) for entry in self.entries[1:]]
        return {"role": self.mode, "term": self.epoch, "log": log, "commit_index": self.done, "vote": self.choice}

    def rest(self, cx):
        cx.arm(0, "100ms" if self.mode == "leader" else ("300ms", "500ms"))

    def save(self, cx):
        cx.write((self.epoch, self.choice, self.entries))

    def tell(self, cx, node, kind, **fields):
        cx.send(node, {"type": kind, "epoch": self.epoch, **fields})

    def on_call(self, cx, op, call):
        if self.mode == "leader":
            self.clients[len(self.entries)] = op
            self.entries += ((self.epoch, call),)
            self.save(cx)
        else:
            cx.reply(op, "not the leader", outcome="fail")

    def on_timer(self, cx, name):
        self.rest(cx)
        if self.mode == "leader":
            for node in self.progress:
                self.push(cx, node)
            return
        self.mode, self.epoch, self.choice, self.backers = "candidate", self.epoch + 1, cx.id, [cx.id]
        self.save(cx)
        for node in cx.nodes:
            if node != cx.id:
                self.tell(cx, node, "poll", tip=(self.entries[-1][0], len(self.entries)))

    def push(self, cx, node):
        at = self.progress[node]["at"]
        self.tell(cx, node, "copy", at=at, window=self.entries[at : at + 2], done=self.done)

    def on_message(self, cx, sender, msg):
        if msg["epoch"] > self.epoch:
            for op in self.clients.values():
                cx.reply(op, outcome="info")
            led = self.mode == "leader"
            self.mode, self.epoch, self.choice, self.clients = "follower", msg["epoch"], None, {}
            self.save(cx)
            if led:
                self.rest(cx)
        if msg["epoch"] == self.epoch:
            getattr(self, msg["type"])(cx, sender, msg)

    def poll(self, cx, sender, msg):
        if self.choice is None and msg["tip"] >= (self.entries[-1][0], len(self.entries)):
            self.choice = sender
            self.save(cx)
            self.rest(cx)
            self.tell(cx, sender, "back")

    def back(self, cx, sender, msg):
        self.backers = sorted({*self.backers, sender})
        if self.mode == "candidate" and 2 * len(self.backers) > len(cx.nodes):
            self.mode = "leader"
            self.progress = {node: {"at": len(self.entries) - 1, "has": 0} for node in cx.nodes if node != cx.id}
            self.entries += ((self.epoch, None),)
            self.save(cx)
            self.on_timer(cx, 0)

    def copy(self, cx, sender, msg):
        self.mode = "follower"
        self.rest(cx)
        at, window = msg["at"], msg["window"]
        fits = self.entries[at : at + 1] == window[:1]
        to = at + len(window) - 1 if fits else at - 1
        if fits:
            if self.entries[at : to + 1] != window:
                self.entries = self.entries[:at] + window
                self.save(cx)
            self.done = max(self.done, min(msg["done"], to))
        self.tell(cx, sender, "move", at=at, to=to, fits=fits)

    def move(self, cx, sender, msg):
        if self.mode != "leader" or self.progress[sender]["at"] != msg["at"]:
            return
        to = self.progress[sender]["at"] = msg["to"]
        if msg["fits"]:
            self.progress[sender]["has"] = to
        copies = 1 + sum(it["has"] >= to for it in self.progress.values())
        if 2 * copies > len(cx.nodes) and self.entries[to][0] == self.epoch:
            self.done = max(self.done, to)
        for index in [it for it in self.clients if it <= self.done]:
            cx.reply(self.clients.pop(index), self.result(index))
        if to != msg["at"] and to < len(self.entries) - 1:
            self.push(cx, sender)

    def result(self, index):
        data = {call[1]: call[2] for _, call in self.entries[:index] if call and call[0] == "write"}
        call = self.entries[index][1]
        return data.get(call[1]) if call[0] == "read" else None
