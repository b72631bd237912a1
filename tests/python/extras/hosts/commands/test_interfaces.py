"""A command that asks for its network interfaces gets those of its host."""

import json
import shutil

import pytest

import distlab as dl
from support.host_commands import printed, python
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock


@pytest.fixture
def hosts():
    with dl.Hosts({"b": None, "a": None}) as hosts:
        yield hosts


def test_netlink_and_ioctl_describe_the_same_interfaces(hosts):
    script = """
        import fcntl, socket
        SIOCGIFADDR, link = 0x8915, socket.socket(type=socket.SOCK_DGRAM)
        for index, name in socket.if_nameindex():
            assert (socket.if_nametoindex(name), socket.if_indextoname(index)) == (index, name)
            print(name, socket.inet_ntoa(fcntl.ioctl(link, SIOCGIFADDR, name.encode().ljust(40, bytes(1)))[20:24]))
    """
    assert printed(hosts, python(script)) == f"lo 127.0.0.1\neth0 {hosts.address('a')}\n"
    assert "distlab:" not in hosts.log("a")


@pytest.mark.thorough
@pytest.mark.skipif(not shutil.which("node"), reason="needs Node.js")
def test_each_host_has_its_own_hardware_address(hosts):
    command = ["node", "-p", "JSON.stringify(os.networkInterfaces().eth0[0])"]
    first, second = (json.loads(printed(hosts, command, name)) for name in "ab")
    assert first["address"] == hosts.address("a")
    assert first["mac"] != second["mac"]


def test_a_connected_udp_socket_tells_the_address_and_sends_nothing(hosts):
    script = """
        import socket
        link = socket.socket(type=socket.SOCK_DGRAM)
        link.bind(("", 0))
        link.connect(("b", 9))
        print(link.getsockname()[0], flush=True)
        link.send(b"x")
    """
    done = hosts.execute("a", python(script))
    assert (done.returncode, done.stdout) == (1, f"{hosts.address('a')}\n")
    assert "distlab: a command uses UDP" in done.stderr


def test_random_netlink_requests_are_answered_or_refused(hosts):
    script = """
        import errno, random, socket, struct
        link, rng, outcomes = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW), random.Random(1), set()
        for sequence in range(300):
            header = struct.pack("IHHII", rng.getrandbits(32), rng.randrange(16, 30), rng.getrandbits(10), sequence, 0)
            try:
                link.send((header + rng.randbytes(30))[: rng.randrange(46)])
                outcomes.add(struct.unpack_from("I", link.recv(4096), 8) == (sequence,))
            except OSError as error:
                outcomes.add(error.errno)
        assert outcomes == {True, errno.EOPNOTSUPP}, outcomes
    """
    printed(hosts, python(script))
