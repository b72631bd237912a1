"""Tests a replica set of real MongoDB with its default timeouts."""

import ast
import sys
from textwrap import dedent

import pytest

import distlab as dl
from support.host_commands import printed
from support.server_runs import LAN
from support.servers import require

pytestmark = pytest.mark.slow

SERVER = ["mongod", "--dbpath", ".", "--bind_ip_all", "--replSet", "main", "--oplogSize", "50"]
ADDRESSES = {"n1": "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3"}

INITIATE = """
    members = [{"_id": index, "host": name} for index, name in enumerate(sys.argv[1:])]
    pymongo.MongoClient("n1", directConnection=True).admin.command("replSetInitiate", {"_id": "main", "members": members})
"""
APPEND_FIVE = """
    client = pymongo.MongoClient(sys.argv[1:], replicaSet="main", w="majority", readConcernLevel="majority")
    count = client.shop.orders.count_documents({})
    for number in range(count, count + 5):
        client.shop.orders.insert_one({"_id": number})
    print((client.primary[0], sorted(client.shop.orders.distinct("_id"))))
"""


@pytest.fixture(autouse=True)
def installed():
    require("mongod", modules=["pymongo"])


def client(script, members=ADDRESSES):
    return [sys.executable, "-c", f"import pymongo, sys{dedent(script)}", *members]


def test_a_replica_set_fails_over_keeps_its_majority_writes_and_repeats():
    programs = dict.fromkeys(ADDRESSES, SERVER) | {"a": None}
    with dl.Hosts(programs, addresses=ADDRESSES, network=LAN, seed=1) as hosts:
        printed(hosts.run_for("3s"), client(INITIATE))
        first, orders = ast.literal_eval(printed(hosts, client(APPEND_FIVE)))
        assert orders == list(range(5))

        second, orders = ast.literal_eval(printed(hosts.crash(first), client(APPEND_FIVE)))
        assert second != first and orders == list(range(10))

        # A majority now needs the member that lost power.
        third, orders = ast.literal_eval(printed(hosts.recover(first).isolate(second), client(APPEND_FIVE)))
        assert third != second
        assert orders == list(range(15))
        hosts.again().close()


def test_default_addresses_give_a_warning_that_names_the_option():
    with dl.Hosts({"n1": SERVER, "n2": None}) as hosts, pytest.warns(RuntimeWarning, match="addresses="):
        assert hosts.run_for("3s").execute("n2", client(INITIATE, ["n1", "n2"])).returncode == 1


def test_members_that_bind_their_names_need_no_addresses():
    programs = {name: [word.replace("_all", f"={name}") for word in SERVER] for name in ("n1", "n2")}
    with dl.Hosts(programs) as hosts:
        assert hosts.run_for("3s").execute("n2", client(INITIATE, programs)).returncode == 0
