"""The tests of the assignment on RPC catch typical mistakes."""

import pytest

from support.assignments import failure, source

WRITE = "cx.write((self.counters, self.results))"
MISTAKES = {
    "no retransmission": ("reference", ('cx.arm(op, "100ms")', "pass")),
    "one call at a time": (
        "reference",
        ("self.pending[op] = call", "[cx.disarm(it) for it in self.pending]; self.pending = {op: call}"),
    ),
    "no duplicate detection": ("reference", ("if op not in self.results", "if True")),
    "returns the present value": ("reference", ("op, self.results[op]", "op, self.counters[key]")),
    "results only in memory": ("reference", (WRITE, "cx.write((self.counters, {}))")),
    "responds before the sync": ("reference", ("self.results[op]))", "self.results[op]), at_once=True)")),
    "detects only the last request": ("alternative", ("msg.number > last", "msg.number != last")),
    "reuses numbers after a restart": ("alternative", ("(cx.disk, self.sequence)", "(0, self.sequence)")),
}


@pytest.mark.parametrize(
    ("mistake", "test"),
    [
        ("no retransmission", "test_lost_requests"),
        ("one call at a time", "test_concurrent_calls"),
        ("no duplicate detection", "test_duplicated_messages"),
        ("no duplicate detection", "test_model_checking"),
        ("returns the present value", "test_lost_responses"),
        ("results only in memory", "test_server_restarts"),
        ("results only in memory", "test_random_faults"),
        ("responds before the sync", "test_server_restarts"),
        ("detects only the last request", "test_duplicated_messages"),
        ("reuses numbers after a restart", "test_client_restarts"),
    ],
)
def test_a_mistake_that_works_without_faults_is_caught(mistake, test, tmp_path):
    text = source("rpc", *MISTAKES[mistake])
    assert failure("rpc", text, "test_calls_without_faults", tmp_path) is None
    assert isinstance(failure("rpc", text, test, tmp_path), AssertionError)
