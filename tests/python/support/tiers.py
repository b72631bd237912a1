"""The two tiers of tests: the default one, and the full one that ``DISTLAB_TESTS=all`` selects."""

import os

import pytest

TIER = os.environ.get("DISTLAB_TESTS", "")
FULL = TIER == "all"


def scaled(quick, full):
    """A number of seeds or examples, or a list of cases, for the tier that is running."""
    return full if FULL else quick


def slow(*values, **options):
    """One case of ``parametrize`` that only the full tier runs."""
    return pytest.param(*values, marks=pytest.mark.slow, **options)
