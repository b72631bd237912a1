#!/usr/bin/env python3
"""A node for the lin-kv workload that starts a member of a real etcd cluster and translates requests for it.

It needs etcd 3.4 or newer on the PATH, and the real clock. The members listen on loopback only.

    distlab test -w lin-kv --bin examples/nodes/etcd_adapter.py --node-count 3 --rate 50 --nemesis kill,pause

Two environment variables configure it:

ADAPTER_PORT
    The first of the TCP ports, two for each node (default 23790).
ADAPTER_STALE_READS
    If 1, a member serves reads from its own state, which etcd calls serializable. These are not linearizable.
"""

import base64
import http.client
import json
import os
import subprocess
import sys
import threading
from contextlib import closing
from typing import Any

HOST = "127.0.0.1"
FIRST_PORT = int(os.environ.get("ADAPTER_PORT", "23790"))
STALE_READS = os.environ.get("ADAPTER_STALE_READS") == "1"
TIMEOUT_SECONDS = 2

# Error codes. All but the first state that the request had no effect.
INDEFINITE, NOT_SUPPORTED, UNAVAILABLE, KEY_DOES_NOT_EXIST, PRECONDITION_FAILED = 13, 10, 11, 20, 22

Json = dict[str, Any]
output_lock = threading.Lock()


def start_etcd(name: str, names: list[str]) -> tuple[subprocess.Popen[bytes], int]:
    """Start this node's member, and return its process and its client port.

    The child is in the adapter's process group, so it is killed and paused with the adapter. Its data is in the
    node's working directory, which survives a kill.
    """
    ports = {it: FIRST_PORT + 2 * index for index, it in enumerate(names)}
    peer_urls = {it: f"http://{HOST}:{port + 1}" for it, port in ports.items()}
    command = [
        "etcd",
        f"--name={name}",
        "--data-dir=data",
        f"--listen-client-urls=http://{HOST}:{ports[name]}",
        f"--advertise-client-urls=http://{HOST}:{ports[name]}",
        f"--listen-peer-urls={peer_urls[name]}",
        f"--initial-advertise-peer-urls={peer_urls[name]}",
        "--initial-cluster=" + ",".join(f"{it}={url}" for it, url in peer_urls.items()),
    ]
    # Standard input and output are reserved for messages.
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr), ports[name]


def exit_with(etcd: subprocess.Popen[bytes]) -> None:
    """End the adapter when etcd ends, so that the test reports the crash and shows the log."""
    print(f"etcd exited with status {etcd.wait()}", file=sys.stderr, flush=True)
    os._exit(1)


def post(port: int, method: str, request: Json) -> Json:
    """Call a method of etcd's JSON gateway once. A retry could execute a write twice."""
    with closing(http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("POST", f"/v3/kv/{method}", json.dumps(request))
        response = connection.getresponse()
        if response.status != 200:
            raise http.client.HTTPException(response.read().decode())
        return dict(json.load(response))


def encode(value: Any) -> str:
    """Return a key or a value in the gateway's encoding."""
    return base64.b64encode(json.dumps(value).encode()).decode()


def error(code: int, text: str) -> Json:
    """Return the body of an error response."""
    return {"type": "error", "code": code, "text": text}


def execute(port: int, body: Json) -> Json:
    """Execute a request in etcd, and return the body of the response."""
    key = encode(body.get("key"))
    match body["type"]:
        case "read":
            if found := post(port, "range", {"key": key, "serializable": STALE_READS}).get("kvs"):
                return {"type": "read_ok", "value": json.loads(base64.b64decode(found[0]["value"]))}
            return error(KEY_DOES_NOT_EXIST, "the key does not exist")
        case "write":
            post(port, "put", {"key": key, "value": encode(body["value"])})
            return {"type": "write_ok"}
        case "cas":
            transaction = {
                "compare": [{"key": key, "target": "VALUE", "result": "EQUAL", "value": encode(body["from"])}],
                "success": [{"request_put": {"key": key, "value": encode(body["to"])}}],
                "failure": [{"request_range": {"key": key}}],
            }
            result = post(port, "txn", transaction)
            if result.get("succeeded"):
                return {"type": "cas_ok"}
            if result["responses"][0]["response_range"].get("kvs"):
                return error(PRECONDITION_FAILED, "the key has another value")
            return error(KEY_DOES_NOT_EXIST, "the key does not exist")
        case other:
            return error(NOT_SUPPORTED, f"{other} is not supported")


def reply(request: Json, body: Json) -> None:
    """Print the response to a request."""
    body = {**body, "in_reply_to": request["body"]["msg_id"]}
    with output_lock:
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)


def serve(port: int, request: Json) -> None:
    """Respond to a request. A failure is definite only if the request cannot have reached etcd."""
    try:
        body = execute(port, request["body"])
    except ConnectionRefusedError:
        body = error(UNAVAILABLE, "etcd is not listening yet")
    except (OSError, http.client.HTTPException) as problem:
        body = error(INDEFINITE, str(problem))
    reply(request, body)


def main() -> None:
    """Start etcd on ``init``, then serve each request in its own thread."""
    messages = map(json.loads, sys.stdin)
    init = next(messages)
    etcd, port = start_etcd(init["body"]["node_id"], init["body"]["node_ids"])
    try:
        threading.Thread(target=exit_with, args=[etcd], daemon=True).start()
        # Do not wait for a quorum: after a restart, the other members may still be down.
        reply(init, {"type": "init_ok"})
        for request in messages:
            threading.Thread(target=serve, args=[port, request], daemon=True).start()
    finally:
        etcd.kill()


if __name__ == "__main__":
    main()
