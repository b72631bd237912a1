"""The two test tiers: the quick default one, and the full one that ``DISTLAB_TESTS=all`` selects."""

import os

import pytest

TIER = os.environ.get("DISTLAB_TESTS", "")
FULL = TIER == "all"


def scaled(quick, full):
    """Return ``quick`` or ``full``, depending on the test tier. Use it for seed counts and lists of cases."""
    return full if FULL else quick


def slow(*values, **options):
    """Return a ``parametrize`` case that only the full tier runs."""
    return pytest.param(*values, marks=pytest.mark.slow, **options)
