"""Raft's leader election and log replication: see README.md for the task."""

import distlab as dl


class Server(dl.Node):
    """One replica of the key-value store."""

    def on_start(self, cx):
        """Set up the state, at the first start and after a crash. ``cx.disk`` is None until the first write."""
        self.role = "follower"
        self.term = 0
        self.log = []  # pairs (term, call)
        self.commit_index = 0

    def status(self):
        """Return the state that the tests inspect."""
        return {"role": self.role, "term": self.term, "log": self.log, "commit_index": self.commit_index}

    def on_timer(self, cx, name):
        """Start an election, or send heartbeats."""

    def on_message(self, cx, sender, msg):
        """Handle RequestVote, AppendEntries and their responses."""

    def on_call(self, cx, op, call):
        """Handle ``("write", key, value)`` or ``("read", key)``. Keep ``op`` to respond once the call is applied."""
