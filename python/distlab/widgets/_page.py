"""Builds self-contained HTML pages that embed a JavaScript module and its data."""

from __future__ import annotations

import base64
import hashlib
import json
from html import escape
from typing import Any

_START = """
const payload = JSON.parse(document.getElementById("payload").textContent);
const values = { ...payload, payload, height: "100%" };
const model = {
  get: (name) => values[name],
  set: (name, value) => { values[name] = value; },
  on() {}, off() {}, save_changes() {},
};
const el = document.getElementById("picture");
await render({ model, el });
// In a frame, the keys belong to the page around it. Otherwise the player is the whole page.
if (window === top) el.player?.root.focus({ preventScroll: true });
document.documentElement.dataset.ready = "yes";
"""

_PAGE = """<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="{policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>{title}</title>
<style>html,body,#picture{{height:100%;margin:0}}body{{background:Canvas;padding:8px;box-sizing:border-box}}</style>
</head>
<body>
<div id="picture"></div>
<noscript>This view needs JavaScript, which is disabled.</noscript>
<script type="application/json" id="payload">{payload}</script>
<script type="module">{script}</script>
</body>
</html>
"""


def page(module: str, payload: dict[str, Any], title: str) -> str:
    """Return the HTML of a page. Its content security policy allows one script and inline styles, but no requests."""
    script = module + _START
    digest = base64.b64encode(hashlib.sha256(script.encode("utf-8")).digest()).decode("ascii")
    policy = f"default-src 'none'; script-src 'sha256-{digest}'; style-src 'unsafe-inline'"
    # Inside a script element, only "<" can close the element or change how it is parsed.
    data = json.dumps(payload, separators=(",", ":")).replace("<", "\\u003c")
    return _PAGE.format(policy=policy, title=escape(title), payload=data, script=script)
