"""The progress bar of experiments."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from .._extras import optional


@contextmanager
def progress_bar(shown: bool, total: int | None, unit: str, begun: int = 0) -> Iterator[Callable[..., object]]:
    """Yield a function to call with the number of newly completed units. ``tqdm`` is needed only if ``shown``."""
    if not shown:
        yield lambda _count=1: None
        return
    tqdm = optional("tqdm.auto", "progress").tqdm
    with tqdm(total=total, initial=begun, unit=unit) as bar:
        yield lambda count=1: bar.update(count)
