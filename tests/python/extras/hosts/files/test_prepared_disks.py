"""Hosts that start from the saved disk of another."""

import os
from pathlib import Path

import pytest

import distlab as dl
from support.host_commands import printed
from support.platforms import needs


def saved(folder, files, **options):
    with dl.Hosts({"a": None}, files=files, **options) as setup:
        return setup.save_disk("a", folder)


def text(hosts, path, host="a"):
    return hosts.execute(host, Path(path).read_text)


def test_a_prepared_disk_is_durable_returns_after_a_wipe_and_never_changes(tmp_path):
    disk = saved(tmp_path, {"data/table": "old", ".git/HEAD": "kept"})
    with dl.Hosts({"a": None, "b": None}, files={"a": disk, "data/table": "common"}) as hosts:
        assert sorted(hosts.execute("a", os.listdir)) == [".git", "data"]
        assert text(hosts.crash("a", torn=True).recover("a"), "data/table") == "old"
        assert text(hosts, "data/table", "b") == "common"
        hosts.execute("a", Path("data/table").write_text, "new")
        assert text(hosts.fork(), "data/table") == "new"
        assert text(hosts.wipe("a").recover("a"), "data/table") == "old"


def test_scripts_and_volumes_come_from_it_and_further_files_replace_its_own(tmp_path):
    files = {"main.py": "print(open('/distlab-data/x').read(), open('y').read())", "/distlab-data/x": "1", "y": "2"}
    disk = saved(tmp_path, files, volumes=["/distlab-data"])
    for given, output in (str(disk), "1 2\n"), ({".": disk, "y": "3"}, "1 3\n"):
        assert dl.Hosts({"a": "main.py"}, files=given, volumes=["/distlab-data"]).log("a", times=False) == output
    with pytest.raises(dl.ParameterError, match="volumes"):
        dl.Hosts({"a": None}, files=disk)


@needs("the tracer")
def test_it_keeps_modes_links_empty_folders_and_holes(tmp_path):
    show = "stat -c '%n %a %h %F' data data/*; stat -c %s data/big; cat data/soft data/full; tail -c 4 data/big"
    create = """mkdir -m 700 data data/empty; cd data; echo x > file; chmod 400 file; ln file hard; ln -s file soft
        ln -s /host/data/file full; ln -s none broken; mkfifo pipe; truncate -s 5G big; echo end >> big"""
    with dl.Hosts({"a": None}) as setup:
        printed(setup, create)
        expected, disk = printed(setup, show), setup.save_disk("a", tmp_path)
    with dl.Hosts({"a": None}, files={".": disk, "data/.conf": ""}) as hosts:
        assert printed(hosts, show) == expected
    assert (disk / "data/big").stat().st_blocks < 1000


def test_only_a_prepared_disk_is_replaced_and_mistakes_are_named(tmp_path):
    saved(tmp_path / "disk", {"old": ""})
    disk = saved(tmp_path / "disk", {"new": ""})
    assert sorted(os.listdir(disk)) == [".distlab-disk", "new"] and os.listdir(tmp_path) == ["disk"]
    for taken in tmp_path, disk / "new":
        with pytest.raises(dl.ParameterError, match="new or empty folder"):
            saved(taken, {})
    with pytest.raises(dl.ParameterError, match="name of a host"):
        dl.Hosts({"a": None}, files={"typo": disk})
    with pytest.raises(dl.ParameterError, match="both a file and a folder"):
        dl.Hosts({"a": None}, files={".": disk, "new/x": ""})
    with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.UnknownNode):
        hosts.save_disk("b", disk)
    with pytest.raises(dl.ClusterHalted):
        hosts.save_disk("a", disk)


@needs("the tracer")
def test_a_further_file_is_not_written_through_a_link_to_a_real_folder(tmp_path):
    (tmp_path / "settings").write_text("mine")
    ((disk := saved(tmp_path / "disk", {})) / "etc").symlink_to(tmp_path)
    with pytest.raises(dl.ParameterError, match="link of the prepared disk"):
        text(dl.Hosts({"a": None}, files={".": disk, "etc/settings": "new"}), "etc/settings")
    assert (tmp_path / "settings").read_text() == "mine"
