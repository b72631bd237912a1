"""Randomized fault injection for the replicated stores, with options and environment drawn from the seed.

The draws cover sizes, modes, networks, disks and service times. Options that are documented as unsafe are left out,
because the runs would fail with them. The tests of each system cover them.
"""

import pytest

from support.drawn_options import survives
from support.drawn_systems import active_replication, chain, dynamo, paxos, primary_backup, raft


@pytest.mark.parametrize("make", [raft, paxos, dynamo, primary_backup, chain, active_replication])
def test_a_store_survives_faults_under_any_options(make):
    survives(make, 20, until="3s")
