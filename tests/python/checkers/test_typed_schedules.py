"""Schedules of transactions that are typed as text."""

import itertools
import pickle
import random

import pytest

import distlab as dl
from support.tiers import scaled
from support.typed_text import assert_refused_at_marks, fuzz

FORMS = (
    "r1(X); w2(X); c1; a2",
    "S1 : R\u2081(X), W\u2082(X), C\u2081, A\u2082.",
    "H = r1[X=5] \u2192 w2[X=6] \u2192 c1 \u2192 a2",
    "$r_1(X) w_{2}(X, 5) c_1 a_2$",
    "T1:R(X), T2: write(X)\r\nT1:Commit, T2:Abort",
    "read(T1, X) WT2(X) commit(T1) rollback T2",
    "r1(X)w2(X)c1a2",
    "T1: R(X)      COMMIT\r\nT2:      W(X)        ABORT",
    "T1\tT2\r\nread(X)\r\nX := X \u2212 5\r\n\twrite(X)\r\ncommit\t\r\n\tabort",
    "| time | T2 | T1 |\n|---|---|---|\n| t1 | | R(X) |\n| t2 | W(X) | |\n| t3 | | c1 |\n| t4 | Abort | |",
    "\n  T1        T2\n-------------\nread(X);\n          write(X)\n\nCommit\n          rollback\n",
)


def test_every_form_is_the_same_schedule():
    for text in FORMS:
        assert "r1(X) w2(X) c1 a2:" in repr(pickle.loads(pickle.dumps(dl.validate(text)))), text


def test_recoverability_is_that_of_bernstein():
    start = "w1[x] w1[y] r2[u] "
    ends = ("w2[x] r2[y] w2[y] c2 w1[z] c1", "w2[x] r2[y] w2[y] w1[z] c1 c2", "w2[x] w1[z] c1 r2[y] w2[y] c2")
    for classes, end in enumerate((*ends, "w1[z] c1 w2[x] r2[y] w2[y] c2")):
        schedule = dl.validate(start + end)
        assert [schedule.recoverable, schedule.cascadeless, schedule.strict] == [classes > level for level in range(3)]
    assert not dl.validate("w1(x) r2(x) a1 c2").recoverable
    assert dl.validate("w1(x) a1 r2(x) c2").strict
    assert "as long as T2 commits only after T1" in str(dl.validate("w1(x) r2(x)"))


def test_timestamp_ordering_is_that_of_garcia_molina():
    text, stamps = "r1(B) r2(A) r3(C) w1(B) w1(A) w2(C) w3(A)", {"T1": 200, "T2": 150, "T3": 175}
    assert dl.validate(text).timestamp_ordering(stamps, thomas=True).aborted == ["T2"]
    assert str(dl.validate(text, timestamps=stamps)).endswith("aborts T2, T3")
    assert dl.validate("r2(y) w1(x) r2(x) w2(y)").timestamp_ordering(thomas=True).aborted == ["T2"]


def test_anomalies_and_isolation_levels():
    assert dl.validate("r1(x) w2(x) c2 w1(x)").anomalies == {"lost update": "r1(x) w2(x) w1(x)"}
    assert set(dl.validate("r1(x) w2(x) r1(x)").anomalies) == {"dirty read", "non-repeatable read"}
    skew = dl.validate("r1(x) r2(y) w1(y) w2(x) c1 c2")
    assert not skew.anomalies and skew.history.check("snapshot-isolation").ok
    assert not skew.history.check("serializable").ok
    assert not dl.validate("w1(x) r2(x) a1 c2").history.check("read-committed").ok
    assert not skew.conflict_equivalent("r1(x)") and not skew.view_equivalent("r1(x)")


def text_of(ops):
    return " ".join(f"{kind}{owner}" + (f"({item})" if item else "") for _, kind, owner, item in ops)


def effects(ops):
    state, seen = {}, {}
    for at, kind, _, item in ops:
        if kind == "w":
            state[item] = at
        elif kind == "r":
            seen[at] = state.get(item)
    return state, seen


def can_lock(ops, conflicts, kept):
    """Try all lock points. The locks of the kinds in ``kept`` are held until the commit."""

    def needed_until(op):
        own = [other for other in ops if other[2:] == op[2:]]
        return max(other[0] for other in ops if other[2] == op[2]) if any(o[1] in kept for o in own) else own[-1][0]

    limits = [(needed_until(a), a[2], b[0], b[2]) for a, b in conflicts]
    points = itertools.product([step / 4 for step in range(-3, 4 * len(ops)) if step % 4], repeat=3)
    return any(all(max(end, point[i]) < min(start, point[j]) for end, i, start, j in limits) for point in points)


@pytest.mark.thorough
def test_classes_agree_with_exhaustive_searches():
    for seed in range(scaled(25, 300)):
        rng = random.Random(seed)
        owners = rng.sample([0, 1, 2] * 3, 9)
        ops = [
            (at, rng.choice("rw"), owner, rng.choice("xyz")) if owner in owners[at + 1 :] else (at, "c", owner, "")
            for at, owner in enumerate(owners)
        ]
        schedule = dl.validate(text_of(ops))
        pairs = [(a, b) for a, b in itertools.combinations(ops, 2) if a[3] == b[3] and a[2] != b[2] and "w" in a + b]
        for order in itertools.permutations(range(3)):
            serial, names = [op for owner in order for op in ops if op[2] == owner], [f"T{owner}" for owner in order]
            same = all(serial.index(a) < serial.index(b) for a, b in pairs)
            assert same == (names in schedule.orders) == schedule.conflict_equivalent(text_of(serial)), seed
            same = effects(serial) == effects(ops)
            assert same == (names in schedule.view_orders) == schedule.view_equivalent(text_of(serial)), seed
        cycle = schedule.cycle or []
        assert bool(cycle) != bool(schedule.orders) and set(itertools.pairwise(cycle + cycle[:1])) <= set(
            schedule.edges
        )
        found = [schedule.two_phase_locking, schedule.strict_two_phase_locking, schedule.rigorous]
        assert found == [can_lock(ops, pairs, kept) for kept in ("", "w", "rw")], seed
        holds, by_name = schedule.history.check("pl-3"), schedule.history.check("serializable")
        if holds.vacuous:
            continue
        holds = holds.ok
        differs, is_only_view = holds != schedule.conflict_serializable, not holds and bool(schedule.view_orders)
        assert (differs or is_only_view) == (by_name.ok is None and "Adya" in by_name.assumption), seed
        writes = [op[2:] for op in ops if op[1] == "w"]
        assert not differs or len(set(writes)) < len(writes), seed


def test_a_serializable_schedule_may_be_impossible_under_two_phase_locking():
    schedule = dl.validate("w1(x) r2(x) c2 r3(y) c3 w1(y) c1")
    assert schedule.orders == [["T3", "T1", "T2"]] and not schedule.two_phase_locking


def test_unreadable_text_is_refused_with_its_position():
    texts = (
        "@",
        "r1(X);\n @w(X)",
        "r1(X) c1 @w1(X)",
        "r1(X) @w2(x)",
        "@ul1(A)",
        "@r1(X, Y)",
        "T1: R(A) @W(A) T2: R(A)",
    )
    misleading = ("r1(x0) @w1(x1)", "w1(x,1) @r2(x,0)", "T1: @r2(x)", "S1: c1 @S2: c2")
    assert_refused_at_marks(dl.validate, *texts, *misleading, "".join(f"c{n} " for n in range(50)) + "@c50")
    assert_refused_at_marks(dl.validate, "r1(X) e1 @w1(X)", "r1(X) @b1", "xl1(X) @sl1(X)", "c1 @l1(X)")
    fuzz(dl.validate, *FORMS)


def test_a_table_must_show_the_owner_and_the_order_of_operations():
    texts = ("T1 | T2\nR(A) | @W(A)", "T1    @T2\nR(A)\nW(A)", "T1 T2\n@read(A)", "T1 | T2\n@r2(A) |", "T1|T2\n||@R(A)")
    shifted = "T1    T2\n      R(A)\n            @W(A)"
    assert_refused_at_marks(dl.validate, *texts, shifted, "T1|T2\nA := read@(B)", "T1|T2\n@N := 2 A")


def test_given_locks_are_judged_instead_of_possible_ones():
    cases = {  # well formed, legal, 2PL, strict, rigorous
        "sl1(A) sl2(A) r1(A) c2 xl1(A) w1(A) c1 u1(A)": "yyyyy",
        "S1(A) X1(B) R1(A) U1(A) W1(B) C1": "yyyyn",
        "rl1[x] wl1[x] ru1[x] w1[x] c1 wu1[x]": "yyyyn",
        "l1(A) w1(A) u1(A) l2(A) c1": "yyynn",
        "T1:lock-S(A) T1:read(A) T1:unlock(A) T1:write_lock(A)": "yynnn",
        "sl1(A) sl2(A) xl1(A) w1(A)": "ynyyy",
        "sl1(A) w1(A)": "nyyyy",
        "xl1(A) r2(A)": "nyyyy",
        "r1(A) u2(A)": "nyyyy",
    }
    for text, expected in cases.items():
        schedule = dl.validate(text)
        names = ("well_formed", "legal", "two_phase_locking", "strict_two_phase_locking", "rigorous")
        assert "".join("ny"[getattr(schedule, name)] for name in names) == expected, text
    assert dl.validate("l1(A) u1(A) l2(A) l2(B) u2(B) l1(B)").cycle == ["T1", "T2"]
    fuzz(dl.validate, *cases)


def test_only_the_searches_limit_the_transactions():
    chain = " ".join(f"w{n}(x)" for n in range(12, 0, -1))
    assert dl.validate(chain).orders == [[f"T{n}" for n in range(12, 0, -1)]] and dl.validate(chain).view_serializable
    assert "among others" in str(dl.validate(chain.replace("w", "r")))
    cyclic = dl.validate(chain + " w12(x)")
    assert "unknown" in str(cyclic)
    with pytest.raises(dl.ParameterError, match="at most 8"):
        _ = cyclic.view_serializable


def test_reasons_name_the_first_operation_that_blocks():
    assert str(dl.validate("r2(Z) w2(Z) r1(Z) w1(Z)")).count("T2 cannot unlock Z before r1(Z)") == 2
    assert "as long as T2 aborts too" in str(dl.validate("w1(X) r2(X) a1"))


@pytest.mark.usefixtures("bare_verdicts")
def test_checkers_take_schedules_with_the_order_of_their_writes():
    for text in ("r1(X) w2(X) w1(X)", "S: r1[X]; w2[X]; w1[X]; c1", "T1:R(X), T2:W(X), T1:W(X)"):
        for history in (text, dl.History.parse(text), dl.validate(text).history):
            assert dl.check(pickle.loads(pickle.dumps(history)), "conflict-serializable").ok is False, text
    assert dl.classify("r1(X) w2(X) w1(X)").weakest == ("snapshot-isolation",)
    assert dl.check("r1(X) w1(X) w2(X)", "serializable").ok
    with pytest.raises(dl.HistoryError, match="line 1, column 8"):
        dl.History.parse("r1(X); w(X)")
    with pytest.raises(dl.ParameterTypeError, match=r"dl\.validate"):
        dl.Transactions("r1(X); w2(X)")


def test_there_is_no_verdict_where_textbooks_differ():
    for text, level in (("w1(x) r2(x) c1 c2", "read-committed"), ("w1(x) r2(x) a1 c2", "serializable")):
        with pytest.raises(dl.NoVerdict, match=r"as Adya defines it.* Use check\('pl-[23]'\)"):
            dl.check(text, level).raise_if_bad()


def test_a_specification_still_gets_numbered_kinds():
    class Numbered:
        def initial(self):
            return 0

        def step(self, state, op):
            return op.kind in ("r1", "w2"), state

    assert dl.History.parse("r1(X) w2(X)").check("linearizable", Numbered()).ok


@pytest.mark.thorough
def test_the_graph_leaves_out_aborted_transactions():
    ax = dl.validate("r1(x) w2(x) w2(y) w3(y) r1(y) a3").plot()
    assert {text.get_text() for text in ax.texts} == {"T1", "T2", "x", "y", ""} and "cycle" in ax.get_title()


def test_the_steps_say_where_aborted_transactions_count():
    steps = str(dl.validate("r2(X); r1(X); r2(Y); w1(X); r1(Y); w2(X); a1; a2"))
    assert "no conflicts among the transactions that do not abort" in steps
    assert "cycle through a transaction that aborts" in steps
    assert "form a cycle\n" in str(dl.validate("r1(X) w2(X) w1(X) r3(Y) a3"))


def test_a_row_for_each_transaction_is_read_from_left_to_right():
    for seed in range(scaled(30, 600)):
        rng = random.Random(seed)
        owners = rng.sample([1, 2, 3] * 3, 9)
        cells = [rng.choice(["R(X)", "write(X)", "W(Y)", "r[Y]"]) for _ in owners[1:]] + ["Commit"]
        steps, gap = list(zip(owners, cells, strict=True)), (" ", " | ", "\t")[seed % 3]
        rows = [
            gap.join([f"T{row}:", *(cell if owner == row else " " * len(cell) * (gap == " ") for owner, cell in steps)])
            for row in (2, 1, 3)
        ]
        text = rng.choice(["", "\n    "]) + "\n    ".join(rows)
        listed = dl.validate(", ".join(f"T{owner}:{cell}" for owner, cell in steps))
        assert (repr(dl.validate(text)), str(dl.validate(text))) == (repr(listed), str(listed)), text


def test_rows_must_show_the_order_of_operations():
    texts = ("T1: R(A) W(A)\nT2: @R(A) W(A)", "T1: R(A) W(A)\nT2:    @W(B)", "T1: R(A) C\nT2:        @w1(A)")
    unaligned = ("T1: R(A) C\nT2:\t\t\t@W(A)", "T1: R(A) W(B)\nT1: @W(A)", "\nT1:      R(A)\n          @T2: W(A)")
    assert_refused_at_marks(dl.validate, *texts, *unaligned, "T1 | R(A) | C\nT2 | @W(A) |")


def test_tabs_order_the_rows_even_if_each_has_one_operation():
    for text in ("T1:\t\tW(X)\nT2:\tR(X)\t", "T1\t\tW(X)\nT2\tR(X)", "T2:\tR(X)\nT1:\t\tW(X)", "T2:\tR(X)\nT1: W(X)"):
        assert dl.validate(text).orders == [["T2", "T1"]], text
    assert dl.validate("T1:R(\t\tX)\nT2:W(X)").orders == [["T1", "T2"]]


def test_rows_may_have_a_heading_of_steps_or_be_short_or_repeated():
    for text in (
        "|time|t1|t2|t3|\n|T1|||W(A)|\n|T2|R(A)|||\n|T3||W(A)||",
        "    1    2    3\n---------\nT1            W(A)\nT2  R(A)\nT3       W(A)",
        "T1 |||W(A)|\nT2 |R(A)|\nT3 ||W(A)",
        "T2: R(A)\nT1:           W(A)\nT3:      W(A)\nT2:                C",
    ):
        assert dl.validate(text).orders == [["T2", "T3", "T1"]], text
    assert not dl.validate("T1: Lock-S(A) Unlock(A) Lock-X(B)").two_phase_locking


def test_a_stored_schedule_keeps_a_reading_that_is_now_refused():
    stored = object.__new__(type(dl.validate("r1(A)")))
    vars(stored).update(_text="r1(A)       w1(A)\n      r2(A)       w2(A)", _timestamps=None)
    assert "read as: r1(A) w1(A) r2(A) w2(A)" in str(stored)
    assert stored.history.check("serializable").ok


def test_lines_that_look_like_rows_without_names_are_refused():
    for text in ("r1(A)       w1(A)\n      r2(A)       w2(A)", "\n       w1(A)\nr2(A)"):
        with pytest.raises(dl.ParameterError, match="line by line"):
            dl.validate(text)
    assert dl.validate("r1(A)  w1(A)\n      r2(A)  w2(A)").conflict_serializable


def test_the_cycle_is_the_first_that_a_search_from_the_lowest_transaction_meets():
    schedule = dl.validate("w1(a) w2(a) w2(b) w3(b) w3(c) w10(c) w10(d) w2(d) w4(e) w5(e) w4(e)")
    assert schedule.cycle == ["T2", "T3", "T10"]


def test_timestamps_beyond_floats_and_64_bits_keep_their_order():
    result = dl.validate("r1(X) w2(X) w1(Y)").timestamp_ordering({"T1": 2**70 + 1, "T2": 2**70})
    assert [step[2:] for step in result.steps] == [
        ("executed", 2**70 + 1, 0),
        ("aborts: below read TS", 2**70 + 1, 0),
        ("executed", 0, 2**70 + 1),
    ]
