"""Randomized fault injection for Gfs, MapReduce and Dsm, with options drawn from the seed."""

import pytest

from support.drawn_options import survives
from support.drawn_systems import drawn_dsm, drawn_gfs, drawn_map_reduce, own_jobs_are_right, programs_have_ended


@pytest.mark.thorough
def test_gfs_survives_with_drawn_options():
    survives(drawn_gfs, 30, until="5s")


def test_map_reduce_survives_with_drawn_options():
    survives(drawn_map_reduce, 25, until="5s", check=own_jobs_are_right)


@pytest.mark.thorough
def test_dsm_survives_with_drawn_options():
    survives(drawn_dsm, 40, until="3s", check=programs_have_ended)
