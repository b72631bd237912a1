"""Programs that run on every machine: the interface for Python programs, and the setup of the built-in ones."""

from __future__ import annotations

import inspect
import json
import math
from collections.abc import Callable, Generator, Mapping, Sequence
from sys import getrefcount
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ..._core import Request, nanoseconds
from ..._keys import PickledByKey
from ...errors import ParameterError, ParameterTypeError, ProgramError
from ...units import Duration
from .arrays import MAX_ACCESS_BYTES, Array
from .machine import known, part, word

if TYPE_CHECKING:
    from .cluster import Dsm

__all__ = ["BUILT_IN", "ProgramMachine", "begin", "encode_arguments"]


class ProgramMachine(PickledByKey):
    """The machine on which a program runs. It is the program's first argument, usually called ``m``.

    A program yields the requests that these methods return, and receives their results: ``x = yield m.read("x")``.

    Attributes
    ----------
    name : str
        The name of the machine.
    index : int
        The index of the machine, from 0.
    machines : int
        The number of machines that run the program.

    Examples
    --------
    >>> import distlab as dl
    >>> def count(m):
    ...     yield m.lock("A")
    ...     yield m.write("x", 1 + (yield m.read("x")))
    ...     yield m.unlock("A")
    ...     yield m.barrier()
    ...     return (yield m.read("x"))
    >>> dsm = dl.Dsm(3, variables={"x": ("P", 0)}, locks=["A"], seed=1)
    >>> run = dsm.start(count)
    >>> dsm.run_until(run), run.results
    (True, [3, 3, 3])
    """

    __slots__ = ("_arrays", "_last", "_locks", "_places", "index", "machines", "name")

    def __init__(
        self, index: int, machines: int, places: Mapping[str, int], locks: Sequence[str], arrays: Mapping[str, Any]
    ) -> None:
        self.name, self.index, self.machines = f"m{index}", index, machines
        self._places, self._locks, self._arrays = places, locks, arrays
        self._last: Request | None = None

    def _request(self, *request: Any) -> Request:
        self._check()
        self._last = Request(*request)
        return self._last

    def _check(self) -> None:
        """Raise an error if the last request was discarded without being yielded, and so had no effect."""
        last = self._last
        # The three references are this variable, self._last and the argument of getrefcount.
        if last is not None and not last.done and getrefcount(last) <= 3:
            raise ProgramError(f"{self.name} made a request without yield: use yield m.write(...), and so on")

    def _variable(self, name: str) -> int:
        if not isinstance(name, str) or name not in self._places:
            known(name, "place", self._places, "a variable")
        return self._places[name]

    def read(self, place: str | Array) -> Request:
        """Read a variable, an array, or some rows of an array. The result is an integer or a numpy array."""
        if isinstance(place, Array):
            place._check_among(self._arrays)
            place._check_access()
            found = np.empty(place.shape, place.dtype)
            return self._request(2, place.at, 0, found.reshape(-1).view(np.uint8), found)
        return self._request(0, self._variable(place))

    def write(self, place: str | Array, value: Any) -> Request:
        """Write a variable, an array, or some rows of an array."""
        if isinstance(place, Array):
            place._check_among(self._arrays)
            return self._request(3, place.at, 0, place._to_bytes(value))
        at = self._variable(place)
        try:
            return self._request(1, at, value if type(value) is int else word(value))
        except OverflowError:
            return self._request(1, at, word(value))

    def lock(self, lock: str) -> Request:
        """Acquire a lock."""
        return self._request(4, self._locks.index(known(lock, "lock", self._locks, "a lock")))

    def unlock(self, lock: str) -> Request:
        """Release a lock."""
        return self._request(5, self._locks.index(known(lock, "lock", self._locks, "a lock")))

    def barrier(self) -> Request:
        """Wait until all machines have arrived at the barrier."""
        return self._request(6, 0)

    def work(self, time: Duration) -> Request:
        """Compute for some simulated time."""
        return self._request(7, nanoseconds(time, "time"))

    def share(self, count: int) -> slice:
        """Return this machine's slice of ``count`` items that are divided evenly among all machines."""
        return part(count, self.index, self.machines)

    def __repr__(self) -> str:
        return f"<ProgramMachine {self.name} of {self.machines}>"


def encode_arguments(dsm: Dsm, arguments: Sequence[Any]) -> str:
    """Return the arguments of a program and the layout of the memory as JSON."""
    encoded = []
    for place, argument in enumerate(arguments):
        if isinstance(argument, Array):
            argument._check_among(dsm._arrays)
            encoded.append({"array": argument._as_data()})
            continue
        try:
            encoded.append({"data": json.loads(json.dumps(argument))})
        except (TypeError, ValueError):
            allowed = "an array of dsm.array, or data such as numbers, text and lists of them"
            raise ParameterTypeError(f"arguments[{place}]", argument, allowed) from None
    known_names = {"places": dsm._places, "locks": dsm._declared, "arrays": dsm._arrays}
    return json.dumps({"host": "systems.dsm.programs.begin", **known_names, "arguments": encoded})


def begin(
    function: Callable[..., Any], data: Mapping[str, Any], machine: int, machines: int
) -> Generator[Any, Any, Any]:
    """Start a program on one machine."""
    arguments = [Array._from_data(it["array"]) if "array" in it else it["data"] for it in data["arguments"]]
    m = ProgramMachine(machine, machines, data["places"], data["locks"], data["arrays"])
    program = function(m, *arguments)
    if not inspect.isgenerator(program):
        raise ProgramError(f"{function.__qualname__} is not a generator function: a program must yield its requests")
    return _checked_at_end(program, m)


def _checked_at_end(program: Generator[Any, Any, Any], m: ProgramMachine) -> Generator[Any, Any, Any]:
    result = yield from program
    m._check()
    return result


# -- built-in programs --------------------------------------------------------------------------------------


def _array(dsm: Dsm, name: str, shape: tuple[int, ...], dtype: str, values: Any = None) -> Array:
    """Allocate an array with this name, or with a numeric suffix if the name is taken."""
    taken, free, number = dsm._taken(), name, 1
    while free in taken:
        number += 1
        free = f"{name}-{number}"
    return dsm.array(free, shape, dtype, values)


def _jacobi(dsm: Dsm, rows: int = 2_000, columns: int = 1_000, rounds: int = 100, alone: Duration = 237) -> Any:
    rows, columns = units.count(rows, "rows", least=3), units.count(columns, "columns", least=3)
    if 4 * rows * columns > MAX_ACCESS_BYTES:
        raise ParameterError("rows", rows, f"at most {MAX_ACCESS_BYTES // 4:,} cells, with {columns:,} columns")
    rounds = units.count(rounds, "rounds", most=2**31)
    values = np.random.default_rng(dsm.seed).random((rows, columns), "f4")
    grid = _array(dsm, "grid", values.shape, "f4", values)
    work = nanoseconds(alone, "alone") // rounds
    return {"grid": grid.at, "rows": rows, "columns": columns, "rounds": rounds, "halo": 2, "work": work}


def _matmul(dsm: Dsm, size: int = 128, alone: Duration = 20) -> Any:
    size = units.count(size, "size", most=math.isqrt(MAX_ACCESS_BYTES // 8))
    numbers = np.arange(size * size, dtype="i8").reshape(size, size)
    left = _array(dsm, "left", numbers.shape, "i8", numbers % 17 - 8)
    right = _array(dsm, "right", numbers.shape, "i8", numbers % 13 - 6)
    product = _array(dsm, "product", numbers.shape, "i8")
    work = nanoseconds(alone, "alone")
    return {"left": left.at, "right": right.at, "product": product.at, "size": size, "work": work}


def _tsp(dsm: Dsm, cities: int = 11, step: Duration = "1ms") -> Any:
    cities = units.whole(cities, "cities", "an integer from 4 to 16", least=4, most=16)
    places = np.random.default_rng(dsm.seed).integers(0, 1_000, (cities, 2))
    distances = np.hypot(*(places[:, None] - places[None]).transpose(2, 0, 1)).astype(int)
    following, best = _array(dsm, "next", (1,), "i8"), _array(dsm, "bound", (1,), "i8", np.array([2**40]))
    return {
        "distances": distances.reshape(-1).tolist(),
        "cities": cities,
        "work": nanoseconds(step, "step"),
        "next": following.at,
        "next_lock": dsm._locks.index("queue"),
        "best": best.at,
        "best_lock": dsm._locks.index("bound"),
    }


def _quicksort(dsm: Dsm, count: int = 262_144, least: int = 1_024, thousand: Duration = "0.8ms") -> Any:
    count, least = units.count(count, "count", most=MAX_ACCESS_BYTES // 8), units.count(least, "least", most=2**20)
    # The values have 32 bits, so the upper word of each item never appears in a diff.
    numbers = np.random.default_rng(dsm.seed).integers(0, 2**31, count)
    stack = np.zeros(2 + 2 * (count // least + 64), "i8")
    stack[:4] = 1, 0, 0, count
    places = {
        "numbers": _array(dsm, "numbers", (count,), "i8", numbers).at,
        "stack": _array(dsm, "stack", stack.shape, "i8", stack).at,
    }
    work = nanoseconds(thousand, "thousand")
    return {**places, "count": count, "lock": dsm._locks.index("queue"), "least": least, "work": work}


def _sum(dsm: Dsm, count: int = 100_000, thousand: Duration = "1ms") -> Any:
    count = units.count(count, "count", most=MAX_ACCESS_BYTES // 8)
    numbers = _array(dsm, "numbers", (count,), "i8", np.arange(1, count + 1))
    sums = _array(dsm, "sums", (len(dsm.nodes),), "i8")
    return {"numbers": numbers.at, "count": count, "sums": sums.at, "work": nanoseconds(thousand, "thousand")}


BUILT_IN: Mapping[str, Callable[..., Any]] = {
    "jacobi": _jacobi,
    "matmul": _matmul,
    "tsp": _tsp,
    "quicksort": _quicksort,
    "sum": _sum,
}
"""The built-in programs. Each function allocates the arrays, and returns the parameters of the Rust program."""

LOCKS = ("queue", "bound")
"""The locks that the built-in programs use."""
