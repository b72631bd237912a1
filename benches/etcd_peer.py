"""A three-node etcd on loopback, and a minimal gRPC client for its puts: the peer of ``live.py``.

The client shares the cores with the servers, so it must be cheap. It writes prepared HTTP/2 frames to one connection to
the leader, with a stream for each put in flight, and decodes no headers.
"""

import http.client
import socket
import struct
import subprocess
import time
from contextlib import ExitStack, closing, contextmanager

HOST = "127.0.0.1"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
FRAME = struct.Struct(">IBI")  # 24 bits of length and 8 of type, flags, stream
PUT_HEADERS = {
    b":method": b"POST",
    b":scheme": b"http",
    b":path": b"/etcdserverpb.KV/Put",
    b":authority": HOST.encode(),
    b"content-type": b"application/grpc",
    b"te": b"trailers",
}


@contextmanager
def cluster(program, folder):
    """Start three servers with default settings. Yields their process ids and the leader's client port."""
    with ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server((HOST, 0))).getsockname()[1] for _ in range(6)]
    urls = [f"http://{HOST}:{port}" for port in ports]
    members = ",".join(f"n{i}={urls[3 + i]}" for i in range(3))
    with ExitStack() as stack:
        log, pids = stack.enter_context(open(folder / "etcd.log", "w")), []
        for i in range(3):
            command = [program, f"--name=n{i}", f"--data-dir={folder}/etcd{i}", f"--initial-cluster={members}"]
            command += [f"--{it}-client-urls={urls[i]}" for it in ("listen", "advertise")]
            command += [f"--{it}-peer-urls={urls[3 + i]}" for it in ("listen", "initial-advertise")]
            server = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log, env={}))
            stack.callback(server.kill)
            pids.append(server.pid)
        deadline = time.monotonic() + 30
        while not (leader := next(filter(is_leader, ports[:3]), None)):
            if time.monotonic() > deadline:
                raise RuntimeError("etcd elected no leader:\n" + (folder / "etcd.log").read_text()[-2000:])
            time.sleep(0.1)
        yield pids, leader


def is_leader(port):
    try:
        with closing(http.client.HTTPConnection(HOST, port, timeout=2)) as connection:
            connection.request("GET", "/metrics")
            return b"\netcd_server_is_leader 1" in connection.getresponse().read()
    except OSError:
        return False


def frame(kind, flags, stream, body=b""):
    return FRAME.pack(len(body) << 8 | kind, flags, stream) + body


def sized(text):
    """Return up to 126 bytes after their length, which is their encoding in both HPACK and protobuf."""
    return bytes([len(text)]) + text


def put_request(key, value):
    message = b"\x0a" + sized(key.encode()) + b"\x12" + sized(value.encode())
    return struct.pack(">BI", 0, len(message)) + message


def take_frames(buffer):
    """Remove the complete frames from a buffer, and yield the type, flags, stream and body of each."""
    while len(buffer) >= FRAME.size:
        head, flags, stream = FRAME.unpack_from(buffer)
        end = FRAME.size + (head >> 8)
        if end > len(buffer):
            return
        yield head & 0xFF, flags, stream, buffer[FRAME.size : end]
        del buffer[:end]


def puts(port, keys, value, clients, seconds):
    """Keep ``clients`` puts in flight for some seconds, and return their latencies. Every put must succeed.

    The puts in flight must be far smaller than HTTP/2's initial window of 64 KB, since the client does not track it.
    """
    requests = [put_request(key, value) for key in keys]
    # The first request adds its headers to HPACK's dynamic table, which starts at index 62. The others refer to them.
    literal = b"".join(b"\x40" + sized(name) + sized(text) for name, text in PUT_HEADERS.items())
    indexed = bytes(0x80 | (62 + i) for i in reversed(range(len(PUT_HEADERS))))
    output = [
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
        frame(SETTINGS, 0, 0),
        frame(WINDOW_UPDATE, 0, 0, (2**30).to_bytes(4)),
    ]
    in_flight, latencies, buffer, sent = {}, [], bytearray(), 0
    with socket.create_connection((HOST, port), timeout=30) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        now = time.perf_counter()
        end = now + seconds
        while now < end or in_flight:
            while now < end and len(in_flight) < clients:
                stream = 2 * sent + 1
                output.append(frame(HEADERS, END_HEADERS, stream, indexed if sent else literal))
                output.append(frame(DATA, END_STREAM, stream, requests[sent % len(requests)]))
                in_flight[stream] = time.perf_counter()
                sent += 1
            if output:
                connection.sendall(b"".join(output))
                output.clear()
            if not (received := connection.recv(2**16)):
                raise RuntimeError("etcd closed the connection")
            now = time.perf_counter()
            buffer += received
            for kind, flags, stream, body in take_frames(buffer):
                if kind == DATA:  # only a successful call has a response message
                    latencies.append(now - in_flight.pop(stream))
                elif kind in (SETTINGS, PING) and not flags & ACK:
                    output.append(frame(kind, ACK, 0, body if kind == PING else b""))
                elif kind == GOAWAY or (stream in in_flight and (kind == RST_STREAM or flags & END_STREAM)):
                    raise RuntimeError(f"etcd refused a put with a frame of type {kind}: {bytes(body)!r}")
    return latencies
