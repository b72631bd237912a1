"""Space that ``fallocate`` has reserved beyond the end of a file stays usable on a full disk."""

import pytest

import distlab as dl
from support.host_commands import sh
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock


@pytest.mark.parametrize(
    ("before", "size", "succeeds"), [("true", 4096, True), ("true", 4097, False), ("truncate -s 0 log", 1, False)]
)
def test_an_append_needs_no_free_space_within_the_reservation(before, size, succeeds):
    with dl.Hosts({"a": None}) as hosts:
        hosts.execute("a", sh(f"touch log; fallocate --keep-size -l 4096 log; {before}")).check_returncode()
        done = hosts.disk_full("a").execute("a", sh(f"head -c {size} /dev/zero >> log"))
    assert ("No space" not in done.stderr) == (done.returncode == 0) == succeeds
