"""A machine that sends false messages may break a shared memory, but never the simulator."""

from contextlib import suppress

import pytest

import distlab as dl
from support.tiers import scaled

WORK = (
    lambda dsm: dsm.workload(rate=300, until="0.3s"),
    lambda dsm: dsm.workload(locked=True, rate=300, until="0.3s"),
    lambda dsm: dsm.start("jacobi", rows=24, rounds=3),
)


@pytest.mark.parametrize("protocol", ["treadmarks", "swap", "ivy", "single_writer", "eager"])
def test_false_messages_cause_no_internal_error(protocol):
    lies = 0
    for seed in range(scaled(27, 180)):
        dsm = dl.Dsm(3, protocol=protocol, seed=seed)
        WORK[seed % 3](dsm)
        with suppress(dl.LivelockError):  # an owner that never got its page requests it from itself
            lies += dsm.lie(f"m{seed // 3 % 3}", slight=True, rate=0.3).run(until="1s").metrics["lied"]
    assert lies
