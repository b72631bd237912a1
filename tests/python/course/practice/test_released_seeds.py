"""A released kind of exercise keeps its problem for each seed. The digests come from the release, and never change."""

import hashlib
import json

import pytest

import distlab as dl

SEEDS = [*range(12), -1, 731_904, 2**32 + 5, 10**30]

DIGESTS = {
    "cristian": "56e00b75699b",
    "berkeley": "4178ccfbebd2",
    "ntp": "46ef2984e767",
    "lamport": "e557cd7fd1a0",
    "vector": "14a5b2d2c4b5",
    "concurrent": "3d5e6be18817",
    "cuts": "306ad123067a",
    "raft-vote": "c0991a599e69",
    "raft-log": "3ceaa42a236d",
    "consistency": "e492d4a2bfbf",
    "serializability": "b53d4ee0eb9d",
    "two-phase-commit": "8fd3f3d88ad7",
    "quorum": "2edf01dbe054",
    "ring": "60bde5b7492d",
    "queue": "9578a5366367",
    "translation": "0e7553a38f3b",
    "replacement": "b90b146f97fd",
    "emat": "59b128749824",
    "replacement nru": "149c16e6a62d",
}
MEMORY_DIGESTS = {
    "translation": "95ac7f9ad412",
    "replacement": "8fe0ef93a51f",
    "emat": "14af1661e315",
    "replacement nru": "8f1bc944946b",
}


def digest(generate, name):
    """Return a hash of the numbers and the answers of a kind, whose name may be followed by a policy."""
    kind, _, policy = name.partition(" ")
    problems = [generate(kind, seed, policy=policy or None) for seed in SEEDS]
    text = json.dumps([[problem.data, problem.answer] for problem in problems])
    rounded = json.loads(text, parse_float=lambda number: f"{float(number):.11g}")  # last bits differ by platform
    return hashlib.sha256(repr(rounded).encode()).hexdigest()[:12]


@pytest.mark.parametrize("name", DIGESTS)
def test_a_released_kind_keeps_its_problems(name):
    assert digest(dl.exercise, name) == DIGESTS[name]


@pytest.mark.parametrize("name", MEMORY_DIGESTS)
def test_a_released_kind_on_memory_keeps_its_problems(name):
    assert digest(dl.memory.exercise, name) == MEMORY_DIGESTS[name]
