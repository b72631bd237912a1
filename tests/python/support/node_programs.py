"""Small node programs for ``dl.Processes``, and the clocks on which to run them."""

import sys
import textwrap

import pytest

from distlab._core import Router

_PROBLEM = Router.virtual_clock_problem()
both_clocks = pytest.mark.parametrize(
    "clock", ["real", pytest.param("virtual", marks=pytest.mark.skipif(bool(_PROBLEM), reason=str(_PROBLEM)))]
)

_LIBRARY = r"""
import json, os, sys, time

def write(data):
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()

def encode(src, dest, body):
    return json.dumps({"src": src, "dest": dest, "body": body}).encode() + b"\n"

def send(dest, **body):
    write(encode(name, dest, body))

def response(request, **fields):
    body = request["body"]
    return encode(name, request["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})

def reply(request, **fields):
    write(response(request, **fields))

def receive():
    global line
    line = sys.stdin.buffer.readline()
    return json.loads(line) if line else at_end_of_input()

def on_echo(request):
    reply(request, echo=request["body"].get("echo"))

on_init = on_topology = reply
at_end_of_input = sys.exit
"""

_LOOP = """
while message := receive():
    name = message["dest"]
    globals()["on_" + message["body"]["type"]](message)
"""


def source(handlers=""):
    """Return a program that passes a message of type T to ``on_T``. It handles init, topology and echo by default."""
    return _LIBRARY + textwrap.dedent(handlers) + _LOOP


def program(handlers=""):
    """Return the command that runs :func:`source`."""
    return [sys.executable, "-ISc", source(handlers)]


def call(cluster, kind, node="n0", timeout="60s", **fields):
    """Send a request, and return the body of its response, or None after a timeout."""
    op = cluster.call(node, {"type": kind, **fields}, timeout=timeout)
    cluster.run_until(op)
    return op.reply
