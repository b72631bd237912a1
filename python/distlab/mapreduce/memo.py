"""The function ``clear_cache``, for programs that call it. Results belong to a submission: see ``plan.py``."""

from __future__ import annotations

__all__ = ["clear_cache", "forget"]


def clear_cache() -> None:
    """Do nothing: there is no cache to clear, because every submission of a job calls its functions.

    It exists so that older programs keep working. ``forget`` is the old name.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.mapreduce.clear_cache()
    """


forget = clear_cache
