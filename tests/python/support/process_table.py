"""Observes the processes that a test has started, through Linux's ``/proc``."""

import contextlib
import ipaddress
import sys
import time
from pathlib import Path

import pytest

linux_only = pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")


def status(pid):
    """Return the state of a process and the id of its parent."""
    state, parent = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[:2]
    return state, int(parent)


def eventually(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def has_ended(pid):
    """Return whether a process has ended. An orphan may stay a zombie in a container."""
    try:
        return status(pid)[0] in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return True


def listening_addresses(pid):
    """Return the address and port of each listening TCP socket of a process."""
    descriptors, found = set(), set()
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            descriptors.add(str(path.readlink()))
    for table in Path(f"/proc/{pid}/net").glob("tcp*"):
        for row in map(str.split, table.read_text().splitlines()[1:]):
            if row[3] == "0A" and f"socket:[{row[9]}]" in descriptors:
                ip, port = row[1].split(":")
                words = (int(ip[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(ip), 8))
                found.add((str(ipaddress.ip_address(b"".join(words))), int(port, 16)))
    return found
