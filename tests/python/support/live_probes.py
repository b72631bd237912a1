"""A node for tests of live clusters, and functions that wait for responses. Its processes import this file."""

import distlab as dl


def result(cluster, op):
    """Wait for an operation that must succeed, and return its result."""
    assert cluster.run_until(op, timeout="30s"), op
    assert op.status == "ok", op
    return op.result


def request(cluster, node, kind, key=None, value=None):
    """Send a request to a node written in Python, and return its result."""
    return result(cluster, cluster.call(node, (kind, key, value)))


class Probe(dl.Node):
    """Executes the effect that a request names, and records its messages and crash notices."""

    def __init__(self):
        self.received, self.calls = [], 0

    def on_message(self, cx, sender, msg):
        self.received.append(msg)

    def on_down(self, cx, node, incarnation):
        self.received.append(("down", node))

    def on_timer(self, cx, name):
        cx.reply(name, "fired")

    def on_call(self, cx, op, call):
        kind, peer, value = call
        self.calls += 1
        if kind == "work":
            return cx.work(op, disk=value)
        if kind == "write":
            cx.write(value)
            cx.send(peer, ("durable", value))
            cx.send(peer, ("early", value), at_once=True)
        elif kind == "send":
            cx.send(peer, value)
        elif kind == "watch":
            cx.watch(peer)
        elif kind == "break":
            raise KeyError("broken on purpose")
        results = {"now": cx.now, "received": self.received, "choose": [cx.choose(1000) for _ in range(8)]}
        return cx.reply(op, results.get(kind, (cx.disk, self.calls)))


def probes(**options):
    """Return a simulated cluster of the probes ``a`` and ``b``."""
    return dl.Cluster.of({"a": Probe(), "b": Probe()}, **options)
