"""Tests that real PostgreSQL keeps the commits that its manual says it does, on its disk and on its standbys."""

import importlib
import time

import pytest

import distlab as dl
from support.server_runs import LAN
from support.servers import require

pytestmark = pytest.mark.slow


@pytest.fixture
def example():
    require("initdb", "postgres", "pg_basebackup", modules=["pg8000"])
    return importlib.import_module("postgres_cluster")


def rows(example, host, text):
    with example.connect(host) as connection:
        return connection.run(text)


def test_a_power_loss_keeps_all_commits_only_with_synchronous_commit(example):
    def insert(setting):
        with example.connect("db") as connection:
            connection.run(f"CREATE TABLE commit_{setting} (number int)")
            connection.run(f"SET synchronous_commit = {setting}")
            for number in range(50):
                time.sleep(0.01)
                connection.run(f"INSERT INTO commit_{setting} VALUES ({number})")

    kept = {}
    with dl.Hosts({"db": example.command(), "ann": None}, seed=1, network=LAN) as hosts:
        hosts.run(until="10s")
        for setting in "on", "off":
            hosts.execute("ann", insert, setting)
            hosts.crash("db").recover("db").run_for("10s")
            [[kept[setting]]] = hosts.execute("ann", rows, example, "db", f"SELECT count(*) FROM commit_{setting}")
    assert 0 < kept["off"] < kept["on"] == 50


def test_a_commit_waits_for_one_standby_which_has_it_after_its_promotion(example):
    with dl.Hosts(example.programs() | {"ann": None}, seed=1, network=LAN) as hosts:

        def query(host, text):
            return hosts.execute("ann", rows, example, host, text)

        hosts.run(until="12s").isolate("n3")
        query("n1", "CREATE TABLE numbers AS VALUES (1)")
        hosts.crash("n2")
        with pytest.raises((TimeoutError, example.pg8000.native.InterfaceError), match="timed out|network error"):
            query("n1", "INSERT INTO numbers VALUES (2)")
        hosts.crash("n1").recover("n2").run_for("10s")
        assert query("n2", "SELECT pg_promote(wait => false)") == [[True]]
        hosts.run_for("10s")
        query("n2", "INSERT INTO numbers VALUES (3)")
        assert query("n2", "TABLE numbers") == [[1], [3]]
