"""Single-decree Paxos: see README.md for the task."""

import distlab as dl


class Acceptor(dl.Node):
    """Votes on proposals. A value is chosen when a majority of the acceptors has accepted it in one ballot."""

    safety = dl.PaxosSafety()  # checks status() after every step of every test
    accepted = None  # the last accepted proposal, as (ballot, value)

    def status(self):
        return {"accepted": self.accepted}

    def on_start(self, cx):
        """Set up the state, at the first start and after a crash. ``cx.disk`` is None until the first write."""

    def on_message(self, cx, sender, msg):
        """Respond to a proposer's prepare or accept request."""


class Proposer(dl.Node):
    """Gets a value chosen, and tells its clients which one it is."""

    def __init__(self, acceptors):
        self.acceptors = acceptors

    def on_start(self, cx):
        """Set up the state, at the first start and after a crash."""

    def on_call(self, cx, op, call):
        """Handle ``("propose", value)``. Keep ``op`` for ``cx.reply(op, chosen)``."""

    def on_message(self, cx, sender, msg):
        """Handle an acceptor's response."""

    def on_timer(self, cx, name):
        """Retry a proposal that has not completed."""
