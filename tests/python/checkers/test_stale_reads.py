"""`History.staleness` raises an error when it cannot tell, instead of reporting no stale reads."""

import numpy as np
import pytest

import distlab as dl


def test_a_read_of_an_unwritten_value_is_an_error() -> None:
    stale = "W(x,1)=[] R(x,[])"
    assert len(dl.History.parse(stale).staleness()) == 1
    with pytest.raises(dl.HistoryError, match=r"read\(y\) -> \[7\] returns a value that was never written"):
        dl.History.parse(f"{stale} R(y,[7])").staleness()


def test_a_key_with_too_many_writes_for_the_memory_is_an_error() -> None:
    times = np.arange(140_000)
    columns = {"process": 0 * times, "kind": ["write"] * len(times), "invoked": 2 * times, "completed": 2 * times + 1}
    with pytest.raises(dl.OutOfMemory, match="stale reads"):
        dl.History.from_columns(columns).staleness()
