"""Errors and warnings about commands give the advice that fits the mistake."""

from pathlib import Path

import pytest

import distlab as dl
from support.host_commands import python
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock


@pytest.mark.parametrize("option", ["", "--output="])
def test_a_write_to_a_file_left_from_a_real_run_names_the_argument(option, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data.db").touch()
    advice = f"The argument '{option}data.db' names that file.*files="
    with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.NotSimulated, match=advice):
        hosts.execute("a", ["sh", "-c", 'echo > "${0#--output=}"', f"{option}data.db"])


def test_a_variable_in_place_of_the_program_points_to_env():
    with pytest.raises(dl.ParameterError, match="start the command with 'env'"):
        dl.Hosts({"a": ["PORT=80", "true"]})


SAME_NODE = "The hosts a:1 and b:1 all map to this node"


@pytest.mark.parametrize("line", [SAME_NODE, "Your hostname resolves to a loopback address: 127.77.0.1."])
def test_a_complaint_about_default_addresses_names_the_option_once(line):
    advice = r"addresses=\{'a': '10.0.0.1', 'b': '10.0.0.2'\}"
    with pytest.warns(RuntimeWarning, match=advice) as caught, dl.Hosts(dict.fromkeys("ab", ("echo", line))) as hosts:
        hosts.run_for("1s")
    assert len(caught) == 1


def test_a_complaint_to_a_client_names_the_option_too():
    script = (
        f"import socket as s; s.create_connection((l := s.create_server(('a', 1))).getsockname()).send(b'{SAME_NODE}')"
    )
    with dl.Hosts(dict.fromkeys("ab")) as hosts, pytest.warns(RuntimeWarning, match="addresses="):
        hosts.execute("a", python(script))


@pytest.mark.parametrize(
    ("line", "addresses"),
    [
        (SAME_NODE, {"b": "10.0.0.2"}),
        (SAME_NODE, "localhost"),
        ("The hosts a:1 and localhost:1 all map to this node", None),
        ("lo: loopback address 127.0.0.1\neth0: 127.77.0.1", None),
        ("flags=up|loopback 127.0.0.1, flags=up 127.77.0.1", None),
    ],
)
def test_other_talk_of_loopback_gives_no_warning(line, addresses, recwarn):
    with dl.Hosts(dict.fromkeys("ab"), addresses=addresses) as hosts:
        assert hosts.execute("a", ["echo", line]).stdout and not recwarn


def test_each_form_of_a_program_names_the_other_where_that_works():
    forks = "import os; os.system('true')"
    sends = "import socket; socket.socket(type=socket.SOCK_DGRAM).bind(('localhost', 9))"
    with dl.Hosts({"a": None}) as hosts:
        assert "as one string" in hosts.execute("a", python(sends)).stderr
        assert hosts.execute("a", f"python -c {sends!r}").returncode == 0
        assert hosts.execute("a", python(forks)).returncode == 0
        with pytest.raises(dl.NotSimulated, match="as a list"):
            hosts.execute("a", f"python -c {forks!r}")


def test_a_program_on_the_path_is_shown_in_the_form_that_runs_it(tmp_path, monkeypatch):
    with pytest.raises(dl.ParameterError, match=r"write \['sleep', '5'\]"):
        dl.Hosts({"a": "sleep 5"})
    (script := tmp_path / "serve").write_text("#!/usr/bin/env python3")
    script.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(dl.ParameterError, match=f"give its path '{script}'"):
        dl.Hosts({"a": "serve 5"})
