"""Tests of the JSON lines of client commands, without a process."""

import json
import random

import pytest

import distlab as dl
from distlab.extras.hosts.commands.command_client_protocol import parse_response, request_line
from support.tiers import scaled

CALLS = {
    1: ("read", ("x",)),
    2: ("write", ("x", 1)),
    3: ("cas", ("x", 1, 2)),
    4: ("txn", ([("r", "x", None), ("w", "y", (1, 2))],)),
}
VALID = {
    b'{"id": 1, "type": "ok", "value": null}': (1, "ok", None, None),
    b'\xef\xbb\xbf{"id": 2, "type": "ok", "error": ""}\r': (2, "ok", None, None),
    b'{"id": 3.0, "type": "ok", "value": false}': (3, "ok", False, None),
    b'{"id": 1, "type": "info", "value": 0, "error": "lost"}': (1, "info", None, "lost"),
    b'{"id":4,"type":"ok","value":[["r","x",5],["w","y",[1,2]]]}': (4, "ok", [["r", "x", 5], ["w", "y", [1, 2]]], None),
}
READ = b'{"id": 1, "type": "ok", "value": %s}'
INVALID = {
    b"connected": "standard error",
    b"[1]": "JSON object",
    b"\xff": "UTF-8",
    b'{"id": 1, "type": "ok"}': 'needs a "value"',
    b'{"id": 1, "type": "ok", "vaule": 1}': "vaule",
    b'{"id": 2}': '"type"',
    b'{"id": 2, "type": ["ok"]}': '"type"',
    b'{"id": true, "type": "fail"}': '"id"',
    b'{"id": 9, "type": "fail"}': '"id"',
    b'{"id": 2, "type": "ok", "error": "timeout"}': 'has an "error"',
    b'{"id": 2, "type": "info", "error": {}}': "string",
    b'{"id": 2, "type": "info", "type": "ok"}': "twice",
    b'{"id": 3, "type": "ok", "value": null}': "true or false",
    b'{"id": 4, "type": "ok", "value": [["r", "x", 5]]}': "accesses",
    b'{"id": 4, "type": "ok", "value": [5, null]}': "accesses",
    READ % b"NaN": "finite",
    READ % b"1e999": "finite",
    READ % b'{"\\ud800": 1}': "surrogate",
    READ % (b"[" * 33 + b"]" * 33): "32 levels",
    READ % (b"[" * 400_000 + b"]" * 400_000): "32 levels",
    READ % (b" " * 1_000_000 + b"1"): "1,000,000 bytes",
}


def test_valid_responses_are_read():
    assert {line: parse_response(line, CALLS) for line in VALID} == VALID


def test_each_invalid_response_is_explained():
    for line, problem in INVALID.items():
        with pytest.raises(ValueError, match=problem):
            parse_response(line, CALLS)


def test_a_request_that_json_would_change_is_refused():
    for value in [b"bytes", {1: 2}, {1}, float("inf")]:
        with pytest.raises(dl.SerializationError, match="JSON data"):
            request_line(1, ("write", ("x", [value])))


def test_a_mutated_response_is_refused_or_read_as_json_reads_it():
    pieces, accepted = [b"", b" ", b"1", b"4", b"[]", b"{}", b"null", b'"', b",", b"\\", b"\x80", b"9" * 5000], 0
    for seed in range(scaled(2_000, 100_000)):
        rng = random.Random(seed)
        line = rng.choice(list(VALID))
        start = rng.randrange(len(line))
        line = line[:start] + rng.choice(pieces) + line[start + rng.randrange(6) :]
        try:
            response = parse_response(line, CALLS)
        except ValueError:
            continue
        accepted, fields = accepted + 1, json.loads(line)
        assert response[:2] == (fields["id"], fields["type"]), seed
        assert response.outcome != "ok" or response.id == 2 or response.value == fields["value"], seed
    assert accepted > 20
