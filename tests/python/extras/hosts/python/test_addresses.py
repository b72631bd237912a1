"""Hosts have the addresses that their programs expect: chosen ones, or one that they share. All are simulated."""

import errno
import socket
from functools import partial

import pytest

import distlab as dl


def serve(address):
    with socket.create_server(address) as listener:
        while True:
            connection, peer = listener.accept()
            with connection:
                connection.sendall(f"{socket.gethostname()} sees {peer[0]}".encode())


def ask(address):
    try:
        with socket.create_connection(address, timeout=1) as connection:
            return connection.recv(100).decode()
    except OSError as error:
        return errno.errorcode.get(error.errno, "timeout").removeprefix("WSA")


def shared(addresses="localhost", **binds):
    programs = {name: partial(serve, address) for name, address in binds.items()}
    return dl.Hosts(programs | {"ann": None, "bob": None}, addresses=addresses, network=dl.Network(latency="10ms"))


def test_a_chosen_address_replaces_the_numbered_one():
    programs = {"db.example": partial(serve, ("192.0.2.1", 80)), "ann": None, "bob": None}
    with dl.Hosts(programs, addresses={"db.example": "192.0.2.1", "ann": "192.0.2.2"}) as hosts:
        assert hosts.execute("ann", ask, ("192.0.2.1", 80)) == "db.example sees 192.0.2.2"
        assert hosts.execute("bob", ask, ("db.example", 80)) == f"db.example sees {hosts.address('bob')}"
        assert hosts.execute("bob", ask, ("127.77.0.1", 80)) == "ENETUNREACH"
        assert hosts.execute("bob", ask, ("localhost", 80)) == "ECONNREFUSED"


def test_a_shared_localhost_routes_by_address_and_port():
    with shared(a=("localhost", 81), b=("", 82), c=("127.0.0.2", 81)) as hosts:
        assert (hosts.execute("ann", ask, ("localhost", 81)), hosts.now) == ("a sees 127.0.0.1", 0.04)
        assert hosts.execute("a", ask, ("a", 82)) == "b sees 127.0.0.1"
        assert hosts.execute("a", ask, ("127.0.0.2", 81)) == "c sees 127.0.0.1"
        assert hosts.execute("a", ask, ("localhost", 83)) == "ECONNREFUSED"
        with hosts.again() as again:
            assert again.fingerprint == hosts.fingerprint


@pytest.mark.parametrize("ip", ["127.0.0.1", "192.0.2.7"])
def test_faults_apply_between_hosts_that_share_an_address(ip):
    with shared(ip, a=(ip, 81)).cut("a", "ann") as hosts:
        assert [hosts.execute(name, ask, (ip, 81)) for name in ("ann", "bob")] == ["timeout", f"a sees {ip}"]
        assert hosts.heal().crash("a").execute("ann", ask, (ip, 81)) == "timeout"
        assert hosts.recover("a").execute("ann", ask, (ip, 81)) == f"a sees {ip}"
        assert hosts.crash("a", lose_unsynced=False).execute("ann", ask, (ip, 81)) == "ECONNREFUSED"


def test_a_shared_port_is_taken_until_it_is_closed_or_its_host_crashes():
    def bind():
        socket.create_server(("", 81)).close()

    with shared(a=("localhost", 81)) as hosts:
        with pytest.raises(OSError, match=f"Errno {errno.EADDRINUSE}"):
            hosts.execute("ann", bind)
        hosts.crash("a").execute("ann", bind)
        assert hosts.recover("a").run_for("1s").execute("bob", ask, ("localhost", 81)) == "a sees 127.0.0.1"


def test_a_datagram_returns_to_the_host_of_its_ephemeral_port():
    def echo():
        with socket.socket(type=socket.SOCK_DGRAM) as server:
            server.bind(("localhost", 7))
            while True:
                server.sendto(*server.recvfrom(100))

    def ping():
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.sendto(socket.gethostname().encode(), ("localhost", 7))
            print(client.recv(100).decode())

    with dl.Hosts({"echo": echo, "ann": ping, "bob": ping}, addresses="localhost").run_for("1s") as hosts:
        assert [hosts.log(name, times=False) for name in ("ann", "bob")] == ["ann\n", "bob\n"]


@pytest.mark.slow
def test_shared_ephemeral_ports_are_used_again():
    with shared(a=("localhost", 81)) as hosts:
        for name in ("ann", "bob"):
            answers = hosts.execute(name, lambda: {ask(("localhost", 81)) for _ in range(15_000)}, timeout="1h")
            assert answers == {"a sees 127.0.0.1"}


@pytest.mark.parametrize(
    ("addresses", "expected"),
    [
        (["192.0.2.1"], "a mapping of hosts"),
        ("shared", "'localhost'"),
        ({"c": "192.0.2.1"}, "'c'"),
        ({"a": "192.0.2.1:80"}, "without a port"),
        ({"a": "224.0.0.1"}, "unicast"),
        ({"a": "127.0.0.2"}, "addresses='localhost'"),
        ({"a": "192.0.2.1", "b": "192.0.2.1"}, "addresses='192.0.2.1'"),
    ],
)
def test_wrong_addresses_are_explained(addresses, expected):
    with pytest.raises(dl.DistlabError, match=expected):
        dl.Hosts({"a": None, "b": None}, addresses=addresses)
