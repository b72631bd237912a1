"""Tests which cases of a parametrized test the quick tier runs."""

from support.tiers import sample


def test_a_sample_is_never_empty_and_is_spread_over_the_cases():
    assert [sample(range(count)) for count in (1, 3, 4, 9, 17)] == [[0], [0], [0, 2], [0, 3, 6], [0, 4, 8, 12]]
