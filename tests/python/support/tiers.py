"""The test tiers, which ``DISTLAB_TESTS`` selects: ``quick`` (make test), the default (make verify) and ``all``.

``rest`` is the default tier without the tests of ``quick``.
"""

import math
import os

import pytest

TIER = os.environ.get("DISTLAB_TESTS", "")
FULL = TIER == "all"
QUICK = TIER == "quick"
REST = TIER == "rest"


def sample(cases):
    """Return the cases of a test that the quick tier runs: the square root of their number, evenly spaced."""
    count = math.isqrt(len(cases))
    return [cases[index * len(cases) // count] for index in range(count)]


def scaled(quick, full):
    """Return ``full`` in the full tier, and otherwise ``quick``. Use it for seed counts and lists of cases."""
    return full if FULL else quick


def slow(*values, **options):
    """Return a ``parametrize`` case that only the full tier runs."""
    return pytest.param(*values, marks=pytest.mark.slow, **options)
