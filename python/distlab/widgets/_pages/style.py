"""The style sheets of whole pages, and of fragments in notebooks."""

from __future__ import annotations

import re

FRAGMENT_CLASS = "distlab-report"

_PARTS = """
h3,h4{font-size:1em;margin:1em 0 .4em}li,pre,td:last-child,code,.verdict{overflow-wrap:anywhere}
a{color:var(--ok)}summary{cursor:pointer;padding:2px 0}
pre,code{font:13px/1.4 ui-monospace,monospace;color:inherit;white-space:pre-wrap}code{background:none;padding:0}
pre{background:var(--shade);padding:8px;margin:.5em 0;max-height:32em;overflow:auto}
.command{user-select:all}.note{color:var(--soft);font-size:.9em}
.verdict{border-left:6px solid;background:var(--shade);padding:8px 14px;margin:12px 0}
.verdict strong{font-size:1.3em}.verdict pre{color:var(--ink);background:none;padding:0;font:inherit}
.valid{color:var(--valid)}.invalid{color:var(--blame)}.ok{color:var(--ok)}.fail{color:var(--fail)}
.info,.unknown{color:var(--info)}.table{max-height:32em;overflow:auto;margin:.6em 0}.whole{max-height:none}
table{border-collapse:collapse;font-size:.9em;font-variant-numeric:tabular-nums;margin:0;color:inherit}
th,td{text-align:left;vertical-align:top;padding:2px 16px 2px 6px;border-bottom:1px solid var(--line)}
th{position:sticky;top:0;background:var(--paper);white-space:nowrap}td code{display:block;min-width:16em}
tr{scroll-margin-top:16em}tr:target{outline:2px solid var(--ok)}table tr.blamed{background:#e5484d22}
time{white-space:nowrap}iframe{width:100%;border:1px solid var(--line);box-sizing:border-box}
.context{display:flex;flex-wrap:wrap;gap:0 2em;margin:0 0 .6em 1.5em}.context>div{flex:1 1 24em}
.context pre{margin:2px 0;padding:4px 8px;font-size:12px}
figure{margin:.6em 0;overflow-x:auto}figure>svg{width:100%;min-width:700px;font-size:12px}
figcaption span{margin-right:1.2em}text{fill:var(--ink)}text.soft{fill:var(--soft)}line{stroke:var(--line)}
path{fill:none;stroke:currentColor;stroke-width:1.3;stroke-linecap:round}path.ok{stroke-width:4;opacity:.7}
rect{fill:currentColor;fill-opacity:.2;stroke:currentColor}rect.fault{color:#888;stroke:none}
rect.blamed,circle{stroke:var(--blame);stroke-width:2}circle{fill:transparent}
figure>svg.diagram{font:12px ui-monospace,monospace;max-width:none;height:auto}
.diagram text{paint-order:stroke;stroke:var(--paper);stroke-width:4px;stroke-linejoin:round}
.diagram .tinted{fill:currentColor}.diagram .bold{font-weight:bold}.diagram .plain{stroke:none}
.hue{color:color-mix(in oklab,oklch(.62 .19 var(--hue)) 78%,var(--ink))}
.legend{display:flex;flex-wrap:wrap;gap:0 1.2em;margin:.4em 0}.ink{color:var(--ink)}
.diagram .head{fill:currentColor;stroke:none}.diagram .partial{stroke-dasharray:3 4}
.diagram .mark{fill:var(--paper);fill-opacity:1;stroke:currentColor;stroke-width:1.5}
.diagram .culprit{fill:var(--blame);stroke:var(--blame)}.diagram .inverse{fill:var(--paper);stroke:none}
.diagram .band{fill-opacity:.12;stroke:none}.diagram .box{fill-opacity:.06}.diagram g:hover>path{stroke-width:3}
"""

PAGE_STYLE = (
    """
:root{color-scheme:light dark;--ink:CanvasText;--paper:Canvas;--ok:#0072b2;--fail:#d55e00;--info:#b07d00;
--valid:#00815e;--blame:#c5221f;--soft:#5f6368;--line:#8884;--shade:#8881}
@media(prefers-color-scheme:dark){:root{--ok:#56b4e9;--fail:#ff8a3d;--info:#f0d442;--valid:#3cc79f;--blame:#ff7b72;
--soft:#a8adb3}}
body{font:15px/1.45 system-ui,sans-serif;max-width:1100px;margin:0 auto;padding:16px 16px 48px}
h1{font-size:1.5em;margin:.3em 0;overflow-wrap:anywhere}
h2{font-size:1.2em;margin-top:1.6em;border-bottom:1px solid var(--line)}nav{display:flex;flex-wrap:wrap;gap:0 1.2em}"""
    + _PARTS
)

# A notebook's theme need not be that of the system. So the text and the background are those of JupyterLab or VS Code,
# and the other colours are mixed with that of the text.
_NOTEBOOK_COLOURS = {"ok": "#1e90e0", "fail": "#f07010", "info": "#d09a00", "valid": "#10a878", "blame": "#f5382f"}
_FRAGMENT_ROOT = (
    "--ink:var(--jp-content-font-color1,var(--vscode-editor-foreground,CanvasText));"
    "--paper:var(--jp-layout-color0,var(--vscode-editor-background,Canvas));"
    + "".join(f"--{name}:color-mix(in oklab,{colour} 80%,var(--ink));" for name, colour in _NOTEBOOK_COLOURS.items())
    + "--soft:color-mix(in oklab,var(--ink) 70%,var(--paper));--line:#8884;--shade:#8881;"
    "color:var(--ink);background:var(--paper);font:14px/1.45 system-ui,sans-serif;max-width:1100px;padding:1px 8px"
)


def _scoped(rule: re.Match[str]) -> str:
    return ",".join(f".{FRAGMENT_CLASS} {selector.strip()}" for selector in rule[1].split(",")) + rule[2]


FRAGMENT_STYLE = f".{FRAGMENT_CLASS}{{{_FRAGMENT_ROOT}}}" + re.sub(r"([^{}]+)(\{[^}]*\})", _scoped, _PARTS).strip()
