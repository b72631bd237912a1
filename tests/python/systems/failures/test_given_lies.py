"""Byzantine generals whose traitors send given messages, as in worked examples."""

import pytest

import distlab as dl

A, R = "attack", "retreat"


def test_a_traitorous_lieutenant_is_outvoted():
    """Figure 3 of Lamport, Shostak and Pease (1982)."""
    generals = dl.Generals(4, order=A, lie={"g3": {"g1": A, "g2": R}}, check_invariants=True).run()
    assert generals.traitors == ["g3"] and generals.decisions == {"g1": A, "g2": A}
    assert generals.received("g2") == {("g0",): A, ("g0", "g1"): A, ("g0", "g3"): R}
    assert generals.received("g1")["g0", "g3"] == A


@pytest.mark.parametrize(("third", "decision"), [(A, A), (R, R), (None, R)])
def test_all_lieutenants_take_the_majority_of_a_traitorous_commander(third, decision):
    """Figure 4 of Lamport, Shostak and Pease (1982). A missing order counts as retreat."""
    generals = dl.Generals(4, lie={"g0": {"g1": A, "g2": R, "g3": third}}).run()
    assert generals.decisions == dict.fromkeys(("g1", "g2", "g3"), decision)
    assert generals.metrics["sent"] == 9 - (third is None)


def test_one_of_three_generals_cannot_tell_who_lies():
    """Figures 1 and 2 of Lamport, Shostak and Pease (1982)."""
    lieutenant = dl.Generals(3, order=A, lie={"g2": {"g1": R}}).run()
    commander = dl.Generals(3, lie={"g0": {"g1": A, "g2": R}}).run()
    assert lieutenant.received("g1") == commander.received("g1") == {("g0",): A, ("g0", "g2"): R}
    assert lieutenant.obeyed is False


def test_signatures_expose_a_commander_and_stop_a_lieutenant():
    """Figure 5 of Lamport, Shostak and Pease (1982)."""
    generals = dl.Generals(3, signed=True, lie={"g0": {"g1": A, "g2": R}}).run()
    assert generals.decisions == {"g1": R, "g2": R} and set(generals.received("g1").values()) == {A, R}
    assert dl.Generals(3, signed=True, order=A, lie={"g2": {"g1": R}}).run().received("g1") == {("g0",): A}


def test_a_route_overrides_its_receiver_and_other_messages_are_truthful():
    lie = {"g6": {("g0", "g2", "g6", "g1"): A, "g1": R}, "g5": {("g0", "g5", "g2"): R}}
    generals = dl.Generals(7, rounds=2, order=A, lie=lie, check_invariants=True).run()
    false = {path[1:] for path, order in generals.received("g1").items() if order == R}
    assert false == {("g6",), ("g3", "g6"), ("g4", "g6"), ("g5", "g6"), ("g5", "g2")}
    assert generals.obeyed


def test_the_lies_of_a_verdict_reproduce_it():
    for verdict in dl.Generals(3).every_lie():
        assert dl.Generals(3, order=verdict.order, lie=verdict.lies).run().decisions == verdict.decisions


def test_given_lies_can_be_saved_and_explored():
    generals = dl.Generals(["king", "ann", "bob"], order=A, lie={"bob": {"ann": R}})
    assert dl.load(generals.save()).run().decisions == {"ann": R}
    assert generals.explore().violation.property == "LoyalObeyed"
    assert dl.Generals(3, order=A, lie={"g2": {"g1": A}}).explore().ok


@pytest.mark.parametrize(
    ("options", "parameter"),
    [
        ({"lie": {"g9": {}}}, "lie"),
        ({"lie": {"g1": A}}, "lie['g1']"),
        ({"lie": {"g1": [A]}}, "lie['g1']"),
        ({"lie": {"g1": [A, "flee"]}}, "lie['g1']"),
        ({"lie": {"g1": {"g0": A}}}, "lie['g1']"),
        ({"lie": {"g1": {"g1": A}}}, "lie['g1']"),
        ({"lie": {"g1": {"g9": A}}}, "lie['g1']"),
        ({"lie": {"g1": {(): A}}}, "lie['g1']"),
        ({"lie": {"g1": {("g0", "g2", "g3"): A}}}, "lie['g1']"),
        ({"lie": {"g1": {("g0", "g2", "g1", "g3"): A}}}, "lie['g1']"),
        ({"lie": {"g1": {"g2": "flee"}}}, "lie['g1']['g2']"),
        ({"lie": {"g1": {"g2": A}}, "rounds": 0}, "lie['g1']"),
        ({"lie": {"g1": {"g2": A}}, "traitors": ["g2"]}, "traitors"),
        ({"lie": {"g1": {"g2": A}}, "traitors": 1}, "traitors"),
    ],
)
def test_a_lie_that_selects_no_message_is_refused(options, parameter):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError)) as found:
        dl.Generals(4, **options)
    assert found.value.parameter == parameter
