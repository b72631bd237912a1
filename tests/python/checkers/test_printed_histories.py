"""Histories in the notations of textbooks: method calls, truth values and separators."""

import random

import pytest

import distlab as dl
from support.tiers import scaled
from support.typed_text import PIECES


def spans(text):
    return [(op.process, op.invoked, op.completed) for op in dl.History.parse(text, times="columns")]


@pytest.mark.parametrize("removal", ["q.deq({})", "q.deq():{}", "q.dequeue() -> {}", "deq(q)={}"])
def test_method_calls_are_operations_on_their_object(removal):
    text = "A: -|q.enq(x)|--|q.enq(y)|->\nB: ---------------------------|{}|->"
    for value in "xy":
        history = dl.History.parse(text.format(removal.format(value)), times="columns")
        assert history.check("linearizable").ok == (value == "x")


def test_method_calls_keep_their_columns():
    assert spans("A: r.write(1) r.read():1 r.read(1)") == spans("A: write(r,1) read(r)= 1 read(r,1)")
    assert dl.check("A: s.pop(empty) s.push(1) s.pop(1)", "linearizable").ok
    with pytest.raises(dl.HistoryError, match="column 4.*its result"):
        dl.History.parse("A: q.deq()")


def test_damaged_method_calls_are_read_or_refused():
    text, lengths = "A: q.enq(x) q.deq():x\nB: r.write(1) r.read(1)", set()
    for seed in range(scaled(80, 5_000)):
        rng = random.Random(seed)
        at = rng.randrange(len(text))
        try:
            lengths.add(len(spans(text[:at] + rng.choice(PIECES) + text[at:])))
        except dl.HistoryError:
            lengths.add(None)
    assert lengths == {4, None}


def test_a_removal_with_an_argument_and_no_result_is_refused():
    with pytest.raises(dl.HistoryError, match=r"deq\(q\)=x"):
        dl.History.parse("A: enq(q,x) deq(q,x)")
    assert dl.History.parse("A: pop(list,0)=x")[0].argument == 0


@pytest.mark.parametrize(
    "text",
    [
        "P1: W(x)a \u2500\u2500\u25ba R(x)a",
        "P1: W(x)a - R(x)a",
        "A: ---|q.enq(x)|--",
        "P1: --- W(x)1 --- R(x)1\nP2: \u2014 R(x)1",
    ],
)
def test_loose_dashes_are_refused_with_the_option_that_reads_them(text):
    with pytest.raises(dl.HistoryError, match="times='columns'"):
        dl.History.parse(text)
    assert len(spans(text)) == text.count("(")


def test_a_queue_can_be_empty_or_peeked_at():
    assert dl.check("A: q.deq():EmptyException q.enq(x) q.peek(x) q.deq(x)", "linearizable").ok
    assert not dl.check("A: q.enq(x) q.deq():EmptyException", "linearizable").ok
    assert dl.check("A: q.enq(empty) q.deq(empty)", "linearizable").ok


@pytest.mark.parametrize(
    ("initial", "same", "other"),
    [
        (False, "False", "True"),
        (True, "TRUE", "false"),
        ("false", "false", "true"),
        ("5", "5", "6"),
        ("True", "True", "a"),
    ],
)
def test_the_initial_value_matches_its_spelling_in_the_text(initial, same, other):
    for given in (initial, {"x": initial}):
        assert dl.History.parse(f"A: R(x,{same}) W(x,{other}) R(x,{other})", given).check("linearizable").ok
        assert not dl.History.parse(f"A: R(x,{other}) W(x,{other})", given).check("linearizable").ok


def test_nil_beside_a_write_of_zero_is_refused():
    text = "P1: W(x)0\nP2:        R(x)NIL"
    with pytest.raises(dl.HistoryError, match="initial='unset'"):
        dl.History.parse(text, times="columns")
    assert not dl.History.parse(text, "unset", times="columns").check("linearizable").ok
    assert dl.History.parse(text, 0, times="columns").check("linearizable").ok
    assert len(spans(text.replace("W(x)", "W(y)"))) == 2
    assert dl.check(text, "sequential", initial=0).ok


@pytest.mark.parametrize("mark", [";", " \u00b7"])
def test_named_processes_may_share_a_line(mark):
    assert list(dl.History.parse(f"P1: W(x)a{mark} P2: R(x)a")) == list(dl.History.parse("P1: W(x)a\nP2: R(x)a"))


def test_names_comments_and_strings_to_append_to_are_not_rewritten():
    assert [op.process for op in dl.History.parse("a//b: W(x,1) // q.deq(); c: W(x,2)")] == ["a//b"]
    assert dl.History.parse("append(x,a) get(x)=1a", "1").initial == "1"


def test_commas_may_separate_operations():
    text = "| A | W(x)a, W(x,b), R(x)=b, R(x)b |\n| B | R(x)a, R(x)b |"
    assert spans(text) == spans(text.replace(", ", "  "))


def test_one_operation_on_each_line_has_no_verdict_if_time_may_run_downwards():
    text = "A: q.enq(x)\nB: q.enq(y)\nC: q.deq():y"
    verdict = dl.check(text, "linearizable")
    assert verdict.ok is None and "top to bottom" in verdict.assumption
    assert dl.History.parse(text, times="lockstep").check("linearizable").ok
    assert dl.check(text.replace(":y", ":x"), "linearizable").ok
    with pytest.raises(dl.HistoryError, match="one line"):
        dl.History.parse(text.replace("C:", "A:"))


@pytest.mark.parametrize(
    "text",
    ["A: W(x,1)\nB: R(x,0)", "A: W(x,1) | B: R(x,0)", "Alice: W(x,1)\nBob: R(x,0)", "A: W(x,1) W(x,2)\nB: R(x,1)"],
)
def test_a_read_that_is_stale_in_the_typed_order_has_no_verdict_without_times(text):
    verdict = dl.check(text, "linearizable")
    assert verdict.ok is None and "Give times" in verdict.assumption
    assert dl.History.parse(text, times="lockstep").check().ok and dl.check(text, "sequential").ok


@pytest.mark.parametrize("text", ["A: W(x,1)\nB: R(x,1)", "A: R(x,1)\nB: W(x,1)", "A: W(x,1)@[0,2]\nB: R(x,0)@[1,3]"])
def test_a_read_that_is_fresh_or_has_times_keeps_its_verdict(text):
    assert dl.check(text, "linearizable").ok


def test_a_history_without_times_plots_its_operations_instead_of_latencies():
    rows = dl.History.parse("A: W(x,1)\nB: R(x,1)").plot().get_yticklabels()
    assert sorted(row.get_text() for row in rows) == ["A", "B"]
    assert dl.History.parse("A: W(x,1)@[0,1]\nB: R(x,1)@[2,4]").plot().get_ylabel() == "latency"


@pytest.mark.parametrize("name", ["P{} ", "P{}\t", "client_{}    "])
def test_a_name_needs_no_colon(name):
    rows = ["W(x)a", "R(x)a q.enq(1)"]
    for gap in ("\n", "; "):
        text = gap.join(name.format(number) + row for number, row in enumerate(rows))
        assert [op.process for op in dl.History.parse(text)] == [name.format(row).strip() for row in (0, 1, 1)]
    assert spans("A W(x)1\nB       R(x)1") == spans("A:W(x)1\nB:      R(x)1")
    assert spans("P1\tW(x)a\t\nP2\t\tR(x)a") == spans("P1:\tW(x)a\t\nP2:\t\tR(x)a")
    assert [op.kind for op in dl.History.parse("Wx1 R(x,1)")] == ["write", "read"]


def test_the_lines_below_a_heading_belong_to_its_process():
    history = dl.History.parse("P1: W(x)1 W(x)3\nP2:\n  R(x)1 W(x)2 // a comment\n\n  Rx1\nP3:\nP4: R(x)0")
    assert list(history) == list(dl.History.parse("P1: W(x)1 W(x)3\nP2: R(x)1 W(x)2 Rx1\nP4: R(x)0"))
    with pytest.raises(dl.HistoryError, match="line 3, column 7"):
        dl.History.parse("P1:\nW(x)1\nR(x)1 $")
    for text in ("history:\nW(x)1\nR(x)0", "A:\nW(x,1)@[0,3]\nR(x,1)@[1,2]\nB:"):
        with pytest.raises(dl.HistoryError, match="without a name"):
            dl.History.parse(text)


@pytest.mark.parametrize("times", [None, "columns"])
def test_a_line_without_a_name_below_a_named_one_is_refused(times):
    with pytest.raises(dl.HistoryError, match="line 2, column 5.*a part of P1"):
        dl.History.parse("P1: W(x)1\n    R(x)0", times=times)
    assert len(dl.History.parse("W(x)1\nR(x)0", times=times)) == 2


def test_a_table_has_the_same_order_with_and_without_names():
    def order(text):
        found = spans(text)
        return [one[2] < other[1] for one in found for other in found]

    for seed in range(scaled(40, 1_000)):
        rng = random.Random(seed)
        rows = [[""] * 4 for _ in range(3)]
        for row, step in zip(rows, rng.sample(range(4), 3), strict=True):
            row[step] = row[rng.randrange(1, 4)] = rng.choice(["W(x)1", "R(x)100"])
        lines = [f"| {' | '.join(row)} |" for row in rows]
        assert order("\n".join(lines)) == order("\n".join(f"| P{i} {line}" for i, line in enumerate(lines))), lines


def test_marks_that_may_be_cells_or_bars_are_refused_if_that_changes_the_order():
    for text in ("| W(x)1 |\n| | R(x)0 |", "|  W(x)1      | |R(x)2|\n|W(x)2| |R(x)0|"):
        with pytest.raises(dl.HistoryError, match="cells of a table"):
            dl.History.parse(text, times="columns")
    assert not dl.History.parse("|W(x)1|\n         |R(x)0|", times="columns").check("linearizable").ok


SPELLINGS = {
    "W(x,1)": ("W(x)1", "W(x)=1", "W(x=1)", "Wx1", "x.write(1)"),
    "R(x,-2)": ("R(x)-2", "R(x) -> -2", "x.read(-2)", "x.read():-2", "x.read() \u2192 -2"),
    "R(x,1.5)": ("R(x)1.5", "x.read():1.5"),
    "enq(q,a)=ok": ("q.enq(a)=ok", "q.enqueue(a) -> ok"),
    "deq(q)=a": ("q.deq(a)", "q.deq():a", "q.dequeue() = a"),
    "pop(s)=nil": ("s.pop(empty)", "s.pop():EmptyStackException"),
    "[R(x,0) W(y,1)]": ("[R(x)0, W(y)1]", "[x.read(0), y.write(1)]"),
}


def test_all_spellings_of_a_history_have_the_same_operations():
    for seed in range(scaled(200, 5_000)):
        rng = random.Random(seed)
        is_transactional = rng.random() < 0.2
        forms = [form for form in SPELLINGS if form.startswith("[") == is_transactional]
        clients = {f"P{number}": rng.choices(forms, k=rng.randint(1, 3)) for number in range(3)}
        text = ""
        for name, operations in clients.items():
            spelled = [rng.choice(SPELLINGS[operation]) for operation in operations]
            if rng.random() < 0.3:
                text += "\n".join([f"\n{name}:", *spelled, ""])
                continue
            head = rng.choice([":", " : "] if is_transactional or "Wx1" in spelled else [":", " ", "\t"])
            text += name + head + " ".join(spelled) + rng.choice(["\n", " // q.deq(); P9: x\n"])
        standard = "\n".join(f"{name}: {' '.join(operations)}" for name, operations in clients.items())
        assert list(dl.History.parse(text)) == list(dl.History.parse(standard)), (seed, text)


def test_the_parser_reads_damaged_text_as_it_reads_the_spelling_that_the_layout_sees():
    def read(text):
        try:
            return list(dl.History.parse(text))
        except dl.HistoryError:
            return None

    whole, accepted = "A q.enq(x), r.read(1) ; P2 W(y)1, W(y)=2 // note\nB:\n s.push(2)\nC: Rx1 \u00b7 D: L(m)", 0
    for seed in range(scaled(300, 10_000)):
        rng = random.Random(seed)
        at = rng.randrange(len(whole))
        text = (
            whole[:at] + rng.choice([piece for piece in PIECES if piece != "\ud800"]) + whole[at + rng.randrange(2) :]
        )
        if (operations := read(text)) is not None:
            accepted += 1
            assert read(dl._core.History.standard_spelling(text.replace("\r", "\n"))) == operations, (seed, text)
    assert accepted > 30


@pytest.mark.parametrize(
    ("text", "column"),
    [("P1\tW(x)1 $", 10), ("A: q.enq(x) q.deq():x $", 23), ("A: q.deq(x)y", 12), ("A: W(x)1; W(x)2", 9)],
)
def test_errors_have_the_columns_of_the_typed_text(text, column):
    with pytest.raises(dl.HistoryError, match=f"line 1, column {column}: expected"):
        dl.History.parse(text)


def test_a_name_before_dashes_needs_its_colon():
    with pytest.raises(dl.HistoryError):
        spans("P1 --- W(x)1\nP2 --------- R(x)1")
