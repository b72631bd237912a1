"""Messages that begin with an identifier fill the process's table of kinds, so this test has its own process."""

import subprocess
import sys

import pytest

PROGRAM = """
import distlab as dl

class Sender(dl.Node):
    def on_call(self, cx, op, names):
        for name in names:
            cx.send("n1", (name, 1))
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        pass

def kinds(names):
    cluster = dl.Cluster.of([Sender(), Sender()], trace="full")
    cluster.call("n0", ("send", *names))
    return [row["label"] for row in cluster.run().trace if row["kind"] == "send"][1:]

print(*kinds([f"id{number}" for number in range(10_000)])[::3_000], *kinds(["ping", "phase1a"]))
print(kinds(["".join("abcdefghij"[int(digit)] for digit in str(number)) for number in range(5_000)])[-1])
"""


@pytest.mark.thorough
def test_the_identifiers_of_one_cluster_leave_room_for_the_kinds_of_the_next():
    ran = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, encoding="utf-8", timeout=300)
    assert ran.stdout.split() == ["id0", "id3000", "message", "message", "ping", "phase1a", "message"], ran.stderr
