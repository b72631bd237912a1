"""Exactly-once RPC: see README.md for the task."""

import distlab as dl


class Client(dl.Node):
    """Sends calls to the node "server", and responds with their results."""

    def on_start(self, cx):
        """Initialize the state, at the first start and after each crash."""

    def on_call(self, cx, op, call):
        """Begin the call ``("add", key, amount)``, which ``cx.reply(op, total)`` completes."""

    def on_message(self, cx, sender, msg):
        """Handle a response of the server."""

    def on_timer(self, cx, name):
        """Handle a timer that was set with ``cx.arm(name, "100ms")``."""


class Server(dl.Node):
    """Keeps the counters, and executes each request once."""

    def on_start(self, cx):
        """Recover the state from ``cx.disk``, which is None at the first start."""

    def on_message(self, cx, sender, msg):
        """Handle a request of a client."""
