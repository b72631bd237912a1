"""Problems on virtual memory, which build on those of :func:`distlab.memory.exercise`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product, zip_longest
from random import Random
from typing import Any

from ... import memory
from ..._support._tables import Block
from ...memory._policy_state import QUEUES, policy_state
from ...memory.exercises import DEFAULT_POLICIES
from ._problem import Problem

LEVELS = ("one-level", "two-level", "three-level", "four-level")
EMAT_TASKS = ("tlb", "faults", "hit-rate")


def by_seed(kind: Any, seed: int, policy: str | None) -> Problem:
    """Return the problem that ``distlab.memory`` has for this seed, or another if that one hides a mistake."""
    rng = Random(f"{kind} {seed} again")
    problem = _converted(memory.exercise(kind, seed, policy=policy))
    while not problem.tells_mistakes_apart():
        problem = _converted(memory.exercise(kind, rng.getrandbits(32), policy=problem.data.get("policy")))
    return problem


def _converted(drawn: memory.Exercise) -> Problem:
    question = drawn.question.splitlines()
    steps: Sequence[Block] = drawn.solution.splitlines()
    siblings = []
    if drawn.kind == "emat":
        steps = ["All times are in ns. t is the TLB lookup, m a memory access, and n the number of levels.", *steps]
    if drawn.kind == "replacement":
        steps = _replacement_steps(drawn.data)
        refs, frames, policy = drawn.data["refs"], drawn.data["frames"], drawn.data["policy"]
        siblings = [memory.paging.simulate(refs, frames, other).faults for other in DEFAULT_POLICIES if other != policy]
        if policy == "lfu":
            question.append("An evicted page loses its count.")
    return Problem(
        question=question,
        form=drawn._form(),
        answer=round(drawn.answer, 8),
        mistakes=drawn._mistakes(),
        steps=steps,
        data=drawn.data,
        siblings=siblings,
    )


def _replacement_steps(data: dict[str, Any]) -> list[Block]:
    """Return a table with a column for each reference: the frames, and below them the state of the policy."""
    writes = data.get("writes")
    run = memory.paging.simulate(data["refs"], data["frames"], data["policy"], kinds=writes, outcomes=True)
    rule, parts = policy_state(run.steps(), writes, data["policy"])
    rows: list[Sequence[object]] = [("step", *range(1, len(run) + 1)), *run._rows()]
    if data["policy"] in QUEUES:
        states = ((" ".join(map(str, pages)) for pages in queues) for queues in zip(*parts.values(), strict=True))
        queues = [(step, page, *state) for step, (page, state) in enumerate(zip(data["refs"], states, strict=True), 1)]
        return ["F marks a page fault.", rows, rule, [("step", "page", *parts), *queues]]
    for name, values in parts.items():
        for frame, cells in enumerate(zip_longest(*values, fillvalue="")):
            rows.append((name if name == "hand" else f"frame {frame}: {name}", *cells))
    return [f"F marks a page fault. {rule}", rows]


def replacement(policy: str, rng: Random) -> Problem | None:
    """Ask for a number of page faults that no other policy gives, and that no typical mistake misses by only 1."""
    drawn = memory.exercise("replacement", rng.getrandbits(32), policy=policy)
    if any(abs(wrong - drawn.answer) <= 1 for wrong in drawn._mistakes().values()):
        return None
    return _converted(drawn)


def translation(levels: int, rng: Random) -> Problem | None:
    """Ask for a physical address, given four entries of which only the right indices select the right one."""
    drawn = memory.exercise("translation", rng.getrandbits(32))
    data = drawn.data
    if data["levels"] != levels:
        return None
    bits = data["bits_per_level"]
    right = memory.PageTable(levels, bits, data["page_bits"], 64).indices(data["address"])
    # The entries are all combinations of two flipped bits, so that their pattern does not point to the right one.
    first_bit, last_bit = rng.sample(range(bits[0]), 2)
    frames = rng.sample(range(1, 1 << min(20, sum(bits))), 3)
    if data["frame"] in frames:
        return None
    entries = []
    for (first, last), frame in zip(product((0, 1), repeat=2), [data["frame"], *frames], strict=True):
        path = list(right)
        path[0] ^= first << first_bit
        path[-1] ^= last << last_bit
        entries.append((tuple(path), frame))
    entries.sort()
    rows = [(" -> ".join(f"[{index:#x}]" for index in path), hex(frame)) for path, frame in entries]
    machine, asked = drawn.question.splitlines()
    question: list[Block] = [
        f"{machine} These are some of its entries:",
        [("entry", "frame"), *rows],
        asked[asked.index("Which") :],
    ]
    return replace(_converted(drawn), question=question, data=data | {"entries": entries})


def emat_task(data: dict[str, Any]) -> str:
    """Return which of ``EMAT_TASKS`` a problem has."""
    return "hit-rate" if "target" in data else "faults" if "p" in data["terms"] else "tlb"


def emat(task: str, rng: Random) -> Problem | None:
    """Ask for an access time without or with page faults, or for the hit rate that gives one."""
    drawn = memory.exercise("emat", rng.getrandbits(32))
    return _converted(drawn) if emat_task(drawn.data) == task else None
