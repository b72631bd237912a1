"""The tests of the assignment ``abd`` catch typical mistakes, each for the right reason."""

import pytest

from support.assignments import failure, source

MAJORITY = "> len(cx.nodes) / 2"

EDITS = {
    "zero_is_unwritten": ("cx.reply(op, result)", "cx.reply(op, result or None)"),
    "timestamp_from_own_replica": ("timestamp[0] + 1", "self.entries.get(request.call[1], UNWRITTEN)[0][0] + 1"),
    "waits_for_all": (MAJORITY, "== len(cx.nodes)"),
    "half_is_a_quorum": (MAJORITY, ">= len(cx.nodes) / 2"),
    "counts_duplicates": ("responses[sender]", "responses[len(request.responses)]"),
    "no_retransmission": ('cx.arm(op, "100ms")', "pass"),
    "no_tie_break": ("+ 1, op)", "+ 1, 0)"),
    "tie_break_by_node_alone": ("+ 1, op)", "+ 1, cx.nodes.index(cx.id))"),
    "stores_older_values": ("if entry[0] > self.entries.get(key, UNWRITTEN)[0]:", "if True:"),
    "no_write_back": ("if not is_read:", "if is_read:\n            return self.finish(cx, op, value)\n        else:"),
    "counts_the_wrong_phase": (' and kind == f"{request.phase} reply"', ""),
    "no_disk": ("cx.write(self.entries)", "pass"),
    "acknowledges_before_sync": ('"store reply", op, key, None)', '"store reply", op, key, None), at_once=True'),
}


@pytest.mark.parametrize(
    ("mistake", "test", "reason"),
    [
        ("zero_is_unwritten", "test_reads_return_the_written_value", "linearizable"),
        ("timestamp_from_own_replica", "test_later_write_wins", "linearizable"),
        ("waits_for_all", "test_every_majority_serves_requests", "did not succeed"),
        ("half_is_a_quorum", "test_requests_wait_for_a_majority", "could not reach a majority"),
        ("counts_duplicates", "test_requests_wait_for_a_majority", "could not reach a majority"),
        ("no_retransmission", "test_unreliable_network", "did not succeed"),
        ("no_tie_break", "test_concurrent_writes", "linearizable"),
        ("tie_break_by_node_alone", "test_concurrent_writes", "linearizable"),
        ("stores_older_values", "test_concurrent_writes", "linearizable"),
        ("no_write_back", "test_reads_do_not_go_back_in_time", "linearizable"),
        ("counts_the_wrong_phase", "test_writes_survive_a_power_failure", "linearizable"),
        ("no_disk", "test_writes_survive_a_power_failure", "linearizable"),
        ("acknowledges_before_sync", "test_writes_survive_a_power_failure", "linearizable"),
        ("no_tie_break", "test_random_faults", "linearizable"),
        ("no_tie_break", "test_model_checking", "complete_history_is_linearizable"),
    ],
)
def test_mistake_is_caught(mistake, test, reason, tmp_path):
    assert reason in str(failure("abd", source("abd", "reference", EDITS[mistake]), test, tmp_path))
