"""Writes the live pages of ``make browser-site``: a player's recording, and its code, which runs in the browser."""

from __future__ import annotations

import doctest
import hashlib
import json
from pathlib import Path
from string import Template
from typing import Any

from distlab.widgets._picture import source

WEB = Path(__file__).resolve().parents[2] / "browser/web"

FIRST_CODE = """\
import distlab as dl

network = dl.Network(latency=("10ms", "20ms"))
raft = dl.Raft(nodes=5, seed=2, heartbeat="100ms", network=network)
raft.workload(rate=4)
raft.run_for("1s")
dl.player(raft, until="2s")"""

FIRST_PARTS = {
    "header": """<header>
<h1>distlab</h1>
<p>Build distributed systems in Python, inject failures, and watch what happens,
as in this Raft cluster of five servers.</p>
<a class="course" href="course/lab/index.html?path=00_tour.ipynb">Start the course in your browser</a>
</header>""",
    "buttons": '<button id="crash">Crash the leader</button>',
    "footer": """<footer>
<a href="docs/README.html">Manual</a> <a href="docs/README.html#study-a-built-in-system">More systems</a>
<a href="docs/guide/browser.html">How this site works</a> <a href="docs/installation.html">Install</a>
<a href="docs/guide/hosting.html">Host this site</a> <a href="licenses.txt">Licences</a>
</footer>""",
}


def player_code(block: str) -> str:
    """Return the examples of a manual's code block as a program, up to the one that makes its player."""
    lines = [example.source for example in doctest.DocTestParser().get_examples(block)]
    last = max(index for index, line in enumerate(lines) if "dl.player(" in line)
    return "".join(["import distlab as dl\n\n", *lines[: last + 1]]).strip()


def write_page(path: Path, site: Path, code: str, *, is_first: bool = False) -> None:
    """Write a page with the recording of a program whose last line makes a player."""
    statements, _, last = code.rpartition("\n")
    names: dict[str, Any] = {"__name__": "__main__"}
    exec(statements, names)
    # The query keeps a browser from using the worker of an earlier version of the site.
    version = hashlib.sha256(b"".join(file.read_bytes() for file in sorted(WEB.iterdir()))).hexdigest()[:8]
    root = "../" * (len(path.relative_to(site).parts) - 1)
    worker = f"{root}course/pyodide/live_worker.js?{version}"
    footer = f'<footer><a href="{root}index.html">Live cluster</a></footer>'  # for a page outside its frame
    settings = {"code": code, "payload": eval(last, names).payload, "worker": worker, "startsPython": is_first}
    scripts = [(WEB / name).read_text(encoding="utf-8") for name in ("failures.js", "supervisor.js", "live.js")]
    text = Template((WEB / "live.html").read_text(encoding="utf-8")).substitute(
        FIRST_PARTS if is_first else {"header": "", "buttons": "", "footer": footer},
        settings=json.dumps(settings, separators=(",", ":")).replace("<", "\\u003c"),
        script="\n".join([source("player.js"), "{", *scripts, "}"]),  # the braces keep their names apart
    )
    path.write_text(text, encoding="utf-8")
