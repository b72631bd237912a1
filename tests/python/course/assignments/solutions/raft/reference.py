"""Raft's leader election and log replication as in Figure 2 of the paper: the reference solution."""

import distlab as dl


class Server(dl.Node):
    def on_start(self, cx):
        self.term, self.voted_for, self.log = cx.disk or (0, None, [])
        self.role = "follower"
        self.commit_index = 0
        self.data = {}
        self.votes = set()
        self.next_index, self.match_index = {}, {}
        self.waiting = {}  # log index -> operation
        self.peers = [node for node in cx.nodes if node != cx.id]
        self.majority = len(cx.nodes) // 2 + 1
        self.reset_election_timer(cx)

    def status(self):
        return {"role": self.role, "term": self.term, "log": self.log, "commit_index": self.commit_index}

    def persist(self, cx):
        cx.write((self.term, self.voted_for, self.log))

    def reset_election_timer(self, cx):
        cx.arm("election", ("150ms", "300ms"))

    def term_at(self, index):
        return self.log[index - 1][0] if index else 0

    def last_entry(self):
        return self.term_at(len(self.log)), len(self.log)

    def on_call(self, cx, op, call):
        if self.role != "leader":
            cx.reply(op, outcome="fail")
            return
        self.log.append((self.term, call))
        self.persist(cx)
        self.waiting[len(self.log)] = op
        self.replicate(cx)

    def on_timer(self, cx, name):
        if name == "heartbeat":
            self.replicate(cx)
            return
        self.role, self.term, self.voted_for = "candidate", self.term + 1, cx.id
        self.votes = {cx.id}
        self.persist(cx)
        self.reset_election_timer(cx)
        for peer in self.peers:
            cx.send(peer, ("request_vote", self.term, self.last_entry()))

    def on_message(self, cx, sender, msg):
        kind, term, *fields = msg
        if term > self.term:
            self.step_down(cx, term)
        if term == self.term:
            getattr(self, f"handle_{kind}")(cx, sender, *fields)
        elif kind in ("request_vote", "append_entries"):
            cx.send(sender, ("vote", self.term, False))  # any refusal tells the sender the new term

    def step_down(self, cx, term):
        if self.role == "leader":
            cx.disarm("heartbeat")
            self.reset_election_timer(cx)
        while self.waiting:
            cx.reply(self.waiting.popitem()[1], outcome="info")
        self.role, self.term, self.voted_for = "follower", term, None
        self.persist(cx)

    def handle_request_vote(self, cx, sender, last_entry):
        granted = self.voted_for in (None, sender) and last_entry >= self.last_entry()
        if granted:
            self.voted_for = sender
            self.persist(cx)
            self.reset_election_timer(cx)
        cx.send(sender, ("vote", self.term, granted))

    def handle_vote(self, cx, sender, granted):
        if self.role != "candidate" or not granted:
            return
        self.votes.add(sender)
        if len(self.votes) >= self.majority:
            self.role = "leader"
            self.next_index = dict.fromkeys(self.peers, len(self.log) + 1)
            self.match_index = dict.fromkeys(self.peers, 0)
            cx.disarm("election")
            self.replicate(cx)

    def replicate(self, cx):
        for peer in self.peers:
            self.send_entries(cx, peer)
        cx.arm("heartbeat", "50ms")

    def send_entries(self, cx, peer):
        prev = self.next_index[peer] - 1
        cx.send(peer, ("append_entries", self.term, prev, self.term_at(prev), self.log[prev:], self.commit_index))

    def handle_append_entries(self, cx, sender, prev, prev_term, entries, leader_commit):
        self.role = "follower"
        self.reset_election_timer(cx)
        if prev > len(self.log) or self.term_at(prev) != prev_term:
            cx.send(sender, ("mismatch", self.term, min(prev, len(self.log) + 1)))
            return
        last = prev + len(entries)
        if self.log[prev:last] != entries:
            self.log[prev:] = entries
            self.persist(cx)
        self.commit(cx, min(leader_commit, last))
        cx.send(sender, ("appended", self.term, last))

    def handle_mismatch(self, cx, sender, index):
        if self.role == "leader" and self.match_index[sender] < index < self.next_index[sender]:
            self.next_index[sender] = index
            self.send_entries(cx, sender)

    def handle_appended(self, cx, sender, index):
        if self.role != "leader" or index <= self.match_index[sender]:
            return
        self.match_index[sender], self.next_index[sender] = index, index + 1
        replicated = sorted([len(self.log), *self.match_index.values()])[-self.majority]
        if self.term_at(replicated) == self.term:
            self.commit(cx, replicated)

    def commit(self, cx, index):
        for _, (kind, key, *value) in self.log[self.commit_index : index]:
            self.commit_index += 1
            if kind == "write":
                self.data[key] = value[0]
            if self.commit_index in self.waiting:
                cx.reply(self.waiting.pop(self.commit_index), self.data.get(key) if kind == "read" else None)
