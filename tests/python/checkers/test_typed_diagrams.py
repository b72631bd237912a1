"""Space-time diagrams that are typed as text."""

import itertools
import pickle
import random

import pytest

import distlab as dl
from support.tiers import scaled
from support.typed_text import assert_refused_at_marks, fuzz

FORMS = (
    "P1: a b; P2: c d; P3: e f; b -> c, d -> f",
    "\ufeffP\u2081: a, b\r\nP\u2082: c, d\r\nP\u2083: e, f\r\nMessages: b \u2192 c, and d \u2192 f.",
    "P1: a -> b | P2: c -> d | P3: e -> f | m1: b-->c, m2: d-->f",
    "P1 = {a, b}, P2 = {c, d}, P3 = {e, f}, b->c d->f",
    "Process P1: a b=send(m1); P2: c = receive m1 from P1, d = send m2 to P3; P3: e f=r(m2)",
    "P1 -a---b--->\nP2: --c--d--\nP3 -- e -- f\nb --> c, d --> f",
    "b->c; d->f; P1: a; P2: c d; P1: b; P3: e f",
)


def test_every_form_gives_the_timestamps_of_coulouris():
    for text in FORMS:
        diagram = pickle.loads(pickle.dumps(dl.causality(text)))
        assert diagram.lamport == {"a": 1, "b": 2, "c": 3, "d": 4, "e": 1, "f": 5}, text
        assert diagram.vector_clock("f") == dl.clocks.Vector([2, 2, 2])
        assert diagram.concurrent() == [(event, "e") for event in "abcd"]
        assert diagram.total_order == list("aebcdf")


def test_clocks_may_start_elsewhere_and_step_by_other_amounts():
    assert list(dl.causality(FORMS[0], start={"P2": 10}, step=2).lamport.values()) == [2, 4, 12, 14, 2, 16]
    diagram = dl.causality("P: a b c; Q: d e; a -> d, e -> b", start=[42, 40], rate=[6, 10])
    assert diagram.lamport == {"a": 48, "b": 61, "c": 67, "d": 50, "e": 60}
    assert "61 = max(48 + 6, 60 + 1)" in str(diagram) and diagram.vector_clock("c") == dl.clocks.Vector([3, 2])
    for wrong in ({"step": 0}, {"start": [1]}, {"rate": {"P9": 2}}, {"rate": 2, "step": 2}):
        with pytest.raises(dl.ParameterError, match=next(iter(wrong))):
            dl.causality(FORMS[0], **wrong)


def test_ambiguous_events_are_refused_and_an_unusual_order_is_shown():
    assert_refused_at_marks(dl.causality, "P: @local step, send(m)", "P: send(m), @write x")
    with pytest.raises(dl.ParameterError, match="numbers as names"):
        dl.causality("P: 1 2; Q: 3 4; 1 -> 4").cut([1, 2])
    assert "order (P2,P1)" in str(dl.causality("P2: a; P1: b; a -> b"))


def test_cuts_take_frontiers_sets_and_counts():
    diagram = dl.causality(FORMS[0])
    for cut in ("b e", "{a, b, e}", {"b", "e"}, (2, 0, 1), {"P1": "b", "P2": 0, "P3": 1}):
        assert (diagram.cut(cut).inside, diagram.cut(cut).in_transit) == (list("abe"), [("b", "c")])
    for cut in ("a b d", "z", (1, 1), (3, 0, 0), {"P1": 1}, {0, 1, 2}, {"P1": "c", "P2": 0, "P3": 0}):
        with pytest.raises(dl.ParameterError, match="cut"):
            diagram.cut(cut)


def test_a_message_may_have_several_receivers_or_none():
    diagram = dl.causality("P: send(m) send(k); Q: recv(m); R: receive(m)")
    assert diagram.cut("send(k) receive(m)@Q").in_transit == [("send(m)", "recv(m)@R"), ("send(k)", None)]
    assert dl.causality("P: s1; Q: r1").concurrent("s1") == ["r1"]
    assert dl.causality("P:\n a: send(m)\n b: recv(m)").processes["P"] == []


def test_order_and_cuts_agree_with_the_transitive_closure():
    for seed in range(scaled(10, 500)):
        rng, events = random.Random(seed), "abcdefgh"
        lanes = [[], [], []]
        for event in events:
            rng.choice(lanes).append(event)
        arrows = rng.sample(list(itertools.combinations(events, 2)), 4)
        lines = [f"P{index}: {' '.join(lane)}" for index, lane in enumerate(lanes)] + [f"{a}->{b}" for a, b in arrows]
        diagram = dl.causality("\n".join(lines))
        before = {*arrows, *(pair for lane in lanes for pair in itertools.pairwise(lane))}
        for _ in range(3):
            before |= {(a, d) for a, b in before for c, d in before if b == c}
        assert {(a, b) for b in events for a in diagram.past(b)} == before, seed
        assert {(a, b) for a in events for b in diagram.future(a)} == before, seed
        cuts = diagram.cuts()
        for counts in itertools.product(*(range(len(lane) + 1) for lane in lanes)):
            cut = diagram.cut(counts)
            assert bool(cut) == (counts in cuts) == all(a in cut.inside for a, b in before if b in cut.inside), seed


def test_unreadable_text_is_refused_with_its_position():
    texts = ("@", "@a b", "P: a\nQ: @a", "P: a; a -> @z", "P: @recv(m)", "P: @a b; Q: c d; b->c, d->a", "P: a; @p: b")
    prose = ("P: @send to Q", "P: @a sends m", "P: @a(send)", "P: send m to Q; R: @recv m", "P: a; Q: b; x: @a -> b")
    assert_refused_at_marks(dl.causality, *texts, *prose)
    assert_refused_at_marks(dl.causality, "P: @a: send(m)", "P: a @b -> c", "P: @a[1,0]", "P: send m to Q, @R; R: x")
    fuzz(dl.causality, *FORMS)


@pytest.mark.thorough
def test_the_picture_names_events_and_marks_the_message_that_breaks_a_cut():
    ax = dl.causality(FORMS[0]).plot(cut="a c")
    assert {"f", "(2,2,2)"} <= {text.get_text() for text in ax.texts}
    assert len({text.arrowprops["color"] for text in ax.texts if text.arrowprops}) == 2


def test_initial_vectors_change_timestamps_but_neither_order_nor_cuts():
    text = "P: a b; Q: c d; R: e; b -> d"
    from_zero = dl.causality(text)
    for start in ({"P": (2, 1, 0), "Q": dl.clocks.Vector([1, 4, 0])}, [[2, 1, 0], [1, 4, 0], [0, 0, 0]]):
        found = dl.causality(text, start=start)
        expected = [[3, 1, 0], [4, 1, 0], [1, 5, 0], [4, 6, 0], [0, 0, 1]]
        assert list(map(found.vector_clock, "abcde")) == list(map(dl.clocks.Vector, expected))
        assert (found.cuts(), found.concurrent()) == (from_zero.cuts(), from_zero.concurrent())
        assert found.lamport == from_zero.lamport
    for start in ({"P": (1, 1, 0)}, {"P": (1, 0)}, {"P": (1, 0, 0), "Q": 2}, {"X": (0, 0, 0)}, {"P": (-1, 0, 0)}):
        with pytest.raises(dl.ParameterError, match="start"):
            dl.causality(text, start=start)


def test_an_event_may_have_its_kind_in_parentheses():
    text = "A: a1 (send p to B), a2 (local), a3 (receive q)\nB: b1 (receives p from A) b2(internal event) b3 (send q)"
    assert str(dl.causality(text)) == str(dl.causality("A: a1 a2 a3; B: b1 b2 b3; a1 -> b1; b3 -> a3"))
    assert dl.causality("A: send(local); B: recv(local)").lamport == {"send(local)": 1, "recv(local)": 2}
    assert_refused_at_marks(dl.causality, "A: @a (send to B)", "A: a (send p to C); B: @b (receive p)")
    fuzz(dl.causality, text)


def test_processes_may_have_bullets_and_peers_parentheses():
    text = "- P1: a, send m1 (to P2);\n * P2: receive m1 (from P1), b\n\u2022 a -> b"
    assert str(dl.causality(text)) == str(dl.causality("P1: a send(m1); P2: recv(m1) b; a -> b"))
    assert_refused_at_marks(dl.causality, "P1: send m1 (to P3); P2: @receive m1")
    fuzz(dl.causality, text)


@pytest.mark.parametrize(
    "text",
    [
        "P1: send(P2) recv(P2); P2: send(P1) recv(P1)",
        "P: send(q) recv(q); Q: send(p) recv(p)",
        "P1: send(2) recv(3); P2: send(3) recv(1); P3: send(1) recv(2)",
    ],
)
def test_a_peer_is_not_taken_for_a_message(text):
    with pytest.raises(dl.ParameterError, match="may be the other process"):
        dl.causality(text)
    assert len(dl.causality("P1: send(1) recv(2); P2: send(2) recv(1)").messages) == 2


def test_a_name_before_a_send_is_refused_if_commas_separate_the_other_events():
    with pytest.raises(dl.ParameterError, match=r"'b send m1'.*b=send\(m1\)"):
        dl.causality("P1: a, b send m1; P2: c receive m1, d")
    assert dl.causality("P1: a, b=send(m1); P2: c (receive m1), d").relation("b", "c") == "before"
