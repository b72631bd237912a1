"""Exercises with worked answers, for teachers: address translation, page replacement, effective access times."""

from __future__ import annotations

import html
import math
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Any, Literal, TypeAlias

from .._compat._saved import Savable
from .._support._rules import Rules, needs, refused
from .._support._tables import explanation
from ..course.questions.answers import Quantity
from ..errors.guesses import suggests_options
from . import _arguments as arguments
from . import _policies, paging
from ._policy_state import policy_state
from .access_time import emat
from .page_table import PageTable

__all__ = ["Exercise", "exercise", "exercises"]

Kind: TypeAlias = Literal["translation", "replacement", "emat"]

KINDS: tuple[Kind, ...] = ("translation", "replacement", "emat")


@dataclass(frozen=True, repr=False)
class Exercise(Savable):
    """An exercise: a question, its answer, and a worked solution.

    Attributes
    ----------
    kind : str
        ``"translation"``, ``"replacement"`` or ``"emat"``.
    question : str
        The question, in plain text.
    answer : int or float
        The answer: a physical address, a number of page faults, a time in nanoseconds, or a rate.
    solution : str
        The solution, step by step.
    seed : int
        The seed: ``exercise(kind, seed)`` gives the same exercise again.
    data : dict
        The numbers of the question, by name.
    """

    kind: Kind
    question: str
    answer: int | float
    solution: str
    seed: int
    data: dict[str, Any] = field(default_factory=dict, compare=False)

    def check(self, answer: Any) -> bool:
        """Return whether an answer is right.

        An integer solution must be matched exactly. Others may be rounded to three significant digits, even if a
        typical mistake gives the same digits. :func:`distlab.exercise` avoids such numbers, and names the mistake.

        Parameters
        ----------
        answer : int, float or str
            The answer to check. Text may be hexadecimal, or have a unit: ``"0x345678"``, ``"572 ns"``, ``"95%"``.

        Raises
        ------
        ParameterError, ParameterTypeError
            If the answer is not a number.
        """
        form = self._form()
        if isinstance(self.answer, int):
            return bool(form.matches(answer, [self.answer]))
        given, _ = form.read(answer)
        if abs(given) >= 1e300:  # an integer may be too large for a float
            return False
        if self.kind == "emat" and isinstance(self.seed, int) and self.data == exercise("emat", self.seed).data:
            has_three_digits = math.isclose(given, float(f"{self.answer:.3g}"))
            return form.matches(answer, [self.answer, *(() if has_three_digits else self._mistakes().values())]) == [0]
        # A teacher's own exercise has no known mistakes, and its steps may need rounding.
        return math.isclose(given, self.answer, rel_tol=5e-3 if self.answer > 1 else 5e-4)

    def _form(self) -> Quantity:
        unit = {"translation": "address", "replacement": "faults", "emat": "ns"}.get(self.kind, "")
        return Quantity("probability" if "target" in self.data else unit)

    def _mistakes(self) -> dict[str, Any]:
        """Return the answer to which each typical mistake leads."""
        return _MISTAKES[self.kind](self.answer, self.data)

    def __str__(self) -> str:
        return f"{self.question}\n\n{self.solution}"

    def __repr__(self) -> str:
        first = self.question.splitlines()[0]
        return f"<Exercise {self.kind}, seed {self.seed}: {first}>"

    def _repr_html_(self) -> str:
        question, solution = html.escape(self.question), html.escape(self.solution)
        return f"<pre>{question}</pre><details><summary>solution</summary><pre>{solution}</pre></details>"


@Rules(policy=refused(needs(kind="replacement")))
def exercise(kind: Kind, seed: int = 0, *, policy: str | None = None) -> Exercise:
    """Create an exercise.

    Parameters
    ----------
    kind : {"translation", "replacement", "emat"}
        The topic: address translation, page replacement, or effective memory access time.
    seed : int
        The same seed always gives the same exercise.
    policy : str, optional
        The policy of an exercise on page replacement: any of :func:`distlab.memory.paging.simulate` except
        ``"random"``, whose faults cannot be worked out by hand. By default one of FIFO, LRU, OPT, CLOCK and LFU, chosen
        by ``seed``.

    Returns
    -------
    Exercise

    Raises
    ------
    ParameterError
        If the kind or policy is unknown, or a policy is given for another kind of exercise.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.memory.exercise("replacement", seed=3)
    >>> print(found.question)  # doctest: +ELLIPSIS
    A process references its pages in this order:
    ...
    >>> found.check(found.answer), found.check(-1)
    (True, False)
    """
    kind = arguments.choice(kind, "kind", KINDS)
    seed = _seed(seed)
    # A string seed is hashed into the whole state, and gives the same sequence on every Python version.
    rng = Random(f"{kind} {seed}")
    if policy is not None:
        parts = _replacement(rng, _policies.named(policy, tuple(_POLICY_DESCRIPTIONS)))
    else:
        parts = _GENERATORS[kind](rng)
    question, answer, solution, data = parts
    return Exercise(kind, question, answer, solution, seed, data)


@suggests_options
def exercises(count: int, kind: Kind | None = None, seed: int = 0, *, policy: str | None = None) -> list[Exercise]:
    """Create several different exercises, of all kinds or of one.

    Parameters
    ----------
    count : int
        How many exercises to create.
    kind : str, optional
        The kind of all exercises; by default the three kinds take turns.
    seed : int
        The same seed always gives the same exercises.
    policy : str, optional
        As for :func:`exercise`; only with ``kind="replacement"``.

    Examples
    --------
    >>> import distlab as dl
    >>> [it.kind for it in dl.memory.exercises(4, seed=1)]
    ['translation', 'replacement', 'emat', 'translation']
    """
    count = arguments.whole(count, "count", "an integer from 0 to 10,000", most=10_000)
    seed = _seed(seed)
    kinds = KINDS if kind is None else (arguments.choice(kind, "kind", KINDS),)
    return [exercise(kinds[i % len(kinds)], seed * 10_000 + i, policy=policy) for i in range(count)]


def _seed(seed: Any) -> int:
    return arguments.whole(seed, "seed", "an integer", least=-math.inf, most=math.inf)


_Parts: TypeAlias = tuple[str, int | float, str, dict[str, Any]]

_GEOMETRIES = (
    (1, (4,), 8, 12),
    (1, (8,), 8, 16),
    (1, (20,), 12, 32),
    (2, (4, 4), 8, 16),
    (2, (10, 10), 12, 32),
    (3, (5, 5, 5), 9, 24),
    (4, (9, 9, 9, 9), 12, 64),
)


def _translation(rng: Random) -> _Parts:
    levels, bits, page_bits, word_bits = rng.choice(_GEOMETRIES)
    table = PageTable(levels, bits, page_bits, word_bits)
    used = sum(bits) + page_bits
    # Leave the highest bit clear, so that the address is canonical without sign extension.
    address = rng.getrandbits(used - 1)
    frame = rng.randrange(1, 1 << min(20, used - page_bits))
    page = address >> page_bits << page_bits
    table.map(page, frame=frame)
    found = table.translate(address)
    digits = (used + 3) // 4
    groups = " + ".join(str(it) for it in bits)
    indices = table.indices(address)
    path = " -> ".join(f"[{index:#x}]" for index in indices)
    shape = "one level" if levels == 1 else f"{levels} levels"
    question = (
        f"A machine has virtual addresses of {used} bits and pages of {1 << page_bits:,} bytes. Its page table has "
        f"{shape}, indexed by {groups} bits{'' if levels == 1 else ', the highest ones first'}.\n"
        f"The entry {path} holds frame {frame:#x}. Which physical address is {address:#0{digits + 2}x}?"
    )
    offset = table.offset(address)
    lines = [f"{address:#0{digits + 2}x} in binary: {_split(address, (*bits, page_bits))}"]
    names = ["index"] if levels == 1 else [f"index of level {level + 1}" for level in range(levels)]
    lines += [f"{name}: {index} ({index:#x})" for name, index in zip(names, indices, strict=True)]
    lines.append(f"offset: the last {page_bits} bits, {offset:#x}")
    lines.append(f"The last table's entry holds frame {frame:#x}, and the frame begins at {frame << page_bits:#x}.")
    lines.append(f"{frame << page_bits:#x} + {offset:#x} = {found.physical_address:#x}")
    data = {"levels": levels, "bits_per_level": bits, "page_bits": page_bits, "address": address, "frame": frame}
    assert found.physical_address is not None
    return question, found.physical_address, "\n".join(lines), data


def _split(address: int, groups: tuple[int, ...]) -> str:
    """Format an address in binary, with a space between the groups of bits."""
    bits, parts = f"{address:0{sum(groups)}b}", []
    for group in groups:
        parts.append(bits[:group])
        bits = bits[group:]
    return " ".join(parts)


_POLICY_DESCRIPTIONS = {
    "fifo": "first in, first out (FIFO)",
    "lru": "least recently used (LRU)",
    "opt": "the optimal policy (OPT)",
    "clock": "second chance (CLOCK; a page's reference bit is set when it is loaded)",
    "lfu": "least frequently used (LFU; ties evict the page that reached its count first)",
    "mru": "most recently used (MRU)",
    "nru": "not recently used (NRU; no clock interrupt occurs, and ties evict the page that was loaded first)",
    "enhanced-second-chance": (
        "enhanced second chance (the hand makes one pass for an unreferenced clean page, then one for any unreferenced "
        "page while clearing reference bits, and repeats; a page's reference bit is set when it is loaded)"
    ),
    "aging": "aging (8-bit counters, a clock interrupt after each reference; ties evict the page loaded first)",
    "arc": "adaptive replacement (ARC)",
    "2q": "2Q (a quarter of the frames for new pages, and a ghost queue half as long as the number of frames)",
    "s3-fifo": "S3-FIFO (with the settings of libCacheSim)",
    "sieve": "SIEVE",
}
DEFAULT_POLICIES = ("fifo", "lru", "opt", "clock", "lfu")
_POLICIES_WITH_WRITES = ("nru", "enhanced-second-chance")


def _replacement(rng: Random, requested: str | None = None) -> _Parts:
    drawn = rng.choice(DEFAULT_POLICIES)
    policy = drawn if requested is None else requested
    frames, pages, length = rng.randrange(3, 5), rng.randrange(5, 8), rng.randrange(12, 19)
    refs = [rng.randrange(1, pages + 1)]
    while len(refs) < length:
        # Draw references with some locality, and never the same page twice in a row.
        near = refs[-3:] if rng.random() < 0.35 else range(1, pages + 1)
        refs += [page for page in [rng.choice(list(near))] if page != refs[-1]]
    writes = [rng.random() < 0.35 for _ in refs] if policy in _POLICIES_WITH_WRITES else None
    found = paging.simulate(refs, frames, policy, kinds=writes, outcomes=True)
    shown = map(str, refs) if writes is None else (f"{it}{'w' * wrote}" for it, wrote in zip(refs, writes, strict=True))
    question = (
        f"A process references its pages in this order{'' if writes is None else ' (w marks a write)'}:\n"
        f"  {', '.join(shown)}\nIt has {frames} frames, all free at the beginning. "
        f"How many page faults are there with {_POLICY_DESCRIPTIONS[policy]}?"
    )
    steps = found.steps()
    rule, parts = policy_state(steps, writes, policy)
    rows = [("step", "page", "frames", *parts, "")]
    for index, step in enumerate(steps):
        held = " ".join("-" if page is None else str(page) for page in step.frames)
        state = (" ".join(map(str, values[index])) for values in parts.values())
        fault = "" if step.outcome == "hit" else "fault" if step.victim is None else f"fault, evicts {step.victim}"
        rows.append((str(index + 1), str(step.page), held, *state, fault))
    lines = explanation(rule, rows).splitlines()
    lines.append(f"{found.faults} page faults in {length} references")
    data = {"refs": refs, "frames": frames, "policy": policy}
    return question, found.faults, "\n".join(lines), data if writes is None else data | {"writes": writes}


_DATA_ACCESS = "The last m accesses the data, as in example 7.2 of the lecture notes. Definition 7.17 leaves it out."


def _emat(rng: Random) -> _Parts:
    terms: dict[str, Any] = {
        "h": rng.choice((0.8, 0.9, 0.95, 0.98, 0.99)),
        "t": rng.choice((1, 2, 5, 10)),
        "m": rng.choice((50, 80, 100, 120, 200)),
        "n": rng.randrange(1, 5),
    }
    faults = rng.random() < 0.5
    if faults:
        terms |= {"p": rng.choice((0.999, 0.9995, 0.9999)), "S": rng.choice((1e6, 5e6, 8e6))}
    given = (
        f"A TLB lookup takes {terms['t']:g} ns, a memory access {terms['m']:g} ns, and the page table has "
        f"{terms['n']:g} level{'s' if terms['n'] > 1 else ''}."
    )
    if faults:
        share = f"{1 - terms['p']:.2%}".replace(".00%", "%")
        given += f" {share} of the page walks cause a page fault, which takes another {terms['S'] / 1e6:g} ms."
    given += "\nA TLB miss walks the page table, and then accesses the data too."
    if rng.random() < 0.3 and not faults:
        return _solve_hit_rate(terms, given)
    question = f"{given}\nThe TLB hit rate is {terms['h']:.0%}. What is the effective access time in ns?"
    answer = emat(**terms)
    return question, answer, _emat_steps(terms, answer), {"terms": terms}


def _emat_steps(terms: dict[str, Any], answer: float) -> str:
    h, t, m, n = (terms[name] for name in ("h", "t", "m", "n"))
    hit, miss = t + m, t + n * m + m
    lines = [
        f"TLB hit: t + m = {t:g} + {m:g} = {hit:g} ns",
        f"TLB miss: t + n m + m = {t:g} + {n:g} * {m:g} + {m:g} = {miss:g} ns",
        _DATA_ACCESS,
    ]
    if "p" in terms:
        p, service = terms["p"], terms["S"]
        mean = miss + (1 - p) * service
        lines.append(f"with faults: {miss:g} + {1 - p:.4g} * {service:g} = {mean:.10g} ns")
        miss = mean
    lines.append(f"{h:g} * {hit:g} + {1 - h:.4g} * {miss:.10g} = {answer:.10g} ns")
    return "\n".join(lines)


def _solve_hit_rate(terms: dict[str, Any], given: str) -> _Parts:
    others: dict[str, Any] = {name: value for name, value in terms.items() if name != "h"}
    target = round(emat(**terms))
    answer = emat.solve_for("h", target=target, **others)
    t, m, n = (terms[name] for name in ("t", "m", "n"))
    hit, miss = t + m, t + n * m + m
    question = f"{given}\nWhich TLB hit rate gives an effective access time of {target} ns?"
    lines = [
        f"TLB hit: t + m = {hit:g} ns; TLB miss: t + n m + m = {miss:g} ns",
        _DATA_ACCESS,
        f"h * {hit:g} + (1 - h) * {miss:g} = {target}",
        f"h = ({miss:g} - {target}) / ({miss:g} - {hit:g}) = {answer:.4f}",
    ]
    return question, float(answer), "\n".join(lines), {"terms": others, "target": target}


def _translation_mistakes(answer: float, data: dict[str, Any]) -> dict[str, Any]:
    offset = data["address"] % (1 << data["page_bits"])
    return {
        "adding the offset to the frame's number, instead of its first address": data["frame"] + offset,
        "leaving out the offset": answer - offset,
        "adding the whole virtual address, instead of its offset": answer - offset + data["address"],
    }


def _replacement_mistakes(answer: float, data: dict[str, Any]) -> dict[str, Any]:
    refs, frames = data["refs"], data["frames"]
    other = "lru" if data["policy"] in ("fifo", "opt", "lfu", "mru") else "fifo"
    return {
        "not counting the faults that fill the free frames": answer - min(frames, len(set(refs))),
        "counting the hits": len(refs) - answer,
        f"evicting as {other.upper()} does": paging.simulate(refs, frames, other).faults,
    }


def _emat_mistakes(answer: float, data: dict[str, Any]) -> dict[str, Any]:
    terms = data["terms"]
    t, m, n = (terms[name] for name in ("t", "m", "n"))
    faults = (1 - terms.get("p", 1)) * terms.get("S", 0)
    hit, miss = t + m, t + n * m + m + faults
    times = {  # of a hit and of a miss
        "forgetting the TLB lookup, which every access needs": (hit - t, miss - t),
        "forgetting the access to the data itself": (hit - m, miss - m),
        "counting one memory access too few on a miss: it needs one for each level, and one for the data": (
            (hit, miss - m)
        ),
        "swapping the hit rate and the miss rate": (miss, hit),
    }
    if "target" in data:
        solvable = {mistake: (hit, miss) for mistake, (hit, miss) in times.items() if hit != miss}
        rates = {mistake: (miss - data["target"]) / (miss - hit) for mistake, (hit, miss) in solvable.items()}
        return {mistake: rate for mistake, rate in rates.items() if rate >= 0}
    if faults:
        times["forgetting the page faults"] = (hit, miss - faults)
        times["applying the fault rate to all accesses, instead of the page walks"] = (hit + faults, miss)
    return {mistake: terms["h"] * hit + (1 - terms["h"]) * miss for mistake, (hit, miss) in times.items()}


_MISTAKES = {"translation": _translation_mistakes, "replacement": _replacement_mistakes, "emat": _emat_mistakes}
_GENERATORS: dict[str, Callable[[Random], _Parts]] = {
    "translation": _translation,
    "replacement": _replacement,
    "emat": _emat,
}
