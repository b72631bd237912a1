"""Makes users' code repeatable although it draws from a global random generator."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import contextmanager

import numpy as np

from .._support._process import ProcessLock

_lock = ProcessLock()
"""Protects the global random generators, which all threads share."""


@contextmanager
def seeded(seed: int | str, *, with_numpy: bool = False) -> Iterator[None]:
    """Seed the global generators inside the block, keep other such blocks from using them, and restore them."""
    with _lock:
        state, numpy_state = random.getstate(), np.random.get_state() if with_numpy else None  # noqa: NPY002
        random.seed(seed)
        if with_numpy:
            np.random.seed(random.getrandbits(32))  # noqa: NPY002
        try:
            yield
        finally:
            random.setstate(state)
            if numpy_state is not None:
                np.random.set_state(numpy_state)  # noqa: NPY002
