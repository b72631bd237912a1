"""Conversion of addresses, kinds of access, sizes and times for the native module."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from datetime import timedelta
from numbers import Real
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .._core import nanoseconds
from .._support._room import range_fits
from ..course.questions import quantities as _quantities
from ..distributions import Constant, Distribution, Mixture
from ..errors import ParameterError, ParameterTypeError
from ..units import choice as choice
from ..units import duration_text
from ..units import flag as flag
from ..units import name as name
from ..units import real as real
from ..units import seed as seed
from ..units import size as size
from ..units import text as text
from ..units import whole as whole

KINDS = ("read", "write", "fetch")
"""The names of the access kinds, indexed by their codes."""

Time = float | str | timedelta | np.timedelta64
"""Nanoseconds as a number, text such as ``"8ms"``, or a ``timedelta``."""

_BRIEF_TIMES = ("t", "t2", "m", "walk_cache_time", "minor_fault", "context_switch")
_LONG_TIMES = ("S", "S_dirty", "write_back_time", "quantum")
"""The times that are longer than a memory access on every machine."""

_PICOSECOND_NS = 0.001
_UNIT_SHIFTS = {"B": 0, "KiB": 10, "MiB": 20, "GiB": 30, "TiB": 40}
_TIME = "nanoseconds as a number, text such as '8ms', or a timedelta; 0 or more"


def address(value: Any, parameter: str = "address") -> int:
    """Validate a 64-bit address. The geometry checks later whether it is canonical."""
    return whole(value, parameter, "an address: an integer from 0 to 2^64 - 1")


def process(value: Any, parameter: str = "process") -> int:
    """Validate a process number."""
    return whole(value, parameter, "the number of a process", most=2**32 - 1)


def kind(value: Any, parameter: str = "kind") -> int:
    """Return the code of an access kind that is given by name."""
    return KINDS.index(choice(value, parameter, KINDS))


def show_size(count: int) -> str:
    """Format a number of bytes in the largest unit that divides it exactly."""
    for unit, shift in reversed(_UNIT_SHIFTS.items()):
        if count and count % (1 << shift) == 0:
            return f"{count >> shift:,} {unit}"
    return f"{count:,} B"


def counted(count: int, what: str) -> str:
    """Format a number with its noun, in the singular or the plural."""
    plural = what if count == 1 else f"{what}es" if what.endswith("ch") else f"{what}s"
    return f"{count:,} {plural}"


def show_number(value: float, digits: int = 6) -> str:
    """Format a number with this many significant digits, or with more where a large one would need an exponent."""
    shown = f"{value:,.{digits}g}"
    return f"{value:,.0f}" if "e+" in shown else shown


def time(value: Any, parameter: str) -> float:
    """Convert a time to nanoseconds."""
    if not isinstance(value, str | timedelta | np.timedelta64):
        return real(value, parameter, _TIME, most=1e18)
    if (exact := _quantities.amount(value, _quantities.NANOSECONDS)) is not None and 0 <= exact <= 1e18:
        return float(exact)
    try:
        return float(nanoseconds(value, parameter))
    except (ParameterError, ParameterTypeError) as error:
        raise type(error)(parameter, value, _TIME) from error


def service(value: Any, parameter: str) -> dict[str, Any]:
    """Convert a time or a distribution of times to the native module's format."""
    if isinstance(value, Constant):
        return {"constant": float(nanoseconds(value.value, parameter))}
    if isinstance(value, Distribution):
        return {"random": value.to_data()}
    return {"constant": time(value, parameter)}


def check_units(options: Mapping[str, Any]) -> None:
    """Refuse a time among the valid options of a machine, which include ``m``, that needs another unit."""
    times = {name: options[name] for name in (*_BRIEF_TIMES, *_LONG_TIMES) if name in options}
    numbers = {name: float(value) for name, value in times.items() if isinstance(value, Real) and is_plain(value)}
    refuse_impossible_times(numbers, time(options["m"], "m"), is_ns=True)
    for term, value in times.items():
        if isinstance(value, Distribution) and (seconds := _longest_number(value)) >= 1:
            problem = (
                f"numbers in a distribution are seconds, not nanoseconds, so it has a time of {show_number(seconds)} "
                "s; write its times with a unit, such as '8ms'"
            )
            raise ParameterError(term, value, "a distribution whose times have units", problem)


def is_plain(value: Any) -> bool:
    """Return whether a valid time, or each of a list, lacks a unit."""
    if isinstance(value, list | tuple):
        return all(map(is_plain, value))
    return not isinstance(_quantities.number(value), str | timedelta | np.timedelta64)


def refuse_impossible_times(numbers: Mapping[str, float], access: float, *, is_ns: bool) -> None:
    """Refuse a time without a unit that is too short for any machine, as one in seconds is.

    ``access`` is the time of a memory access. Unless ``is_ns``, all times have some common unit. A time of 0 is meant.
    """
    unit = "are nanoseconds" if is_ns else "have the same unit as m"
    for term, value in numbers.items():
        # Exercises use small whole numbers in any order, but no device reads a page in fewer nanoseconds than m.
        shortest = min(access, 1) if "m" in numbers and not (is_ns and term == "S") else access
        if term in _LONG_TIMES and 0 < value < 0.99 * shortest:  # a computed time may be rounded down
            limit = f"one memory access (m={access:g})"
        elif is_ns and 0 < value < _PICOSECOND_NS:
            limit = "a picosecond"
        else:
            continue
        example = duration_text(value) if value < 1 else f"{value:g} ms"
        advice = f"give {'it a unit' if is_ns else 'every time a unit'}, as in {term}={example!r}"
        problem = f"{value:g} is shorter than {limit}, since times without a unit {unit}; {advice}"
        raise ParameterError(term, value, "a time with a unit", problem)


def _longest_number(value: Any) -> float:
    """Return the longest duration in a distribution that is given without a unit; 0 if there is none."""
    if isinstance(value, Mixture):
        value = [part for _, part in value.parts]
    elif is_dataclass(value):
        value = [getattr(value, field.name) for field in fields(value) if field.name not in ("sigma", "shape")]
    if isinstance(value, list | tuple | np.ndarray):
        return max(map(_longest_number, value), default=0.0)
    return float(value) if isinstance(value, Real) and not isinstance(value, np.timedelta64) else 0.0


def row(values: Any, parameter: str, allowed: str) -> NDArray[Any]:
    """Convert values to a one-dimensional array of non-negative integers.

    numpy converts a list that mixes small integers with integers of 2^63 or more to floats, which loses precision. Such
    lists are converted element by element.
    """
    range_fits(values, parameter)
    try:
        found: NDArray[Any] = np.asarray(values)
        listed = found.dtype.kind == "O" or (found.dtype.kind == "f" and not isinstance(values, np.ndarray))
        if found.ndim == 1 and listed:
            exact = [whole(value, f"{parameter}[{at}]", allowed) for at, value in enumerate(values)]
            found = np.array(exact, np.uint64)  # without the loss of a conversion to floats
    except (TypeError, ValueError, OverflowError) as error:
        if isinstance(error, ParameterError | ParameterTypeError):
            raise
        raise ParameterTypeError(parameter, values, allowed) from None
    if np.ma.is_masked(values):
        raise ParameterError(parameter, values, f"{allowed}, without masked elements")
    if found.shape == (0,) and found.dtype.kind == "f":
        return np.zeros(0, np.uint64)  # numpy converts an empty list to floats.
    if found.ndim != 1 or found.dtype.kind not in "iu":
        raise ParameterTypeError(parameter, values, allowed)
    if found.dtype.kind == "i" and found.size and found.min() < 0:
        at = int(np.argmin(found))
        raise ParameterError(f"{parameter}[{at}]", int(found[at]), allowed)
    return found


def integers(values: ArrayLike, parameter: str, dtype: type[np.unsignedinteger[Any]], allowed: str) -> NDArray[Any]:
    """Convert values to a contiguous array of ``dtype``, checking their range and avoiding a copy if possible."""
    found = row(values, parameter, allowed)
    most = np.iinfo(dtype).max
    if found.size and np.iinfo(found.dtype).max > most and int(found.max()) > most:
        at = int(np.argmax(found))
        raise ParameterError(f"{parameter}[{at}]", int(found[at]), allowed)
    if found.dtype == np.int64 and dtype is np.uint64:
        found = found.view(np.uint64)
    return np.ascontiguousarray(found, dtype)


def addresses(values: ArrayLike, parameter: str = "addresses") -> NDArray[np.uint64]:
    """Convert addresses to a uint64 array."""
    if hasattr(values, "objects"):
        raise ParameterTypeError(parameter, values, "addresses in bytes (paging.simulate takes requests for objects)")
    return integers(values, parameter, np.uint64, "integers from 0 to 2^64 - 1")


def kinds(
    values: ArrayLike | None, length: int, parameter: str = "kinds", of: str = "addresses"
) -> NDArray[np.uint8] | None:
    """Convert access kinds to an array of codes. They can be codes, names, or booleans that are True for writes."""
    if values is None:
        return None
    allowed = "0 (read), 1 (write), 2 (fetch), one of these names, or True for a write"
    try:
        found: NDArray[Any] = np.asarray(values)
        if found.dtype.kind in "OT":  # Data frames store strings as objects or as numpy's variable-width strings.
            found = np.asarray(found.tolist())
    except ValueError:
        raise ParameterTypeError(parameter, values, allowed) from None
    if not found.ndim:
        raise ParameterTypeError(parameter, values, f"a sequence with a kind for each of the {length} {of}")
    if found.dtype.kind == "U":
        codes = np.full(found.shape, 255, np.uint8)
        for code, word in enumerate(KINDS):
            codes[found == word] = code
        if (codes == 255).any():
            at = int(np.argmax(codes == 255))
            raise ParameterError(f"{parameter}[{at}]", str(found.flat[at]), allowed)
        found = codes
    elif found.dtype.kind == "b":
        found = found.view(np.uint8)
    codes = integers(found, parameter, np.uint8, allowed)
    if codes.size and codes.max() > 2:
        at = int(np.argmax(codes > 2))
        raise ParameterError(f"{parameter}[{at}]", int(codes[at]), allowed)
    return same_length(codes, length, parameter, of)


def processes(values: ArrayLike | None, length: int, parameter: str = "processes") -> NDArray[np.uint32] | None:
    """Convert process numbers to a uint32 array of the given length."""
    if values is None:
        return None
    return same_length(integers(values, parameter, np.uint32, "process numbers"), length, parameter)


def same_length(column: NDArray[Any], length: int, parameter: str, of: str = "addresses") -> NDArray[Any]:
    """Check that ``column`` has ``length`` elements, one for each of the items named by ``of``."""
    if len(column) != length:
        found = "1 value" if len(column) == 1 else f"{len(column)} values"
        raise ParameterError(parameter, found, f"one for each of the {length} {of}")
    return column
