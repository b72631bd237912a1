/**
 * Draws a lane (a horizontal timeline) for each node, with its downtime and local events, and shades network faults.
 */

/** Above this number of event markers in view, they are merged into bars along the lanes. */
export const MARK_LIMIT = 1500;

/** The layer of the diagram that draws the grid, the lanes and the event markers. */
class Lanes extends Arrows {
  drawGrid(bottom) {
    const { g, view, look, axis } = this,
      span = view.to - view.from;
    const every = axis === "time" ? step(span, this.plot / 90) : Math.max(1, step(span, this.plot / 70));
    const [unit, scale] =
      axis !== "time"
        ? ["", 1]
        : ([
            ["s", 1],
            ["ms", 1e-3],
            ["µs", 1e-6],
          ].find((it) => span >= 0.8 * it[1]) ?? ["ns", 1e-9]);
    const digits = Math.max(0, -Math.floor(Math.log10(every / scale) + 1e-9));
    g.font = TINY;
    g.textAlign = "center";
    g.textBaseline = "top";
    g.strokeStyle = look.grid;
    g.lineWidth = 1;
    g.beginPath();
    const end = this.left + this.plot;
    for (let i = Math.ceil(view.from / every); i * every <= view.to; i++) {
      const x = Math.round(this.px(i * every)) + 0.5,
        text = ((i * every) / scale).toFixed(digits);
      g.moveTo(x, this.top - 8);
      g.lineTo(x, bottom);
      g.fillStyle = look.soft;
      if (x + g.measureText(text).width / 2 < end - 70) g.fillText(text, x, bottom + 4);
    }
    g.stroke();
    g.textAlign = "right";
    g.fillStyle = look.ink;
    g.fillText(axis === "time" ? `time (${unit})` : "Lamport timestamp", end + 4, bottom + 4);
  }

  drawFaults(bottom) {
    if (this.axis !== "time") return;
    const { g, look, view } = this,
      free = [-Infinity, -Infinity];
    g.font = TINY;
    g.textAlign = "left";
    g.textBaseline = "top";
    for (const [start, stop, label] of this.data.faults) {
      const to = stop ?? Infinity;
      if (start > view.to || to < view.from) continue;
      const a = Math.max(this.px(start), this.left - 2),
        b = Math.min(this.px(Math.min(to, view.to)), this.left + this.plot);
      g.fillStyle = look.fault;
      g.globalAlpha = 0.14;
      g.fillRect(a, this.top - 12, Math.max(b - a, 0), bottom - this.top + 12);
      g.globalAlpha = 0.9;
      g.fillRect(Math.round(a), this.top - 12, 1, bottom - this.top + 12);
      g.globalAlpha = 1;
      const at = this.within(Math.max(a, this.left + 2), g.measureText(label).width + 2),
        level = free.findIndex((it) => at >= it);
      if (level < 0) continue;
      g.fillStyle = look.soft;
      g.fillText(label, at + 2, this.top - 26 - 13 * level);
      free[level] = at + g.measureText(label).width + 8;
    }
  }

  /** Fills the area to the left (`side` < 0) or right of a line that crosses each node's lane at `edges[node]`. */
  region(edges, side) {
    const { g } = this,
      away = side < 0 ? this.left - 30 : this.left + this.plot + 30;
    const at = this.lanes.map((node) => clamp(this.px(edges[node]), this.left - 30, this.left + this.plot + 30));
    if (!at.length) return;
    const half = Math.min(this.spacing / 2, 16);
    g.beginPath();
    g.moveTo(away, this.y(0) - half);
    g.lineTo(at[0], this.y(0) - half);
    at.forEach((x, lane) => g.lineTo(x, this.y(lane)));
    g.lineTo(at.at(-1), this.y(at.length - 1) + half);
    g.lineTo(away, this.y(at.length - 1) + half);
    g.closePath();
    g.fill();
  }

  drawCone() {
    if (!this.role) return;
    const { g, look } = this;
    g.globalAlpha = 0.13;
    g.fillStyle = look.past;
    this.region(this.pastEdge, -1);
    g.fillStyle = look.future;
    g.globalAlpha = 0.17;
    this.region(this.futureEdge, 1);
    g.globalAlpha = 1;
  }

  drawLanes() {
    const { g, look, x, data } = this,
      end = this.left + this.plot;
    g.lineWidth = 1.5;
    g.strokeStyle = look.line;
    this.lanes.forEach((node, lane) => {
      const y = this.y(lane);
      let from = this.left;
      const line = (to, dash) => {
        if (to <= from) return;
        g.setLineDash(dash);
        g.beginPath();
        g.moveTo(from, y);
        g.lineTo(to, y);
        g.stroke();
      };
      for (const [spanNode, begun, ended, state] of data.spans) {
        if (spanNode !== node) continue;
        const a = clamp(this.px(x[begun]), this.left, end),
          b = ended < 0 ? end : clamp(this.px(x[ended]), this.left, end);
        line(a, []);
        from = a;
        if (state === "paused") line(b, [2, 4]);
        from = Math.max(from, b);
      }
      line(end, []);
    });
    g.setLineDash([]);
    if (!this.role) return;
    g.lineWidth = 4;
    g.globalAlpha = 0.55;
    this.lanes.forEach((node, lane) => {
      for (const [from, to, colour] of [
        [-Infinity, this.pastEdge[node], look.past],
        [this.futureEdge[node], Infinity, look.future],
      ]) {
        const a = clamp(this.px(from), this.left, end),
          b = clamp(this.px(to), this.left, end);
        g.strokeStyle = colour;
        g.beginPath();
        g.moveTo(a, this.y(lane));
        g.lineTo(b, this.y(lane));
        if (b > a) g.stroke();
      }
    });
    g.globalAlpha = 1;
  }

  drawMarks() {
    const ranges = this.lanes.map((node) => this.rowsInView(this.marked[node]));
    if (ranges.reduce((sum, [a, b]) => sum + b - a, 0) > MARK_LIMIT) this.drawMergedMarks(ranges);
    else this.drawShapes(ranges);
  }

  /** Draws the markers of each kind as bars, merging those that are within three pixels of each other. */
  drawMergedMarks(ranges) {
    const { g, data, x, look } = this,
      kinds = data.kinds.length;
    const bars = data.kinds.map(() => []),
      since = new Float64Array(kinds),
      until = new Float64Array(kinds);
    const scale = this.plot / (this.view.to - this.view.from),
      shift = this.left - this.view.from * scale;
    this.lanes.forEach((node, lane) => {
      const rows = this.marked[node];
      until.fill(-Infinity);
      const close = (kind) => until[kind] > -Infinity && bars[kind].push(lane, since[kind], until[kind]);
      for (let i = ranges[lane][0]; i < ranges[lane][1]; i++) {
        const kind = data.kind[rows[i]],
          at = shift + x[rows[i]] * scale;
        if (at - until[kind] > 3) {
          close(kind);
          since[kind] = at;
        }
        until[kind] = at;
      }
      for (let kind = 0; kind < kinds; kind++) close(kind);
    });
    bars.forEach((found, kind) => {
      if (!found.length) return;
      const colour = MARKS[data.kinds[kind]][1],
        rare = ["crash", "pause", "resume", "fault"].includes(data.kinds[kind]);
      g.fillStyle = look[colour] ?? colour;
      for (let i = 0; i < found.length; i += 3) {
        const y = this.y(found[i]);
        if (!rare) g.fillRect(found[i + 1] - 1, y - 3, found[i + 2] - found[i + 1] + 2, 6);
        else
          for (const at of new Set([found[i + 1], found[i + 2]])) {
            shape(g, MARKS[data.kinds[kind]][0], at, y, 4);
            g.fill();
          }
      }
      this.stats.marks += found.length / 3;
    });
  }

  drawShapes(ranges) {
    const { g, data, x, role } = this,
      paths = data.kinds.map(() => []),
      last = new Float64Array(data.kinds.length),
      words = [];
    this.lanes.forEach((node, lane) => {
      last.fill(-Infinity);
      const rows = this.marked[node],
        y = this.y(lane);
      for (let i = ranges[lane][0]; i < ranges[lane][1]; i++) {
        const row = rows[i],
          kind = data.kind[row],
          at = this.px(x[row]);
        if (at - last[kind] < 1.5) continue;
        last[kind] = at;
        paths[kind].push(at, y, role && !role[row] ? 0 : 1);
        const text = kind === data.code.note && (data.contents.get(row)?.[0] ?? data.labels[data.label[row]]);
        if (text) words.push([at, y, text]);
      }
    });
    paths.forEach((points, kind) => {
      if (!points.length) return;
      const [name, colour] = MARKS[data.kinds[kind]];
      g.fillStyle = this.colour(colour);
      g.strokeStyle = this.look.back;
      g.lineWidth = 1;
      for (let i = 0; i < points.length; i += 3) {
        g.globalAlpha = points[i + 2] ? 1 : 0.25;
        shape(g, name, points[i], points[i + 1], 4);
        if (points.length < 900) g.stroke();
        g.fill();
      }
      this.stats.marks += points.length / 3;
    });
    g.globalAlpha = 1;
    if (words.length <= 80 && this.inView <= HEAD_LIMIT) this.writeNotes(words);
  }

  /** Returns the start of a label of `width` at `x`, moved left if it would cross the right edge of the plot. */
  within(x, width) {
    return Math.max(Math.min(x, this.left + this.plot - width), Math.min(x, this.left));
  }

  writeNotes(words) {
    const { g, look } = this,
      free = new Map();
    g.font = TINY;
    g.textAlign = "left";
    g.textBaseline = "bottom";
    for (const [at, y, text] of words) {
      const x = this.within(at, g.measureText(text).width + 5),
        levels = free.get(y) ?? [-Infinity, -Infinity],
        level = levels.findIndex((it) => x >= it);
      if (level < 0) continue;
      g.strokeStyle = look.back;
      g.lineWidth = 3;
      g.strokeText(text, x + 5, y - 4 - 12 * level);
      g.fillStyle = look.ink;
      g.fillText(text, x + 5, y - 4 - 12 * level);
      levels[level] = x + 10 + g.measureText(text).width;
      free.set(y, levels);
    }
  }

  drawNames(bottom) {
    const { g, look, data } = this;
    g.save();
    g.beginPath();
    g.rect(0, this.top - 14, this.left, bottom - this.top + 14);
    g.clip();
    g.font = FONT;
    g.textAlign = "right";
    g.textBaseline = "middle";
    g.fillStyle = look.ink;
    this.lanes.forEach((node, lane) => g.fillText(data.names[node], this.left - 10, this.y(lane), this.left - 14));
    g.restore();
    if (!this.most) return;
    const room = bottom - this.top,
      size = (room * room) / (room + this.most);
    g.fillStyle = look.edge;
    g.fillRect(this.width - 6, this.top + ((room - size) * this.scroll) / this.most, 4, size);
  }
}
