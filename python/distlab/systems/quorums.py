"""The quorum sizes of Paxos's two phases."""

from __future__ import annotations

from .. import units
from ..errors import ParameterError

__all__ = ["quorum_sizes"]


def quorum_sizes(quorums: tuple[int, int] | None, acceptors: int) -> tuple[int, int]:
    """Return the sizes for phase 1 and phase 2: majorities by default. Sizes that do not intersect are allowed."""
    if quorums is None:
        return acceptors // 2 + 1, acceptors // 2 + 1
    allowed = f"a pair of sizes from 1 to {acceptors}, for phase 1 and phase 2 (there are no grids or other sets)"
    if len(sizes := units.listed(quorums, "quorums", allowed)) != 2:
        raise ParameterError("quorums", quorums, allowed)
    first, second = (units.whole(it, "quorums", allowed, least=1, most=acceptors) for it in sizes)
    return first, second
