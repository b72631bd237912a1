"""A typed question uses every word, or says that it does not."""

import pickle
import random
import re

import pytest

import distlab as dl
from support.drawn_questions import READERS, silent_misreading
from support.tiers import scaled

CELLS = "\n|---|---|\n| W(x)1 | |\n| | R(x)0 |"
RELAY = "P1: send m1; P2: recv m1, send m2; P3: "
drawn = READERS["drawn history"].read


def test_a_changed_or_added_word_changes_the_reading_or_warns_or_is_refused():
    for name, reader in READERS.items():
        for seed in range(scaled(130, 2_000)):
            assert silent_misreading(reader, seed) is None, f"{name}, seed {seed}"


def test_a_reader_that_skips_unknown_words_breaks_the_law():
    careless = READERS["schedule"]._replace(read=lambda text: dl.validate(re.sub("twice|later|not", "", text)))
    assert any(silent_misreading(careless, seed) for seed in range(130))


def test_a_table_has_the_same_order_with_processes_as_columns_and_as_rows():
    def order(rows):
        history = drawn("\n".join(f"| {' | '.join(row)} |" for row in rows))
        return {(one[:4], other[:4], one.completed < other.invoked) for one in history for other in history}

    for seed in range(scaled(30, 1_000)):
        rng = random.Random(seed)
        names = rng.sample(["Alice", "Bob", "P1", "A", "Client", "Server"], 3)
        rows = [[rng.choice(["", f"W(x){step}"]) for _ in names] for step in range(4)]
        numbered = [["Time", *names], *([str(step), *row] for step, row in enumerate(rows))]
        assert order([names, *rows]) == order(numbered) == order(zip(names, *rows, strict=True)), seed


def test_a_column_keeps_the_order_of_its_process():
    for text in (
        "| Alice | Bob |\n|---|---|\n| W(x)1 | |\n| W(x)2 | |\n| | R(x)2 |\n| | R(x)1 |",
        "| Time | A | B |\n|---|---|---|\n| 1 | W(x)1 | W(y)1 |\n| 2 | R(y)0 | R(x)0 |",
        "Process 1 | Process 2\nW(x)1 W(x)2 | R(x)2\n- | R(x)1",
    ):
        assert drawn(text).check("sequential").ok is False, text


def test_a_second_plausible_reading_is_refused():
    receipts = ("received m2", "deliver m2", "recieve m2", "gets M2", "recvm2", "m1", "recieved", "recv m2 to P2")
    for name, texts in {
        "diagram": [RELAY + end for end in (*receipts, "sned k", "a P4 b", "a; b=recv(m2)", "a; Time: 1 2")],
        "drawn history": ["| 1 | 2 |" + CELLS, "| | t2 | t1 |\n| A | Wx1 | |\n| B | | Rx0 |", "A: Wx1\n<--- time"],
        "history": ["| P1: | P2: |\n| Wx1 | |\n| | Rx0 |", "[W(x,1)=2]"],
        "schedule": ["T1|T2\nT2 R(A)|\n|W(A)", "time|T1|T2\n1|R(A)|\n1||W(A)", "|time|2|1|\n|T1|R(A)||\n|T2||W(A)|"],
        "nodes": ["A=10 or 20", "A=10, size=64", "Peers: 1, 8", "A=10, key k=3"],
        "votes": ["A=2, B=1, w=2", "1(2), 2(1)"],
        "references": ["R A W B", "A B x3"],
    }.items():
        for text in texts:
            with pytest.raises(dl.ParameterError, match="may|suggests|not used"):
                READERS[name].read(text)


@pytest.mark.parametrize("text", ["A 10 B=20, C=30", "A=1, B=2, gamma=3"])
def test_readings_of_clocks_with_two_meanings_are_refused(text):
    with pytest.raises(dl.ParameterError, match="times"):
        READERS["Berkeley"].read(text)


@pytest.mark.filterwarnings("error")
def test_similar_text_with_one_reading_does_not_warn():
    for name, texts in {
        "diagram": [RELAY + "recv m2 deliver_m2 end", "P: l m send(m); Q: recv(m)", "P1: P11 a; P2: b; a -> b"],
        "drawn history": ["| Before | After |" + CELLS, "| Process | 1 | 2 |\n| 1 | Wx1 | |\n| 2 | | Rx0 |"],
        "nodes": ["Nodes: alpha 10 beta 20", "A 10 and beta 20", "A: 1, 8"],
        "votes": ["p=1, q=1, r=1"],
        "Berkeley": ["Node 1=3:00, Node 2=3:10", "alpha=1, gamma=2"],
    }.items():
        for text in texts:
            READERS[name].read(text)


def test_an_error_shows_an_accepted_form():
    for name, text, advice in [
        ("history", "P1: Wx1\nClient A: R x 1", "'A: R(x)1'?"),
        ("history", "W1(x)a R1(x)b", "'P1: W(x)a R(x)b'?"),
        ("history", "P1: Wx1 twice", "'P1: Wx1 twice', and an accepted one is"),
        ("history", "| A | B |" + CELLS, "times='columns'"),
        ("drawn history", "Process 1   Process 2\nWx1", "'| Process 1 | Process 2 |'"),
        ("drawn history", "Time | A | B\n2 | Wx1 |\n1 | | Rx0", "a later step"),
        ("drawn history", "| A | A |" + CELLS, "a different process"),
        ("drawn history", "A | B\nWx1", "a cell below each heading"),
        ("drawn history", "A | B\nWx1 Wx2 | Rx1 Rx2", "one operation in each cell"),
        ("diagram", "P1: sned m; P2: recv m", "'P1: send(m); P2: recv(m)'?"),
        ("schedule", "T1 reads X, then w2X", "'r1(X), w2(X)'?"),
        ("nodes", "A is 10, B is 20", "'A=10, B=20'?"),
        ("votes", "A gets 2", "'A=2'?"),
        ("Berkeley", "A 3:00, B 3:25", "'A=3:00, B=3:25'?"),
        ("references", "r1 w2", "'1r 2w'?"),
        ("page table", "page vaild frame\n1 1 2", "'page valid frame'?"),
        ("frames", "page laoded\n1 2", "'page loaded'?"),
        ("rate", "5 kops/s", "200/s"),
    ]:
        with pytest.raises(dl.ParameterError, match=re.escape(advice)):
            READERS[name].read(text)


def test_a_verdict_shows_how_its_history_was_read():
    verdict = pickle.loads(pickle.dumps(drawn("| A | B |" + CELLS).check()))
    assert "read as:\n  A: write(x, 1)@[0,1]\n  B: read(x)" in str(verdict)
