/** The view state of a space-time diagram: filters, the visible window, and the mapping to canvas coordinates. */

/** The space below the lanes for the axis and the overview strip, in CSS pixels. */
const BOTTOM = 62;

/** The base layer of the diagram: the data, filters, selection and geometry. It draws nothing. */
class View {
  constructor(data, canvas) {
    Object.assign(this, { data, canvas, g: canvas.getContext("2d"), width: 0, height: 0, ratio: 1, scroll: 0 });
    this.sent = messages(data);
    this.is = events(data);
    this.stamp = lamport(data);
    this.byNode = data.names.map(() => []);
    for (let i = 0; i < this.is.length; i++) if (this.is[i]) this.byNode[data.node[i]].push(i);
    this.nodes = data.names.map((_, node) => !data.hidden_nodes.includes(node));
    this.labels = data.labels.map((_, label) => !data.hidden_labels.includes(label));
    this.marks = data.kinds.map((kind) => kind in MARKS && data.marked.includes(kind));
    this.shown = new Uint8Array(this.sent.count);
    this.found = new Uint32Array(this.sent.count);
    this.role = null;
    this.chosen = -1;
    this.hover = null;
    this.stats = { frames: 0, mode: "none", arrows: 0, cells: 0, marks: 0, milliseconds: 0 };
    this.chain = new Set(data.chain ?? []);
    this.broken = new Set(data.cuts.flatMap((it) => it.violations));
    this.filter();
    this.setAxis("time");
    this.theme(false);
  }

  theme(dark) {
    this.look = dark ? DARK : LIGHT;
    this.colours = this.data.colours.map((it) =>
      it === "#000000" ? this.look.black : dark ? (LIGHTER[it] ?? it) : it,
    );
  }

  colour(name) {
    return this.look[name] ?? name;
  }

  filter() {
    const { sent, nodes, labels, shown } = this;
    for (let i = 0; i < sent.count; i++)
      shown[i] = labels[sent.label[i]] && nodes[sent.from[i]] && nodes[sent.to[i]] ? 1 : 0;
    this.lanes = this.data.lanes.filter((node) => nodes[node]);
    this.laneOf = new Int32Array(nodes.length).fill(-1);
    this.lanes.forEach((node, lane) => (this.laneOf[node] = lane));
    this.marked = this.byNode.map((rows) => Uint32Array.from(rows.filter((row) => this.marks[this.data.kind[row]])));
    this.overview = null;
    if (this.placed) this.sortColumns();
  }

  /** Copies lanes and colours into arrays sorted by send time, so that the density map reads memory sequentially. */
  sortColumns() {
    const { sent, placed, laneOf, data } = this,
      n = sent.count;
    Object.assign(placed, {
      a: new Int32Array(n),
      b: new Int32Array(n),
      colour: new Uint8Array(n),
      lost: new Uint8Array(n),
    });
    for (let i = 0; i < n; i++) {
      const message = placed.order[i];
      placed.a[i] = laneOf[sent.from[message]] ?? -1;
      placed.b[i] = laneOf[sent.to[message]] ?? -1;
      placed.colour[i] = data.colour_of[sent.label[message]];
      placed.lost[i] = sent.state[message] === LOST ? 1 : 0;
    }
  }

  setAxis(axis) {
    const data = this.data,
      lastChosen = this.chosen;
    this.axis = axis;
    this.x = axis === "time" ? data.time : Float64Array.from(this.stamp);
    this.placed = place(this.sent, this.x);
    this.sortColumns();
    let low = Infinity,
      high = -Infinity;
    for (let i = 0; i < this.x.length; i++) {
      low = Math.min(low, this.x[i]);
      high = Math.max(high, this.x[i]);
    }
    for (const end of this.placed.end) high = Math.max(high, end);
    if (!(low < high)) [low, high] = [Number.isFinite(low) ? low - 0.5 : 0, Number.isFinite(low) ? low + 0.5 : 1];
    const margin = 0.02 * (high - low);
    this.extent = { from: low - margin, to: high + margin };
    this.view = axis === "time" && data.window ? { from: data.window[0], to: data.window[1] } : { ...this.extent };
    this.overview = null;
    this.choose(lastChosen);
  }

  /** Sets the visible window, clamped to between 10 ns (or two Lamport ticks) and 1.2 times the whole trace. */
  setView(from, to) {
    const { extent, axis } = this,
      whole = extent.to - extent.from,
      least = axis === "time" ? 1e-8 : 2;
    const span = clamp(to - from, Math.min(least, whole), whole * 1.2);
    const middle = clamp((from + to) / 2, extent.from, extent.to);
    if (Number.isFinite(middle) && Number.isFinite(span))
      this.view = { from: middle - span / 2, to: middle + span / 2 };
  }

  zoom(factor, px = this.left + this.plot / 2) {
    const { from, to } = this.view,
      at = this.valueAt(clamp(px, this.left, this.left + this.plot));
    this.setView(at - (at - from) * factor, at + (to - at) * factor);
  }

  pan(pixels) {
    const { from, to } = this.view,
      by = (pixels * (to - from)) / this.plot;
    this.setView(from + by, to + by);
  }

  /** Selects the event at `row` and computes its causal past and future. -1 clears the selection. */
  choose(row) {
    this.role = row >= 0 && this.is[row] ? cone(this.data, row) : null;
    this.chosen = this.role ? row : -1;
    if (!this.role) return;
    const { role, x, data } = this,
      n = data.names.length;
    this.pastEdge = new Float64Array(n).fill(-Infinity);
    this.futureEdge = new Float64Array(n).fill(Infinity);
    this.counts = { past: 0, future: 0, other: 0 };
    for (let i = 0; i < role.length; i++) {
      if (!this.is[i]) continue;
      const node = data.node[i];
      if (role[i] === PAST || role[i] === CHOSEN) this.pastEdge[node] = Math.max(this.pastEdge[node], x[i]);
      if (role[i] >= CHOSEN) this.futureEdge[node] = Math.min(this.futureEdge[node], x[i]);
      if (role[i] !== CHOSEN) this.counts[role[i] === PAST ? "past" : role[i] === FUTURE ? "future" : "other"]++;
    }
  }

  resize(width, height, ratio) {
    const pixels = [Math.max(1, Math.round(width * ratio)), Math.max(1, Math.round(height * ratio))];
    if (this.canvas.width !== pixels[0]) this.canvas.width = pixels[0];
    if (this.canvas.height !== pixels[1]) this.canvas.height = pixels[1];
    Object.assign(this, { width, height, ratio, overview: null });
  }

  measure() {
    const g = this.g;
    g.font = FONT;
    const widest = this.lanes.reduce((most, node) => Math.max(most, g.measureText(this.data.names[node]).width), 20);
    this.left = Math.min(widest, 130) + 18;
    this.plot = Math.max(this.width - this.left - 12, 10);
    this.top = this.axis === "time" && this.data.faults.length ? 42 : 26;
    const room = Math.max(this.height - this.top - BOTTOM, 10),
      lanes = Math.max(this.lanes.length, 1);
    this.spacing = clamp(room / lanes, 18, 110);
    this.most = this.spacing * lanes > room + 0.5 ? this.spacing * lanes - room : 0;
    this.scroll = clamp(this.scroll, 0, this.most);
    this.first = this.top + this.spacing / 2 + Math.max(0, (room - this.spacing * lanes) / 2) - this.scroll;
  }

  px(value) {
    return this.left + ((value - this.view.from) / (this.view.to - this.view.from)) * this.plot;
  }

  valueAt(px) {
    return this.view.from + ((px - this.left) / this.plot) * (this.view.to - this.view.from);
  }

  y(lane) {
    return this.first + lane * this.spacing;
  }

  /** Returns the range of indices into `rows`, the rows of one node, that lie in the visible window. */
  rowsInView(rows) {
    const { x, view } = this,
      slack = (8 * (view.to - view.from)) / this.plot;
    const first = (value) => {
      let low = 0,
        high = rows.length;
      while (low < high) {
        const middle = (low + high) >>> 1;
        if (x[rows[middle]] < value) low = middle + 1;
        else high = middle;
      }
      return low;
    };
    return [first(view.from - slack), first(view.to + slack)];
  }
}
