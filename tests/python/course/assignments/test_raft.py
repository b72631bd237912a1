"""The grader of the Raft assignment catches typical mistakes, each with the test that is meant for it."""

import pytest

import distlab as dl
from support.assignments import failure, source

UP_TO_DATE = "last_entry >= self.last_entry()"
SAME_TERM = "if term == self.term"
APPEND = "self.log.append((self.term, call))"
LOCAL_READ = f'if call[0] == "read": return cx.reply(op, self.data.get(call[1]))\n        {APPEND}'

# name -> (test, part of its message, edits of the reference)
MISTAKES = {
    "has a fixed timeout": ("first_election", "expected one leader", ('("150ms", "300ms")', '"200ms"')),
    "never steps down": (
        "failover",
        "expected one leader",
        ("if term > self.term", 'if term > self.term and self.role != "leader"'),
    ),
    "counts a vote twice": ("counting_votes", "only 2 of", ("votes.add(sender)", "votes.add(len(self.votes))")),
    "counts old votes": ("counting_votes", "votes of that term", (SAME_TERM, f'{SAME_TERM} or kind == "vote"')),
    "commits only on the leader": ("replication", "should have committed", ("min(leader_commit, last)", "0")),
    "reads locally": ("partitioned_leader", "linearizable", (APPEND, LOCAL_READ)),
    "keeps calls when deposed": ("partitioned_leader", "should be info", ("while self.waiting:", "while False:")),
    "votes for any log": ("outdated_logs", "leader completeness", (UP_TO_DATE, "True")),
    "compares only lengths": ("outdated_logs", "leader completeness", (UP_TO_DATE, "last_entry[1] >= len(self.log)")),
    "compares only terms": (
        "outdated_logs",
        "leader completeness",
        (UP_TO_DATE, "last_entry[0] >= self.last_entry()[0]"),
    ),
    "ignores the previous term": ("outdated_logs", "at index", (" or self.term_at(prev) != prev_term", "")),
    "always truncates": ("late_append_entries", "old message", ("self.log[prev:last] != entries", "True")),
    "obeys an old leader": (
        "late_append_entries",
        "old message",
        (SAME_TERM, f'{SAME_TERM} or kind == "append_entries"'),
    ),
    "does not persist its vote": (
        "vote_survives_restart",
        "election safety",
        ("write((self.term, self.voted_for", "write((self.term, None"),
    ),
    "does not persist its term": ("vote_survives_restart", "before its crash", ("write((self.term", "write((0")),
    "does not persist as leader": (
        "log_survives_restart",
        "before its crash",
        (f"{APPEND}\n        self.persist(cx)", APPEND),
    ),
    "does not persist as follower": (
        "log_survives_restart",
        "before its crash",
        ("= entries\n            self.persist(cx)", "= entries"),
    ),
    "commits old entries": ("figure_8", "leader completeness", ("self.term_at(replicated) == self.term", "True")),
    "fails calls when deposed": ("deposed_leader", "should be info or ok", ('outcome="info"', 'outcome="fail"')),
}
VARIANTS = {
    "never stops its timers": [
        ("self.data = {}", 'self.data = {}; cx.arm("heartbeat", "20ms")'),
        ('cx.disarm("heartbeat")', "pass"),
        ('cx.disarm("election")', "pass"),
        (
            "cx, name):",
            'cx, name):\n        if (name == "heartbeat") != (self.role == "leader"): return cx.arm(name, 0.02)',
        ),
    ],
    "appends a no-op": [
        ('cx.disarm("election")', 'cx.disarm("election"); self.log.append((self.term, None)); self.persist(cx)'),
        (
            "for _, (kind, key, *value) in self.log[self.commit_index : index]",
            "for kind, key, *value in [it[1] or (None, None) for it in self.log[self.commit_index : index]]",
        ),
    ],
}


@pytest.mark.parametrize("mistake", MISTAKES)
@pytest.mark.thorough
def test_a_mistake_fails_the_test_of_its_rule(mistake, tmp_path):
    test, message, *edits = MISTAKES[mistake]
    assert message in str(failure("raft", source("raft", "reference", *edits), f"test_{test}", tmp_path))


@pytest.mark.thorough
@pytest.mark.parametrize("test", ["test_random_faults", "test_model_checking"])
def test_the_searches_find_a_mistake_without_a_script(test, tmp_path):
    edits = MISTAKES["votes for any log"][2:]
    found = str(failure("raft", source("raft", "reference", *edits), test, tmp_path))
    assert "safety" in found or found.startswith("LeaderCompleteness")


def test_a_no_op_does_not_hide_the_mistake_of_figure_8(tmp_path):
    text = source("raft", "alternative", (" and self.entries[to][0] == self.epoch", ""))
    assert "leader completeness" in str(failure("raft", text, "test_figure_8", tmp_path))


def catches_up_after_late_rejections(text):
    """Repair a follower's log, deliver all its responses again, and return whether it gets the next entry."""
    solution = {"__name__": "solution"}
    exec(text, solution)
    cluster = dl.Cluster.of([solution["Server"]() for _ in range(3)], manual=True)
    responses = []

    def lead(peer):
        """Fire the timers of n0, and deliver only the messages between it and the peer."""
        for _ in range(5):
            cluster.deliver(cluster.pending(kind="timer", dst="n0")[0]["id"])
            while flying := cluster.pending(kind="message", src=["n0", peer], dst=["n0", peer]):
                responses.extend(it["message"] for it in flying[:1] if it["src"] == "n2")
                cluster.deliver(flying[0]["id"])
            cluster.drop(kind="message")

    lead("n1")
    cluster.call("n0", ("write", "x", 1))
    lead("n1")
    cluster.crash("n0").recover("n0")
    lead("n2")
    assert cluster.status("n2")["log"] == cluster.status("n0")["log"] != []
    for response in responses:
        cluster.inject("n2", "n0", response)
    cluster.call("n0", ("write", "x", 2))
    lead("n2")
    return cluster.status("n2")["log"] == cluster.status("n0")["log"]


def test_a_late_rejection_stalls_no_follower_of_the_solutions():
    one_entry = ("self.log[prev:], self.commit_index", "self.log[prev : prev + 1], self.commit_index")
    below_match = ("self.match_index[sender] < index < self.next", "index < self.next")
    assert catches_up_after_late_rejections(source("raft", "reference"))
    assert catches_up_after_late_rejections(source("raft", "alternative"))
    assert catches_up_after_late_rejections(source("raft", "reference", one_entry))
    assert not catches_up_after_late_rejections(source("raft", "reference", one_entry, below_match))


@pytest.mark.slow
@pytest.mark.parametrize("variant", VARIANTS)
def test_a_correct_variant_passes_every_test(variant, tmp_path):
    text = source("raft", "reference", *VARIANTS[variant])
    for test in sorted({it[0] for it in MISTAKES.values()} | {"random_faults", "model_checking"}):
        assert failure("raft", text, f"test_{test}", tmp_path) is None, test
