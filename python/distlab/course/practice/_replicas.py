"""Problems on the placement of data: quorums, and a hash ring."""

from __future__ import annotations

import math
from collections.abc import Callable
from itertools import accumulate
from random import Random

from ...hashing import HashRing
from ...systems.dynamo.quorum import Quorum
from ..questions.answers import Items, Quantity
from ._problem import Problem


def availability(rng: Random) -> Problem:
    """Ask for the availability of the smallest quorum that overlaps with a given one."""
    n, percent = rng.randrange(3, 8), rng.randrange(60, 96)
    given, asked = rng.sample(("read", "write"), 2)
    size, up = rng.randrange(2, min(n, 5)), percent / 100
    needed = n - size + 1

    def at_least(count: int) -> float:
        return Quorum(n, r=count, w=n).availability(up=up).read

    exactly = {count: math.comb(n, count) * up**count * (1 - up) ** (n - count) for count in range(needed, n + 1)}
    rows = [
        (count, f"{math.comb(n, count)} * {up:g}^{count} * {1 - up:g}^{n - count} = {probability:.6f}")
        for count, probability in exactly.items()
    ]
    return Problem(
        question=[
            f"A value has {n} replicas, and a {given} needs any {size} of them. The {asked} quorum has the smallest "
            "size with which every read overlaps with every write; nothing else is required.",
            f"Each replica is up with probability {up:g}, independently of the others.",
            f"What is the probability that a {asked} finds a quorum? Give at least three significant digits.",
        ],
        form=Quantity("probability"),
        answer=at_least(needed),
        mistakes={
            "choosing r + w = n: the quorums overlap only if r + w > n": at_least(needed - 1),
            "counting only the case in which exactly a quorum is up: more may be up": exactly[needed],
            "requiring one particular set of replicas: any set of that size will do": up**needed,
        },
        steps=[
            f"r + w > {n}, so a {asked} needs {needed} replicas. Add the cases in which at least that many are up:",
            [("replicas up", "probability"), *rows],
        ],
        data={"n": n, given[0]: size, "up": up},
        siblings=[at_least(size)],  # the availability of the given quorum
    )


def read_availability(rng: Random) -> Problem | None:
    """Ask for the availability of reads, given the write quorum."""
    problem = availability(rng)
    return problem if "w" in problem.data else None


def weighted_votes(rng: Random) -> Problem:
    """Ask for the smallest write quorum of weighted voting, and for the failures that it tolerates."""
    votes = {name: rng.randrange(1, 6) for name in "ABCDEFG"[: rng.randrange(5, 8)]}
    total, heaviest = sum(votes.values()), sorted(votes.values(), reverse=True)
    r = rng.randrange(2, total * 3 // 4 + 1)
    for_reads, for_writes = total - r + 1, total // 2 + 1
    w = max(for_reads, for_writes)

    def with_failures(needed: int, failing: list[int] = heaviest) -> tuple[int, int]:
        return needed, sum(total - lost >= needed for lost in accumulate(failing))

    return Problem(
        question=[
            "Replicas use weighted voting:",
            [("replica", *votes), ("votes", *votes.values())],
            f"A read needs {r} votes. A write needs w votes, so many that the totals alone guarantee an overlap with "
            "every read, and with every other write.",
            "Give two numbers: the smallest w, and the largest number f of failures that writes then tolerate, "
            "whichever replicas fail.",
        ],
        form=Items(("w", "failures"), synonyms={"f": "failures", "failure": "failures", "votes": "w"}),
        answer=with_failures(w),
        mistakes={
            "allowing two quorums to add up to just the total: they must exceed it": (
                with_failures(max(total - r, math.ceil(total / 2)))
            ),
            "applying only one of the rules r + w > total and w + w > total": with_failures(min(for_reads, for_writes)),
            "letting the replicas with the fewest votes fail, which is the best case": with_failures(w, heaviest[::-1]),
        },
        steps=[
            f"There are {total} votes. r + w > {total} needs w >= {for_reads}, and w + w > {total} needs "
            f"w >= {for_writes}. So w = {w}.",
            f"In the worst case, the replicas with the most votes fail. At least {w} votes must remain:",
            [("failures", *range(1, len(votes) + 1)), ("votes left", *(total - lost for lost in accumulate(heaviest)))],
        ],
        data={"votes": votes, "r": r},
    )


def ring(rng: Random) -> Problem | None:
    """Ask for the owners of keys after a server with two virtual nodes has left."""
    bits, leaving = rng.randrange(6, 9), rng.choice("ABCD")
    size = 2**bits
    positions = rng.sample(range(size), 13)
    tokens = {name: sorted(positions[2 * n : 2 * n + 2]) for n, name in enumerate("ABCD")}
    keys = sorted([rng.choice(positions[:8]), *positions[8:]])
    staying = {name: own for name, own in tokens.items() if name != leaving}
    before, after = (HashRing(tokens=servers, bits=bits, hash="identity") for servers in (tokens, staying))
    owners = dict(sorted((position, name) for name, own in staying.items() for position in own))

    if any((2 * key - position) % size in owners for key in keys for position in owners if position != key):
        return None  # two virtual nodes are equally near to a key

    def closest(key: int, distance: Callable[[int], int]) -> int:
        return min(owners, key=lambda position: distance(position - key))

    def by(distance: Callable[[int], int]) -> tuple[str, ...]:
        return tuple(owners[closest(key, distance)] for key in keys)

    rows = [(key, closest(key, lambda gap: gap % size), after.lookup(key), before.lookup(key)) for key in keys]
    return Problem(
        question=[
            f"A hash ring has the positions 0 to {size - 1}, which increase clockwise. A key belongs to the first "
            "virtual node at or after its position.",
            [("server", "virtual nodes"), *((name, ", ".join(map(str, own))) for name, own in tokens.items())],
            f"Server {leaving} leaves. Which server then owns each of the keys at {', '.join(map(str, keys))}?",
        ],
        form=Items(list(map(str, keys)), list(tokens), ignored=["key", "server", "-"]),
        answer=tuple(map(after.lookup, keys)),
        mistakes={
            "going counterclockwise": by(lambda gap: -gap % size),
            "taking the nearest virtual node in either direction": by(lambda gap: min(gap % size, -gap % size)),
            "passing over a virtual node at the key's own position": by(lambda gap: (gap - 1) % size),
            "keeping the server that has left": tuple(map(before.lookup, keys)),
        },
        steps=[
            f"Without {leaving}, there are {', '.join(f'{name} at {position}' for position, name in owners.items())}. "
            f"After {size - 1} comes 0.",
            [("key", "next virtual node", "owner", "earlier owner"), *rows],
        ],
        data={"tokens": tokens, "bits": bits, "leaving": leaving, "keys": keys},
    )
