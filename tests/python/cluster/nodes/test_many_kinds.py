"""The kind of a message depends on that message alone, however many kinds the process has seen."""

import distlab as dl


class Sender(dl.Node):
    def on_call(self, cx, op, names):
        for name in names[1:]:
            cx.send("n1", (name, 1))
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        pass


def sent(request, names, **options):
    cluster = dl.Cluster.of([Sender(), Sender()], **options)
    cluster.call("n0", (request, *names))
    return cluster.run()


def test_the_identifiers_of_one_cluster_do_not_rename_the_kinds_of_the_next():
    numbered = [f"id{number}" for number in range(5_000)]
    names = numbered + [name.translate(str.maketrans("0123456789", "abcdefghij")) for name in numbered]
    counts = sent("send", names * 2, network=dl.Network(count_kinds=True)).message_counts()

    later = sent("first_seen_request", ["first_seen_message", "sha256"], trace="full")
    assert [row["label"] for row in later.trace if row["kind"] == "send"] == ["first_seen_message", "sha256"]
    assert [op.kind for op in later.history] == ["first_seen_request"]
    assert list(counts.items()) == [(name, 2) for name in names]
