"""A node that logs everything that its handlers observe, for comparing the engines."""

import distlab as dl

TIMEOUT = 1.0
"""The duration of a timer in seconds. A script injects its next fault well before that, also in real time."""


class Witness(dl.Node):
    """Executes the commands in its calls and messages."""

    def on_start(self, cx):
        self.log = [("start", cx.disk)]

    def on_call(self, cx, op, commands):
        self.execute(cx, commands)
        cx.reply(op)

    def on_message(self, cx, sender, commands):
        self.log.append(("message", sender, cx.disk))
        self.execute(cx, commands)

    def on_timer(self, cx, name):
        self.log.append(("timer", name))

    def on_down(self, cx, node, incarnation):
        self.log.append(("down", node, incarnation))

    def node_summary(self):
        return dl.NodeSummary(badge=str(len(self.log)))

    def execute(self, cx, commands):
        for method, *arguments in commands:
            getattr(cx, method)(*arguments)
