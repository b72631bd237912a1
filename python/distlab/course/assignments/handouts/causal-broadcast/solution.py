"""Causal broadcast: your solution. README.md describes the task."""

import distlab as dl


class Member(dl.Node):
    """A member of the group."""

    def on_start(self, cx):
        """Set up the member's state. ``cx.id`` is its name, and ``cx.nodes`` has the names of all members."""

    def broadcast(self, cx, message):
        """Send a message to the group. Every member, this one included, must call ``self.deliver`` with it."""

    def on_message(self, cx, sender, msg):
        """Handle a network message, sent with ``cx.send(node, msg)``."""

    def on_timer(self, cx, name):
        """Retransmit messages that have no acknowledgment. ``cx.arm(name, "100ms")`` sets a timer."""

    # The two methods below are the application, for your own experiments. The tests override them.

    def on_call(self, cx, op, call):
        """Handle ``cluster.call(node, ("broadcast", message))``."""
        cx.note(f"broadcast {call[1]}")
        self.broadcast(cx, call[1])
        cx.reply(op)

    def deliver(self, cx, message):
        """Record a delivery, for ``dl.check_broadcast(cluster)`` and for plots."""
        cx.note(f"deliver {message}")
