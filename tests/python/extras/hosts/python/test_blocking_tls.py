"""Tests TLS on blocking and non-blocking sockets, against the same code on real loopback sockets."""

import http.client
import http.server
import select
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

import distlab as dl

LARGE = bytes(range(256)) * 4096


def anonymous_context(protocol):
    """Return a context that needs no certificate."""
    context = ssl.SSLContext(protocol)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, ssl.TLSVersion.TLSv1_2
    context.set_ciphers("AECDH-AES128-SHA:@SECLEVEL=0")
    context.set_alpn_protocols(["test"])
    return context


@contextmanager
def connection():
    listener = anonymous_context(ssl.PROTOCOL_TLS_SERVER).wrap_socket(socket.create_server(("127.0.0.1", 0)), True)
    client = anonymous_context(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(socket.socket())
    with ThreadPoolExecutor() as pool, listener, client:
        accepted = pool.submit(listener.accept)
        client.connect(listener.getsockname())
        with accepted.result()[0] as server:
            yield client, server, pool


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except OSError as error:
        return type(error), error.errno


def read_exactly(sock, size):
    with sock.makefile("rb") as file:
        return file.read(size)


def attributes(client, server, pool):
    return isinstance(client, ssl.SSLSocket), client.version(), server.selected_alpn_protocol(), server.cipher()


def large_transfer(client, server, pool):
    pool.submit(client.sendall, LARGE)
    return read_exactly(server, len(LARGE)) == LARGE


def select_sees_the_next_record(client, server, pool):
    client.send(b"one"), client.send(b"two")
    return server.recv(1), server.pending(), server.recv(9), len(select.select([server], [], [], 5)[0]), server.recv(9)


def reads_without_data(client, server, pool):
    client.settimeout(0.01), server.setblocking(False)
    return outcome(client.recv, 1), outcome(server.recv, 1), server.send(b"x"), client.settimeout(5), client.recv(1)


def repeated_write(client, server, pool):
    client.setblocking(False)
    data = LARGE * 16
    first, received = outcome(client.send, data), pool.submit(read_exactly, server, len(data) + 3)
    client.setblocking(True)
    client.sendall(data), client.sendall(b"end")
    return first, received.result() == data + b"end"


def end_without_close_notify(client, server, pool):
    client.send(b"last"), client.close()
    return server.recv(9), server.recv(9)


def unwrapping(client, server, pool):
    pool.submit(lambda: (server.recv(1), server.unwrap().sendall(b"plain")))
    return client.unwrap().recv(9)


def corrupt_record(client, server, pool):
    socket.socket.send(client, b"\x17\x03\x03\x00\x40" + bytes(64))
    return outcome(server.recv, 1), outcome(client.recv, 1)


SCENARIOS = (
    *(attributes, large_transfer, select_sees_the_next_record, reads_without_data, repeated_write),
    *(end_without_close_notify, unwrapping, corrupt_record),
)


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_a_tls_socket_behaves_like_a_real_one(scenario):
    def run():
        with connection() as ends:
            return scenario(*ends)

    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", run) == run()


def test_the_timeout_limits_the_whole_handshake():
    def trickle():
        with socket.create_server(("", 443)) as listener, listener.accept()[0] as peer:
            for byte in b"\x16\x03\x03\x00\x40":
                peer.send(bytes([byte])), time.sleep(2)

    def connect():
        sock = socket.create_connection(("server", 443), timeout=5)
        with pytest.raises(TimeoutError, match="handshake operation timed out"):
            anonymous_context(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(sock)
        return round(time.monotonic())

    with dl.Hosts({"server": trickle, "client": None}) as hosts:
        assert hosts.execute("client", connect) == 1005


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(LARGE)))
        self.end_headers()
        self.wfile.write(LARGE)


def with_http_client(name, authority):
    client = http.client.HTTPSConnection(name, context=ssl.create_default_context(cafile=authority))
    client.request("GET", "/")
    return client.getresponse().read()


def with_requests(name, authority):
    import requests

    with requests.Session() as session:
        session.trust_env = False
        return session.get(f"https://{name}/", verify=authority, timeout=30).content


def with_httpx(name, authority):
    import httpx

    with httpx.Client(verify=ssl.create_default_context(cafile=authority), trust_env=False, timeout=30) as client:
        return client.get(f"https://{name}/").content


@pytest.mark.slow
@pytest.mark.parametrize("get", [with_http_client, with_requests, with_httpx])
def test_https_verifies_certificates_and_repeats_on_a_lossy_network(get, tmp_path):
    import trustme

    authority, path, context = trustme.CA(), str(tmp_path / "ca.pem"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("server").configure_cert(context)
    authority.cert_pem.write_to_path(path)

    def serve():
        server = http.server.ThreadingHTTPServer(("", 443), Page)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()

    with dl.Hosts({"server": serve, "other": serve, "client": None}, network=dl.Network(loss=0.1), seed=1) as hosts:
        assert hosts.execute("client", get, "server", path) == LARGE
        with pytest.raises(Exception, match="not valid for 'other'"):
            hosts.execute("client", get, "other", path)
        with hosts.again() as repeated:
            assert repeated.fingerprint == hosts.fingerprint and not hosts.errors
