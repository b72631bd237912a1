"""An ABD register: your solution. README.md describes the task."""

import distlab as dl


class Register(dl.Node):
    """A replica of all keys, and the coordinator of the requests that it receives."""

    def on_start(self, cx):
        """Set up the node's state. After a crash, ``cx.disk`` is the last durable ``cx.write``; at first it is None."""

    def on_call(self, cx, op, call):
        """Start ``("read", key)`` or ``("write", key, value)``. Any later handler may respond with ``cx.reply``."""

    def on_message(self, cx, sender, msg):
        """Handle a coordinator's request or a replica's response, sent with ``cx.send(node, msg)``."""

    def on_timer(self, cx, name):
        """Retransmit requests that have no response. ``cx.arm(name, "100ms")`` sets a timer."""
