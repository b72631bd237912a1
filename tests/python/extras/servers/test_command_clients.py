"""Runs the example clients against real servers, through ``distlab test --server``."""

import json
import re
import shlex

import pytest

from distlab.cli.commands import main
from support.paths import ROOT
from support.servers import require

pytestmark = pytest.mark.slow

CLIENTS = ROOT / "examples" / "clients"


def results(folder, *words):
    main(["test", *words, "--store", str(folder)])
    return json.loads((folder / "latest" / "results.json").read_text())


@pytest.mark.parametrize("reads", [[], ["--serializable"]], ids=["default", "serializable"])
@pytest.mark.parametrize(("client", "cas"), [("etcd_grpc_client.py", ""), ("etcd_client.js", "cas,delete")])
def test_only_the_default_reads_of_etcd_are_linearizable(tmp_path, client, cas, reads):
    require("etcd", "node", modules=["grpc"])
    guide = (ROOT / "docs" / "extras" / "clients-for-real-servers.md").read_text()
    words = shlex.split(re.search(r"distlab test (--server 'etcd[^`]*)", guide)[1].replace("\\\n", ""))
    words += ["--client", shlex.join([str(CLIENTS / client), *reads]), "--operations", f"read,write,{cas}"]
    assert results(tmp_path, *words)["valid"] is (not reads)


@pytest.mark.parametrize(("level", "violated"), [("serializable", []), ("read committed", ["serializable"])])
def test_postgres_has_the_isolation_level_that_is_set(tmp_path, level, violated):
    require("postgres", modules=["psycopg", "pg8000"])
    from postgres_cluster import command

    client = [str(CLIENTS / "postgres_client.py"), "user=ann dbname=postgres", level]
    flags = "-w txn-list-append --nodes n1 --concurrency 4 --rate 50 --latency 5 --key-count 3 --time-limit 15 --seed 1"
    flags += " --nemesis crash --nemesis-interval 4 --consistency-models read-committed,serializable"
    found = results(tmp_path, "--server", shlex.join(command()), "--client", shlex.join(client), *flags.split())
    assert (found["valid"], found["workload"]["not"]) == (not violated, violated)
