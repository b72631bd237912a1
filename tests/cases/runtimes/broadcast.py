#!/usr/bin/env python3
"""A broadcast node that handles each message in a new thread, and gossips on a timer."""

import json
import random
import sys
import threading
import time

lock, seen = threading.Lock(), set()


def send(src, dest, **body):
    with lock:
        print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def handle(src, dest, body, **_):
    seen.update([body["message"]] if "message" in body else body.get("messages", ()))
    if "msg_id" in body:
        fields = {"messages": list(seen)} if body["type"] == "read" else {}
        send(dest, src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)
    while body["type"] == "topology":
        time.sleep(random.uniform(0.1, 0.3))
        for neighbor in body["topology"][dest]:
            send(dest, neighbor, type="gossip", messages=list(seen))


for line in sys.stdin:
    threading.Thread(target=handle, kwargs=json.loads(line)).start()
