"""Write histories as Jepsen logs, in EDN."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import repeat
from typing import TYPE_CHECKING, Any

import numpy as np

from .. import _core
from ._history_columns import TRANSACTION_KINDS, accesses

if TYPE_CHECKING:
    from .history import History

__all__: list[str] = []


def log(history: History) -> str:
    """Return a history as a Jepsen log, with keys as ``[key value]`` and processes as numbers."""
    native, columns = history.native, history.columns
    kinds, has_own_machine = columns["kind"], isinstance(history.spec, type)
    is_transaction = [kind in TRANSACTION_KINDS and not has_own_machine for kind in map(str, kinds)]
    arguments = (
        accesses(argument, result) if has_accesses else argument
        for has_accesses, argument, result in zip(
            is_transaction, _cells(columns["argument"]), _cells(columns["result"]), strict=False
        )
    )
    rows = zip(
        map(str, _cells(columns["process"])),
        columns.get("word", kinds),
        map(str, kinds),
        _cells(columns["key"]),
        arguments,
        _cells(columns["result"]),
        is_transaction,
        *(map(bool, _cells(columns.get(name))) for name in ("question", "past")),
        strict=False,
    )
    return native.to_edn(rows, _initial(history.initial, kinds))


def edn(value: Any) -> str:
    """Return a value in EDN; a single word becomes a symbol, other text a string."""
    return _core.History.edn(value)


def _cells(column: Any) -> Iterable[Any]:
    """Return the cells of a column as Python objects. A missing column has None in every row."""
    if column is None:
        return repeat(None)
    cells: Iterable[Any] = column.tolist() if isinstance(column, np.ndarray) and column.ndim == 1 else column
    return cells


def _initial(initial: Any, kinds: Iterable[str]) -> Any:
    """Reduce a mapping that gives all registers the same initial value to that value. Bank accounts keep theirs."""
    if not isinstance(initial, Mapping) or not initial or not {"transfer", "deposit", "withdraw"}.isdisjoint(kinds):
        return initial
    first, *others = initial.values()
    return first if all(it == first for it in others) else initial
