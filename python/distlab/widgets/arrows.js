/**
 * Draws messages as arrows between lanes (the nodes' timelines), or as a density map if there are too many.
 *
 * The cost of a frame depends on the messages in view, not on the length of the trace: messages are sorted by send
 * time, and each block of them stores its latest arrival time.
 */

/** Above this number of messages in view, their density is drawn instead of arrows. */
export const ARROW_LIMIT = 5000;
/** Arrows have heads and dashes up to `HEAD_LIMIT` messages in view, and labels up to `WORD_LIMIT`. */
export const HEAD_LIMIT = 700;
export const WORD_LIMIT = 24;
/** The width of one column of the density map, in CSS pixels. */
const COLUMN = 2;

/** Returns whether two labels, each written along a line, overlap. */
function collide(a, b) {
  const steps = Math.ceil(a.half / 6) || 1;
  return Array.from({ length: 2 * steps + 1 }, (_, i) => i / steps - 1).some((share) => {
    const x = a.x + share * a.half * a.along[0] - b.x,
      y = a.y + share * a.half * a.along[1] - b.y;
    const beside = Math.abs(x * b.along[1] - y * b.along[0]);
    return beside < 13 && Math.abs(x * b.along[0] + y * b.along[1]) < b.half + 4;
  });
}

/** The layer of the diagram that draws messages. */
class Arrows extends View {
  drawMessages() {
    const { view } = this,
      count = visible(this.placed, view.from, view.to, this.shown, this.found);
    this.inView = count;
    this.stats.mode = count > ARROW_LIMIT ? "density" : "arrows";
    if (count > ARROW_LIMIT) this.drawDensity(count);
    else this.drawArrows(count);
  }

  /** Returns 1 if the message is in the selected event's causal past or future, or if none is selected; else 0. */
  inCone(message) {
    const { role, sent, data } = this;
    if (!role) return 1;
    const fate = sent.fate[message],
      arrived = sent.state[message] === DELIVERED ? role[fate] : 0;
    const send = !sent.copy[message] ? sent.row[message] : fate < 0 ? -1 : sendOf(data, fate);
    return arrived === PAST || arrived === CHOSEN || (send >= 0 && role[send] >= CHOSEN) ? 1 : 0;
  }

  /** Draws the number of messages that cross each gap between lanes in each column, in their mean colour. */
  drawDensity(count) {
    const { g, placed, found, lanes, role } = this,
      { a: first, b: second, begin: begins, end: ends, colour } = placed;
    const columns = Math.ceil(this.plot / COLUMN),
      gaps = Math.max(lanes.length - 1, 1),
      kinds = this.colours.length;
    const scale = this.plot / COLUMN / (this.view.to - this.view.from),
      from = this.view.from,
      size = columns * gaps * kinds;
    if (this.sums?.length !== size) this.sums = new Float32Array(size);
    const sums = this.sums.fill(0),
      lost = new Uint8Array(columns * lanes.length);
    for (let k = 0; k < count; k++) {
      const i = found[k];
      let a = first[i],
        b = second[i],
        begin = (begins[i] - from) * scale,
        end = (ends[i] - from) * scale;
      if (placed.lost[i] && end >= 0 && end < columns) lost[(end | 0) * lanes.length + a] = 1;
      if (a > b) [a, b, begin, end] = [b, a, end, begin];
      const slope = (end - begin) / (b - a),
        weight = role && !this.inCone(placed.order[i]) ? 0.06 : 1;
      for (let gap = a, at = begin + 0.5 * slope; gap < b; gap++, at += slope) {
        if (at >= 0 && at < columns) sums[(gap * columns + (at | 0)) * kinds + colour[i]] += weight;
      }
    }
    this.paintDensity(columns, gaps, kinds);
    g.fillStyle = this.look.lost;
    for (let i = 0; i < lost.length; i++) {
      if (lost[i]) g.fillRect(this.left + ((i / lanes.length) | 0) * COLUMN, this.y(i % lanes.length) + 3, COLUMN, 5);
    }
  }

  paintDensity(columns, gaps, kinds) {
    const { g, sums, colours } = this,
      cells = columns * gaps;
    this.buffer ??= document.createElement("canvas");
    if (this.buffer.width !== columns || this.buffer.height !== gaps)
      Object.assign(this.buffer, { width: columns, height: gaps });
    const buffer = this.buffer.getContext("2d"),
      image = buffer.createImageData(columns, gaps),
      pixels = image.data;
    const rgb = colours.map((it) => [1, 3, 5].map((at) => parseInt(it.slice(at, at + 2), 16)));
    const weights = new Float32Array(cells);
    let most = 1;
    for (let cell = 0, i = 0; cell < cells; cell++) {
      for (let kind = 0; kind < kinds; kind++) weights[cell] += sums[i++];
      most = Math.max(most, weights[cell]);
    }
    const top = Math.log1p(2 ** Math.ceil(Math.log2(most)));
    for (let cell = 0; cell < cells; cell++) {
      const weight = weights[cell];
      if (!weight) continue;
      for (let kind = 0; kind < kinds; kind++) {
        const share = sums[cell * kinds + kind] / weight;
        for (let part = 0; part < 3; part++) pixels[4 * cell + part] += share * rgb[kind][part];
      }
      pixels[4 * cell + 3] = 255 * Math.min(1, 0.1 * Math.min(weight, 1) + (0.85 * Math.log1p(weight)) / top);
      this.stats.cells++;
    }
    buffer.putImageData(image, 0, 0);
    g.imageSmoothingEnabled = false;
    const inset = Math.min(7, this.spacing / 5);
    for (let gap = 0; gap < gaps; gap++) {
      g.drawImage(
        this.buffer,
        0,
        gap,
        columns,
        1,
        this.left,
        this.y(gap) + inset,
        columns * COLUMN,
        this.spacing - 2 * inset,
      );
    }
  }

  /** Returns the end points of a message in pixels, clipped to slightly more than the window. */
  ends(place) {
    const message = this.placed.order[place],
      { sent } = this;
    let x0 = this.px(this.placed.begin[place]),
      x1 = this.px(this.placed.end[place]);
    let y0 = this.y(this.laneOf[sent.from[message]]),
      y1 = this.y(this.laneOf[sent.to[message]]);
    if (sent.state[message] !== DELIVERED) y1 = y0 + LOST_AT * (y1 - y0);
    const low = this.left - 200,
      high = this.left + this.plot + 200,
      slope = (y1 - y0) / (x1 - x0);
    if (x0 < low && x1 > low) [x0, y0] = [low, y0 + (low - x0) * slope];
    if (x1 > high && x0 < high) [x1, y1] = [high, y1 - (x1 - high) * slope];
    return [x0, y0, x1, y1];
  }

  drawArrows(count) {
    const { g, sent, placed, found, colours, data } = this,
      detailed = count <= HEAD_LIMIT;
    const groups = new Map();
    for (let k = 0; k < count; k++) {
      const message = placed.order[found[k]],
        matters = this.inCone(message);
      const dashes = !detailed ? 0 : sent.copy[message] ? 2 : sent.state[message] !== DELIVERED ? 1 : 0;
      const key = matters * 1e6 + 3 * data.colour_of[sent.label[message]] + dashes;
      if (!groups.has(key)) groups.set(key, []);
      groups.get(key).push(found[k]);
    }
    const alpha = detailed ? 0.92 : clamp(1800 / count, 0.3, 0.8);
    g.lineJoin = "round";
    for (const key of [...groups.keys()].sort((a, b) => a - b)) {
      const colour = colours[((key % 1e6) / 3) | 0];
      g.globalAlpha = key >= 1e6 ? alpha : 0.16 * alpha;
      g.strokeStyle = g.fillStyle = colour;
      g.lineWidth = detailed ? (this.role && key >= 1e6 ? 1.6 : 1.2) : 1 / this.ratio;
      g.setLineDash(DASHES[(key % 1e6) % 3]);
      this.strokeAll(groups.get(key));
      if (detailed) this.fillHeads(groups.get(key));
    }
    g.setLineDash([]);
    g.globalAlpha = 1;
    this.drawLost(found.subarray(0, count));
    if (count <= WORD_LIMIT) this.writeKinds(count);
    this.stats.arrows = count;
  }

  strokeAll(places) {
    const g = this.g;
    // With software rendering, hairlines are fastest in one path, and wide lines are fastest in separate paths.
    const together = g.lineWidth * this.ratio > 1 ? 1 : 500;
    for (let start = 0; start < places.length; start += together) {
      g.beginPath();
      for (let k = start; k < Math.min(start + together, places.length); k++) this.addToPath(places[k]);
      g.stroke();
    }
  }

  /** Adds one message to the current path: a line, or an arc for a message from a node to itself. */
  addToPath(place) {
    const [x0, y0, x1, y1] = this.ends(place),
      g = this.g,
      message = this.placed.order[place];
    g.moveTo(x0, y0);
    if (this.sent.from[message] === this.sent.to[message]) g.quadraticCurveTo((x0 + x1) / 2, y0 - 22, x1, y1);
    else g.lineTo(x1, y1);
  }

  fillHeads(places) {
    const { g, sent, placed } = this,
      size = 7;
    g.setLineDash([]);
    for (const place of places) {
      const message = placed.order[place];
      if (sent.state[message] === LOST) continue;
      const [x0, y0, x1, y1] = this.ends(place),
        self = sent.from[message] === sent.to[message];
      const angle = self ? 0.9 : Math.atan2(y1 - y0, x1 - x0),
        c = Math.cos(angle),
        s = Math.sin(angle);
      g.beginPath();
      g.moveTo(x1, y1);
      g.lineTo(x1 - size * c + 0.42 * size * s, y1 - size * s - 0.42 * size * c);
      g.lineTo(x1 - size * c - 0.42 * size * s, y1 - size * s + 0.42 * size * c);
      g.closePath();
      g.fill();
    }
  }

  drawLost(places) {
    const { g, sent, placed } = this,
      r = places.length > HEAD_LIMIT ? 2.5 : 4;
    g.strokeStyle = this.look.lost;
    g.lineWidth = 1.7;
    g.beginPath();
    for (const place of places) {
      if (sent.state[placed.order[place]] !== LOST) continue;
      const [, , x, y] = this.ends(place);
      g.moveTo(x - r, y - r);
      g.lineTo(x + r, y + r);
      g.moveTo(x + r, y - r);
      g.lineTo(x - r, y + r);
    }
    g.stroke();
  }

  /** Labels each arrow with as much as fits along it: its whole label, or only its name. */
  writeKinds(count) {
    const { g, sent, placed, found, data } = this,
      taken = [];
    g.font = TINY;
    g.textAlign = "center";
    g.textBaseline = "bottom";
    for (let k = 0; k < count; k++) {
      const message = placed.order[found[k]],
        [x0, y0, x1, y1] = this.ends(found[k]);
      const wordings = data.contents.get(sent.row[message]) ?? [data.kind_names[sent.label[message]]],
        angle = Math.atan2(y1 - y0, x1 - x0),
        length = Math.hypot(x1 - x0, y1 - y0),
        along = [Math.cos(angle), Math.sin(angle)];
      const turn = Math.abs(angle) > Math.PI / 2 ? angle + Math.PI : angle,
        [left, top] = [x0 + 8 * Math.sin(turn), y0 - 8 * Math.cos(turn)]; // a label is beside its arrow
      const word = wordings
        .flatMap((text) => {
          const half = g.measureText(text).width / 2;
          return [0.5, 0.7, 0.3]
            .filter((share) => Math.min(share, 1 - share) * length >= half + 12)
            .map((share) => ({ text, half, along, x: left + share * (x1 - x0), y: top + share * (y1 - y0) }));
        })
        .find((word) => !taken.some((it) => collide(it, word) || collide(word, it)));
      if (!word) continue;
      const { text, x, y } = word;
      taken.push(word);
      g.save();
      g.translate(x, y);
      g.rotate(turn);
      g.strokeStyle = this.look.back;
      g.lineWidth = 3;
      g.globalAlpha = this.inCone(message) ? 1 : 0.3;
      g.strokeText(text, 0, 6);
      g.fillStyle = this.colours[data.colour_of[sent.label[message]]];
      g.fillText(text, 0, 6);
      g.restore();
    }
    this.stats.words = taken.map((it) => it.text);
  }
}
