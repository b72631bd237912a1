/** The space-time diagram: drawing order, highlighting and hit testing. */

/** The height of the overview strip, in CSS pixels. */
const OVERVIEW = 24;

/** Draws the whole diagram on a canvas. It uses no other DOM element. */
class Diagram extends Lanes {
  draw() {
    const g = this.g,
      started = performance.now(),
      { look, width, height, ratio } = this;
    g.setTransform(ratio, 0, 0, ratio, 0, 0);
    g.fillStyle = look.back;
    g.fillRect(0, 0, width, height);
    this.measure();
    const bottom = height - BOTTOM;
    Object.assign(this.stats, { arrows: 0, cells: 0, marks: 0 });
    this.drawGrid(bottom);
    g.save();
    g.beginPath();
    g.rect(this.left, 0, this.plot + 12, bottom);
    g.clip();
    this.drawFaults(bottom);
    g.beginPath();
    g.rect(this.left, this.top - 14, this.plot + 12, bottom - this.top + 14);
    g.clip();
    this.drawCone();
    this.drawLanes();
    this.drawMessages();
    this.drawMarks();
    this.drawCuts();
    this.drawEmphasis();
    g.restore();
    this.drawNames(bottom);
    this.drawOverview();
    this.stats.frames++;
    this.stats.milliseconds = performance.now() - started;
  }

  drawCuts() {
    const { g, look, x } = this,
      reach = Math.min(this.spacing / 2, 24),
      words = [];
    for (const cut of this.data.cuts) {
      const last = cut.snapshot ? cut.outside : cut.inside; // through the events that record the states
      const at = crossings(
        this.lanes.map((node) => (last[node] < 0 ? -Infinity : this.px(x[last[node]]))),
        this.lanes.map((node) => (cut.outside[node] < 0 ? Infinity : this.px(x[cut.outside[node]]))),
        this.left,
      );
      if (!at.length) continue;
      g.strokeStyle = g.fillStyle = cut.consistent ? look.cut : look.lost;
      g.lineWidth = 2;
      g.setLineDash([8, 4]);
      g.beginPath();
      g.moveTo(at[0], this.y(0) - reach);
      at.forEach((px, lane) => g.lineTo(px, this.y(lane)));
      g.lineTo(at.at(-1), this.y(at.length - 1) + reach);
      g.stroke();
      g.setLineDash([]);
      words.push([at[0], g.fillStyle, `${cut.name}${cut.consistent ? "" : " (inconsistent)"}`]);
    }
    this.writeCuts(words, this.y(0) - reach + 11);
  }

  /** Writes the name of each cut at its upper end, stacking names that would overlap. */
  writeCuts(words, y) {
    const { g, look } = this,
      taken = [];
    g.font = TINY;
    g.textAlign = "left";
    g.textBaseline = "bottom";
    g.lineWidth = 3;
    for (const [at, colour, text] of words) {
      const width = g.measureText(text).width + 8,
        x = this.within(at, width),
        level = taken.filter(([from, to]) => x < to && x + width > from).length;
      taken.push([x, x + width]);
      g.strokeStyle = look.back;
      g.strokeText(text, x + 4, y + 13 * level);
      g.fillStyle = colour;
      g.fillText(text, x + 4, y + 13 * level);
    }
  }

  /** Highlights the messages that violate a cut, the critical path, the selected event and the hovered item. */
  drawEmphasis() {
    const { g, sent, placed, data, look } = this;
    const line = (place, colour, width) => {
      g.strokeStyle = g.fillStyle = colour;
      g.lineWidth = width;
      g.beginPath();
      this.addToPath(place);
      g.stroke();
      this.fillHeads([place]);
    };
    const width = this.inView > HEAD_LIMIT ? 1.2 : 2.6;
    if (this.broken.size || this.chain.size) {
      for (
        let i = bisect(placed.latestSoFar, this.view.from) * BLOCK;
        i < sent.count && placed.begin[i] <= this.view.to;
        i++
      ) {
        const message = placed.order[i],
          fate = sent.fate[message];
        if (!this.shown[message] || placed.end[i] < this.view.from || sent.state[message] !== DELIVERED) continue;
        if (this.broken.has(fate)) line(i, look.lost, width);
        else if (this.chain.has(fate) && this.chain.has(sendOf(data, fate))) line(i, look.chain, width);
      }
    }
    this.drawChain();
    if (this.hover?.place >= 0)
      line(this.hover.place, this.colours[data.colour_of[sent.label[placed.order[this.hover.place]]]], 2.6);
    for (const [row, colour, width] of [
      [this.hover?.row ?? -1, look.soft, 1.5],
      [this.chosen, look.ink, 2.2],
    ]) {
      if (row < 0 || this.laneOf[data.node[row]] < 0) continue;
      g.strokeStyle = colour;
      g.lineWidth = width;
      g.beginPath();
      g.arc(this.px(this.x[row]), this.y(this.laneOf[data.node[row]]), 8, 0, 7);
      g.stroke();
    }
  }

  drawChain() {
    const { g, data, x } = this,
      rows = data.chain ?? [];
    g.strokeStyle = this.look.chain;
    g.lineWidth = 3.5;
    g.beginPath();
    for (let i = 1; i < rows.length; i++) {
      const lane = this.laneOf[data.node[rows[i]]];
      if (data.node[rows[i]] !== data.node[rows[i - 1]] || lane < 0) continue;
      const [a, b] = [this.px(x[rows[i - 1]]), this.px(x[rows[i]])];
      if (b < this.left || a > this.left + this.plot) continue;
      g.moveTo(Math.max(a, this.left - 9), this.y(lane));
      g.lineTo(Math.min(b, this.left + this.plot + 9), this.y(lane));
    }
    g.stroke();
  }

  /** Draws the overview strip: a histogram of send times over the whole trace, with the current window marked. */
  drawOverview() {
    const { g, look, extent, view } = this,
      y = this.height - OVERVIEW - 8,
      columns = Math.max(1, Math.round(this.plot));
    if (!this.overview || this.overview.length !== columns) {
      const counts = new Float32Array(columns),
        scale = columns / (extent.to - extent.from);
      for (let i = 0; i < this.sent.count; i++) {
        if (this.shown[this.placed.order[i]])
          counts[clamp(((this.placed.begin[i] - extent.from) * scale) | 0, 0, columns - 1)]++;
      }
      const most = counts.reduce((a, b) => Math.max(a, b), 1);
      this.overview = counts.map((it) => Math.sqrt(it / most));
    }
    g.fillStyle = look.panel;
    g.fillRect(this.left, y, this.plot, OVERVIEW);
    g.fillStyle = look.line;
    this.overview.forEach(
      (it, i) => it && g.fillRect(this.left + i, y + OVERVIEW - it * (OVERVIEW - 3), 1, it * (OVERVIEW - 3)),
    );
    const at = (value) => this.left + clamp((value - extent.from) / (extent.to - extent.from), 0, 1) * this.plot;
    const a = at(view.from),
      b = Math.max(at(view.to), a + 3);
    g.globalAlpha = 0.16;
    g.fillStyle = look.past;
    g.fillRect(a, y, b - a, OVERVIEW);
    g.globalAlpha = 1;
    g.strokeStyle = look.past;
    g.lineWidth = 1;
    g.strokeRect(Math.round(a) + 0.5, y + 0.5, Math.max(Math.round(b - a) - 1, 2), OVERVIEW - 1);
  }

  /** Returns the item at a point: an event (`row`), a message (`place`), or null. The unused index is -1. */
  hit(px, py) {
    if (px < this.left - 4 || py > this.height - BOTTOM || !this.lanes.length) return null;
    const { data, x, sent, placed } = this,
      lane = clamp(Math.round((py - this.first) / this.spacing), 0, this.lanes.length - 1);
    if (Math.abs(py - this.y(lane)) <= Math.min(9, this.spacing / 2)) {
      const rows = this.byNode[this.lanes[lane]],
        [first, last] = this.rowsInView(rows);
      let best = -1,
        least = 8;
      for (let i = first; i < last; i++) {
        if (!this.isSelectable(rows[i])) continue;
        // Among events at the same point, prefer one with a marker, then a delivery, then a send.
        const kind = data.kind[rows[i]],
          behind = kind === data.code.send ? 0.6 : kind === data.code.deliver ? 0.5 : 0;
        const far = Math.abs(this.px(x[rows[i]]) - px) + behind;
        if (far < least) [best, least] = [rows[i], far];
      }
      if (best >= 0) return { row: best, place: -1 };
    }
    if (this.stats.mode !== "arrows") return null;
    let best = -1,
      least = 6;
    for (let k = 0; k < this.inView; k++) {
      const [x0, y0, x1, y1] = this.ends(this.found[k]),
        message = placed.order[this.found[k]];
      const lift = sent.from[message] === sent.to[message] ? 11 : 0,
        length = (x1 - x0) ** 2 + (y1 - y0) ** 2;
      const t = length ? clamp(((px - x0) * (x1 - x0) + (py + lift - y0) * (y1 - y0)) / length, 0, 1) : 0;
      const far = Math.hypot(px - x0 - t * (x1 - x0), py + lift - y0 - t * (y1 - y0));
      if (far < least) [best, least] = [this.found[k], far];
    }
    return best < 0 ? null : { row: -1, place: best };
  }

  /** Returns whether an event can be hit: its kind has a visible marker, or it is an end of a visible message. */
  isSelectable(row) {
    const { data, marks, labels } = this,
      kind = data.kind[row];
    return kind === data.code.send || kind === data.code.deliver ? labels[data.label[row]] : marks[kind];
  }

  /** Returns the tooltip of an item as a title and a list of (name, value) pairs. */
  describe(hit) {
    const { data, sent, placed } = this,
      name = (node) => data.names[node] ?? "none";
    if (hit.row < 0) {
      const message = placed.order[hit.place],
        row = sent.row[message],
        fate = sent.fate[message];
      const end =
        sent.state[message] === PENDING
          ? "in flight when the trace ends"
          : sent.state[message] === LOST
            ? `lost (${data.labels[data.label[fate]]}) at ${moment(data.time[fate])}`
            : `${moment(data.time[fate])}, after ${duration(data.time[fate] - data.time[row])}`;
      const pairs = [
        ["from", `${name(sent.from[message])} at ${moment(data.time[row])}`],
        ["to", name(sent.to[message])],
        ["arrived", end],
      ];
      if (data.contents.has(row)) pairs.unshift(["content", data.contents.get(row)[0]]);
      if (sent.copy[message]) pairs.push(["duplicate", "made by the network"]);
      pairs.push(["kind", data.labels[sent.label[message]]]);
      return [data.kind_names[sent.label[message]], [...pairs, ...this.detailsOf(row)]];
    }
    const row = hit.row,
      kind = data.kinds[data.kind[row]],
      peer = data.peer[row] === NO_NODE ? null : name(data.peer[row]);
    const about = peer ? [[kind === "send" ? "to" : "from", peer]] : [];
    const clock = ["note", "call", "reply"].includes(kind) ? [["number", number(data.number[row])]] : [];
    const pairs = [
      ["node", name(data.node[row])],
      ["time", moment(data.time[row])],
      ...about,
      ...clock,
      ["Lamport", number(this.stamp[row])],
      ["row", number(row + data.first_row)],
      ...this.detailsOf(row),
    ];
    if (kind === "note" && data.contents.get(row)?.[0]) pairs.unshift(["content", data.contents.get(row)[0]]);
    const beside = this.simultaneous(row);
    if (beside.length) pairs.push(["at the same time", beside.join(", ")]);
    return [`${kind} ${data.labels[data.label[row]]}`, pairs];
  }

  /** Returns the user's details for an event. One marked `lasting` falls back to the node's latest earlier text. */
  detailsOf(row) {
    const { data, is } = this;
    return data.details.flatMap(({ name, rows, words, table, lasting }) => {
      for (let at = bisect(rows, row, true) - 1; at >= 0; at--) {
        const same = rows[at] === row;
        if (same || (lasting && is[row] && data.node[rows[at]] === data.node[row])) return [[name, table[words[at]]]];
        if (!lasting) break;
      }
      return [];
    });
  }

  /** Returns descriptions of the other events at the same node and time. */
  simultaneous(row) {
    const { data, is } = this,
      found = [];
    for (const way of [-1, 1]) {
      for (let i = row + way; i >= 0 && i < is.length && data.time[i] === data.time[row]; i += way) {
        if (is[i] && data.node[i] === data.node[row])
          found.push(`${data.kinds[data.kind[i]]} ${data.labels[data.label[i]]}`);
      }
    }
    return found.length > 6 ? [...found.slice(0, 6), `and ${found.length - 6} more`] : found;
  }
}
