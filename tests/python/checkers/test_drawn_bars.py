"""Bars give the times of a typed history, and none is ignored in silence."""

import random
from itertools import product

import pytest

import distlab as dl
from support.drawn_histories import BARS, intervals, picture
from support.tiers import scaled

ROWS = ["|--Wx3--|  |--Wx4--|", "  |-----Rx4-----|", "    |-Rx3-|"]


def spans(text):
    return [(op.process, op.invoked, op.completed) for op in dl.History.parse(text, times="columns")]


def test_bars_without_names_are_one_client_for_each_line():
    history = dl.History.parse("\n".join(ROWS), times="columns")
    assert [op.process for op in history] == ["C1", "C1", "C2", "C3"] and history.check("linearizable").ok


@pytest.mark.parametrize("seed", range(scaled(3, 200)))
def test_a_picture_has_the_order_of_the_intervals_from_which_it_was_drawn(seed):
    rng = random.Random(seed)
    for bar, names, is_below in product(BARS, ["P{}: ", "P{} ", "", "some"], [False, True]):
        if is_below and names == "P{} ":  # a name needs a colon, or a bar after it
            continue
        drawn = intervals(rng)
        text = picture(drawn, names=names, bar=bar, is_below=is_below)
        if names == "P{} " and bar[0] in "[<":
            with pytest.raises(dl.HistoryError):
                spans(text)
            continue
        pairs = list(zip(drawn, spans(text), strict=True))
        for (one, (process, _, end)), (other, (other_process, begin, _)) in product(pairs, pairs):
            assert (process == other_process) == (one.row == other.row), text
            assert (end < begin) == (one.end <= other.begin), text


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("P1: |-Wx1-|\nP2:  |-Rx0-|", [("P1", 5, 9), ("P2", 6, 10)]),
        ("P1 |--Wx1--|\nP2 |-Rx0-|", [("P1", 4, 10), ("P2", 4, 8)]),
        ("|  Wx1  |\n   | Rx0 |", [("C1", 1, 7), ("C2", 4, 8)]),
        ("|--Wx1--| |--Rx1--|", [("C1", 1, 7), ("C1", 11, 17)]),
        ("a: |-Wx1-| b: |-Rx1-|", [("a", 4, 8), ("b", 15, 19)]),
        ("C2: |-Wx1-|\n     |-Rx1-|", [("C2", 5, 9), ("C3", 6, 10)]),
        ("|-Wx1-| Wx2 |-Wx3-|", [("C1", 1, 5), ("C1", 8, 10), ("C1", 13, 17)]),
        ("|-Wx1-|-Wx2-|----|-Wx3-|-->", [("C1", 1, 5), ("C1", 7, 11), ("C1", 18, 22)]),
        ("|<-Wx1->|\n |<-Rx1->|", [("C1", 2, 6), ("C2", 3, 7)]),
        ("P1: Wx1\n-----------\nP2:     Rx1\n|----------->", [("P1", 4, 6), ("P2", 8, 10)]),
        ("[W(x)1---]\n[ --Rx1]", [("C1", 1, 8), ("C2", 1, 6)]),
        ("P1: |---Wx1---Rx1--->", [("P1", 8, 10), ("P1", 14, 16)]),
        ("P1 |---Wx1--->\nP2 |-------Rx1-->", [("P1", 3, 5), ("P2", 7, 9)]),
        (" |-Wx1-|\n |-Rx1-|\n|---|---|---|\n0   1   2\n<--- time --->", [("C1", 2, 6), ("C2", 2, 6)]),
        ("| Process | Steps |\n|---|---|\n| P1 | Wx1 |", [("P1", 0, 2)]),
        ("P1 | Wx1 | P2 | Rx1", [("P1", 5, 7), ("P2", 16, 18)]),
    ],
)
def test_the_inside_of_a_bar_is_its_interval(text, expected):
    assert spans(text) == expected


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("P1: |--Wx1------\nP2:          |--Rx0--|", "line 1, column 8: the bar .* is open.*1 in all"),
        ("|--Wx1--   |--Wx2--|\n------Rx0--|", "line 1, column 4: the bar .* is open.*2 in all"),
        ("P1: |--Wx1--|  |-----|\nP2: |--Rx0--|", "line 1, column 16: .* no operation"),
        ("P1: Wx1 |------|\nP2:   Rx0 |--|", "line 1, column 9: .* no operation"),
        ("P1 |------| Wx1\nP2    |--| Rx0", "no operation"),
        ("P1: |--Wx1--Wx2--|\nP2: |--Rx0--|", "line 1, column 5: .* no operation"),
        ("P1: |--Wx1--|\n      |----|", "line 2, column 7: .* no operation"),
        ("  |---------|\nP1: Wx1\n     |=====|\nP2:    Rx0", "line 1, column 3: .* no operation.*2 in all"),
        ("P1: Wx1\n    |------------\nP2:      Rx0", "line 2, column 5: .* no operation"),
        ("P1: Wx1\n    |----------->\nP2:      Rx0", "line 2, column 5: .* no operation"),
        ("P1: Wx1\n    |           |\nP2:      Rx0", "line 2, column 5: .* no operation"),
        ("P1: Wx1      Wx2\n    |------|------|\nP2:      Rx0", "line 2, column 5: .* no operation"),
        ("P1: |-Wx1-|\nP2:\t\t|-Rx0-|", "width of a tab"),
    ],
)
def test_a_bar_that_gives_no_certain_times_is_refused(text, problem):
    with pytest.raises(dl.HistoryError, match=problem):
        spans(text)


def test_an_open_bar_of_a_pending_operation_lasts_for_ever():
    assert dl.History.parse("|------Wx1?--\n|-Rx1-|", times="columns").check().ok


@pytest.mark.parametrize("times", [None, "lockstep"])
@pytest.mark.parametrize("text", ["\n".join(ROWS), "|W(x)a---|\n|R(x)a-|", "P1: W(x)a---\nP2: R(x)a--"])
def test_bars_need_columns(text, times):
    with pytest.raises(dl.HistoryError, match=r"line 1, column \d: .*times='columns'"):
        dl.History.parse(text, times=times)


@pytest.mark.parametrize("text", ["P1 | Wx1 | Rx | Rx1\nP2 | Rx0", "|--Wx1--|--Rx|--Rx1--|", "(--Wx1--)", "|==Wx1==|"])
def test_a_mistyped_operation_or_an_unknown_style_is_refused(text):
    with pytest.raises(dl.HistoryError, match="line 1"):
        spans(text)


@pytest.mark.parametrize("head", "\u25b6\u25ba\u25b8\u25b7\u27f6\u2794\u27a4")
def test_a_typeset_arrowhead_ends_the_line_of_a_process(head):
    text = "P1: W(x)1 ----------->\nP2: ------ R(x)0 -- R(x)1 >"
    typeset = text.replace("-", "\u2500").replace(">", head)
    assert list(dl.History.parse(typeset, times="columns")) == list(dl.History.parse(text, times="columns"))
