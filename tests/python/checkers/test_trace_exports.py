"""Exporting traces to ShiViz and Perfetto."""

import json
import re

import numpy as np
import pytest

import distlab as dl
from distlab.clocks import Vector

SHIVIZ_DEFAULT = r"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})"
"""The default parser expression of ShiViz, from its file js/shiviz.js."""

NAMES = ["n 0", "n_0", "{a}", '"q"', "tab\there", "日本", "n\u2028l", "constructor"]
LABELS = ["", "two  spaces", "{x: 1}", 'say "x"', "line\nbreak\r\nand\u2028more", 'n0 {"n0": 1}', "é\\n"]


def as_javascript(expression, text):
    """Return the named groups of all matches, with JavaScript's definitions of whitespace and line terminators."""
    expression = expression.replace("(?<", "(?P<").replace(r"\S", r"[^\s\ufeff]")
    for wild in (".*", ".+"):
        expression = expression.replace(wild, "[^\n\r\u2028\u2029]" + wild[1])
    return [it.groupdict() for it in re.finditer(expression, text)]


class Talker(dl.Node):
    """Records each label as a note and sends it to another node."""

    def on_start(self, cx):
        if cx.id == NAMES[0]:
            for label in LABELS:
                cx.note(label)
                cx.send(NAMES[1 + len(label) % 7], [label])

    def on_message(self, cx, src, message):
        pass


def talk():
    return dl.Cluster.of({name: Talker() for name in NAMES}, seed=1, trace="full").run(until="1s")


def cluster():
    raft = dl.Raft(3, seed=3, trace="full", network=dl.Network(loss=0.05, duplicate=0.05))
    raft.workload(clients=2, rate=100, until="0.6s")
    raft.at("0.3s").crash("n0").at("0.4s").recover("n0")
    raft.run(until="0.6s")
    return raft


def test_a_shiviz_log_matches_its_parser_and_has_the_right_vector_clocks():
    trace = cluster().trace
    parser, delimiter, *rest = trace.to_shiviz().split("\n")
    assert delimiter == ""
    pattern = re.compile(parser.replace("(?<", "(?P<"))
    found = list(pattern.finditer("\n".join(rest)))
    order = dl.causality(trace)
    rows = np.flatnonzero(order.position)
    assert len(found) == len(rows) and 2 * len(found) == len(rest) - 1
    counts = {}
    for row, match in zip(rows.tolist(), found, strict=True):
        clock, host = json.loads(match["clock"]), match["host"]
        # ShiViz requires a host's own entry to start at 1 and increase by one with each event.
        counts[host] = counts.get(host, 0) + 1
        assert clock[host] == counts[host] and host == order.nodes[order.node[row]]
        assert Vector([clock.get(name, 0) for name in order.nodes]) == order.vector_clock(row)


def test_perfetto_events_are_well_formed():
    trace = cluster().trace
    events = json.loads(trace.to_perfetto())["traceEvents"]
    of = lambda phase: [it for it in events if it["ph"] == phase]  # noqa: E731
    assert {it["args"]["name"] for it in of("M") if it["name"] == "process_name"} == set(trace.columns["names"])
    starts, ends = {it["id"]: it for it in of("s")}, {it["id"]: it for it in of("f")}
    assert starts.keys() == ends.keys() and len(starts) == len(trace.rows(kind="deliver"))
    slices = {(it["ts"], it["pid"], it["name"]) for it in of("X")}
    for number, end in ends.items():
        start = starts[number]
        assert start["ts"] <= end["ts"] and end["bp"] == "e"
        assert {(it["ts"], it["pid"], it["name"]) for it in (start, end)} <= slices  # arrows must attach to slices
    spans = {}
    for it in events:
        if it["ph"] == "b":
            assert it["id"] not in spans
            spans[it["id"]] = it
        elif it["ph"] == "e":
            assert it["ts"] >= spans.pop(it["id"])["ts"]
    down = [it for it in of("b") if it["cat"] == "down"]
    assert [it["ts"] for it in down] == [0.3e6] and len(of("b")) > len(down)
    assert all(it["ts"] >= 0 for it in events if it["ph"] != "M")


@pytest.mark.parametrize("make", [cluster, talk])
def test_arrows_attach_to_the_slices_of_their_messages(make):
    events = [it for it in json.loads(make().trace.to_perfetto())["traceEvents"] if it["ph"] in "Xisf"]
    top, ends = {}, 0
    for it in sorted(events, key=lambda it: it["ts"]):  # a stable sort, as in Perfetto
        if it["ph"] in "Xi":
            top[it["pid"]] = (it["cat"], it["name"])
        else:
            ends += 1
            assert top[it["pid"]] == ({"s": "send", "f": "deliver"}[it["ph"]], it["name"])
    assert ends > 10


def test_shiviz_reads_any_text():
    trace = talk().trace
    parser, _, log = trace.to_shiviz().split("\n", 2)
    order = dl.causality(trace)
    rows = np.flatnonzero(order.position).tolist()
    for found in (as_javascript(f"(?m:^{parser}$)", log), as_javascript(SHIVIZ_DEFAULT, log)):
        assert len(found) == len(rows)
        hosts = {}
        for row, event in zip(rows, found, strict=True):
            clock = json.loads(event["clock"])
            assert (
                hosts.setdefault(order.node[row], event["host"]) == event["host"]
                and clock[event["host"]] == order.position[row]
            )
        assert len(set(hosts.values())) == len(NAMES)
    texts = {it["event"] for it in as_javascript(parser, log) if it["kind"] == "note"}
    assert texts == {"", "two  spaces", "{x: 1}", 'say "x"', r"line\nbreak\r\nand\u2028more", 'n0 {"n0": 1}', "é\\n"}


def test_labels_and_names_are_preserved():
    trace = talk().trace
    notes = [it["name"] for it in json.loads(trace.to_perfetto())["traceEvents"] if it.get("cat") == "note"]
    assert notes == LABELS == [json.loads(it)["label"] for it in trace.to_jsonl().split("\n") if '"note"' in it]
    names = [
        it["args"]["name"] for it in json.loads(trace.to_perfetto())["traceEvents"] if it["name"] == "process_name"
    ]
    assert names == NAMES


def test_exports_are_written_to_files(tmp_path):
    trace = cluster().trace
    for write, name in ((trace.to_shiviz, "log"), (trace.to_perfetto, "json")):
        assert write(tmp_path / name) is None
        assert (tmp_path / name).read_bytes().decode() == write()
