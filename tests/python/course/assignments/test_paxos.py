"""The grader of the Paxos assignment catches typical mistakes, each with the test that is meant for it."""

import pytest

from distlab.course.assignments import catalog
from support.assignments import failure, source

DISAGREE = "different values were chosen"
STUCK = "must respond with the chosen value"
RETRY = 'cx.arm("retry", ("100ms", "300ms"))'
SKELETON = catalog.files("paxos")[catalog.SOLUTION]
WITH_SAFETY = [
    ("class Acceptor(dl.Node):", SKELETON[SKELETON.index("class Acceptor") : SKELETON.index("    def on_start")]),
    ("(NO_BALLOT, (NO_BALLOT, None))", "(NO_BALLOT, None)"),
    ("it[0] != NO_BALLOT", "it"),
]

# name -> (test, part of its message, edits of the reference)
MISTAKES = {
    "responds with the ballot": ("one_proposer", "not among", ("reply(op, self.value)", "reply(op, self.ballot)")),
    "keeps its own value": ("later_proposals", DISAGREE, ("if accepted:", "if False:")),
    "ignores an empty value": ("later_proposals", DISAGREE, ("it[0] != NO_BALLOT", "it[1]")),
    "forgets a pending call": ("later_proposals", STUCK, ("self.waiting.append(op)", "self.waiting = [op]")),
    "counts an acceptor twice": ("majority", "no majority", ("replies[sender]", "replies[len(self.replies)]")),
    "takes half for a majority": ("majority", "no majority", ("> len(self.acceptors) //", ">= len(self.acceptors) /")),
    "never retries": ("majority", STUCK, (RETRY, "pass")),
    "shares ballots": ("competing_proposers", DISAGREE, ("(self.round, cx.id)", '(self.round, "")')),
    "adopts the first value": ("highest_accepted_value", DISAGREE, ("key=lambda it: it[0]", "key=lambda it: 0")),
    "adopts the greatest value": ("highest_accepted_value", DISAGREE, ("key=lambda it: it[0]", "key=lambda it: it[1]")),
    "accepts below its promise": (
        "late_accept_requests",
        DISAGREE,
        ("if ballot <", 'if kind == "prepare" and ballot <'),
    ),
    "accepts without promising": (
        "late_accept_requests",
        DISAGREE,
        ("self.promised, self.accepted = ballot,", "self.accepted ="),
    ),
    "counts old promises": ("late_promises", DISAGREE, (" and ballot == self.ballot", "")),
    "does not persist its promise": ("acceptor_restarts", DISAGREE, ("cx.write((ballot, self.accepted))", "pass")),
    "does not persist its value": ("acceptor_restarts", DISAGREE, ("cx.write((self.promised, self.accepted))", "pass")),
    "does not persist its round": ("proposer_restarts", DISAGREE, ("cx.write(self.round)", "pass")),
}
VARIANTS = {
    "keeps the invariants of the skeleton": WITH_SAFETY,
    "sends no rejections": [('cx.send(sender, ("reject", ballot, self.promised))', "pass")],
    "rejects a repeated prepare, and gives up a rejected ballot": [
        ("if ballot <", 'if (kind, ballot) == ("prepare", self.promised) or ballot <'),
        ("content[0])", "content[0]); self.expected = None if ballot == self.ballot else self.expected"),
    ],
}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_fails_the_test_of_its_rule(mistake, tmp_path):
    test, message, *edits = MISTAKES[mistake]
    assert message in str(failure("paxos", source("paxos", "reference", *edits), f"test_{test}", tmp_path))


@pytest.mark.parametrize(
    ("mistake", "check"),
    [("accepts without promising", "BallotsIncrease"), ("does not persist its round", "OneValuePerBallot")],
)
def test_the_invariants_of_the_skeleton_name_the_broken_rule(mistake, check, tmp_path):
    test, _, *edits = MISTAKES[mistake]
    assert check in str(failure("paxos", source("paxos", "reference", *WITH_SAFETY, *edits), f"test_{test}", tmp_path))


@pytest.mark.parametrize("test", ["test_random_faults", "test_model_checking"])
@pytest.mark.thorough
def test_the_searches_find_a_mistake_without_a_script(test, tmp_path):
    edits = MISTAKES["accepts below its promise"][2:]
    assert "agreement" in str(failure("paxos", source("paxos", "reference", *edits), test, tmp_path))


@pytest.mark.slow
@pytest.mark.parametrize("variant", VARIANTS)
def test_a_correct_variant_passes_every_test(variant, tmp_path):
    text = source("paxos", "reference", *VARIANTS[variant])
    for test in sorted({it[0] for it in MISTAKES.values()} | {"random_faults", "model_checking"}):
        assert failure("paxos", text, f"test_{test}", tmp_path) is None, test
