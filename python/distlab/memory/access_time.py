"""Effective memory access time (EMAT): the mean time of a memory access, by formula."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias, get_args, overload

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .._compat._saved import savable
from .._core import emat_highest, emat_page_hit_rate, emat_parts, emat_solve, emat_times
from .._keys import PickledByKey
from .._support._room import fits
from .._support._rules import Rule, Rules, harmless
from .._support._tables import explanation
from ..course.questions import quantities as _quantities
from ..errors import AssumptionWarning, ParameterError, ParameterTypeError, warn
from . import _arguments as arguments

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Emat", "EmatParts", "emat"]

Form: TypeAlias = Literal["example", "definition", "no_walk_on_fault"]
Parallel: TypeAlias = bool | Literal["tlb", "cache"]
_Floats: TypeAlias = NDArray[np.float64]

_DEFAULTS: Final = {
    "h": 0.0,
    "t": 0.0,
    "m": 0.0,
    "n": 0.0,
    "p": 1.0,
    "S": 0.0,
    "dirty_fraction": 0.0,
    "write_back": 1.0,
    "h2": 0.0,
    "t2": 0.0,
    "cache_hit_rate": 0.0,
    "cache_time": 0.0,
}
"""The standard terms with their defaults, in the order of the parameters."""

_REQUIRED: Final = {
    "h": "the TLB hit rate, as h or hit_rate",
    "t": "the time of a TLB lookup (0 if it is negligible)",
    "m": "the time of a memory access",
    "n": "the number of page table levels",
}

_LETTERS: Final = {"hit_rate": "h", "fault_rate": "p"}
"""The letter of the formula that each name stands in for."""

_ALTERNATIVES: Final = ("faults_per_access", "faults_per_miss", "S_dirty", "write_back_time")
"""Other ways to state ``p`` and ``write_back``."""

_NAMES: Final = (*_DEFAULTS, *_LETTERS, *_ALTERNATIVES)
_TIMES: Final = ("t", "m", "S", "S_dirty", "write_back_time", "t2", "cache_time", "target")
_RATES: Final = ("h", "p", "faults_per_access", "faults_per_miss", "dirty_fraction", "h2", "cache_hit_rate")
_FAULT_RATES: Final = ("faults_per_access", "faults_per_miss", "fault_rate")

_LOOKUPS: Final = {"tlb": {"t": "h", "t2": "h2"}, "cache": {"cache_time": "cache_hit_rate"}}
"""The time and the hit rate of each lookup that can be parallel."""


@savable
class EmatParts(NamedTuple):
    """The parts of the mean access time. They add up to it.

    Attributes
    ----------
    tlb, walk, data, fault : float or ndarray
        The time of TLB lookups, of page table walks, of the access to the data itself, and of page faults; in the unit
        of the times given.
    """

    tlb: float | _Floats
    walk: float | _Floats
    data: float | _Floats
    fault: float | _Floats

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the parts, stacked: see :func:`distlab.plot.emat_breakdown`.

        Examples
        --------
        >>> import distlab as dl
        >>> [float(bar.get_width()) for bar in dl.memory.emat.parts(h=0.75, t=5, m=100, n=3).plot().patches]
        [100.0, 5.0, 75.0]
        """
        from .. import plot

        return plot.emat_breakdown(self, ax, **options)


def _needs_hits(lookup: str, rate: str) -> Rule:
    """Return the rule that a parallel lookup takes no time unless it can hit."""
    return Rule(
        lambda terms: lookup in _parallel_lookups(terms, terms["parallel"]) and not np.any(terms.get(rate, 0)),
        f"in a parallel lookup without {rate}",
    )


_NEEDS_FAULTS = Rule(
    lambda terms: not terms.keys() & {"p", *_FAULT_RATES}, "without page faults", "Give fault_rate and S"
)
_NEEDS_FAULT_TIME = Rule(
    lambda terms: not any(np.any(terms.get(name, 0)) for name in ("S", "S_dirty", "write_back_time")),
    "on the time of page faults without S",
    "Give their service time, as in S='8ms'",
)
_NEEDS_MISSES = Rule(
    lambda terms: (terms["h"] == 1).all(),
    "with h=1",
    "It is a share of the TLB misses. For a share of all accesses, leave out h, t and n",
)
_NEEDS_DIRTY_PAGES = Rule(lambda terms: not np.any(terms.get("dirty_fraction", 0)), "without dirty_fraction")
_RULES = Rules(
    fault_rate=[_NEEDS_MISSES, _NEEDS_FAULT_TIME],
    p=_NEEDS_FAULT_TIME._replace(holds=lambda terms: "S" not in terms),
    S=_NEEDS_FAULTS,
    form=harmless('as "no_walk_on_fault" without page faults'),
    dirty_fraction=[_NEEDS_FAULTS, _NEEDS_FAULT_TIME],
    write_back=_NEEDS_DIRTY_PAGES,
    faults_per_access=_NEEDS_FAULT_TIME,
    faults_per_miss=[_NEEDS_MISSES, _NEEDS_FAULT_TIME],
    S_dirty=[_NEEDS_FAULTS, _NEEDS_DIRTY_PAGES],
    write_back_time=[_NEEDS_FAULTS, _NEEDS_DIRTY_PAGES],
    t2=_needs_hits("tlb", "h2"),
    cache_time=_needs_hits("cache", "cache_hit_rate"),
    parallel=Rule(lambda terms: not _parallel_lookups(terms, terms["parallel"]), "without the time of such a lookup"),
)


@_RULES.document
class Emat(PickledByKey):
    r"""Effective memory access time (EMAT), the mean time of a memory access. Call it as ``dl.memory.emat``.

    Arguments may be numbers or arrays, which are broadcast against each other; numbers alone give a float. Times may be
    in any unit, the same for all; the result has that unit. Text such as ``"8ms"`` counts as nanoseconds. A rate may
    be text such as ``"85%"`` or ``"1/1000"``.

    Without a TLB, leave out ``h`` and ``t``: every access then walks ``n`` levels. For demand paging alone, leave out
    ``n`` too. With the fault rate ``f``, that gives ``m + f S``, or ``(1 - f) m + f S`` with ``form="definition"``. For
    a data cache alone, give only ``m``, ``cache_hit_rate`` and ``cache_time``.

    Parameters
    ----------
    h, hit_rate : array_like
        The TLB hit rate, from 0 to 1, under either name.
    t, m : array_like
        The time of a TLB lookup, and of a memory access.
    n : array_like
        The levels of the page table: how many memory accesses a walk takes. It may be a fractional mean. A nested walk
        with ``n`` guest levels and ``k`` host levels takes ``(n + 1) * (k + 1) - 1`` accesses.
    fault_rate, faults_per_miss : array_like, default 0
        The share of page table walks, and so of TLB misses, that end in a page fault. Beside a TLB, use the second
        name: ``fault_rate`` is refused if it could also be a share of all accesses.
    S : array_like, default 0
        The service time of a page fault.

    Other Parameters
    ----------------
    faults_per_access : array_like, optional
        The share of *all* accesses that end in a page fault, in place of ``fault_rate``. Each is also a TLB miss.
    p : array_like, default 1
        The page *hit* rate of the lecture notes, ``1 - fault_rate``. Give only one of the two.
    form : {"example", "definition", "no_walk_on_fault"}
        What a TLB miss costs. With ``walk = n m``, and ``data = m`` (unless there is a cache, see below):

        - ``"example"``: :math:`h (t + data) + (1-h) (t + p (walk + data) + (1-p) (walk + S + data))`. A miss walks the
          page table, and then accesses the data. This is the lecture notes' example, and the usual textbook formula.
        - ``"definition"``: :math:`h (t + data) + (1-h) (t + p\,walk + (1-p) S)`, the lecture notes' definition. A miss
          does not access the data, so use it for other books only without ``h``, ``t`` and ``n``.
        - ``"no_walk_on_fault"``: :math:`h (t + data) + (1-h) (t + p (walk + data) + (1-p) (S + data))`. A page fault
          does not pay for the walk.
    dirty_fraction, write_back : array_like, default 0 and 1
        The share of page faults that evict a dirty page, and the time of writing it back as a multiple of ``S``: a
        fault takes ``S * (1 + dirty_fraction * write_back)``. With a unit, ``write_back`` is ``write_back_time``.
    S_dirty, write_back_time : array_like, optional
        The whole service time of a fault that evicts a dirty page, or else the time that it takes beyond ``S``. Either
        replaces ``write_back``.
    h2, t2 : array_like, default 0
        The hit rate of a second-level TLB (of the lookups that miss the first), and the time of a lookup in it.
    cache_hit_rate, cache_time : array_like, default 0
        A data cache in front of memory: ``data = cache_time + (1 - cache_hit_rate) * m``. Walks do not use it.
    parallel : bool or {"tlb", "cache"}
        Whether the TLB is searched during the page table walk, and the cache during the memory access, so that only a
        hit pays for its lookup: :math:`h (t + data) + (1-h) (walk + data)`. A word selects one of the two.

    Returns
    -------
    float or ndarray of float64

    Raises
    ------
    ParameterError
        If a rate is outside [0, 1], a time is negative or not finite, or the form is unknown. Also if a value can only
        be meant otherwise: ``S=0.008`` beside ``m=100``, a time as the multiple ``write_back``, or ``p=0.001`` for
        demand paging alone.
    ParameterTypeError
        If an argument is not a number, or arrays cannot be broadcast.

    Warns
    -----
    RuntimeWarning
        If ``p`` is a small round number beside a TLB or ``n``, so that nearly every walk ends in a page fault.
    AssumptionWarning
        If textbooks differ on the machine, as on what a parallel lookup overlaps.

    Notes
    -----
    Lecture notes, Definition 7.17 and Example 7.2. They differ: the definition leaves out the data access after the
    walk. O(1) for each element.

    Examples
    --------
    The lecture notes' example with three levels, for two hit rates:

    >>> import numpy as np, distlab as dl
    >>> dl.memory.emat(h=0.80, t=5, m=100, n=3)
    165.0
    >>> dl.memory.emat(h=np.array([0.80, 0.98]), t=5, m=100, n=3, form="definition")
    array([145., 109.])
    >>> round(dl.memory.emat(hit_rate=0.9, faults_per_miss=0.001, t=10, m=100, n=1, S="8ms"))
    920

    Arrays give a whole surface in one call. ``solve_for`` finds the argument that gives a wanted time:

    >>> dl.memory.emat(h=np.linspace(0.9, 1, 3), t=1, m=100, n=np.arange(1, 5)[:, None]).shape
    (4, 3)
    >>> round(dl.memory.emat.solve_for("h", target=111, t=5, m=100, n=3), 9)
    0.98
    """

    __slots__ = ()

    @overload
    def __call__(
        self,
        h: float = ...,
        t: float = ...,
        m: float = ...,
        n: float = ...,
        p: float = ...,
        S: float = ...,  # noqa: N803
        *,
        hit_rate: float = ...,
        fault_rate: float = ...,
        form: Form = ...,
        dirty_fraction: float = ...,
        write_back: float = ...,
        h2: float = ...,
        t2: float = ...,
        cache_hit_rate: float = ...,
        cache_time: float = ...,
        faults_per_access: float = ...,
        faults_per_miss: float = ...,
        S_dirty: float = ...,  # noqa: N803
        write_back_time: float = ...,
        parallel: Parallel = ...,
    ) -> float: ...
    @overload
    def __call__(
        self,
        h: ArrayLike = ...,
        t: ArrayLike = ...,
        m: ArrayLike = ...,
        n: ArrayLike = ...,
        p: ArrayLike = ...,
        S: ArrayLike = ...,  # noqa: N803
        *,
        hit_rate: ArrayLike = ...,
        fault_rate: ArrayLike = ...,
        form: Form = ...,
        dirty_fraction: ArrayLike = ...,
        write_back: ArrayLike = ...,
        h2: ArrayLike = ...,
        t2: ArrayLike = ...,
        cache_hit_rate: ArrayLike = ...,
        cache_time: ArrayLike = ...,
        faults_per_access: ArrayLike = ...,
        faults_per_miss: ArrayLike = ...,
        S_dirty: ArrayLike = ...,  # noqa: N803
        write_back_time: ArrayLike = ...,
        parallel: Parallel = ...,
    ) -> float | _Floats: ...
    def __call__(
        self,
        h: ArrayLike | None = None,
        t: ArrayLike | None = None,
        m: ArrayLike | None = None,
        n: ArrayLike | None = None,
        p: ArrayLike = _DEFAULTS["p"],
        S: ArrayLike = _DEFAULTS["S"],  # noqa: N803
        *,
        hit_rate: ArrayLike | None = None,
        fault_rate: ArrayLike | None = None,
        form: Form = "example",
        dirty_fraction: ArrayLike = 0.0,
        write_back: ArrayLike = 1.0,
        h2: ArrayLike = 0.0,
        t2: ArrayLike = 0.0,
        cache_hit_rate: ArrayLike = 0.0,
        cache_time: ArrayLike = 0.0,
        faults_per_access: ArrayLike | None = None,
        faults_per_miss: ArrayLike | None = None,
        S_dirty: ArrayLike | None = None,  # noqa: N803
        write_back_time: ArrayLike | None = None,
        parallel: Parallel = False,
    ) -> float | _Floats:
        """Return the mean time of an access."""
        given = (h, t, m, n, p, S, dirty_fraction, write_back, h2, t2, cache_hit_rate, cache_time)
        terms = dict(zip(_DEFAULTS, given, strict=True)) | {"hit_rate": hit_rate, "fault_rate": fault_rate}
        terms |= zip(_ALTERNATIVES, (faults_per_access, faults_per_miss, S_dirty, write_back_time), strict=True)
        optional = {*_REQUIRED, *_LETTERS, *_ALTERNATIVES}
        named = {name: it for name, it in terms.items() if it is not None or name not in optional}
        for name in ("p", "write_back", "h2", "t2", "cache_hit_rate", "cache_time"):  # If given, they select the model.
            if isinstance(value := named[name], float) and value == _DEFAULTS[name]:
                del named[name]
        if p is not _DEFAULTS["p"] and "n" in named and fault_rate is None:  # p=1.0 states that there are no faults
            named["p"] = p
        if S is _DEFAULTS["S"]:  # and S=0.0 that they are free
            del named["S"]
        return _read_question(named, form, parallel).time()

    def parts(self, *, form: Form = "example", parallel: Parallel = False, **terms: ArrayLike) -> EmatParts:
        """Return the parts of the mean access time: TLB lookups, walks, data, page faults.

        Parameters
        ----------
        form, parallel, **terms
            As for :func:`emat` itself.

        Returns
        -------
        EmatParts
            The four parts, which add up to ``emat(...)``. With ``form="definition"`` and no ``n``, the one memory
            access counts as ``walk``.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.emat.parts(h=0.75, t=5, m=100, n=3)
        EmatParts(tlb=5.0, walk=75.0, data=100.0, fault=0.0)
        """
        return _read_question(terms, form, parallel).parts()

    def explain(self, *, form: Form = "example", parallel: Parallel = False, **terms: float | str) -> str:
        """Return the steps to the mean access time: each case with its probability and time.

        Parameters
        ----------
        form, parallel, **terms
            As for :func:`emat` itself, but no arrays.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.emat.explain(h=0.8, t=5, m=100, n=3)
        case      probability  tlb  walk  data  fault  time
        TLB hit   0.8          5    0     100   0      105
        TLB miss  0.2          5    300   100   0      405
        EMAT = 0.8 * 105 + 0.2 * 405 = 165
        """
        question = _read_question(terms, form, parallel)
        if shape := _columns(question.terms)[1]:
            raise ParameterTypeError("terms", shape, "single numbers, not arrays")
        mean = float(question.time())
        rows = []
        for name, share, rates in _cases(question.terms, has_tlb=bool(terms.keys() & {"h", "hit_rate"})):
            tlb, walk, data, service = map(float, question.assuming(rates).parts())
            # Without a page table, the walk of the definition stands for the data access.
            parts = (tlb, walk, data, service) if "n" in terms else (tlb, 0.0, walk + data, service)
            if share:
                rows.append((name, f"{share:.8g}", *(arguments.show_number(time, 9) for time in (*parts, sum(parts)))))
        total = " + ".join(f"{row[1]} * {row[-1]}" for row in rows)
        unit = " ns" if any(isinstance(_quantities.number(question.terms.get(name)), str) for name in _TIMES) else ""
        head = ("case", "probability", *EmatParts._fields, "time")
        return explanation([head, *rows], f"EMAT = {total} = {arguments.show_number(mean, 9)}{unit}")

    def solve_for(
        self, term: str, *, target: ArrayLike, form: Form = "example", parallel: Parallel = False, **terms: ArrayLike
    ) -> float | _Floats:
        """Find the value of one argument for which the mean access time is ``target``.

        Parameters
        ----------
        term : str
            The name of the argument to find: any of :func:`emat` but ``form`` and ``parallel``.
        target : array_like
            The wanted mean access time.
        form, parallel, **terms
            As for :func:`emat` itself, without ``term``.

        Returns
        -------
        float or ndarray of float64
            The value of ``term``, exact except for rounding, since the time is linear in each argument.

        Raises
        ------
        ParameterError
            If no allowed value gives that time; the message says which times are possible.

        Examples
        --------
        How rare must page faults be for a mean of 200 ns?

        >>> import distlab as dl
        >>> rate = dl.memory.emat.solve_for("faults_per_miss", target=200, hit_rate=0.8, t=5, m=100, n=3, S=8e6)
        >>> f"one walk in {1 / rate:,.0f}"
        'one walk in 45,714'
        """
        term = arguments.choice(term, "term", _NAMES)
        letter = _LETTERS.get(term, term)
        for name in (it for it in terms if _LETTERS.get(it, it) == letter):
            raise ParameterTypeError(name, terms[name], problem="is the term to solve for, so it cannot be given")
        question = _read_question(terms | {term: 0.0}, form, parallel, unknown=term)
        found = question.solve(term, target)
        _check_ambiguous_terms(question.terms | {term: found}, parallel)
        return found

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the mean access time against one term: see :func:`distlab.plot.emat_curve`.

        If the terms do not describe a whole machine, the missing ones are those of the lecture notes' example.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.emat.plot(h=[0.8, 0.9, 1.0], t=5, m=100, n=3).lines[0].get_ydata().round().tolist()
        [165.0, 135.0, 105.0]
        >>> dl.memory.emat.plot(against="n", h=0.9, t=5, m=100, parts=True).get_xlabel()
        'page table levels n'
        """
        from .. import plot

        return plot.emat_curve(ax, **options)

    def __repr__(self) -> str:
        return "distlab.memory.emat"

    def __reduce__(self) -> str:
        return "emat"


emat: Final = Emat()


class _Question(NamedTuple):
    """The arguments of the native formula: its variant, and the terms under the names that the user wrote."""

    variant: tuple[str, bool, bool, bool]  # the form, a parallel TLB, a parallel cache, and a walk that is the data
    terms: dict[str, ArrayLike]

    def time(self) -> float | _Floats:
        columns, shape = _columns(self.terms)
        return _shaped(emat_times(self.variant, columns, _rows(shape)), shape)

    def parts(self) -> EmatParts:
        columns, shape = _columns(self.terms)
        return EmatParts(*(_shaped(part, shape) for part in emat_parts(self.variant, columns, _rows(shape))))

    def solve(self, unknown: str, target: ArrayLike) -> float | _Floats:
        (*columns, (_, targets)), shape = _columns(self.terms | {"target": target})
        return _shaped(emat_solve(self.variant, columns, _rows(shape), unknown, targets), shape)

    def assuming(self, rates: Mapping[str, float]) -> _Question:
        """Return the question for one case, whose ``rates`` replace the TLB hit rate and the fault rate."""
        replaced = ("hit_rate", *_FAULT_RATES)
        others = {name: value for name, value in self.terms.items() if name not in replaced}
        return self._replace(terms={**others, **rates})


def _cases(terms: Mapping[str, ArrayLike], *, has_tlb: bool) -> list[tuple[str, float, dict[str, float]]]:
    """Return the name and the probability of each kind of access, and the rates that make it certain."""
    values = _DEFAULTS | {name: float(_numbers(name, value)) for name, value in terms.items()}
    h, h2, p = values.get("hit_rate", values["h"]), values["h2"], emat_page_hit_rate(_columns(terms)[0])
    if h and not has_tlb:  # a cache alone
        hits = values["cache_hit_rate"]
        return [
            ("cache hit", hits, {"h": 1, "cache_hit_rate": 1}),
            ("cache miss", 1 - hits, {"h": 1, "cache_hit_rate": 0}),
        ]
    cases: list[tuple[str, float, dict[str, float]]] = [
        ("TLB hit", h, {"h": 1}),
        ("second TLB hit", (1 - h) * h2, {"h": 0, "h2": 1}),
        ("TLB miss" if h else "in memory", (1 - h) * (1 - h2) * p, {"h": 0, "h2": 0, "p": 1}),
    ]
    faults, fault = (1 - h) * (1 - h2) * (1 - p), {"h": 0.0, "h2": 0.0, "p": 0.0}
    if not (dirty := values["dirty_fraction"]):
        return [*cases, ("page fault", faults, fault)]
    return [
        *cases,
        ("page fault, clean", faults * (1 - dirty), fault | {"dirty_fraction": 0}),
        ("page fault, dirty", faults * dirty, fault | {"dirty_fraction": 1}),
    ]


def _selected_lookups(parallel: Parallel) -> list[str]:
    """Return the lookups that ``parallel`` selects."""
    if isinstance(parallel, str):
        return [arguments.choice(parallel, "parallel", tuple(_LOOKUPS))]
    return list(_LOOKUPS) if arguments.flag(parallel, "parallel") else []


def _parallel_lookups(values: Mapping[str, Any], parallel: Parallel) -> list[str]:
    """Return the lookups that ``parallel`` selects, and that take any time."""
    selected = _selected_lookups(parallel)
    return [lookup for lookup in selected if any(np.any(values.get(time, 0)) for time in _LOOKUPS[lookup])]


def _highest_rate(name: str, terms: Mapping[str, ArrayLike]) -> float:
    """Return the highest value of a rate that leaves a TLB miss for each page fault. ``terms`` has no arrays."""
    rates = {rate: terms[rate] for rate in ("h", "h2", "faults_per_access") if rate in terms}
    return emat_highest(_columns(rates)[0], name)


def _read_question(given: Mapping[str, Any], form: Form, parallel: Parallel, unknown: str | None = None) -> _Question:
    """Validate the terms, and warn of assumptions. ``unknown`` is the one to solve for."""
    for name, value in given.items():
        if name not in _NAMES:
            raise ParameterTypeError(name, value, problem=f"is not a term; the terms are {', '.join(_NAMES)}")
    given = _without_alternatives(given)
    named = _with_hit_rate_as_h(given).keys()
    absent = _terms_of_absent_parts(named, form)
    if missing := [name for name in _REQUIRED if name not in named and name not in absent]:
        raise ParameterTypeError(missing[0], problem=f"is missing, and has no default: give {_REQUIRED[missing[0]]}")
    walk_is_data = bool(absent.get("n") and named & {"cache_hit_rate", "cache_time"})
    terms = absent | given
    # The term to solve for may have any value.
    values = _by_letters(terms) | ({_LETTERS.get(unknown, unknown): np.array(np.nan)} if unknown else {})
    letters = {name: _LETTERS.get(name, name) for name in given if name != unknown}
    used = [name for name, letter in letters.items() if (values[letter] != _DEFAULTS.get(letter, 0)).any()]
    _check_units(given, values)
    _check_dirty_terms(given, values)
    _check_page_hit_rate(given, values)
    if not unknown:  # or else they await the solution
        _check_ambiguous_terms(terms, parallel)
    _RULES.check({**values, "parallel": parallel}, *used, *(["parallel"] if parallel else []))
    assumptions = _assumptions_without_tlb(given, values, form, walk_is_data=walk_is_data)
    warn(AssumptionWarning, "assumed machine", *assumptions)
    lookups = _selected_lookups(parallel)
    return _Question((_form(form), "tlb" in lookups, "cache" in lookups, walk_is_data), terms)


def _terms_of_absent_parts(named: Set[str], form: Form) -> dict[str, Any]:
    """Return the terms that stand for a TLB or a page table that the question does not mention."""
    if not named & {"h", "t"} and named & {"n", "p", *_FAULT_RATES}:
        # The definition has no data access after a walk, so its one memory access counts as the walk.
        return {"h": 0, "t": 0} | ({} if "n" in named else {"n": int(_form(form) == "definition")})
    if not named & {"h", "t", "h2", "t2"} and named & {"cache_hit_rate", "cache_time"}:
        return {"h": 1, "t": 0, "n": 0}  # In every form, a TLB hit is only the data access.
    return {}


def _by_letters(terms: Mapping[str, ArrayLike]) -> dict[str, _Floats]:
    """Return the values that the checks examine, with ``hit_rate`` as ``h`` and ``fault_rate`` as ``p``."""
    values = _with_hit_rate_as_h(terms)
    if "fault_rate" in values:
        if "p" in values:
            raise ParameterError("fault_rate", terms["fault_rate"], "either fault_rate or p, which is 1 - fault_rate")
        values["p"] = 1 - _rate("fault_rate", values.pop("fault_rate"))
    return {name: _numbers(name, value) for name, value in values.items()}


def _without_alternatives(given: Mapping[str, Any]) -> dict[str, Any]:
    """Refuse two terms for one quantity. Return a copy in which a ``write_back`` with a unit is a time."""
    for names in (
        _FAULT_RATES,
        ("faults_per_access", "faults_per_miss", "p"),
        ("S_dirty", "write_back_time", "write_back"),
    ):
        if len(rivals := [name for name in names if name in given]) > 1:
            raise ParameterError(rivals[0], given[rivals[0]], f"either {' or '.join(rivals)}")
    terms = dict(given)
    if isinstance(terms.get("write_back"), str | timedelta | np.timedelta64):
        arguments.time(terms["write_back"], "write_back")
        terms["write_back_time"] = terms.pop("write_back")
    return terms


def _check_ambiguous_terms(terms: Mapping[str, ArrayLike], parallel: Parallel) -> None:
    """Make the checks that depend on the values of all terms."""
    values = {name: np.array(value) for name, value in _DEFAULTS.items()} | _by_letters(terms)
    if "fault_rate" in terms and _is_fault_rate_ambiguous(values):
        problem = (
            "has two meanings beside a TLB. For a share of the TLB misses, as in the lecture notes, give "
            "faults_per_miss; for a share of all accesses, give faults_per_access"
        )
        raise ParameterError("fault_rate", terms["fault_rate"], "faults_per_miss or faults_per_access", problem)
    warn(AssumptionWarning, "ambiguous term", *_unclear_overlaps(values, parallel))


def _unclear_overlaps(values: Mapping[str, _Floats], parallel: Parallel) -> Iterator[str]:
    """Yield a warning for each assumption of ``parallel`` that the question may not share."""
    lookups = _parallel_lookups(values, parallel)
    if len(lookups) > 1:
        yield (
            "parallel=True overlaps the TLB with the walk, and the cache with memory, but not the TLB with the cache; "
            "for one of the two, pass 'tlb' or 'cache'"
        )
    for lookup in lookups:
        _columns(values)  # checks the shapes
        miss = values["m"] * (values["n"] if lookup == "tlb" else 1)
        for time in _LOOKUPS[lookup]:
            if np.any(values.get(time, 0) > miss):
                yield f"with parallel=, a miss does not wait for {time}, which is longer than its memory accesses"


def _is_fault_rate_ambiguous(terms: Mapping[str, ArrayLike]) -> bool:
    """Return whether the fault rate could be a share of all accesses, and would then give another time."""
    rate = 1 - _numbers("p", terms["p"])
    if not _numbers("S", terms["S"]).any():
        return False
    _columns({name: terms[name] for name in ("h", "h2", "p")})  # checks the shapes
    misses = (1 - _numbers("h", terms["h"])) * (1 - _numbers("h2", terms["h2"]))
    return bool(np.any((rate > 0) & (rate <= misses) & (misses < 1)))


def _assumptions_without_tlb(
    given: Mapping[str, Any], values: Mapping[str, _Floats], form: Form, *, walk_is_data: bool
) -> Iterator[str]:
    """Yield a warning for each assumption about a machine without a TLB that the question may not share."""
    nonzero = {name for name, value in values.items() if value.any()}
    if nonzero & {"h", "h2"}:
        return
    if not nonzero & {"cache_hit_rate", "cache_time"}:
        if _form(form) == "definition" and "n" in given and "t" not in given:
            yield 'with form="definition", no data access follows a walk; leave out form or n, or confirm with h=0, t=0'
    elif _form(form) == "definition" and not walk_is_data:
        yield 'the cache has no effect: with form="definition", no data access follows a walk; leave out h, t and n'
    elif "n" not in given and np.any(values.get("p", 1) != 1):
        yield (
            "page faults count as a share of all accesses; to confirm that, give faults_per_access. For a share of the "
            "cache misses, call emat without the cache, and pass the result as m to a call with only the cache"
        )


def _check_units(given: Mapping[str, Any], values: Mapping[str, _Floats]) -> None:
    """Refuse a time that is impossible without another unit. A range of values may start as low as it likes."""
    times = [name for name in _TIMES if name in given]
    plain = {name: float(values[name].max(initial=0)) for name in times if arguments.is_plain(given[name])}
    access = float(values["m"].min()) if values["m"].size else 0.0
    arguments.refuse_impossible_times(plain, access, is_ns=len(plain) < len(times))


def _check_page_hit_rate(given: Mapping[str, Any], values: Mapping[str, _Floats]) -> None:
    """Refuse a ``p`` that other textbooks use for the fault rate, except in the formula of the lecture notes."""
    has_fault_time = np.nan_to_num(values.get("S", np.zeros(()))).any()
    if "p" not in given or not has_fault_time or not _looks_like_a_fault_rate(p := values["p"].max(initial=0)):
        return
    problem = f"p={p:g} is the page hit rate, so {100 * (1 - p):.9g} % of the page table walks end in a page fault"
    if given.keys() & {"h", "hit_rate", "n"}:
        warn(RuntimeWarning, "misread term", f"{problem}; write faults_per_miss={p:g} for rare faults, or {1 - p:.9g}")
    else:
        advice = f"write fault_rate={p:g} for rare faults, or fault_rate={1 - p:.9g}"
        raise ParameterError("p", given["p"], "fault_rate", f"{problem}; {advice}")


def _check_dirty_terms(given: Mapping[str, Any], values: Mapping[str, _Floats]) -> None:
    """Refuse a term for dirty pages whose value is that of another one."""
    if "write_back" in values and _looks_like_a_time(values["write_back"], given.get("S", 0)):
        problem = "is a multiple of S, but looks like a time: give write_back_time, or the total as S_dirty"
        raise ParameterError("write_back", given["write_back"], "a multiple of S", problem)
    dirty, clean = values.get("S_dirty", np.zeros(0)), values.get("S", np.zeros(0))
    if dirty.size == 1 and clean.size and 0 <= dirty.item() < clean.min():
        problem = "is the whole time of a fault, but is below S: give an additional time as write_back_time"
        raise ParameterError("S_dirty", given["S_dirty"], "S or more", problem)


def _looks_like_a_time(write_back: _Floats, service: Any) -> bool:
    """Return whether a single multiple of the service time is about that time itself, or seems to lack its unit."""
    multiple, time = float(write_back.max(initial=0)), float(_numbers("S", service).max(initial=0))
    is_near = multiple >= 2 and time / 4 <= multiple <= 10 * time
    return write_back.size == 1 and (is_near or (isinstance(service, str) and multiple >= 5))


def _looks_like_a_fault_rate(p: float) -> bool:
    """Return whether a page hit rate is small and round, unlike that of a replay that thrashes."""
    return bool((0 < p <= 0.01 and p == float(f"{p:.2g}")) or (0 < p <= 0.1 and p == round(p, 2)))


def _with_hit_rate_as_h(given: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the terms in which ``hit_rate`` has its letter."""
    terms = dict(given)
    if "hit_rate" in terms:
        if "h" in terms:
            raise ParameterError("hit_rate", terms["hit_rate"], "either hit_rate or h, which is the same rate")
        terms["h"] = _rate("hit_rate", terms.pop("hit_rate"))
    return terms


def _rate(name: str, value: ArrayLike) -> _Floats:
    found = _numbers(name, value)
    if not ((found >= 0) & (found <= 1)).all():
        raise ParameterError(name, value, "a rate from 0 to 1")
    return found


def _columns(terms: Mapping[str, ArrayLike]) -> tuple[list[tuple[str, _Floats]], tuple[int, ...]]:
    """Broadcast the terms against each other, and return them as named columns with the shape. Scalars stay scalar."""
    arrays = [_numbers(name, value) for name, value in terms.items()]
    try:
        shape = np.broadcast_shapes(*(it.shape for it in arrays))
    except ValueError as error:
        shapes = ", ".join(f"{name} {it.shape}" for name, it in zip(terms, arrays, strict=True) if it.shape)
        raise ParameterTypeError("terms", shapes, "arrays whose shapes can be broadcast") from error
    fits(8 * np.prod(shape, dtype=float) * (1 + sum(it.ndim > 0 for it in arrays)), "the broadcast shape", shape)
    flat = [it.reshape(1) if it.ndim == 0 else np.broadcast_to(it, shape).ravel() for it in arrays]
    return list(zip(terms, flat, strict=True)), shape


def _numbers(name: str, value: ArrayLike) -> _Floats:
    if isinstance(value, list | tuple) and any(isinstance(item, str) for item in value):
        value = [_numbers(name, item) if isinstance(item, str) else item for item in value]
    if name in _TIMES and isinstance(value, str) and "^" in value:
        value = _quantities.number(value)
    if name in _TIMES and isinstance(value, str | timedelta | np.timedelta64):
        value = arguments.time(value, name)
    elif _LETTERS.get(name, name) in _RATES:
        value = _quantities.probability(value)
    try:
        found: NDArray[Any] = np.asarray(value)
    except ValueError:
        raise ParameterTypeError(name, value, "a number or an array of numbers") from None
    if found.dtype.kind not in "iuf":
        raise ParameterTypeError(name, value, "a number or an array of numbers")
    return found.astype(np.float64)


def _rows(shape: tuple[int, ...]) -> int:
    return int(np.prod(shape, dtype=np.int64))


def _shaped(flat: _Floats, shape: tuple[int, ...]) -> float | _Floats:
    return flat.reshape(shape) if shape else float(flat[0])


def _form(value: str) -> str:
    return arguments.choice(value, "form", get_args(Form))
