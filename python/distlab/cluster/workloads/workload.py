"""Workloads: the operations that clients request, their keys, and their arrival times."""

from __future__ import annotations

import itertools
import math
import random
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from functools import partial
from itertools import chain
from numbers import Integral
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._setting import Setting
from ..._core import nanoseconds
from ..._keys import PickledByKey
from ..._support._exports import batches, decoded
from ..._support._room import collected, has_room
from ..._support._rules import Rule, Rules
from ...checkers.history import History
from ...distributions import distribution
from ...errors import ParameterError, ParameterTypeError
from ...errors.guesses import missing_attribute, suggests_options
from ...frames import Coded, data_frame
from ...measure.availability import Window, default_deadline_ns
from ...measure.caveats import Caveat, scope_of
from ...measure.latency import Latency
from ...measure.load_summary import LoadSummary, Source, start_up_ns, summarize
from ...measure.path import RequestPath
from ...measure.ranking import Ranking
from ...measure.run_caveats import may_have_caveats, run_caveats
from ...measure.scanned_summary import Scan, thinned
from ...measure.statuses import STATUS
from ...traffic.polyline import Floats, Polyline, binned
from ...traffic.rates import MAX_RATE, ChangingRate, changing, frozen_rate
from ...traffic.trace import KINDS, RequestTrace, TraceSource, trace_of
from ...units import Duration, Rate
from .operation import Op

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["Hotspot", "Keys", "Latest", "Load", "Sequential", "UniformKeys", "Workload", "Zipf"]


class Keys(Setting):
    """The base of all key distributions. Keys are named ``k0, k1, ...``."""


@dataclass(frozen=True)
class UniformKeys(Keys):
    """Each of ``n`` keys is equally likely."""

    n: int

    def to_data(self) -> dict[str, Any]:
        return {"uniform": {"n": units.count(self.n, "keys.n")}}


@suggests_options
@dataclass(frozen=True)
class Zipf(Keys):
    """The i-th of ``n`` keys has a probability proportional to ``1 / i ** exponent``; YCSB uses 0.99.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Zipf(100, 0.99).to_data()
    {'zipf': {'n': 100, 'exponent': 0.99}}
    """

    n: int
    exponent: float = 0.99

    def to_data(self) -> dict[str, Any]:
        exponent = units.number(self.exponent, "keys.exponent", "a finite number, 0 or more", least=0)
        return {"zipf": {"n": units.count(self.n, "keys.n"), "exponent": exponent}}


@dataclass(frozen=True)
class Latest(Keys):
    """The key inserted last is the most likely, then the one before it, ..., as in :class:`Zipf`."""

    n: int
    exponent: float = 0.99

    def to_data(self) -> dict[str, Any]:
        exponent = units.number(self.exponent, "keys.exponent", "a finite number, 0 or more", least=0)
        return {"latest": {"n": units.count(self.n, "keys.n"), "exponent": exponent}}


@suggests_options
@dataclass(frozen=True)
class Hotspot(Keys):
    """A fraction ``hot_fraction`` of ``n`` keys gets the fraction ``hot_probability`` of the requests."""

    n: int
    hot_fraction: float = 0.2
    hot_probability: float = 0.8

    def to_data(self) -> dict[str, Any]:
        return {
            "hotspot": {
                "n": units.count(self.n, "keys.n"),
                "hot_fraction": units.probability(self.hot_fraction, "keys.hot_fraction"),
                "hot_probability": units.probability(self.hot_probability, "keys.hot_probability"),
            }
        }


@dataclass(frozen=True)
class Sequential(Keys):
    """The ``n`` keys in turn, then from the first again."""

    n: int

    def to_data(self) -> dict[str, Any]:
        return {"sequential": {"n": units.count(self.n, "keys.n")}}


DEFAULT_KEYS = 100
"""The number of keys of a workload that is given none."""

YCSB: Mapping[str, Mapping[str, float]] = {
    "A": {"read": 0.5, "update": 0.5},
    "B": {"read": 0.95, "update": 0.05},
    "C": {"read": 1.0},
    "D": {"read": 0.95, "insert": 0.05},
    "E": {"scan": 0.95, "insert": 0.05},
    "F": {"read": 0.5, "read_modify_write": 0.5},
}
"""The operations of the YCSB core workloads and their shares (Cooper et al. 2010, table 2)."""

MACHINES: Mapping[str, Mapping[str, str]] = {
    "counter": {"read": "count", "add": "add"},
    "mutex": {"holder": "holder", "acquire": "acquire", "release": "release"},
    "queue": {"peek": "peek", "enqueue": "enqueue", "dequeue": "dequeue"},
    "list": {"read": "read", "append": "append"},
}
"""The operations of state machines other than the key-value store, by specification; the first of each only reads."""

Commands = Iterable[Any] | Callable[[random.Random], Iterable[Any]]
"""Commands of your own state machine, or a function that returns them."""

MAX_COMMANDS = 1_000
"""Number of commands that are taken from a generator if there is no ``limit``."""


def _weights(mix: Mapping[str, float], kinds: Mapping[str, str]) -> dict[str, float]:
    """Validate an operation mix, and return its weights under the simulator's names."""
    allowed = "non-negative weights, at least one of them above 0"
    if not isinstance(mix, Mapping):
        raise ParameterTypeError("mix", mix, f"a mapping of {', '.join(kinds)} to {allowed}")
    known, weight = tuple(kinds), "a weight, 0 or more"
    weights: dict[str, float] = {}
    for given, share in mix.items():
        kind = units.canonical(given, ("write",))
        name = kinds[units.choice("update" if kind == "write" and "update" in kinds else kind, "mix", known)]
        weights[name] = weights.get(name, 0) + units.number(share, f"mix[{kind!r}]", weight, least=0)
    if not 0 < sum(weights.values()) < float("inf"):
        raise ParameterError("mix", mix, allowed)
    return weights


def for_machine(
    spec: str | type | None,
    keys: Keys | int | RequestTrace | None,
    reads: float,
    mix: str | Mapping[str, float] | None,
    commands: Commands | None,
    limit: int | None,
    seed: str,
) -> dict[str, Any]:
    """Return the arguments of a workload for a state machine with this specification."""
    if isinstance(spec, type):
        for name, given in (("keys", keys), ("mix", mix)):
            if given is not None:
                raise ParameterError(name, given, "None for a custom state machine, which takes commands= instead")
        return {"mix": {"command": 1.0}, "commands": _commands(spec, commands, limit, random.Random(seed))}
    if commands is not None:
        raise ParameterError("commands", commands, f"None for {spec}: commands are only for a custom state machine")
    if spec is None or spec not in MACHINES:
        return {"keys": keys, "reads": reads, "mix": mix}
    kinds = MACHINES[spec]
    if spec == "counter" and keys is not None:
        raise ParameterError("keys", keys, "None for a counter, which has no keys")
    if isinstance(mix, str):
        raise ParameterError("mix", mix, f"weights of {', '.join(kinds)}: YCSB workloads need a key-value store")
    if mix is None:
        read_kind, *changes = kinds
        share = units.probability(reads, "reads")
        mix = {read_kind: share, **dict.fromkeys(changes, (1.0 - share) / len(changes))}
    return {"keys": UniformKeys(10) if keys is None else keys, "mix": _weights(mix, kinds)}


def trace_for_machine(spec: str | type | None, trace: RequestTrace | None) -> RequestTrace | None:
    """Return a trace with the operations of a state machine with this specification."""
    if trace is None:
        return None
    if isinstance(spec, type):
        trace._refuse(("keys", "kinds"), "a custom state machine takes commands= instead")
    elif spec is not None and spec in MACHINES:
        trace._refuse(("keys",) if spec == "counter" else (), "a counter has none")
        return trace._with_kinds(MACHINES[spec], f"a {spec}")
    return trace


def canonical_words(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return those options of a workload that can be words, in their canonical spelling."""
    words = {"arrivals": ("poisson", "fixed"), "mix": ("bank", *YCSB), "cost": ("trace",)}
    return {name: units.canonical(options[name], words[name]) for name in words if name in options}


def frozen_arrivals(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a workload with its rate and trace in forms that are immutable, and need no file."""
    options = {**options, **canonical_words(options)}
    convert: dict[str, Callable[[Any], Any]] = {"rate": frozen_rate, "trace": trace_of}
    return {name: convert[name](it) if name in convert else it for name, it in options.items()} | _sampling(options)


def _sampling(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that replace a trace as ``keys``: together with a rate, ``trace`` is sampled."""
    if not isinstance(trace := options.get("keys"), RequestTrace):
        return {}
    if options.get("rate") is None or options.get("trace") is not None:
        raise ParameterError("keys", "a trace", "a trace only with rate=; to replay it at its own times, use trace=")
    if not trace._distinct("keys"):
        raise ParameterError("keys", trace, "a trace that has keys")
    has_costs = isinstance(cost := options.get("cost"), str) and cost == "trace"
    return {"keys": None, "trace": trace.without("clients", *(() if has_costs else ("costs",)))}


def check_trace_options(options: Mapping[str, Any]) -> None:
    """Reject the options of a workload that its trace would override."""
    if (trace := options["trace"]) is None:
        return
    overridden = {"keys": "keys", "mix": "kinds", "reads": "kinds"}
    if options["rate"] is None:
        overridden["arrivals"] = "times"
    elif not any(map(trace._distinct, ("keys", "kinds"))) or trace._distinct("clients"):  # it has nothing to sample
        overridden["rate"] = "times"
    for name, column in overridden.items():
        value, default = options[name], getattr(Workload, name)
        if (column == "times" or trace._distinct(column)) and (type(value) is not type(default) or value != default):
            raise ParameterError(name, value, f"{default!r}, since the trace has the {column} of the requests")


def _commands(machine: type, given: Commands | None, limit: int | None, rng: random.Random) -> list[tuple[str, Any]]:
    """Return the commands of a state machine as operations. A tuple is taken to be an operation already."""
    allowed = "a list of commands, or a callable that is given a random.Random and returns them"
    given = getattr(machine, "commands", None) if given is None else given
    if given is None:
        raise ParameterError("commands", given, f"{allowed}: {machine.__name__} has no commands(rng) of its own")
    made = given(rng) if callable(given) else given
    if isinstance(made, str | bytes | Mapping) or not isinstance(made, Iterable):
        raise ParameterTypeError("commands", made, allowed)
    most = MAX_COMMANDS if limit is None else units.count(limit, "limit")
    chosen = collected(made if isinstance(made, Sequence) else itertools.islice(made, most), "commands")
    if not chosen:
        raise ParameterError("commands", chosen, "at least one command")
    operations = [command if isinstance(command, tuple) else ("apply", command) for command in chosen]
    for index, it in enumerate(operations):
        if len(it) != 2 or it[0] not in ("apply", "query"):
            raise ParameterError(f"commands[{index}]", it, 'a command, ("apply", command) or ("query", query)')
    return operations


WORKLOAD_RULES = Rules(
    arrivals=Rule(
        lambda given: not given.has("rate", "trace"),
        "in a closed loop",
        "Set rate=, or pace the clients with think=",
    ),
    think=Rule(
        lambda given: given.has("rate", "trace") and distribution(given.think or 0, "think") != {"constant": 0},
        "in an open loop",
        "Leave out rate= and trace=, so that clients wait",
    ),
    reads=Rule(
        lambda given: given.mix is not None and given.reads != Workload.reads,
        "together with mix=",
        "Give the share of reads in mix=, or leave that out",
    ),
)


@suggests_options
@WORKLOAD_RULES
@dataclass(frozen=True)
class Workload(Setting):
    """A workload: the operations that clients request, their keys, and their arrival times.

    Parameters
    ----------
    clients : sequence of str
        The nodes that send the requests.
    rate : float, str, mapping, RateProfile or callable, optional
        Operations per second of all clients together, such as ``200`` or ``"200/s"``, sent whether or not earlier ones
        have completed (an open loop). With None, each client waits for a response before its next request (a closed
        loop). A rate that changes is a dict or list of steps such as ``{0: 100, "10s": 500}``, a :class:`distlab.Ramp`,
        :class:`distlab.Sine`, :class:`distlab.Curve` or :class:`distlab.Steps`, or a function of seconds, which needs
        ``until``. Its times count from the start of the workload.
    arrivals : {"poisson", "fixed"}
        In an open loop: whether requests come as a Poisson process or at equal intervals.
    think : Distribution, duration, or pair of durations
        In a closed loop: the think time before each request; zero by default.
    keys : Keys, int or RequestTrace
        The key distribution; a number means that many keys, all equally likely. By default 100 keys, equally likely, or
        for a YCSB workload 1,000 keys with the distribution of that workload. With a :class:`distlab.RequestTrace` and
        a ``rate``, each request has the key and the kind of a random one of the trace.
    reads : float
        The fraction of operations that read; the others overwrite. With 0.5, the median latency is that of reads or
        that of writes, by chance.
    mix : str or mapping, optional
        Instead of ``reads``: the name of a YCSB core workload, ``"A"`` to ``"F"``, or the weights of ``read,
        update, insert, scan, read_modify_write, transfer``, and of operations that only some state machines have:
        ``append, add, count`` (reads a counter), ``acquire, release, holder, enqueue, dequeue, peek, command``.
        A key-value store may also have ``cas`` (compare-and-set) and ``delete``. A ``cas`` expects a value that was
        recently sent to its key; if there is none, a write is sent in its place. ``write`` means ``update``.
    first_value : int
        The first value that is written. Each further write adds one, so that a read shows which write it saw.
    width : int or (int, int)
        The number of distinct keys in a request, or its minimum and maximum. A request with several keys is a
        transaction, for clients that support them: it reads all, writes all, or reads and then writes all; a transfer
        moves 1 from the first key to the second.
    start, until : duration, optional
        The start and end times of the workload; by default it starts at once and never ends.
    limit : int, optional
        The maximum number of operations; unlimited by default.
    commands : sequence
        The operations of kind ``command``, for your own state machine: ``("apply", command)`` or ``("query", query)``.
        They are used in order, cyclically.
    trace : RequestTrace, path, data frame or array_like, optional
        Instead of ``rate``: recorded requests to replay in an open loop. This is a :class:`distlab.RequestTrace`, the
        path of a log or CSV, a data frame or dict of columns, a list of times, or a list of rows (time, key, kind,
        client). Its times count from the start of the workload. With ``rate``, its requests are drawn at random, as
        for ``keys``, but keep their costs.
    value_size : int or str, optional
        If given, values are written as text that is padded with zeros to this many bytes, at most 65,535. Each
        value is a unique number, and one with more digits is not cut; in a reopened live folder it has 11 or more.

    Notes
    -----
    The YCSB mixes are A (50 % reads, else updates), B (95 % reads, else updates), C (only reads), D (95 % reads, else
    inserts), E (95 % scans, else inserts) and F (50 % reads, else read-modify-writes).

    Most ``cas`` requests expect the last value sent to their key, and a quarter the one before. A write replaces a
    ``cas`` on a new key, after four in a row, or after one that followed a delete. Dynamo and Spanner take no ``cas``.

    A closed loop without a think time would stop the clock at a node that refuses each request at once. After 100 such
    refusals in a row the client backs off, from 1 ms doubling to 128 ms, unless a ``limit`` ends the loop anyway. A
    closed loop at a node that crashes continues when the node restarts.
    """

    clients: Sequence[str]
    rate: Rate | ChangingRate | None = None
    arrivals: str = "poisson"
    think: Any = 0.0
    keys: Keys | int | RequestTrace | None = None
    reads: float = 0.25
    mix: str | Mapping[str, float] | None = None
    start: Duration = 0.0
    until: Duration | None = None
    limit: int | None = None
    first_value: int = 0
    width: int | tuple[int, int] = 1
    commands: Sequence[tuple[str, Any]] = ()
    trace: TraceSource | None = None
    value_size: int | str | None = None

    def __post_init__(self) -> None:
        for name, value in (
            canonical_words(vars(self)) | _sampling(vars(self)) | {"rate": frozen_rate(self.rate)}
        ).items():
            object.__setattr__(self, name, value)
        if (trace := trace_of(self.trace)) is not None:
            given = {"keys": self.keys, "mix": self.mix, "reads": None if self.reads == Workload.reads else self.reads}
            object.__setattr__(self, "trace", trace._yielding_to(given)._without_unusable({"kinds": KINDS}))
        self._value_bytes()
        if callable(self.rate) and self.until is not None:
            # The times at which the function must be valid are known only when the workload starts.
            replace(self, rate=1.0)
        else:
            super().__post_init__()

    def to_data(self) -> dict[str, Any]:
        """Return the workload as data for the simulator. A changing rate or a trace is given by its mean rate."""
        return self._data(0)[0]

    def _data(self, now: int) -> tuple[dict[str, Any], Polyline | None]:
        """Return the data for a start no earlier than ``now`` nanoseconds, and the line of a changing rate."""
        check_trace_options({it.name: getattr(self, it.name) for it in fields(self)})
        begin = max(nanoseconds(self.start, "start"), now)
        span = None if self.until is None else nanoseconds(self.until, "until") - begin
        line = changing(self.rate, span)
        data: dict[str, Any] = {
            "clients": self._clients(),
            "arrivals": self._arrivals(line, span),
            "keys": self._keys().to_data(),
            "mix": self._mix(),
            "from": nanoseconds(self.start, "start"),
            "first_value": units.count(self.first_value, "first_value", least=0),
            "width": self._width(),
            "commands": [list(it) for it in units.listed(self.commands, "commands", "a list of operations")],
        }
        if self.until is not None:
            data["until"] = nanoseconds(self.until, "until")
        if self.limit is not None:
            data["limit"] = units.count(self.limit, "limit")
        if self.trace is not None and self.rate is None:
            data["limit"] = min(data.get("limit", len(self.trace)), len(self.trace))
        return data, line

    def _require_time(self, now: int) -> None:
        """Reject a workload that would end before it starts, which is no earlier than ``now`` nanoseconds."""
        begin = max(nanoseconds(self.start, "start"), now)
        if self.until is not None and nanoseconds(self.until, "until") <= begin:
            raise ParameterError("until", self.until, f"a time after the start, {units.seconds(begin):g} s")

    def _schedule(self, line: Polyline | None) -> dict[str, Any] | None:
        """Return the changing rate or the trace as data for the simulator."""
        rate = None if line is None else line._asdict()
        if self.trace is None:
            return rate and {"rate": rate}
        trace = self.trace._to_data(self._clients(), is_sampled=self.rate is not None)
        return {"trace": trace} if self.rate is None else {"sample": {"trace": trace, "rate": rate}}

    def _value_bytes(self) -> int | None:
        return None if self.value_size is None else units.size(self.value_size, "value_size", most=65_535)

    def _clients(self) -> list[str]:
        allowed = "a list of names of nodes: at least one, and none twice"
        names = units.listed(self.clients, "clients", allowed)
        if not names or len({str(it) for it in names}) < len(names):
            raise ParameterError("clients", self.clients, allowed)
        return names

    def _width(self) -> dict[str, int]:
        least, most = self.width if isinstance(self.width, tuple) and len(self.width) == 2 else (self.width, self.width)
        return {"min": units.count(least, "width"), "max": units.count(most, "width")}

    def _arrivals(self, line: Polyline | None, span: int | None) -> dict[str, Any]:
        if isinstance(self.arrivals, Iterable) and not isinstance(self.arrivals, str):
            raise ParameterTypeError("arrivals", self.arrivals, "'poisson' or 'fixed'; pass recorded times as trace=")
        units.exact_choice(self.arrivals, "arrivals", ("poisson", "fixed"))
        think = distribution(self.think, "think")
        if self.trace is not None and self.rate is None:
            mean = len(self.trace) * units.SECOND / max(int(self.trace._nanoseconds[-1]), 1)
            return {"fixed": {"rate": min(mean, MAX_RATE)}}
        if line is not None:
            length = max(line.times[-1] if span is None else span, 1)
            is_steady = span is None and not line.repeats and line.rates[-1] > 0
            mean = line.rates[-1] if is_steady else float(line.expected(length)) * units.SECOND / length
            return {self.arrivals: {"rate": min(mean or max(line.rates), MAX_RATE)}}
        if self.rate is None:
            return {"closed": {"think": think}}
        return {self.arrivals: {"rate": units.rate(self.rate, "rate")}}

    def _keys(self) -> Keys:
        if isinstance(self.keys, Keys):
            return self.keys
        if isinstance(self.keys, Integral) and not isinstance(self.keys, bool):
            return UniformKeys(units.count(self.keys, "keys"))
        if self.keys is not None:
            allowed = "distlab.Zipf, Hotspot, Sequential, Latest, UniformKeys, or the number of keys"
            raise ParameterTypeError("keys", self.keys, allowed)
        if isinstance(self.mix, str) and self.mix in YCSB:
            return Latest(1_000) if self.mix == "D" else Zipf(1_000)
        is_recorded = self.trace is not None and self.trace._distinct("keys")
        return UniformKeys(max(DEFAULT_KEYS, self._width()["max"]) if is_recorded else DEFAULT_KEYS)

    def _mix(self) -> dict[str, float]:
        if self.trace is not None and self.trace._distinct("kinds"):
            return dict(self.trace._mix())
        if self.mix is None:
            reads = units.probability(self.reads, "reads")
            return {"read": reads, "update": 1.0 - reads}
        if isinstance(self.mix, str):
            return dict(YCSB[units.choice(self.mix, "mix", tuple(YCSB))])
        return _weights(self.mix, {**KINDS, "cas": "cas", "delete": "delete"})


def is_closed_loop(options: Mapping[str, Any]) -> bool:
    """Return whether the options of a workload make each client wait for its response."""
    return options["rate"] is None and options["trace"] is None


def think_time(options: Mapping[str, Any]) -> Any:
    """Return the think time for a system whose requests take no simulated time.

    An unlimited closed loop gets 1 ms by default, because the clock would otherwise never advance.
    """
    if options["think"] is not None:
        return options["think"]
    return "1ms" if is_closed_loop(options) and options["limit"] is None else 0.0


_LOAD_ADVICE = {
    **dict.fromkeys(("steady", "steady_state", "warmup", "warm_up"), "use summary().steady or latency.steady"),
    "availability": 'use summary().availability, or within("300ms") for a deadline',
    **dict.fromkeys(("describe", "stats", "report", "results"), "use summary()"),
    **dict.fromkeys(("unanswered", "pending"), "use summary().unanswered"),
    **dict.fromkeys(("errors", "failed", "failures"), "use summary().failed"),
    **dict.fromkeys(("to_frame", "to_dataframe", "df"), "use to_pandas()"),
    "to_polars": "use polars.DataFrame(load)",
    **{name: f"use latency.{name}" for name in ("p50", "p90", "p95", "p99", "p999")},
    **dict.fromkeys(("quantile", "percentile"), "use latency.quantile(0.99)"),
    "latencies": "use latency",
    **dict.fromkeys(("groupby", "group_by", "split"), 'use by("client"), by("region") or by("kind")'),
    **{f"by_{what}": f'use by("{what}")' for what in ("client", "region", "kind")},
}
"""The right call for each name that users guess."""


_SUMMARY_BYTES = 110
"""The memory for each request at the peak of a summary."""

_BLOCK = 1 << 12
"""The number of operations that are read at once if memory is short."""


def _only_reads(steps: Any) -> bool:
    """Return whether the argument of a transaction is a list of reads."""
    return isinstance(steps, list) and all(isinstance(step, list | tuple) and "r" in step[:1] for step in steps)


def request_kinds(kinds: NDArray[np.str_], arguments: Iterable[Any]) -> NDArray[np.str_]:
    """Return the kinds that summaries and plots show. Transactions that only read are a kind of their own."""
    only_reads = np.array(list(map(_only_reads, arguments)), np.bool_)
    return np.where((kinds == "txn") & only_reads, "read-only txn", kinds)


class Request(NamedTuple):
    """One request of a workload. Times are in seconds, and nan without a response."""

    invoked: float
    completed: float
    latency: float
    status: str
    kind: str


@suggests_options
class Load(PickledByKey):
    """A running workload, with the latencies and outcomes of its operations.

    :meth:`to_pandas` and ``polars.DataFrame(load)`` have a row for each operation, with the :attr:`columns`.
    Their ``status`` is ``"ok"``, ``"fail"`` or ``"info"``. For keys and values, convert its :attr:`history`.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=2)
    >>> load = raft.workload(clients=4, rate=500, reads=0.9, until="2s")
    >>> raft.run(until="3s")
    >>> len(load) > 900, load.counts()["fail"]
    (True, 0)
    """

    _earlier = 0  # the number of operations that are known to precede its first
    # The number of operations that `_end_ns` has read, its own among them, and the last one's time.
    _counted = (0, 0, 0)

    def __init__(self, cluster: Cluster, number: int) -> None:
        self._cluster = cluster
        self.number = number

    @property
    def history(self) -> History:
        """The history of its operations. If other clients write the same keys, check the cluster's history instead."""
        return self._cluster._with_run(self._cluster._load_history(self.number), self.number)

    @property
    def columns(self) -> dict[str, Any]:
        """Its operations as numpy arrays: ``invoked, completed, latency`` (in seconds), ``status, kind``."""
        columns = self._compact_columns()
        return columns | {"kind": columns["kind"].copy()}

    def _compact_columns(self) -> dict[str, Any]:
        """Return :attr:`columns`, in which a single kind takes no memory."""
        columns = self._cluster._world.load_columns(self.number)
        kinds, indices = np.asarray(columns.pop("kinds"), dtype=np.str_), columns["kind"]
        return columns | {"kind": np.broadcast_to(kinds, indices.shape) if len(kinds) == 1 else kinds[indices]}

    @property
    def latency(self) -> Latency:
        """The latencies of its operations, in seconds; nan for those without a response.

        Its statistics leave out the start-up and failures, and count timeouts as lower bounds: see :class:`Latency`.
        """
        columns = self._compact_columns()
        times = self._change_times(), self._cluster._warm_time(self.number), self._cluster._known_beginning()
        latency = Latency(columns["latency"], columns)._as_of(self._cluster._now, *times)
        return latency._reporting(scope_of(self._cluster), self._run_caveats())

    def by(self, what: Literal["client", "region", "kind"]) -> dict[str, Latency]:
        """Return the latencies of each client, of the clients in each region, or of each kind of request.

        All have the start-up and the warm-up of the whole workload. :func:`distlab.plot.latency_cdf` draws the result.
        A workload that calls your nodes directly has those as its clients.

        Raises
        ------
        ParameterError
            For regions, if a client is in none.

        Examples
        --------
        >>> import distlab as dl
        >>> chain = dl.Chain(5, seed=1)
        >>> load = chain.workload(clients=2, rate=100, until="2s")
        >>> chain.run(until="3s")
        >>> list(load.by("client")), load.by("kind")["write"].p50 > load.by("kind")["read"].p50
        (['c0', 'c1'], True)
        """
        what, latency = units.choice(what, "what", ("client", "region", "kind")), self.latency
        if what == "kind":
            kinds, groups = np.unique(self._kinds_of(), return_inverse=True)
            names = kinds.tolist()
        else:
            own = self._cluster._world.outcomes(self._earlier, load=self.number)
            nodes, groups = np.unique(own["node"], return_inverse=True)
            names = list(map(self._cluster._world.names.__getitem__, nodes.tolist()))
        if what == "region":
            regions = list(map(self._region_of, names))
            names = list(dict.fromkeys(regions))
            groups = np.array(list(map(names.index, regions)), np.intp)[groups]
        found = dict(zip(names, latency._divided(groups, len(names)), strict=True))
        return {name: found[name] for name in sorted(found, key=lambda name: (len(name) * (what == "client"), name))}

    def _region_of(self, client: str) -> str:
        if (region := self._cluster._region_of(client)) is None:
            problem = f"{client} is in no region. Give the cluster regions, as with network=Network(places=...)"
            raise ParameterError("what", "region", "'client' or 'kind'", problem)
        return region

    @property
    def caveats(self) -> list[Caveat]:
        """The reasons to doubt its figures: ``summary().caveats``."""
        return self.summary().caveats

    def _run_caveats(self) -> list[Caveat]:
        """Return the caveats of the whole workload, other than those that its latencies show."""
        cluster, world = self._cluster, self._cluster._world
        # The world lacks the workload of real processes, whose driver sends the requests.
        if self.number >= world.workload_count() or not may_have_caveats(cluster):
            return []
        data, own = world.workload(self.number), self._own(world.outcomes(self._earlier, load=self.number))
        return run_caveats(cluster, data, own, data["from"], self._end_ns(data, [own]))

    def _latency_of_successes(self, called_ns: NDArray[np.uint64], replied_ns: NDArray[np.uint64]) -> Latency:
        """Return what :attr:`latency` would after a run in which all requests succeed at these times."""
        called, replied = called_ns.view(np.int64), replied_ns.view(np.int64)
        invoked, completed, latency = called / 1e9, replied / 1e9, (replied - called) / 1e9
        columns = {"invoked": invoked, "completed": completed, "status": np.zeros(len(invoked), np.uint8)}
        return Latency(latency, columns)._as_of(float(completed.max(initial=0)), self._change_times(), begin=-math.inf)

    def _change_times(self) -> tuple[float, ...] | None:
        return self._cluster._change_times(self.number)

    @property
    def throughput(self) -> float:
        """Its successful responses per second: ``summary().throughput``."""
        return self.summary().throughput

    def summary(
        self, start: Duration | None = None, end: Duration | None = None, *, deadline: Duration | None = None
    ) -> LoadSummary:
        """Return the counts of its requests, and their throughput, availability and latency.

        Parameters
        ----------
        start, end : duration, optional
            A time window. The throughput counts the responses in it, and all else the requests that were sent in it. By
            default it lasts from the start of the workload until now or, once the workload has ended, until its end.
            A later ``start`` takes the place of the start-up.
        deadline : duration, optional
            The latency up to which a success counts as available. By default it is the time after which a client gives
            up, with all its retries. If it never does, it is 1 s, or more if the stated delays and work need that. The
            runs of a :func:`sweep` all have the longest of their defaults.

        Raises
        ------
        ParameterError
            If ``end`` is not after the start.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1)
        >>> load = raft.workload(rate=100, arrivals="fixed", start="1s", until="3s")
        >>> raft.at("2s").crash("n0", "n1").run(until="4s")
        >>> load.summary(end="2s").availability, load.summary(start="2s").unanswered
        (1.0, 100)
        """
        data = self._cluster._world.workload(self.number)
        begin = max(data["from"], 0 if start is None else nanoseconds(start, "start"))
        end_ns = None if end is None else nanoseconds(end, "end")
        if end_ns is not None and end_ns <= begin:
            raise ParameterError("end", end, f"a time after the start, {units.seconds(begin):g} s")
        cluster, now = self._cluster, self._cluster._world.now
        deadline_ns = (
            default_deadline_ns(cluster, data, self.number) if deadline is None else nanoseconds(deadline, "deadline")
        )
        loop_until_ns = min(data["until"] or now, now) if "closed" in data["arrivals"] else None
        window = Window(begin, end_ns, self._stop_ns(data), now, deadline_ns, loop_until_ns)
        source = Source(
            self._change_times(),
            explain=cluster._explainer(self.number),
            with_kinds=self._outcomes_with_kinds,
            scope=scope_of(cluster),
            is_default_deadline=deadline is None,
        )
        summary = self._summary(data, window, source)
        summary._has_parts = (summary._steady or summary)._has_parts = bool(cluster._whole._named_parts())
        return summary

    def _summary(self, data: Mapping[str, Any], window: Window, source: Source) -> LoadSummary:
        """Summarize a time window in memory or, if its outcomes do not fit, from blocks of them."""
        with suppress(MemoryError):
            own = self._outcomes_during(window, is_whole=window.end_ns is None and window.begin_ns <= data["from"])
            if has_room(_SUMMARY_BYTES * len(own["outcome"])):
                return self._summary_of(own, lambda: iter([own]), data, window, source)
        own, stride = thinned(self._blocks, window.begin_ns, window.end_ns)
        found = self._summary_of(own, self._blocks, data, window, source._replace(scan=self._blocks))
        if stride > 1:
            found._source_remark = f"Memory is short, so the warm-up and remarks rest on 1 in {stride:,} requests."
        return found

    def _summary_of(
        self, outcomes: Mapping[str, Any], scan: Scan, data: Mapping[str, Any], window: Window, source: Source
    ) -> LoadSummary:
        until_ns = self._end_ns(data, scan()) if window.end_ns is None else min(window.end_ns, window.now_ns)
        source = source._replace(caveats=partial(run_caveats, self._cluster, data, until_ns=until_ns))
        with suppress(MemoryError):
            source = source._replace(warm=self._cluster._warm_time(self.number))
        if window.begin_ns <= data["from"]:
            window = window._replace(start_up_ns=self._start_up_ns(scan, window.end_ns))
        return summarize(outcomes, window, source)

    def _start_up_ns(self, scan: Scan, end_ns: int | None = None) -> int:
        """Return the end of the start-up that the requests before ``end_ns`` show; 0 if there is none."""

        def sent() -> Iterator[Mapping[str, Any]]:
            for block in scan():
                yield (
                    block if end_ns is None else {name: own[block["called_ns"] < end_ns] for name, own in block.items()}
                )

        return start_up_ns(sent, self._change_times()) if self._cluster._known_beginning() is None else 0

    def _outcomes_with_kinds(self, window: Window) -> dict[str, Any] | None:
        """Return its outcomes as they were at the time of a summary, with their ``kind``; None if there is one."""
        world = self._cluster._world
        raw = world.select_outcomes((window.begin_ns, window.end_ns))
        numbers = raw["number"][raw["load"] == self.number]
        if len(kinds := self._kinds_of(numbers)) and (kinds == kinds[0]).all():
            return None
        own: dict[str, Any] = {**self._own(raw), "kind": kinds}
        is_later = own["replied_ns"] > window.now_ns
        own["replied_ns"][is_later], own["outcome"][is_later] = -1, STATUS.index("info")
        return {name: column[own["called_ns"] <= window.now_ns] for name, column in own.items()}

    def _kinds_of(self, numbers: NDArray[np.int64] | None = None) -> NDArray[np.str_]:
        """Return the :func:`request_kinds` of some of its operations; by default of all."""
        world = self._cluster._world
        if numbers is None:
            numbers = np.flatnonzero(world.outcomes()["load"] == self.number)
        kinds: NDArray[np.str_]
        if 10 * len(numbers) < world.op_count():  # a short window must not read the whole run
            rows = [world.op(number) for number in numbers.tolist()]
            kinds, arguments = np.array([row["kind"] for row in rows], np.str_), [row["argument"] for row in rows]
        else:
            is_chosen = np.isin(np.flatnonzero(world.outcomes()["load"] == self.number), numbers)
            kinds = np.asarray(self._compact_columns()["kind"][is_chosen], np.str_)
            if "txn" not in kinds:
                return kinds
            arguments = list(map(world.history()["argument"].__getitem__, numbers.tolist()))
        return request_kinds(kinds, arguments)

    def path(self, quantile: float = 0.5) -> RequestPath:
        """Return where the time of one request went: that with a quantile of the latency, such as 0.99.

        The cluster needs ``trace="full"``. ``summary().breakdown()`` has the means of many requests.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(1, work="10ms", network=dl.Network(latency="1ms"), trace="full")
        >>> load = pool.workload(rate=200, arrivals="fixed", limit=11)
        >>> pool.run()
        >>> load.path(1).by_kind()
        {'queue': 0.05, 'processor': 0.01, 'network': 0.004}
        """
        share, world = units.probability(quantile, "quantile"), self._cluster._world
        ranking = Ranking.of_load(world.outcomes(), self.number, self._start_up_ns(self._blocks), None, world.now)
        if not len(ranking.rows):
            raise ParameterError("load", self, "a workload that has sent a request; run the cluster first")
        return Op(self._cluster, ranking.at(share)).path()

    def _blocks(self, start: int = 0, end: int | None = None) -> Iterator[dict[str, Any]]:
        """Yield its outcomes among a range of the cluster's operations, in at least one block."""
        world = self._cluster._world
        end = world.op_count() if end is None else end
        for first in range(start, max(end, start + 1), _BLOCK):
            yield self._own(world.outcomes(first, end=min(first + _BLOCK, end), load=self.number))

    def _outcomes_during(self, window: Window, *, is_whole: bool) -> dict[str, Any]:
        """Return the outcomes of its requests that were in progress during a time window."""
        world = self._cluster._world  # all outcomes need less memory than a selection
        if is_whole:
            return self._own(world.outcomes(load=self.number))
        return self._own(world.select_outcomes((window.begin_ns, window.end_ns)))

    def _end_ns(self, data: Mapping[str, Any], blocks: Iterable[Mapping[str, Any]]) -> int:
        """Return the present or, once the workload has ended, the later of its end and its last response."""
        ended = self._stop_ns(data)
        return max(int(block["replied_ns"].max(initial=ended)) for block in blocks)

    def _stop_ns(self, data: Mapping[str, Any]) -> int:
        """Return the present, or the time at which the workload stopped sending requests."""
        world = self._cluster._world
        ended = min(data["until"] or world.now, world.now)
        if data["limit"] is not None and world.op_count() >= data["limit"]:
            read, count, last_ns = self._counted
            for block in self._blocks(read, total := world.op_count()):
                count, last_ns = count + len(block["outcome"]), int(block["called_ns"].max(initial=last_ns))
            self._counted = total, count, last_ns
            ended = last_ns if count == data["limit"] else ended
        return int(ended)

    def _own(self, raw: Mapping[str, Any]) -> dict[str, Any]:
        is_own = raw["load"] == self.number
        return {name: raw[name][is_own] for name in ("called_ns", "replied_ns", "outcome", "node")}

    @property
    def status(self) -> Any:
        """The outcomes of its operations, as a numpy array: 0 is ok, 1 is failed, 2 is unknown or still pending."""
        return self._cluster._world.outcomes(self._earlier, load=self.number)["outcome"]

    def counts(self) -> dict[str, int]:
        """Count the operations by outcome: ``"ok"``, ``"fail"``, and ``"info"`` (unknown or still pending)."""
        found = np.sum([np.bincount(block["outcome"], minlength=3) for block in self._blocks(self._earlier)], axis=0)
        return dict(zip(("ok", "fail", "info"), found.tolist(), strict=True))

    def within(self, duration: Duration, start: Duration = 0.0, end: Duration | None = None) -> float:
        """Return the availability for a deadline: ``summary(start, end, deadline=duration).availability``.

        It is the fraction of requests that succeeded within ``duration``, or in a closed loop that of time.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=2)
        >>> load = raft.workload(clients=2, rate=100, until="8s")
        >>> raft.at("3s").partition(["n0"], ["n1"], ["n2"]).at("6s").heal()
        >>> raft.run(until="9s")
        >>> load.within("300ms", "1s", "2.5s"), load.within("300ms", "3s", "5.5s")
        (1.0, 0.0)
        """
        nanoseconds(duration, "duration")
        return self.summary(start, end, deadline=duration).availability

    def offered(self) -> tuple[Floats, Floats] | None:
        """Return the offered load of an open loop so far, as the points of a line; None for a closed loop.

        Returns
        -------
        times, rates : ndarray of float64
            Simulated times in seconds, and the requests per second that the workload was set to send then. Two points
            with the same time make a step. For a trace, and over more than 100 periods, the rates are means over
            intervals.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=2)
        >>> load = raft.workload(rate=dl.Ramp(0, 100, over="1s"), start="1s")
        >>> raft.run(until="3s")
        >>> times, rates = load.offered()
        >>> times.tolist()[-3:], rates.tolist()[-3:]
        ([1.0, 2.0, 3.0], [0.0, 100.0, 100.0])
        """
        world = self._cluster._world
        data, schedule = self._cluster._arrivals_of(self.number)
        if "closed" in data["arrivals"]:
            return None
        outcomes = world.outcomes()
        sent = outcomes["called_ns"][outcomes["load"] == self.number] - data["from"]
        span = min(world.now, data["until"] or world.now) - data["from"]
        if len(sent) == data["limit"]:
            span = max(int(sent[-1]), 1_000_000)
        if span <= 0:
            return np.array([]), np.array([])
        if "trace" in schedule:
            counts, edges = np.histogram(sent, min(max(len(sent) // 20, 1), 100), (0, span))
            times, rates = binned(edges, counts)
        else:
            (constant,) = data["arrivals"].values()
            line = Polyline.of_data(schedule["rate"]) if schedule else Polyline([0], [constant["rate"]])
            times, rates = line.drawn(span)
        return times + units.seconds(data["from"]), rates

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the latencies over time, with faults and a changing rate: :func:`distlab.plot.latency_series`."""
        from ... import plot

        run = self._cluster
        usual = {"faults": plot.fault_intervals(run, run._now, detailed=True), "seed": run.seed}
        return plot.latency_series(self, ax, **{**usual, **options})

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            if name in _LOAD_ADVICE:
                raise missing_attribute(self, name, _LOAD_ADVICE)
            return object.__getattribute__(self, name)  # raises the original error, which may come from a property

    def __iter__(self) -> Iterator[Request]:
        columns = self._compact_columns()  # it may refuse, which must precede the allocation of a list of this length

        def requests(rows: slice) -> Iterator[Request]:
            cells = {name: columns[name][rows].tolist() for name in Request._fields}
            cells["status"] = decoded(columns["status"][rows], STATUS)
            return map(Request._make, zip(*cells.values(), strict=True))

        return chain.from_iterable(map(requests, batches(len(columns["status"]), "listing the requests")))

    def to_pandas(self) -> Any:
        """Return ``pandas.DataFrame(load)``, but convert whole columns instead of each request."""
        columns = self._cluster._world.load_columns(self.number)
        columns |= {"status": Coded(columns["status"], STATUS), "kind": Coded(columns["kind"], columns["kinds"])}
        table = {name: columns[name] for name in Request._fields}
        return data_frame(table, len(columns["invoked"]), "converting the requests")

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Export the operations as an Arrow table, with null for missing responses: :func:`distlab.arrow.stream`."""
        from ...arrow import stream

        columns = self.columns
        return stream(columns | {"status": Coded(columns["status"], STATUS)}, len(columns["status"]), requested_schema)

    def __len__(self) -> int:
        return sum(self.counts().values())

    def __repr__(self) -> str:
        return f"<Load #{self.number}: " + ", ".join(f"{n} {word}" for word, n in self.counts().items()) + ">"
