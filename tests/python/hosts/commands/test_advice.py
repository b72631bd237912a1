"""Errors and warnings about commands give the advice that fits the mistake."""

from pathlib import Path

import pytest

import distlab as dl
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock


@pytest.mark.parametrize("option", ["", "--output="])
def test_a_write_to_a_file_left_from_a_real_run_names_the_argument(option, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data.db").touch()
    advice = f"The argument '{option}data.db' names that file.*files="
    with dl.Hosts({"a": None}) as hosts, pytest.warns(dl.NoEffectWarning, match=advice):
        hosts.execute("a", ["sh", "-c", 'echo > "${0#--output=}"', f"{option}data.db"])


def test_a_variable_in_place_of_the_program_points_to_env():
    with pytest.raises(dl.ParameterError, match="start the command with 'env'"):
        dl.Hosts({"a": ["PORT=80", "true"]})
