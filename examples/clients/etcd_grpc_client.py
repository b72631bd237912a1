"""A client command for etcd on grpcio. With ``--serializable``, reads skip the quorum, so they may be stale.

It encodes its two short messages by hand, so that it needs no generated code. Your own client would import its stubs.
"""

import json
import sys

import grpc

setup = json.loads(input())
channel = grpc.insecure_channel(f"{setup['node']}:2379", [("grpc.max_reconnect_backoff_ms", 1000)])
SERIALIZABLE = b"\x38\x01" if "--serializable" in sys.argv else b""  # field 7 of RangeRequest


def field(number: int, text: str) -> bytes:
    """Encode a short string as a field of a message."""
    return bytes([number << 3 | 2, len(text)]) + text.encode()


def strings(message: bytes) -> dict[int, bytes]:
    """Return the strings and nested messages of a message by their numbers. Each must be under 128 bytes."""
    found, rest = {}, iter(message)
    for tag in rest:
        length = next(byte for byte in rest if byte < 128)  # this also skips an integer
        if tag & 7 == 2:
            found[tag >> 3] = bytes(next(rest) for _ in range(length))
    return found


def read(key: str) -> int | None:
    """Return the value of a key."""
    response = strings(channel.unary_unary("/etcdserverpb.KV/Range")(field(1, key) + SERIALIZABLE, timeout=1))
    return int(strings(response[2])[5]) if 2 in response else None  # kvs[0].value


def write(key: str, value: int) -> None:
    """Set the value of a key."""
    channel.unary_unary("/etcdserverpb.KV/Put")(field(1, key) + field(2, str(value)), timeout=1)


for request in map(json.loads, sys.stdin):
    try:
        response = {"type": "ok", "value": {"read": read, "write": write}[request["f"]](*request["args"])}
    except grpc.RpcError as error:
        response = {"type": "info", "error": error.details()}
    print(json.dumps({"id": request["id"], **response}), flush=True)
