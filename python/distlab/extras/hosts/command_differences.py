"""Compares the bytes that commands have sent, and their logs, between a run and its repetition."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import zip_longest
from typing import NamedTuple

from ... import units
from .commands.system_files import fixed_files
from .host import Site
from .scheduler.output import Line

__all__ = ["causes", "first_difference"]

EXCERPT = 40
"""The number of bytes or characters that are shown on each side of a difference."""

_PROCESSOR = (
    "A command may also have used random numbers of the processor (RDRAND), which this one cannot hide, since it lacks "
    "cpuid_fault. BoringSSL does so, and std::random_device if it is stripped of its symbol or loaded by dlopen"
)
_TLS_HANDSHAKE = b"\x16\x03"


class _Write(NamedTuple):
    time_ns: int
    source: str
    destination: str
    data: bytes


class _Difference(NamedTuple):
    time_ns: int
    text: str


def first_difference(original: Site, repeated: Site, until_ns: int, *, is_whole: bool) -> str | None:
    """Describe the earliest byte or log line that differs up to a time. ``is_whole`` says that both runs end there."""
    names = [name for name in original.machines() if name in repeated.hosts]
    found = list(_in_traffic(original, repeated, until_ns, is_whole))
    for name in names:
        found += _in_log(name, *(site.hosts[name].output.of_commands(until_ns) for site in (original, repeated)))
    return min(found).text if found else None


def causes(*sites: Site) -> str:
    """Name the inputs of commands that the simulator does not control."""
    machines = [pair for site in sites for pair in site.machines().items()]
    known = (f"A command on host {name!r} {text}" for name, machine in machines for text in machine.uncontrolled)
    found = list(dict.fromkeys(known))[:5] or ["A command may have read a real file that has changed"]
    return ". ".join(found if "cpuid_fault" in fixed_files()["/proc/cpuinfo"] else [*found, _PROCESSOR])


def _in_traffic(original: Site, repeated: Site, until_ns: int, is_whole: bool) -> Iterator[_Difference]:
    sites = original, repeated
    sums = [{name: machine.native.sent() for name, machine in site.machines().items()} for site in sites]
    if not (names := [name for name in sums[0] if name in sums[1] and sums[0][name] != sums[1][name]]):
        return
    transcripts = [_transcripts(site, until_ns) for site in sites]
    ignored = _encrypted_by_python(transcripts[0])
    for name in names:
        one, other = ([write for write in writes[name] if write[1:3] not in ignored] for writes in transcripts)
        yield from _in_writes(name, one, other)
        if one == other and is_whole and not ignored:
            text = f"the commands of host {name!r} sent other bytes after the {len(one):,} writes that were kept"
            yield _Difference(until_ns, text)


def _transcripts(site: Site, until_ns: int) -> dict[str, list[_Write]]:
    return {
        name: [_Write(*write) for write in machine.native.transcript() if write[0] <= until_ns]
        for name, machine in site.machines().items()
    }


def _encrypted_by_python(transcripts: dict[str, list[_Write]]) -> set[tuple[str, str]]:
    """Return the TLS connections whose other end is no command. In Python code, OpenSSL draws real random keys."""
    writes = (write for transcript in transcripts.values() for write in transcript)
    encrypted = {(write.source, write.destination) for write in writes if write.data.startswith(_TLS_HANDSHAKE)}
    return {(source, destination) for source, destination in encrypted if (destination, source) not in encrypted}


def _in_writes(host: str, original: list[_Write], repeated: list[_Write]) -> Iterator[_Difference]:
    offsets = Counter[tuple[str, str]]()
    for pair in zip_longest(original, repeated):
        first = min(filter(None, pair))
        ends = first.source, first.destination
        if pair[0] != pair[1]:
            versions = [(write.time_ns, write.data) if write and write[1:3] == ends else None for write in pair]
            index, contrast = _contrast(*versions)
            place = f"at offset {offsets[ends] + index:,} of the connection from {ends[0]} to {ends[1]}"
            yield _Difference(
                first.time_ns, f"the first byte that differs was sent by host {host!r} {place}, {contrast}"
            )
            return
        offsets[ends] += len(first.data)


def _in_log(host: str, original: list[Line], repeated: list[Line]) -> Iterator[_Difference]:
    for number, pair in enumerate(zip_longest(original, repeated), start=1):
        if pair[0] != pair[1]:
            text = f"the first log line that differs is line {number:,} of the commands of host {host!r}"
            yield _Difference(min(filter(None, pair)).time_ns, f"{text}, {_contrast(*pair)[1]}")
            return


def _contrast(one: tuple[int, str | bytes] | None, other: tuple[int, str | bytes] | None) -> tuple[int, str]:
    """Return the first index at which two texts differ, and an excerpt of each with its time."""
    pairs = zip_longest(one[1], other[1]) if one and other else ()
    index = next((index for index, (left, right) in enumerate(pairs) if left != right), 0)
    part = slice(max(index - EXCERPT, 0), index + EXCERPT)
    first, second = (
        "nothing" if version is None else f"{version[1][part]!r} at t = {units.seconds(version[0]):.9f} s"
        for version in (one, other)
    )
    return index, f"in the original {first} and in the repetition {second}"
