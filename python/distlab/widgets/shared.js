/**
 * Code that the interactive views share: column decoding, binary search, number formatting, themes and DOM helpers.
 *
 * Python prepends this file to the other files of a view, so that each view is one plain ES module.
 */

/** The number of messages in one block of the index of arrival times. */
const BLOCK = 256;
const ARRAYS = { u1: Uint8Array, u2: Uint16Array, u4: Uint32Array, f8: Float64Array };

/** Decodes base64 text into bytes. */
function bytes(text) {
  const raw = atob(text),
    found = new Uint8Array(raw.length);
  for (let i = 0; i < raw.length; i++) found[i] = raw.charCodeAt(i);
  return found;
}

/** Decodes a compressed base64 column, and sums up its values if they are stored as deltas. */
async function column(packed) {
  const stream = new Blob([bytes(packed.data)]).stream().pipeThrough(new DecompressionStream("deflate"));
  const values = new ARRAYS[packed.type](await new Response(stream).arrayBuffer());
  if (values.length !== packed.count) throw new Error(`a column has ${values.length} values, expected ${packed.count}`);
  if (!packed.delta) return values;
  const sums = new Float64Array(values.length);
  for (let i = 0, sum = packed.first; i < values.length; i++) sums[i] = (sum += values[i]) / packed.scale;
  return sums;
}

/** Decodes a compressed string table. */
async function words(packed) {
  const stream = new Blob([bytes(packed.data)]).stream().pipeThrough(new DecompressionStream("deflate"));
  return JSON.parse(await new Response(stream).text());
}

/** Returns the first index in sorted `values` whose value is at least `value`, or greater than it if `after` is set. */
export function bisect(values, value, after = false) {
  let low = 0,
    high = values.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (values[middle] < value || (after && values[middle] === value)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Builds the index that `visible` uses to skip blocks: the latest end time in each block, and its running maximum. */
export function indexed(end) {
  const blocks = Math.ceil(end.length / BLOCK),
    latest = new Float64Array(blocks).fill(-Infinity);
  for (let i = 0; i < end.length; i++) latest[(i / BLOCK) | 0] = Math.max(latest[(i / BLOCK) | 0], end[i]);
  const latestSoFar = Float64Array.from(latest);
  for (let b = 1; b < blocks; b++) latestSoFar[b] = Math.max(latestSoFar[b], latestSoFar[b - 1]);
  return { latest, latestSoFar };
}

/**
 * Finds the shown messages that overlap a time window. Writes their indices in `placed` to `found`; returns the count.
 */
export function visible(placed, from, to, shown, found) {
  const { order, begin, end, latest, latestSoFar } = placed,
    last = bisect(begin, to, true);
  let count = 0;
  for (let block = bisect(latestSoFar, from); block * BLOCK < last; block++) {
    if (latest[block] < from) continue;
    const stop = Math.min(last, (block + 1) * BLOCK);
    for (let i = block * BLOCK; i < stop; i++) if (end[i] >= from && shown[order[i]]) found[count++] = i;
  }
  return count;
}

/** Returns a step of 1, 2 or 5 times a power of ten that divides `span` into at most `most` parts. */
export function step(span, most) {
  const raw = span / Math.max(most, 1),
    power = 10 ** Math.floor(Math.log10(raw));
  return power * [1, 2, 5, 10].find((it) => it * power >= raw * (1 - 1e-9));
}

/** Formats a duration with four significant digits, in s, ms, µs or ns. */
export function duration(seconds) {
  const size = Math.abs(seconds);
  const [unit, scale] = [
    ["s", 1],
    ["ms", 1e-3],
    ["µs", 1e-6],
  ].find((it) => size >= 0.9995 * it[1]) ?? ["ns", 1e-9];
  return size === 0 ? "0 s" : `${+(seconds / scale).toPrecision(4)} ${unit}`;
}

/** Formats a time in seconds with nanosecond precision and without trailing zeros. */
const moment = (seconds) => `${+seconds.toFixed(9)} s`;
const number = (value) => value.toLocaleString("en");

const clamp = (value, low, high) => Math.min(Math.max(value, low), high);

/** Returns whether two boxes, each with `x`, `y`, `w` and `h`, overlap. */
const overlap = (a, b) => a.x < b.x + b.w && b.x < a.x + a.w && a.y < b.y + b.h && b.y < a.y + a.h;

// --- themes --------------------------------------------------------------------------------------------------------

const LIGHT = {
  back: "#ffffff",
  ink: "#1b1f24",
  soft: "#5b6570",
  line: "#98a1ab",
  grid: "#eceff2",
  past: "#0072B2",
  future: "#E69F00",
  fault: "#E69F00",
  lost: "#D55E00",
  cut: "#7A3E9D",
  chain: "#D81B60",
  black: "#1b1f24",
  panel: "#f6f7f9",
  edge: "#d8dde2",
};
const DARK = {
  back: "#14171b",
  ink: "#e6e9ed",
  soft: "#9aa5b1",
  line: "#6a7480",
  grid: "#22272e",
  past: "#56B4E9",
  future: "#F0B840",
  fault: "#E69F00",
  lost: "#FF7A33",
  cut: "#C792EA",
  chain: "#FF6FA3",
  black: "#e6e9ed",
  panel: "#1b2026",
  edge: "#323a44",
};

/** Returns the lightness of any CSS colour, from 0 to 1, or null if the colour is mostly transparent. */
function lightness(colour) {
  const g = make("canvas", { width: 1, height: 1 }).getContext("2d");
  g.fillStyle = colour;
  g.fillRect(0, 0, 1, 1);
  const [red, green, blue, alpha] = g.getImageData(0, 0, 1, 1).data;
  return alpha < 128 ? null : (0.299 * red + 0.587 * green + 0.114 * blue) / alpha;
}

/**
 * Returns whether an element is in a dark theme, which may differ from the system's preference. JupyterLab and VS Code
 * set an attribute on the page's body; elsewhere, as in Marimo, the background behind the element decides.
 */
function isDark(el, preferred) {
  const { jpThemeLight, vscodeThemeKind } = document.body.dataset;
  if (jpThemeLight !== undefined) return jpThemeLight === "false";
  if (vscodeThemeKind) return !vscodeThemeKind.includes("light");
  for (let it = el; it; it = it.parentElement ?? it.getRootNode().host) {
    const found = lightness(getComputedStyle(it).backgroundColor);
    if (found !== null) return found < 0.5;
  }
  return preferred;
}

/** Calls `apply(dark)` now and whenever the theme changes. Returns a function that stops the observation. */
function followTheme(el, apply) {
  const query = matchMedia("(prefers-color-scheme: dark)"),
    { body, documentElement } = document;
  let known = null;
  const change = () => {
    const dark = isDark(el, query.matches);
    if (dark !== known) apply((known = dark));
  };
  const observer = new MutationObserver(change);
  for (const it of [documentElement, body]) observer.observe(it, { attributes: true });
  body.addEventListener("transitionend", change); // the background may change by a CSS transition
  query.addEventListener("change", change);
  if (!el.isConnected) requestAnimationFrame(change); // its background is unknown until it is attached
  change();
  return () => {
    observer.disconnect();
    body.removeEventListener("transitionend", change);
    query.removeEventListener("change", change);
  };
}

/** Lighter replacements for the message colours that are hard to see in a dark theme. */
const LIGHTER = {
  "#0072B2": "#3D9FE0",
  "#009E73": "#1DBF92",
  "#882255": "#D0698F",
  "#5B4DB2": "#9C90F2",
  "#44AA99": "#5CC7B5",
};

const FONT = '12px system-ui,"Segoe UI",Roboto,"DejaVu Sans",sans-serif',
  TINY = FONT.replace("12", "11");

const CSS = `
.dlst{position:relative;display:flex;flex-direction:column;height:100%;color:var(--ink);background:var(--back);
 font:13px/1.4 system-ui,"Segoe UI",Roboto,"DejaVu Sans",sans-serif;
 border:1px solid var(--edge);border-radius:6px;overflow:hidden;box-sizing:border-box}
.dlst *{box-sizing:border-box}
.dlst-bar{display:flex;flex-wrap:wrap;gap:6px;align-items:center;padding:6px 8px;
 border-bottom:1px solid var(--edge);background:var(--panel)}
.dlst-bar button{font:inherit;color:inherit;background:var(--back);border:1px solid var(--edge);border-radius:4px;
 padding:1px 9px;min-height:26px;cursor:pointer}
.dlst-bar button:hover{border-color:var(--soft)}
.dlst button:focus-visible,.dlst canvas:focus-visible,.dlst input:focus-visible{
 outline:2px solid var(--past);outline-offset:-2px}
.dlst-bar button[aria-pressed=true]{background:var(--past);border-color:var(--past);color:var(--back)}
.dlst-title{font-weight:600;margin-right:6px}
.dlst-status{margin-left:auto;color:var(--soft);font-variant-numeric:tabular-nums;text-align:right}
.dlst-body{display:flex;flex:1;min-height:0}
.dlst-stage{position:relative;flex:1;min-width:0}
.dlst-stage canvas{position:absolute;inset:0;width:100%;height:100%;touch-action:pan-y;cursor:grab}
.dlst-stage.alone canvas{touch-action:none}
.dlst-stage canvas.dragging{cursor:grabbing}
.dlst-panel{width:244px;flex:none;overflow:auto;border-left:1px solid var(--edge);
 background:var(--panel);padding:4px 10px 10px}
.dlst-panel[hidden]{display:none}
.dlst-panel fieldset{border:0;margin:8px 0 0;padding:0;min-width:0}
.dlst-panel legend{font-weight:600;padding:0;display:flex;width:100%;gap:8px;align-items:baseline}
.dlst-panel legend button{font:inherit;font-size:11px;border:0;background:none;color:var(--soft);cursor:pointer;padding:0;text-decoration:underline}
.dlst-panel label{display:flex;align-items:center;gap:6px;padding:1px 0;cursor:pointer}
.dlst-panel label span{overflow:hidden;text-overflow:ellipsis;white-space:nowrap}
.dlst-panel label small{margin-left:auto;color:var(--soft);font-variant-numeric:tabular-nums}
.dlst-panel input{margin:0;accent-color:var(--past)}
.dlst-panel svg{flex:none}
.dlst-key{color:var(--soft);display:flex;align-items:center;gap:6px;padding:1px 0}
.dlst-tip{position:absolute;pointer-events:none;max-width:360px;background:var(--back);border:1px solid var(--edge);border-radius:5px;padding:6px 9px;
 box-shadow:0 3px 14px #0003;z-index:2;white-space:pre-wrap;overflow-wrap:anywhere;font-size:12px}
.dlst-tip[hidden]{display:none}
.dlst-hint{position:absolute;inset:0;display:flex;align-items:center;justify-content:center;pointer-events:none;
 background:var(--back);font-size:17px;text-align:center;padding:12px;opacity:0;transition:opacity .3s}
.dlst-hint.shown{opacity:.86}
.dlst-notice{padding:5px 10px;border-bottom:1px solid var(--edge);border-left:4px solid var(--fault)}
.dlst-tip b{display:block}
.dlst-tip dl{display:grid;grid-template-columns:auto 1fr;gap:0 8px;margin:2px 0 0}
.dlst-tip dt{color:var(--soft)}
.dlst-tip dd{margin:0}
@media print{.dlst{print-color-adjust:exact}.dlst-body{contain:strict}.dlst-tip{display:none}}
`;

/** Creates an element with attributes and children. Text is never parsed as HTML. */
function make(tag, attributes = {}, ...children) {
  const found = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) found.addEventListener(name.slice(2), value);
    else if (value === true) found.setAttribute(name, "");
    else if (value !== false) found.setAttribute(name, value);
  }
  found.append(...children);
  return found;
}

/** Removes the white background that VS Code puts behind widgets even in a dark theme. */
const GROUND = ".cell-output-ipywidget-background:has(.distlab-picture){background:none!important}";

/**
 * Mounts a view in a shadow DOM inside `el`, which isolates it from the page's styles, such as JupyterLab's rules for
 * lists and buttons. `height` is a number of pixels or a CSS length.
 */
function enclose(el, picture, css, height) {
  // The attribute keeps JupyterLab from handling the view's keys as its own shortcuts.
  const host = make("div", { class: "distlab-picture", "data-lm-suppress-shortcuts": "true" }),
    tall = typeof height === "number" ? `${height}px` : height;
  host.style.cssText = `all:initial;direction:ltr;display:block;visibility:inherit;--height:${tall};height:${tall}`;
  host.attachShadow({ mode: "open" }).append(make("style", {}, css), picture);
  Object.assign(el.style, { flex: "1 1 auto", minWidth: "0" }); // shares the width of a box of widgets
  el.replaceChildren(make("style", {}, GROUND), host);
}
