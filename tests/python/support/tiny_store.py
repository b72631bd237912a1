"""A durable store with optional bugs, and its client as a class and as a command.

``tiny_store.py serve PORT [no-sync|no-compare|no-delete]`` runs the server, and ``tiny_store.py client`` the client.
"""

import json
import os
import socket
import sys


def apply(data, kind, *arguments):
    if kind == "txn":
        return [[verb, key, apply(data, verb, key, value)] for verb, key, value in arguments[0]]
    key, value = arguments[0], arguments[-1]
    if kind in ("read", "r"):
        return data.get(key)
    if kind == "delete":
        return (data.get(key) if "no-delete" in sys.argv else data.pop(key, None)) is not None
    if kind == "cas" and data.get(key) != arguments[1] and "no-compare" not in sys.argv:
        return False
    data[key] = [*data.get(key, ()), value] if kind == "append" else value
    return kind == "cas" or value


def serve(port, bug=None):
    data = {}
    with open("log", "a+") as log, socket.create_server(("", int(port))) as listener:
        log.seek(0)
        for line in log:
            apply(data, *json.loads(line))
        while True:
            with listener.accept()[0] as connection:
                line = connection.recv(4096).decode()
                print("serving", line)
                print(line, file=log, flush=True)
                if bug != "no-sync":
                    os.fsync(log.fileno())
                connection.sendall(json.dumps(apply(data, *json.loads(line))).encode())


class Client:
    def __init__(self, node):
        self.node = node

    def __getattr__(self, kind):
        def call(*arguments):
            with socket.create_connection((self.node, 80), timeout=0.5) as connection:
                connection.sendall(json.dumps([kind, *arguments]).encode())
                if not (response := connection.recv(4096)):
                    raise ConnectionResetError
                return json.loads(response)

        return call


def client():
    store = Client(json.loads(input())["node"])
    for request in map(json.loads, sys.stdin):
        try:
            response = {"type": "ok", "value": getattr(store, request["f"])(*request["args"])}
        except OSError as error:
            response = {"type": "info", "error": str(error)}
        print(json.dumps({"id": request["id"], **response}), flush=True)


if __name__ == "__main__":
    {"serve": serve, "client": client}[sys.argv[1]](*sys.argv[2:])
