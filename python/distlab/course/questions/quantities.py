"""Reads quantities as questions print them: "800 msec", "1,000 ns", "85%", "1 in 10^6", "4 K bytes".

A conversion returns every other value unchanged, for the caller to validate. That includes ambiguous text.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from fractions import Fraction
from typing import Any

from .scanner import plain

NANOSECONDS = {
    spelling: nanoseconds
    for spellings, nanoseconds in {
        "ns nsec nsecs nanosec nanosecond nanoseconds": 1,
        "us usec usecs \u03bcs \u03bcsec \u03bcsecs microsec microsecond microseconds": 10**3,
        "ms msec msecs millisec millisecond milliseconds": 10**6,
        "s sec secs second seconds": 10**9,
        "min mins minute minutes": 60 * 10**9,
        "h hr hrs hour hours": 3_600 * 10**9,
        "d day days": 86_400 * 10**9,
    }.items()
    for spelling in spellings.split()
}
"""The length of each unit of time, by its spellings in lower case."""

_PERCENT = dict.fromkeys(("%", "percent"), Fraction(1, 100))
_BYTES = {
    prefix + unit: 1024**power
    for power, prefixes in enumerate([("",), ("k", "ki", "kilo"), ("m", "mi", "mega"), ("g", "gi", "giga")])
    for prefix in prefixes
    for unit in ("", "b", "byte", "bytes")
}
_ENTRY_BYTES: dict[str, Fraction | int] = {"byte": 1, "bytes": 1, "bit": Fraction(1, 8), "bits": Fraction(1, 8)}
_SINGULARS = "req|request|job|customer|packet|message|arrival|call|operation|op|transaction|task|io|query|person"
_UNITS_AND_MULTIPLIERS = (
    rf"[a-z]*(?:bit|byte|sec|illion|thousand|hundred|dozen|lakh|crore|bps)|(?:{'|'.join(NANOSECONDS)}|tens)\b"
    rf"|kilo|mega|giga|milli|[kmg](?:{_SINGULARS}|pkt|msg|txn|querie|event|read|write|iop)s"
)
_EVENTS = rf"(?:io ?)?(?:(?:{_SINGULARS})s?|people|(?!{_UNITS_AND_MULTIPLIERS})[a-z]{{3,}}s)"
_PER = r"/| (?:per|every|each|an?) "

_DECIMAL = r"[+-]?(?:(?:[1-9][0-9]{0,2}(?:,[0-9]{3})+|[0-9]+)(?:\.[0-9]+)?|\.[0-9]+)(?:e[+-]?[0-9]{1,2})?"
_POWER = r"(?P<base>2|10)\^(?P<exponent>-?[0-9]{1,2})"
_NUMBER = rf"(?:(?:(?P<factor>{_DECIMAL}) ?[x*\u00d7] ?)?{_POWER}|(?P<decimal>{_DECIMAL}))"
_QUANTITY = rf"{_NUMBER}(?P<unit>(?:[^0-9]*[a-z%])?)\.?"
_MAX_CHARACTERS = 60  # keeps a number within the range of floats
_MAX_NANOSECONDS = 2**127 - 1  # what the native reader can hold
_LIST_COMMA = r"(?<![0-9]),|,(?![0-9])|,(?=[0-9]{1,2}[:.][0-9])"  # neither a decimal comma nor one between thousands

_Units = Mapping[str, Fraction | int]


def amount(value: Any, units: _Units) -> Fraction | None:
    """Return the exact value of text that is a number with one of these units, and otherwise None."""
    if not isinstance(value, str) or len(value) > _MAX_CHARACTERS:
        return None
    found = re.fullmatch(_QUANTITY, plain(value).strip().lower())
    if not found or (unit := re.sub("[ -]", "", found["unit"])) not in units:
        return None
    number = Fraction((found["decimal"] or found["factor"] or "1").replace(",", ""))
    return number * Fraction(found["base"] or 1) ** int(found["exponent"] or 0) * units[unit]


def number(value: Any) -> Any:
    """Convert a number without a unit. "100,200" is not one, since it may be two."""
    found = amount(value, {"": 1})
    return value if found is None or "," in value else float(found)


def printed_nanoseconds(text: str) -> int | None:
    """Return the nanoseconds of a time such as "800 msec", or None if the text is no time.

    The native reader of durations calls this for all text but its short form. Call ``units.nanoseconds`` instead.
    """
    found = amount(text, NANOSECONDS)
    if found is None or abs(found) > _MAX_NANOSECONDS:
        return None
    # As in the native reader, a tie goes away from zero. `round` would take the even neighbour.
    return int(found + Fraction(1 if found > 0 else -1, 2))


def probability(value: Any) -> Any:
    """Convert a percentage, a fraction or a power that is from 0 to 1."""
    if not isinstance(value, str):
        return value
    found = amount(value, {"": 1, **_PERCENT} if "^" in value else _PERCENT)
    if len(parts := re.split("/| (?:in|per|out of) (?:every )?", value)) == 2:
        part, total = (amount(side, {"": 1, "million": 10**6}) for side in parts)
        found = part / total if part is not None and total else None
    return float(found) if found is not None and 0 <= found <= 1 else value


def rate(value: Any) -> Any:
    """Convert "30 requests per minute" or "50 IOPS" to events per second."""
    found = _events_per_nanosecond(value)
    return float(found * 10**9) if found else value


def service_time(value: Any) -> Any:
    """Convert a time, as in "3 min per job", or the rate of one server, as in "20 jobs per hour"."""
    if not isinstance(value, str) or re.search("/ ?[0-9]", value):  # "1/20 h" could be either
        return value
    if found := _events_per_nanosecond(re.sub("(?: per |/)server", "", value)):
        return f"{round(1 / found)}ns" if 1 <= 1 / found < 10**18 else value
    time = re.sub(rf"(?:{_PER})(?:{_SINGULARS}|car|patient|client|unit)\Z", "", value)
    return time if amount(time, NANOSECONDS) else value


def _events_per_nanosecond(value: Any) -> Fraction | None:
    if not isinstance(value, str) or len(value) > _MAX_CHARACTERS:
        return None
    text = re.sub(r"(?:io|[pqrt])ps\Z", "/s", value.lower()).replace("i/o", "io")
    found = _per_nanosecond(re.sub(rf"(?<=[0-9]) *{_EVENTS}(?= *(?:{_PER}))", "", text), {"": 1})
    return found if found and found > 0 else None


def parts_per_million(value: Any) -> Any:
    """Convert a drift rate such as "20 ppm", "0.1%" or "2 ms per minute"."""
    found = amount(value, {"ppm": Fraction(1, 10**6), **_PERCENT}) or _per_nanosecond(value, NANOSECONDS)
    return float(found * 10**6) if found else value


def _per_nanosecond(value: Any, units: _Units) -> Fraction | None:
    if not isinstance(value, str) or len(parts := re.split(_PER, value)) != 2:
        return None
    count, period = amount(parts[0], units), amount(parts[1], NANOSECONDS) or amount(f"1 {parts[1]}", NANOSECONDS)
    return count / period if count and period else None


def page_bytes(value: Any) -> Any:
    """Convert the size of a page, in which a kilobyte is 1,024 bytes."""
    found = amount(value, _BYTES)
    return int(found) if found and found.denominator == 1 else value


def entry_bytes(value: Any) -> Any:
    """Convert the size of a page table entry, in bytes or in bits that fill whole bytes."""
    found = amount(value, _ENTRY_BYTES)
    return int(found) if found and found.denominator == 1 else value


def bits(value: Any) -> Any:
    """Convert "32 bits" or "32-bit"."""
    found = amount(value, {"bit": 1, "bits": 1})
    return int(found) if found is not None and found.denominator == 1 else value


def items(text: str) -> list[str]:
    """Split a list. "1,000 ms" and "5 min and 30 s" each stay one item."""
    comma = "," if re.fullmatch(r"[0-9]+(?:,[0-9]{1,2}){2,}[^0-9]*", text) else _LIST_COMMA  # as in "18,23,20 ms"
    return [item.strip() for item in re.split(rf"(?:,|(?<=[0-9])) and |[,;]\s+|[;\n]|{comma}", text.strip())]
