"""The tests of the assignment ``causal-broadcast`` catch typical mistakes, each for the right reason."""

import pytest

from support.assignments import failure, source

NAME = "causal-broadcast"

READY = "all(past[node] <= self.clock[node] for node in past)"
DELIVER = "self.deliver(cx, self.held.pop(key)[1])"
ACKNOWLEDGE = 'cx.send(sender, ("ack", origin, number, None))'
RELAY = "if peer not in (cx.id, origin):"

EDITS = {
    "skips_own_messages": (DELIVER, f"self.held.pop(key) if key[0] == cx.id else {DELIVER}"),
    "delivers_duplicates": ("if is_new:", "if is_new or sender == origin:"),
    "no_retransmission": ('cx.arm(name, "100ms")', "pass"),
    "no_holdback": (READY, "True"),
    "releases_only_one": ("while ready :=", "if ready :="),
    "fifo_only": (READY, "number == self.clock[origin]"),
    "scalar_clock": (READY, "number == self.clock[origin] and sum(past.values()) <= sum(self.clock.values())"),
    "needs_equal_clocks": (READY, "past == self.clock"),
    "clock_is_not_copied": ("dict(self.clock)", "self.clock"),
    "no_relay": (RELAY, "if peer != cx.id == origin:"),
    "no_second_acknowledgment": (ACKNOWLEDGE, f"is_new and {ACKNOWLEDGE}"),
}


@pytest.mark.parametrize(
    ("mistake", "test", "reason"),
    [
        ("skips_own_messages", "test_every_member_delivers", "validity"),
        ("delivers_duplicates", "test_unreliable_network", "no_duplication"),
        ("no_retransmission", "test_unreliable_network", "validity"),
        ("clock_is_not_copied", "test_unreliable_network", "validity"),
        ("no_holdback", "test_messages_of_one_sender_stay_in_order", "fifo"),
        ("releases_only_one", "test_messages_of_one_sender_stay_in_order", "validity"),
        ("fifo_only", "test_answer_waits_for_its_question", "'causal'"),
        ("needs_equal_clocks", "test_both_sides_of_a_partition_deliver", "validity"),
        ("no_relay", "test_message_outlives_its_sender", "n2 has not delivered 'news'"),
        ("no_relay", "test_random_faults", "is violated"),
        ("no_second_acknowledgment", "test_cost_is_bounded", "long after the last delivery"),
        ("scalar_clock", "test_random_faults", "'causal'"),
        ("fifo_only", "test_model_checking", "deliveries_are_unique_and_causal"),
    ],
)
def test_mistake_is_caught(mistake, test, reason, tmp_path):
    assert reason in str(failure(NAME, source(NAME, "reference", EDITS[mistake]), test, tmp_path))


@pytest.mark.thorough
def test_sending_the_whole_log_costs_too_much(tmp_path):
    text = source(NAME, "alternative", ("self.log[length:]", "self.log"))
    assert "for the last 15 broadcasts" in str(failure(NAME, text, "test_cost_is_bounded", tmp_path))
