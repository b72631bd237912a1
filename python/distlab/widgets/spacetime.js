/**
 * The user interface of the space-time diagram: toolbar, filter panel, legend, and pointer and keyboard input.
 *
 * Plain JavaScript without dependencies. Python prepends the files that `_picture.py` lists to this one to form one ES
 * module; each file may use only those before it. anywidget calls `render({ model, el })`, and a stand-alone page calls
 * it with a model of its own.
 */

/** The time for which the zoom hint is shown, in milliseconds. */
const HINT = 1800;
/** The name of the modifier key for zooming. */
const COMMAND = /Mac|iP/.test(globalThis.navigator?.platform ?? "") ? "⌘" : "Ctrl";

/** One diagram on a page: its canvas, its panel and its input handling. */
class Page {
  constructor(data, model, el) {
    Object.assign(this, { data, model, el, undo: [], pointers: new Map(), pending: 0 });
    this.canvas = make("canvas", { tabindex: "0", role: "img" });
    this.diagram = new Diagram(data, this.canvas);
    this.status = make("span", { class: "dlst-status", role: "status", "aria-live": "polite" });
    this.tip = make("div", { class: "dlst-tip", role: "tooltip", hidden: true });
    this.panel = make("div", { class: "dlst-panel", "aria-label": "filters and legend" });
    // On a stand-alone page the wheel always zooms. When the diagram is embedded, it scrolls the page by default.
    this.alone = typeof model.get("height") === "string" && window === window.top;
    this.hint = make("div", { class: "dlst-hint", "aria-hidden": "true" }, `${COMMAND} + wheel to zoom, or click first`);
    this.stage = make("div", { class: `dlst-stage${this.alone ? " alone" : ""}` }, this.canvas, this.hint, this.tip);
    const notice = data.notice ? [make("div", { class: "dlst-notice", role: "status" }, data.notice)] : [];
    const body = make("div", { class: "dlst-body" }, this.stage, this.panel);
    this.root = make("div", { class: "dlst" }, this.bar(), ...notice, body);
    enclose(el, this.root, CSS, model.get("height") ?? 480);
    this.watchTheme();
    this.listen();
    const observer = new ResizeObserver(() => this.resize());
    observer.observe(this.stage);
    this.undo.push(() => observer.disconnect());
    const chosen = model.get("selected");
    if (Number.isInteger(chosen) && chosen >= 0) this.select(chosen);
    this.panel.hidden = el.clientWidth > 0 && el.clientWidth < 620;
    this.resize();
  }

  bar() {
    const button = (text, title, act, more = {}) =>
      make("button", { type: "button", title, "aria-label": title, onclick: act, ...more }, text);
    this.axisButton = button(
      "Lamport order",
      "Lamport timestamps instead of true time on the axis",
      () => this.toggleAxis(),
      { "aria-pressed": "false" },
    );
    const title = this.data.title ? [make("span", { class: "dlst-title" }, this.data.title)] : [];
    return make(
      "div",
      { class: "dlst-bar", role: "toolbar" },
      ...title,
      button("Whole trace", "Show the whole trace (Home)", () => this.key("Home")),
      button("+", "Zoom in (+)", () => this.key("+")),
      button("−", "Zoom out (-)", () => this.key("-")),
      this.axisButton,
      button("Filter", "Show or hide the panel of nodes and kinds", () => {
        this.panel.hidden = !this.panel.hidden;
        this.resize();
      }),
      this.status,
    );
  }

  watchTheme() {
    const apply = (dark) => {
      this.diagram.theme(dark);
      for (const [name, value] of Object.entries(this.diagram.look)) this.root.style.setProperty(`--${name}`, value);
      this.root.style.colorScheme = dark ? "dark" : "light";
      this.fillPanel();
      this.invalidate();
    };
    this.undo.push(followTheme(this.el, apply));
  }

  /** Fills the panel with filter checkboxes and counts. They also serve as the legend. */
  fillPanel() {
    const { data, diagram } = this,
      { sent } = diagram,
      kinds = new Map(),
      nodes = new Map(),
      marks = new Map();
    const add = (map, key) => map.set(key, (map.get(key) ?? 0) + 1);
    for (let i = 0; i < sent.count; i++) add(kinds, sent.label[i]);
    for (let i = 0; i < diagram.is.length; i++) {
      if (!diagram.is[i]) continue;
      add(nodes, data.node[i]);
      if (data.kinds[data.kind[i]] in MARKS) add(marks, data.kind[i]);
    }
    const colours = diagram.colours,
      frequent = [...kinds].sort((a, b) => b[1] - a[1] || a[0] - b[0]);
    this.panel.replaceChildren(
      this.group(
        "Messages",
        diagram.labels,
        frequent,
        (it) => arrowSample(colours[data.colour_of[it]]),
        (it) => data.labels[it],
        (it) => data.kind_names[it],
      ),
      this.group(
        "Events",
        diagram.marks,
        [...marks].sort((a, b) => a[0] - b[0]),
        (it) => markSample(MARKS[data.kinds[it]][0], diagram.colour(MARKS[data.kinds[it]][1])),
        (it) => data.kinds[it],
      ),
      this.keys(),
      this.group(
        "Nodes",
        diagram.nodes,
        data.names.map((_, node) => [node, nodes.get(node) ?? 0]),
        null,
        (it) => data.names[it],
      ),
    );
  }

  group(title, wanted, entries, picture, word, caption = word) {
    if (!entries.length) return "";
    const boxes = entries.map(([index]) => {
      const box = make("input", { type: "checkbox", "data-name": word(index) });
      box.checked = wanted[index];
      box.addEventListener("change", () => set([index], box.checked));
      return box;
    });
    const set = (indices, value) => {
      for (const index of indices) wanted[index] = value;
      entries.forEach(([index], i) => (boxes[i].checked = wanted[index]));
      this.diagram.filter();
      this.hovered(null);
      this.invalidate();
    };
    const all = entries.map(([index]) => index);
    const toggle = make(
      "button",
      { type: "button", onclick: () => set(all, !all.every((it) => wanted[it])) },
      "all / none",
    );
    return make(
      "fieldset",
      { "data-group": title.toLowerCase() },
      make("legend", {}, title, toggle),
      ...entries.map(([index, count], i) =>
        make(
          "label",
          { title: word(index) },
          boxes[i],
          ...(picture ? [picture(index)] : []),
          make("span", {}, caption(index)),
          make("small", {}, number(count)),
        ),
      ),
    );
  }

  keys() {
    const { data, diagram } = this,
      { look, sent } = diagram,
      lines = [];
    const line = (picture, word) => lines.push(make("div", { class: "dlst-key" }, picture, word));
    if (sent.state.includes(LOST)) line(crossSample(look.lost), "lost");
    if (sent.state.includes(PENDING)) line(arrowSample(look.soft, 1), "in flight at the end");
    if (sent.copy.includes(1)) line(arrowSample(look.soft, 2), "duplicate");
    if (data.cuts.length) line(arrowSample(look.cut, 1), "cut");
    if (data.cuts.some((it) => it.violations.length)) line(arrowSample(look.lost), "sent after a cut, received before it");
    if (data.chain?.length) line(arrowSample(look.chain), "critical path");
    line(boxSample(look.past), "causal past (click an event)");
    line(boxSample(look.future), "causal future");
    for (const cut of data.cuts) {
      if (cut.problem) lines.push(make("div", { class: "dlst-key" }, `${cut.name}: ${cut.problem}`));
    }
    if (data.dropped)
      lines.push(make("div", { class: "dlst-key" }, `${number(data.dropped)} older rows were not recorded`));
    return make("fieldset", {}, make("legend", {}, "Legend"), ...lines);
  }

  resize() {
    this.measure();
    this.invalidate();
  }

  measure() {
    const { clientWidth: width, clientHeight: height } = this.stage;
    if (width > 0 && height > 0) this.diagram.resize(width, height, globalThis.devicePixelRatio || 1);
  }

  /** Schedules a redraw for the next animation frame. Repeated calls cause only one. */
  invalidate() {
    this.pending ||= requestAnimationFrame(() => {
      this.pending = 0;
      if (!this.diagram.width) return;
      if (this.diagram.ratio !== (globalThis.devicePixelRatio || 1)) this.measure();
      this.diagram.draw();
      this.updateStatus();
    });
  }

  updateStatus() {
    const { diagram, data, status } = this,
      { chosen, counts, inView } = diagram;
    const told =
      chosen >= 0
        ? `${data.kinds[data.kind[chosen]]} ${data.labels[data.label[chosen]]} at ${data.names[data.node[chosen]]}: ` +
          `${number(counts.past)} before, ${number(counts.future)} after, ${number(counts.other)} concurrent`
        : `${number(inView)} of ${number(diagram.sent.count)} messages in view${diagram.stats.mode === "density" ? " (density)" : ""}`;
    if (status.textContent !== told) status.textContent = told;
    const label = `space-time diagram of ${data.names.length} nodes, ${told}; arrow keys move, + and - zoom, n and p select an event`;
    if (this.canvas.getAttribute("aria-label") !== label) this.canvas.setAttribute("aria-label", label);
  }

  toggleAxis() {
    const order = this.diagram.axis === "time";
    this.diagram.setAxis(order ? "order" : "time");
    this.axisButton.setAttribute("aria-pressed", String(order));
    this.hovered(null);
    this.invalidate();
  }

  choose(row) {
    this.diagram.choose(row);
    this.model.set("selected", this.selected);
    this.model.save_changes();
    this.invalidate();
  }

  /** The row of the chosen event in the whole trace, or -1. The diagram counts from the first loaded row. */
  get selected() {
    const { chosen, data } = this.diagram;
    return chosen < 0 ? -1 : chosen + data.first_row;
  }

  /** Chooses the event in a row of the whole trace, or none if that row is not loaded. */
  select(row) {
    this.diagram.choose(Math.max(row - this.diagram.data.first_row, -1));
  }

  hovered(hit, px = 0, py = 0) {
    const { diagram, tip, stage } = this,
      before = diagram.hover;
    if (hit?.row !== before?.row || hit?.place !== before?.place) {
      diagram.hover = hit;
      if (hit) {
        const [title, pairs] = diagram.describe(hit);
        tip.replaceChildren(
          make("b", {}, title),
          make("dl", {}, ...pairs.flatMap(([a, b]) => [make("dt", {}, a), make("dd", {}, b)])),
        );
      }
      this.invalidate();
    }
    tip.hidden = !hit;
    this.canvas.style.cursor = hit ? "pointer" : "";
    if (!hit) return;
    const { offsetWidth: w, offsetHeight: h } = tip;
    tip.style.left = `${px + 16 + w > stage.clientWidth ? Math.max(4, px - w - 12) : px + 16}px`;
    tip.style.top = `${py + 16 + h > stage.clientHeight ? Math.max(4, py - h - 12) : py + 16}px`;
  }

  key(name, shift = false) {
    const { diagram } = this;
    if (!diagram.plot) return false;
    const act = {
      "+": () => diagram.zoom(1 / 1.5),
      "=": () => diagram.zoom(1 / 1.5),
      "-": () => diagram.zoom(1.5),
      _: () => diagram.zoom(1.5),
      ArrowLeft: () => diagram.pan((shift ? -0.6 : -0.1) * diagram.plot),
      ArrowRight: () => diagram.pan((shift ? 0.6 : 0.1) * diagram.plot),
      ArrowUp: () => (diagram.scroll -= diagram.spacing),
      ArrowDown: () => (diagram.scroll += diagram.spacing),
      Home: () => diagram.setView(diagram.extent.from, diagram.extent.to),
      Escape: () => this.choose(-1),
      n: () => this.neighbour(1),
      p: () => this.neighbour(-1),
    }[name];
    if (!act) return false;
    act();
    this.hovered(null);
    this.invalidate();
    return true;
  }

  /** Selects the next or previous event of the same node, or the first one in view, and pans to it. */
  neighbour(way) {
    const { diagram, data } = this,
      node = diagram.chosen >= 0 ? data.node[diagram.chosen] : diagram.lanes[0];
    if (node === undefined) return;
    const rows = diagram.byNode[node].filter((row) => diagram.isSelectable(row));
    const at =
      diagram.chosen >= 0
        ? rows.indexOf(diagram.chosen) + way
        : rows.findIndex((row) => diagram.x[row] >= diagram.view.from);
    if (!(rows[at] >= 0)) return;
    this.choose(rows[at]);
    const { from, to } = diagram.view,
      x = diagram.x[rows[at]];
    if (x < from || x > to) diagram.setView(x - (to - from) / 2, x + (to - from) / 2);
  }

  listen() {
    const { canvas } = this,
      on = (name, act, options) => {
        canvas.addEventListener(name, act, options);
        this.undo.push(() => canvas.removeEventListener(name, act, options));
      };
    on("wheel", (event) => this.wheel(event), { passive: false });
    on("keydown", (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || !this.key(event.key, event.shiftKey)) return;
      event.preventDefault();
      event.stopPropagation();
    });
    on("pointerdown", (event) => this.down(event));
    on("pointermove", (event) => this.move(event));
    on("pointerup", (event) => this.up(event));
    on("pointercancel", (event) => {
      this.pointers.delete(event.pointerId);
      this.canvas.classList.remove("dragging");
    });
    on("pointerleave", () => {
      this.clicked = false;
      this.hovered(null);
    });
  }

  /**
   * Zooms or pans on a stand-alone page, if a modifier key is held, or after a click on the diagram, as embedded maps
   * do. Otherwise the page scrolls.
   */
  wheel(event) {
    if (!(this.alone || this.clicked || event.ctrlKey || event.metaKey)) return this.showZoomHint();
    event.preventDefault();
    this.hint.classList.remove("shown");
    const { diagram } = this,
      unit = event.deltaMode === 1 ? 18 : event.deltaMode === 2 ? 300 : 1;
    if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) diagram.pan(event.deltaX * unit);
    else if (event.shiftKey) diagram.scroll += event.deltaY * unit;
    else diagram.zoom(Math.exp(clamp(event.deltaY * unit, -300, 300) * (event.ctrlKey ? 0.01 : 0.002)), event.offsetX);
    this.hovered(null);
    this.invalidate();
  }

  /** Shows the zoom hint the first time that the wheel is used without a modifier key. */
  showZoomHint() {
    if (this.told) return;
    this.hint.classList.add("shown");
    clearTimeout(this.hinting);
    this.hinting = setTimeout(() => {
      this.told = true;
      this.hint.classList.remove("shown");
    }, HINT);
  }

  inOverview(event) {
    return event.offsetY > this.diagram.height - OVERVIEW - 12 && event.offsetX > this.diagram.left - 4;
  }

  jump(px) {
    const { diagram } = this,
      { extent, view } = diagram,
      half = (view.to - view.from) / 2;
    const middle = extent.from + ((px - diagram.left) / diagram.plot) * (extent.to - extent.from);
    diagram.setView(middle - half, middle + half);
    this.invalidate();
  }

  down(event) {
    this.canvas.focus({ preventScroll: true });
    if (event.button > 0) return;
    this.clicked = event.pointerType !== "touch";
    this.canvas.setPointerCapture(event.pointerId);
    const strip = this.inOverview(event);
    this.pointers.set(event.pointerId, {
      x: event.offsetX,
      y: event.offsetY,
      startX: event.offsetX,
      startY: event.offsetY,
      moved: false,
      strip,
    });
    if (strip) this.jump(event.offsetX);
  }

  move(event) {
    const { diagram, pointers } = this,
      held = pointers.get(event.pointerId);
    if (!held) {
      if (diagram.plot) this.hovered(diagram.hit(event.offsetX, event.offsetY), event.offsetX, event.offsetY);
      return;
    }
    held.moved ||= Math.hypot(event.offsetX - held.startX, event.offsetY - held.startY) > 4;
    const before = { ...held };
    Object.assign(held, { x: event.offsetX, y: event.offsetY });
    if (!held.moved) return;
    if (held.strip) this.jump(event.offsetX);
    else if (pointers.size === 2) this.pinch(event.pointerId, before, held);
    else {
      diagram.pan(before.x - held.x);
      diagram.scroll += before.y - held.y;
    }
    this.canvas.classList.add("dragging");
    this.hovered(null);
    this.invalidate();
  }

  /** Handles a two-finger pinch by zooming the time axis around the finger that did not move. */
  pinch(moving, before, after) {
    const other = [...this.pointers].find(([id]) => id !== moving)[1],
      { diagram } = this;
    other.moved = true;
    const was = Math.max(Math.abs(before.x - other.x), 12),
      is = Math.max(Math.abs(after.x - other.x), 12);
    diagram.zoom(was / is, other.x);
  }

  up(event) {
    const held = this.pointers.get(event.pointerId);
    this.pointers.delete(event.pointerId);
    this.canvas.classList.remove("dragging");
    if (!held || held.moved || held.strip || event.button > 0) return;
    const hit = this.diagram.hit(event.offsetX, event.offsetY);
    this.choose(hit ? this.rowOf(hit) : -1);
  }

  /** Returns the row to select for a hit: the event itself, or the send of a message. */
  rowOf(hit) {
    if (hit.row >= 0) return hit.row;
    const { sent, placed } = this.diagram,
      message = placed.order[hit.place];
    return sent.copy[message] && sent.fate[message] >= 0 ? sendOf(this.data, sent.fate[message]) : sent.row[message];
  }

  close() {
    if (this.pending) cancelAnimationFrame(this.pending);
    clearTimeout(this.hinting);
    for (const it of this.undo) it();
  }
}

/**
 * Renders a model into an element, and again when its payload changes.
 *
 * The model has `get(name)`, `set(name, value)`, `save_changes()`, `on(name, act)` and `off(name, act)`, and the values
 * `payload`, `height` and `selected`. Returns a cleanup function. `el.diagram` is set for tests.
 */
async function render({ model, el }) {
  let page = null,
    closed = false,
    turn = 0;
  const show = async () => {
    const mine = ++turn;
    try {
      const data = await decode(model.get("payload"));
      if (closed || mine !== turn) return;
      page?.close();
      el.diagram = page = new Page(data, model, el);
    } catch (error) {
      el.replaceChildren(make("p", { role: "alert" }, `The diagram cannot be shown: ${error.message}`));
    }
  };
  const select = () => {
    const row = model.get("selected");
    if (!page || row === page.selected) return;
    page.select(row ?? -1);
    page.invalidate();
  };
  model.on("change:payload", show);
  model.on("change:selected", select);
  await show();
  return () => {
    closed = true;
    model.off("change:payload", show);
    model.off("change:selected", select);
    page?.close();
  };
}

export default { render };
