"""``distlab test`` gives an operation the same name in its reason, its table and its chart."""

import json
import re
import subprocess
import sys

import pytest

from distlab import _core

UNREPLICATED = """
import json, sys
state = {}
for line in sys.stdin:
    request = json.loads(line)
    given = request["body"]
    body = {"type": given["type"] + "_ok", "in_reply_to": given["msg_id"]}
    if given["type"] == "cas" and state.get(given["key"]) != given["from"]:
        body |= {"type": "error", "code": 11}
    elif given["type"] in ("write", "cas"):
        state[given["key"]] = given.get("value", given.get("to"))
    elif given["type"] == "read":
        body["value"] = state.get(given["key"])
    for verb, key, value in given.get("txn", ()):
        if verb != "r":
            state[key] = state.get(key, []) + [value] if verb == "append" else value
        body.setdefault("txn", []).append([verb, key, state.get(key) if verb == "r" else value])
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"""


@pytest.mark.parametrize("workload", ["lin-kv", "txn-list-append", "txn-rw-register"])
def test_the_operations_of_a_reason_are_in_the_table_and_the_chart(workload, tmp_path):
    if problem := _core.Router.virtual_clock_problem():
        pytest.skip(problem)
    (tmp_path / "node.py").write_text(UNREPLICATED)
    flags = f"test -w {workload} --bin node.py --node-count 2 --concurrency 4 --rate 20 --time-limit 5 --clock virtual"
    done = subprocess.run([sys.executable, "-m", "distlab", *flags.split(), "--seed", "1"], cwd=tmp_path, timeout=300)
    results = json.loads((tmp_path / "store/latest/results.json").read_text())
    page = (tmp_path / "store/latest/index.html").read_text()
    _, explanation, *listing = results["reason"].splitlines()
    chart_and_table = r'("Operations by process".*?</svg>).*?(<th>process</th>.*?</table>)'
    chart, table = re.search(chart_and_table, page, re.DOTALL).groups()
    named, listed, drawn, rows = ({*re.findall(r"[\w/]+#\d+", it)} for it in (explanation, str(listing), chart, table))
    assert done.returncode == 1 and len(named) >= 2
    assert named <= listed <= drawn == rows
    assert {int(name.partition("#")[2]) for name in rows} == set(results["blamed"])
