"""The contents of the files in ``/etc``, ``/proc`` and ``/sys`` that commands see in place of the real ones.

Servers read their memory use and the machine's load, and then log or send those numbers. Real values would make every
run differ, so these describe an idle machine that never changes.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable
from functools import cache
from uuid import UUID

from ..clock import BOOT_SECONDS, EPOCH_NS

__all__ = ["REPLACED_FOLDERS", "fixed_files", "host_table", "identity_files"]

CORES, MEMORY_KB = 2, 16 * 2**20
"""The size of the machine, as the tracer's system calls report it."""

REPLACED_FOLDERS = ("/proc/net", "/proc/pressure", "/sys/block", "/sys/class/net", "/sys/fs/cgroup")
"""The folders that have only the files of this module."""

_VIRTUAL_KB, _RESIDENT_KB = 262_144, 16_384  # of every process
_SOCKETS = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode"
_DEVICES = (
    "Inter-|   Receive                                                |  Transmit\n"
    " face |bytes    packets errs drop fifo frame compressed multicast|"
    "bytes    packets errs drop fifo colls carrier compressed\n"
    f"    lo:{' 0' * 16}\n  eth0:{' 0' * 16}"
)


def host_table(addresses: Iterable[tuple[str, str]]) -> str:
    """Return ``/etc/hosts`` for names with their addresses, without the names that its syntax would misread."""
    lines = [f"{address} {name}" for name, address in addresses if not re.search(r"[\s#]", name)]
    return "\n".join(["127.0.0.1 localhost", *lines])


def identity_files(name: str, seed: int) -> dict[str, str]:
    """Return the files that identify a host, and its incarnation with this seed."""

    def identifier(*parts: object) -> UUID:
        return UUID(bytes=hashlib.sha256(repr(parts).encode()).digest()[:16], version=4)

    return {
        "/etc/hostname": name,
        "/etc/machine-id": identifier(name).hex,
        "/proc/sys/kernel/hostname": name,
        "/proc/sys/kernel/random/boot_id": str(identifier("boot", seed)),
        "/proc/sys/kernel/random/uuid": str(identifier("uuid", seed)),
    }


@cache
def fixed_files() -> dict[str, str]:
    """Return the files that are the same on all hosts, by their paths and without their last newline."""
    databases = ("passwd", "group", "shadow", "hosts", "networks", "protocols", "services")
    return {
        "/etc/nsswitch.conf": "\n".join(f"{database}: files" for database in databases),
        "/etc/resolv.conf": "options timeout:1 attempts:1",
        "/proc/cpuinfo": _processors(),
        "/proc/diskstats": f"   8       0 sda{' 0' * 17}",
        "/proc/loadavg": "0.00 0.00 0.00 1/100 100",
        "/proc/meminfo": _memory(),
        "/proc/net/dev": _DEVICES,
        "/proc/net/netstat": "IpExt: InOctets OutOctets\nIpExt: 0 0",
        "/proc/net/route": "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT",
        "/proc/net/tcp": _SOCKETS,
        "/proc/net/udp": _SOCKETS,
        "/proc/net/unix": "Num       RefCount Protocol Flags    Type St Inode Path",
        "/proc/stat": _activity(),
        "/proc/sys/fs/file-nr": "1024\t0\t1048576",
        "/proc/sys/kernel/random/entropy_avail": "256",
        "/proc/sys/net/core/somaxconn": "4096",
        "/proc/sys/vm/overcommit_memory": "1",
        "/proc/uptime": f"{BOOT_SECONDS}.00 {CORES * BOOT_SECONDS}.00",
        "/proc/vmstat": "\n".join(f"{name} 0" for name in ("pgpgin", "pgpgout", "pswpin", "pswpout", "pgfault")),
        **{f"/sys/devices/system/cpu/{name}": f"0-{CORES - 1}" for name in ("online", "possible", "present")},
        "/sys/fs/cgroup/cgroup.controllers": "cpuset cpu io memory pids",
        "/sys/fs/cgroup/cpu.max": "max 100000",
        "/sys/fs/cgroup/memory.current": str(_RESIDENT_KB * 1024),
        "/sys/fs/cgroup/memory.max": "max",
        **{f"/proc/self/{name}": text for name, text in _process_files().items()},
    }


def _sizes(**kilobytes: int) -> str:
    return "\n".join(f"{name + ':':<16}{size:>8} kB" for name, size in kilobytes.items())


def _memory() -> str:
    unused = ("Buffers", "Cached", "SwapCached", "Active", "Inactive", "SwapTotal", "SwapFree", "Dirty", "Shmem")
    free = MEMORY_KB // 2
    return _sizes(MemTotal=MEMORY_KB, MemFree=free, MemAvailable=free, **dict.fromkeys(unused, 0), Hugepagesize=2048)


def _activity() -> str:
    idle = {" ": CORES * BOOT_SECONDS} | {str(core): BOOT_SECONDS for core in range(CORES)}
    lines = [f"cpu{core} 0 0 0 {seconds * 100} 0 0 0 0 0 0" for core, seconds in idle.items()]
    lines += ["intr 0", "ctxt 0", f"btime {EPOCH_NS // 10**9 - BOOT_SECONDS}", "processes 100"]
    return "\n".join([*lines, "procs_running 1", "procs_blocked 0"])


def _processors() -> str:
    """Describe the real processor's model and features, which a program can also ask the processor for."""
    with open("/proc/cpuinfo", encoding="utf-8", errors="replace") as file:
        first = file.read().partition("\n\n")[0]
    model = "".join(re.findall(r"(?m)^(?:vendor_id|cpu family|model|model name|stepping|flags)\s*:.*\n", first))
    package = f"cpu MHz\t\t: 2000.000\nphysical id\t: 0\nsiblings\t: {CORES}\ncpu cores\t: {CORES}\n"
    return "\n".join(f"processor\t: {core}\n{model}{package}core id\t\t: {core}\n" for core in range(CORES))


def _process_files() -> dict[str, str]:
    resident = _sizes(Rss=_RESIDENT_KB, Pss=_RESIDENT_KB, Shared_Dirty=0, Private_Clean=0, Private_Dirty=0, Swap=0)
    region = f"00400000-{0x400000 + _VIRTUAL_KB * 1024:08x} rw-p 00000000 00:00 0"
    sizes = _sizes(VmPeak=_VIRTUAL_KB, VmSize=_VIRTUAL_KB, VmHWM=_RESIDENT_KB, VmRSS=_RESIDENT_KB, VmSwap=0)
    counters = ("rchar", "wchar", "syscr", "syscw", "read_bytes", "write_bytes", "cancelled_write_bytes")
    return {
        "cgroup": "0::/",
        "io": "\n".join(f"{name}: 0" for name in counters),
        "mountinfo": "1 1 8:0 / / rw,relatime - ext4 /dev/sda rw",  # Java compares it with "cgroup"
        "schedstat": "0 0 0",
        "smaps": f"{region}\n{_sizes(Size=_VIRTUAL_KB)}\n{resident}",
        "smaps_rollup": f"{region} [rollup]\n{resident}",
        "stat": f"2 (command) R 1 2 2 0 -1{' 0' * 9} 20 0 1 0 {BOOT_SECONDS * 100} {_VIRTUAL_KB * 1024} "
        f"{_RESIDENT_KB // 4} {2**64 - 1}{' 0' * 27}",
        "statm": f"{_VIRTUAL_KB // 4} {_RESIDENT_KB // 4} 0 0 0 0 0",
        "status": f"Name:\tcommand\nState:\tR (running)\nTracerPid:\t0\n{sizes}\nThreads:\t1\n"
        f"Cpus_allowed_list:\t0-{CORES - 1}\nvoluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0",
    }
