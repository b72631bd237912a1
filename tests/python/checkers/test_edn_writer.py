"""Python values in the EDN logs of histories."""

from __future__ import annotations

import enum
import math
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import distlab as dl
from distlab.checkers.edn import edn


class Level(enum.IntEnum):
    HIGH = 7


def written(value: Any, invoked: float = 0) -> dl.History:
    return dl.History.from_ops([("ann", "write", None, value, None, "ok", invoked, invoked + 1)])


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ([None, True, np.False_, Level.HIGH, np.uint64(2**64 - 1)], "[nil true false 7 18446744073709551615]"),
        (-(10**40), "-1" + "0" * 40),
        ((math.nan, math.inf, -math.inf, -0.0, 2.0, np.float32(0.5)), "[nil ##Inf ##-Inf 0 2 0.5]"),
        ([1e-7, 1e19, 2**-25], "[1e-07 1e+19 2.9802322387695312e-08]"),
        (["a.b", "true", 'say "hi"\n', "\0😀"], '[a.b "true" "say \\"hi\\"\\n" "\0😀"]'),
        ({"b": {10, 9}, (1, 2): np.eye(2)}, "{b #{10 9}, [1 2] [[1 0] [0 1]]}"),
        ([Fraction(1, 3), b"x"], '["Fraction(1, 3)" "b\'x\'"]'),
    ],
)
def test_a_value_is_written_in_its_notation_and_read_back(value: Any, text: str) -> None:
    history = written(value)
    log = history.to_edn() or ""
    assert edn(value) == text and log.count(f":value {text}, :time") == 2
    assert dl.History.from_edn(log).describe(0) == history.describe(0)


def test_an_unpaired_surrogate_stays_in_the_text_and_is_escaped_in_a_file(tmp_path: Path) -> None:
    history = written("\ud800")
    history.to_edn(tmp_path / "history.edn")
    assert ':value "\ud800"' in (history.to_edn() or "")
    assert ':value "\\ud800"' in (tmp_path / "history.edn").read_text(encoding="utf-8")


def test_a_value_that_could_not_be_read_back_is_refused() -> None:
    value: Any = 1
    for _ in range(198):
        value = [value]
    assert dl.History.from_edn(written(value).to_edn() or "")[0].argument == value
    with pytest.raises(dl.HistoryError, match="row 0: EDN may be nested at most 200 levels deep"):
        written([value]).to_edn()


def test_a_list_that_contains_itself_is_refused() -> None:
    value: list[Any] = []
    history = written(value)
    value.append(value)
    with pytest.raises(dl.HistoryError, match="nested at most 200 levels deep"):
        history.to_edn()


def test_a_time_that_overflows_is_refused() -> None:
    history = dl.History.from_columns({"process": ["ann"], "kind": ["read"], "invoked": [0.5], "completed": [1e300]})
    with pytest.raises(dl.HistoryError, match=r"row 0: expected a time .* got 1e300 s"):
        history.to_edn()


@pytest.mark.parametrize("kind", ["txn", "T", "transaction"])
@pytest.mark.parametrize("requested", [None, [("get", "x", None), ("put", "y", 2)]])
def test_the_accesses_of_a_transaction_may_be_its_result(kind: str, requested: Any) -> None:
    history = dl.History.from_ops([(0, kind, None, requested, [("get", "x", 7), ("put", "y", 2)])])
    log = history.to_edn() or ""
    assert ":value [[:r x nil] [:w y 2]]," in log and ":value [[:r x 7] [:w y 2]]," in log
    assert dl.History.from_edn(log).describe(0) == history.describe(0) == "txn[r(x, 7) w(y, 2)]"


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        *((it, f":{it}") for it in ("Counter.Add", "empty?", "bank/audit", "größe", "nil")),
        *((it, f'"{it}"') for it in ("look up", "a,b", "f(x)", "a;b", "}", "", "2pc", ":x", "a/", "a/b/c")),
        ('say "hi"\n', '"say \\"hi\\"\\n"'),
    ],
)
def test_a_kind_that_is_no_keyword_is_written_as_a_string(kind: str, text: str) -> None:
    log = dl.History.from_ops([(0, kind, None, 1)]).to_edn() or ""
    assert f":f {text}, :value 1" in log
    assert [(op.kind, op.argument) for op in dl.History.from_edn(log)] == [(kind, 1)]
