"""The explanations in the reports of ``distlab test`` and ``distlab check``, for nodes that really fail."""

import json
import re
import sys
from html import unescape

import pytest

from distlab._core import Router
from distlab.cli import check
from distlab.cli.testing import command
from distlab.extras.processes.log_index import LogIndex
from support.node_programs import both_clocks, source
from support.platforms import needs

UNREPLICATED = """
store = {}

def on_any(request):
    body = request["body"]
    print(f"<zz> {request['src']} {body['type']}", file=sys.stderr, flush=True)
    send("n1" if name == "n0" else "n0", type="gossip")
    if body["type"] == "txn":
        for access in body["txn"]:
            if access[0] == "r":
                access[2] = store.get(access[1])
            else:
                store[access[1]] = access[2]
        reply(request, txn=body["txn"])
    elif body["type"] == "write" or body["type"] == "cas":
        store[body["key"]] = body.get("value", body.get("to"))
        reply(request)
    elif body["key"] in store:
        reply(request, value=store[body["key"]])
    else:
        send(request["src"], type="error", code=20, in_reply_to=body["msg_id"])

on_read = on_write = on_cas = on_txn = on_any
on_gossip = lambda message: None
"""


def section(path):
    html = re.search('<section id="counterexample">.*?</section>', path.read_text("utf-8"), re.DOTALL)[0]
    assert "<zz" not in html
    return " ".join(unescape(re.sub("<[^>]*>", " ", html)).split())


def run(tmp_path, workload, clock):
    """Return the results of a test, the explanation in its report, and that in the report of ``distlab check``."""
    node, folder = tmp_path / "node.py", tmp_path / "store" / "latest"
    node.write_text(f"#!{sys.executable}\n{source(UNREPLICATED)}")
    node.chmod(0o755)
    flags = f"-w {workload} --clock {clock} --node-count 2 --rate 150 --time-limit 0.5 --seed 1"
    faults = "--nemesis partition --nemesis-interval 0.02"
    assert command.main([*flags.split(), *faults.split(), "--bin", str(node), "--store", str(folder.parent)]) == 1
    assert check.main([str(folder), "-o", str(tmp_path / "check.html")]) == 1
    results = json.loads((folder / "results.json").read_text())
    return results, section(folder / "index.html"), section(tmp_path / "check.html")


@both_clocks
@needs("processes")
def test_an_operation_has_the_log_lines_and_the_drops_of_its_time(tmp_path, clock):
    results, tested, checked = run(tmp_path, "lin-kv", clock)
    assert "no order allows this response" in tested and "no order allows this response" in checked
    blamed = re.findall(r"(c\d+)(#\d+) at (n\d), .*?: (\w+)", results["reason"])
    assert blamed
    for client, number, node, kind in blamed:
        below = re.split(r" c\d+#", tested.rpartition(f"{client}{number} {client} ")[2])[0]
        assert f"Log of {node} " in below and f"<zz> {client} {kind}" in below
        assert clock == "real" or below.count("<zz> c") == 1
    if clock == "virtual":
        assert re.search(r"Dropped messages \(1\) \S+ s n\d → n\d gossip \(the link was cut\)", tested)
        assert tested.count("Dropped messages") < tested.count("Log of")


@pytest.mark.skipif(bool(Router.virtual_clock_problem()), reason="the anomaly depends on the timing")
def test_both_commands_draw_the_same_cycle(tmp_path):
    _, tested, checked = run(tmp_path, "txn-rw-register", "virtual")
    assert re.search(r"rw on \d", tested)
    assert tested.partition("Operations")[0] == checked.partition("Operations")[0]


@pytest.mark.parametrize(("is_exact", "expected"), [(True, range(1, 3)), (False, range(1, 4))])
def test_the_index_finds_the_bytes_of_an_interval(tmp_path, is_exact, expected):
    (tmp_path / "log").touch()
    index = LogIndex({"n0": tmp_path / "log", "n1": tmp_path / "missing"}, is_exact=is_exact)
    for size in range(1, 6):
        (tmp_path / "log").write_text("x" * size)
        index.sample(10 * size)
    assert index.written("n0", 15, 35) == expected
    assert not index.written("n0", 60, 70) and not index.written("n1", 0, 70)
