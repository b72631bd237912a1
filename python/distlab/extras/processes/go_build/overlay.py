"""Patches copies of files of Go's standard library, so that they call the functions in the Go files here.

No patch adds a line before existing code, so stack traces match the installed sources.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from .atomics import atomic_sources

__all__ = ["TESTED_MINOR_VERSIONS", "UnsupportedGo", "write_overlay"]

TESTED_MINOR_VERSIONS = range(22, 27)

_YIELD = "distlabYield()"


class UnsupportedGo(Exception):
    """The patches do not fit a toolchain. The message gives the reason."""


class _Patch(NamedTuple):
    file: str
    pattern: str
    """A regular expression that must match exactly once."""
    replacement: str


def _at_start(file: str, function: str, code: str = _YIELD) -> _Patch:
    return _Patch(file, rf"^func {re.escape(function)}\(.*? \{{", rf"\g<0> {code};")


def _at_end(file: str, function: str) -> _Patch:
    return _Patch(file, rf"^(func {re.escape(function)}\(.*\n(?:.*\n)*?)\}}", rf"\1{_YIELD} }}")


def _if_traced(code: str) -> str:
    return f"if distlabIsTraced {{ {code} }}"


def _yield_patches() -> Iterator[_Patch]:
    """Yield before an operation that observes other goroutines, and after one that lets them continue."""
    yield _at_start("sync/mutex.go", "(m *Mutex) Lock")
    yield _at_start("sync/mutex.go", "(m *Mutex) TryLock")
    yield _at_end("sync/mutex.go", "(m *Mutex) Unlock")
    # The write lock of an RWMutex uses a Mutex.
    yield _at_start("sync/rwmutex.go", "(rw *RWMutex) RLock")
    yield _at_end("sync/rwmutex.go", "(rw *RWMutex) RUnlock")
    yield _at_end("sync/waitgroup.go", "(wg *WaitGroup) Done")
    for method in ("Wait", "Signal", "Broadcast"):
        yield _at_start("sync/cond.go", f"(c *Cond) {method}")
    for function in ("chansend", "chanrecv", "closechan"):
        yield _at_start("runtime/chan.go", function)
    yield _at_end("runtime/chan.go", "chansend1")
    yield _at_end("runtime/chan.go", "closechan")
    yield _at_start("runtime/select.go", "selectgo")
    yield _at_end("runtime/proc.go", "newproc")
    for file in ("sync/mutex.go", "sync/atomic/type.go"):
        yield _Patch(file, r"\Z", f"\nfunc {_YIELD}\n")
    yield _Patch("sync/mutex.go", r"\Z", "\nfunc distlabCharge()\n")


def _switch_patches(minor_version: int) -> Iterator[_Patch]:
    """Derive the order of the run queue, pauses and random numbers from the identities of goroutines."""
    proc = "runtime/proc.go"
    yield _Patch("runtime/runtime2.go", r"^(type g struct \{\n(?:.*\n)*?)\}", r"\1distlab distlabGoroutine }")
    yield _Patch(proc, r"\tnewg.startpc = fn.fn", r"\g<0>; distlabIdentify(newg, callergp)")
    yield _Patch(proc, r"^(const randomizeScheduler =) raceenabled", r"\1 false")
    yield _at_start(proc, "runqput", "next = next && !distlabIsLate(gp)")
    for following, first in ((r"atomic.StoreRel", "t"), (r"t\+\+", "pp.runqtail")):  # one goroutine, or a batch
        yield _Patch(proc, rf"\]\.set\(gp\)(?=\n\t\t{following})", rf"\g<0>; distlabShuffle(pp, {first}, t)")
    yield _at_start("runtime/time.go", "timeSleep", "ns = distlabOversleep(ns)")
    yield _Patch("runtime/select.go", r"\bcheaprandn\(", "distlabSelect(")
    yield _at_start("runtime/rand.go", "rand", "if own := &getg().distlab; own.id != 0 { return own.runtimeRand() }")
    for file in ("math/rand/rand.go", "math/rand/v2/rand.go"):
        yield _Patch(file, r"^(//go:linkname runtime_rand runtime\.)rand$", r"\1distlabUserRand")
    bubble = "false" if minor_version < 24 else "gp.syncGroup != nil" if minor_version == 24 else "gp.bubble != nil"
    yield _Patch(proc, r"\Z", f"\nfunc distlabInSynctest(gp *g) bool {{ return {bubble} }}\n")
    yield _at_start(proc, "os_beforeExit", "distlabCheckLeaks(exitCode)")
    yield _Patch(proc, r"^\tfn := main_main.*\n\tfn\(\)", r"distlabIsInMain = true; \g<0>; distlabCheckLeaks(0)")


def _scheduler_patches(minor_version: int) -> Iterator[_Patch]:
    proc, epoll = "runtime/proc.go", "runtime/netpoll_epoll.go"
    yield _Patch(proc, r"if procresize\(procs\) != nil", r"distlabDetectTracer(); distlabInit(procs); \g<0>")
    yield _at_start(proc, "procresize", _if_traced("nprocs = 1"))
    yield _at_start("runtime/debug.go", "GOMAXPROCS", _if_traced("return distlabSwapProcs(n)"))
    if minor_version >= 25:
        yield _at_start(proc, "sysmonUpdateGOMAXPROCS", _if_traced("return"))
    yield _at_start("runtime/malloc.go", "mallocgc", _if_traced("distlabChargeAllocation(size)"))
    yield _at_start(proc, "park_m", "distlab.debtNS += distlabParkCostNS")
    yield _Patch(proc, r"(\tnow, pollUntil, _ := .*?)\b0\b", r"\1distlabSchedulerTime(pp)")
    # The statistics of scheduling latency read the clock at every eighth switch.
    yield _Patch(proc, r"if !gp.tracking \{", "if true {")
    yield from _switch_patches(minor_version)
    yield _Patch(proc, r"^(const forcePreemptNS =) .*", r"\1 distlabTimeSliceNS")
    yield _Patch(
        proc, r"\tusleep\(delay\)", "\tif distlabIsTraced { distlabSysmonSleep(delay) } else { usleep(delay) }"
    )
    yield _Patch(proc, r"\tsleep = next - now$", r"\g<0>; if distlabIsTraced { sleep += distlabSysmonLagNS }")
    # Collections start at 16 MB instead of 4 MB. They take about a fifth of the CPU time of a Raft test otherwise.
    yield _Patch("runtime/mgcpacer.go", r"(c.heapMinimum =) (defaultHeapMinimum \*)", r"\1 4 * \2")
    yield _at_start(epoll, "netpoll", "if distlabIsTraced && distlabWaitForTimer(delay) { return gList{}, 0 }")
    yield _at_start(epoll, "netpollBreak", "distlabEndWait()")
    yield _Patch("runtime/netpoll.go", r"\tnetpollAdjustWaiters\(1\)", r"\g<0>; distlabEndWait()")


def write_overlay(goroot: Path, version: str, out: Path, replaced: dict[str, str]) -> dict[str, str]:
    """Write the patched files to ``out``, and return the user's overlay ``replaced`` with entries for them."""
    release = re.match(r"go1\.(\d+)", version)
    if release is None or int(release[1]) not in TESTED_MINOR_VERSIONS:
        raise UnsupportedGo(f"yields need Go 1.{TESTED_MINOR_VERSIONS[0]} to 1.{TESTED_MINOR_VERSIONS[-1]}")
    added = sorted(Path(__file__).parent.glob("*.go"))
    sources = {f"runtime/distlab_{path.name}": path.read_text(encoding="utf-8") for path in added}
    for file, pattern, replacement in (*_yield_patches(), *_scheduler_patches(int(release[1]))):
        original = str(goroot / "src" / file)
        try:
            source = sources.get(file) or Path(replaced.get(original, original)).read_text(encoding="utf-8")
        except OSError as error:
            raise UnsupportedGo(f"its {file} cannot be read") from error
        sources[file], count = re.subn(pattern, replacement, source, flags=re.MULTILINE)
        if count != 1:
            raise UnsupportedGo(f"its {file} differs from the released one")

    def read(file: str) -> str:
        path = Path(replaced.get(str(goroot / "src" / file), goroot / "src" / file))
        return sources.get(file) or (path.read_text(encoding="utf-8") if path.exists() else "")

    sources |= atomic_sources(read)
    for file, source in sources.items():
        (out / file).parent.mkdir(parents=True, exist_ok=True)
        (out / file).write_text(source, encoding="utf-8")
    return replaced | {str(goroot / "src" / file): str(out / file) for file in sources}
