"""A default swarm finds the bugs of ``benches/storage``, and passes their corrected twins."""

import pytest
from planted import KINDS, search
from stores import STORES

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("kind", KINDS)]


def test_a_default_swarm_finds_nine_of_ten_bugs(kind):
    missed = [name for name in STORES if not search(name, kind).failures]
    assert len(missed) <= len(STORES) / 10, missed


@pytest.mark.parametrize("name", STORES)
def test_no_twin_fails(name, kind):
    search(name, kind, fixed=True, runs=11).raise_if_bad()
