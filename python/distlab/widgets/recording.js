/**
 * Decodes a recorded run and its branches, and answers queries about any moment in them.
 *
 * A recording holds the changes of each event. A *position* counts events. The positions of a branch continue from the
 * position at which it leaves its parent. All queries use binary search.
 */

/** A message that is dropped when it is sent travels this fraction of the distance to the receiver. */
const LOST_AT = 0.5;
/** The duration in nanoseconds that stands for an unknown one: a schedule controls the event, or a clock is frozen. */
const FOREVER = 2 ** 62;
const DELIVERED = 0,
  LOST = 1,
  PENDING = 2;
/** The kinds of trace row that the keys n and p jump to. */
const NOTABLE = ["note", "crash", "pause", "resume", "fault", "step", "edit"];
/**
 * In manual mode, each event takes one unit of time. It occurs this long before its messages finish their animation.
 */
const HALF = 0.5;

/** Decodes the payload of `distlab.player`. `known` caches the decoded columns of unchanged recordings. */
export async function decode(payload, known = new Map()) {
  if (payload.version !== 1) throw new Error(`data of version ${payload.version}, expected 1`);
  const names = Object.keys(payload.tables);
  const tables = await Promise.all(names.map((it) => words(payload.tables[it])));
  const data = { ...payload, ...Object.fromEntries(names.map((it, i) => [it, tables[i]])) };
  data.states = data.states.map((it) => JSON.parse(it));
  data.cuts = data.cuts.map((it) => JSON.parse(it));
  data.entries = data.entries.map((it) => {
    const tab = it.indexOf("\t");
    return { group: +it.slice(0, tab), words: it.slice(tab + 1) };
  });
  data.code = Object.fromEntries(payload.kinds.map((name, code) => [name, code]));
  data.roles = [...new Set(data.states.filter((it) => !it.tone && it.role).map((it) => it.role))];
  data.recordings = await Promise.all(
    payload.branches.map(async (branch) => {
      const key = `${branch.name}|${branch.columns.time.count}|${branch.end}|${payload.hint}`;
      if (!known.has(key)) known.set(key, await unpack(branch));
      return new Recording(data, branch, known.get(key));
    }),
  );
  data.courses = [];
  payload.branches.forEach((_, i) => data.courses.push(new Timeline(data, i)));
  return data;
}

async function unpack(branch) {
  const names = Object.keys(branch.columns);
  const values = await Promise.all(names.map((it) => column(branch.columns[it])));
  return Object.fromEntries(names.map((it, i) => [it, values[i]]));
}

/**
 * Groups rows by key into tracks: for each key, the positions at which its value changes, and the rows that hold it.
 */
function tracks(positions, keyOf) {
  const found = new Map();
  for (let row = 0; row < positions.length; row++) {
    const key = keyOf(row);
    if (!found.has(key)) found.set(key, { positions: [], rows: [] });
    const track = found.get(key);
    if (track.positions.at(-1) === positions[row]) track.rows[track.rows.length - 1] = row;
    else {
      track.positions.push(positions[row]);
      track.rows.push(row);
    }
  }
  return found;
}

/** Returns the row of a track that is in effect at a position, or -1 if there is none yet. */
function rowAt(track, at) {
  const index = track ? bisect(track.positions, at, true) - 1 : -1;
  return index < 0 ? -1 : track.rows[index];
}

/** Returns where `count` waiting messages are drawn along a link, from 0 to 1. The oldest is nearest the receiver. */
function places(count) {
  const apart = Math.min(0.14, 0.6 / count);
  return Array.from({ length: count }, (_, i) => 0.5 + ((count - 1) / 2 - i) * apart);
}

/** The recording of one branch. */
export class Recording {
  constructor(data, branch, columns) {
    const { start, end, names, ring, notice, joined } = branch;
    Object.assign(this, { data, columns, start, end, names, ring, notice, joined, count: columns.time.length });
    Object.assign(this, { rings: branch.rings, rate: branch.rate });
    this.others = names.map((_, node) => node).filter((node) => !ring.includes(node));
    this.states = tracks(columns.state_position, (row) => columns.state_node[row]);
    this.timers = tracks(columns.timer_position, (row) => columns.timer_node[row] * 65536 + columns.timer_label[row]);
    this.cutting = tracks(columns.cut_position, () => 0);
    this.timersOf = names.map((_, node) => [...this.timers.keys()].filter((key) => Math.floor(key / 65536) === node));
    this.readLogs();
    this.readMessages();
    const notable = NOTABLE.map((it) => data.code[it]);
    this.notable = [];
    for (let row = 0; row < columns.row_kind.length; row++)
      if (notable.includes(columns.row_kind[row])) this.notable.push(row);
    this.stops = this.notable.map((row) => this.timeOf(columns.row_position[row]));
  }

  /** Returns the time at which a position was reached. */
  timeOf(at) {
    return at > 0 ? this.columns.time[at - 1] : this.start;
  }

  /** Returns the last position that was reached at or before `time`. */
  at(time) {
    return bisect(this.columns.time, time, true);
  }

  /** Returns the next time at which a message is sent or a notable event occurs, or Infinity if there is none. */
  nextActivity(time) {
    const next = (times) => times[bisect(times, time, true)] ?? Infinity;
    return Math.min(next(this.placed.begin), next(this.stops));
  }

  /** Decodes the versions of each log. Versions that only append share one array, and differ in their last index. */
  readLogs() {
    const { log_position, log_node, log_first, log_from, log_count, entry } = this.columns,
      latest = new Map();
    this.logs = tracks(log_position, (row) => log_node[row]);
    this.versions = [];
    for (let row = 0, next = 0; row < log_position.length; row++) {
      // Only the end of a log is recorded, so an array can begin at any index: its base.
      const before = latest.get(log_node[row]),
        keep = before ? log_from[row] - before.base : -1;
      const continues = keep >= 0 && keep <= before.backing.length;
      let { backing, base } = continues ? before : { backing: [], base: log_from[row] };
      if (continues && keep < backing.length) backing = backing.slice(0, keep);
      for (let i = 0; i < log_count[row]; i++) backing.push(entry[next++]);
      const version = { backing, base, first: log_first[row], last: log_from[row] + log_count[row] - 1 };
      latest.set(log_node[row], version);
      this.versions.push(version);
    }
  }

  readMessages() {
    const it = this.columns,
      n = it.message_begin.length;
    this.sent = new Float64Array(n);
    this.arrived = new Float64Array(n); // time of the delivery or loss, or the scheduled arrival
    this.over = new Float64Array(n); // time at which it is no longer drawn
    this.arrivalAt = new Int32Array(this.count + 1).fill(-1);
    this.lossAt = new Int32Array(this.count + 1).fill(-1);
    const took = [];
    for (let i = 0; i < n; i++) {
      this.sent[i] = this.timeOf(it.message_begin[i]) - it.message_ago[i] / 1e9;
      const fate = it.message_fate[i] - 1,
        isUnknown = this.data.byHand || it.message_took[i] >= FOREVER,
        later = isUnknown ? Infinity : this.sent[i] + it.message_took[i] / 1e9;
      this.arrived[i] = fate >= 0 ? this.timeOf(fate) : later;
      if (it.message_state[i] === LOST) this.lossAt[fate] = i;
      if (it.message_state[i] !== DELIVERED) continue;
      this.arrivalAt[fate] = i;
      if (took.length < 5001) took.push(this.arrived[i] - this.sent[i]);
    }
    took.sort((a, b) => a - b);
    this.usual = this.data.byHand ? 1 : took[took.length >> 1] || (this.end - this.start) / 50 || 1e-3;
    for (let i = 0; i < n; i++) {
      const state = it.message_state[i];
      if (state === LOST && this.arrived[i] <= this.sent[i]) this.arrived[i] = this.sent[i] + LOST_AT * this.usual;
      this.over[i] = state === PENDING ? Infinity : this.arrived[i] + (state === LOST ? this.usual / 2 : 0);
    }
    const order = Uint32Array.from({ length: n }, (_, i) => i).sort((a, b) => this.sent[a] - this.sent[b] || a - b);
    const end = Float64Array.from(order, (i) => this.over[i]);
    this.placed = { order, begin: Float64Array.from(order, (i) => this.sent[i]), end, ...indexed(end) };
    this.everything = new Uint8Array(n).fill(1);
    this.found = new Uint32Array(n);
  }

  /** Returns the state of a node at a position, or null if the node does not exist yet. */
  stateOf(node, at) {
    const row = rowAt(this.states.get(node), at);
    return row < 0 ? null : this.data.states[this.columns.state_state[row]];
  }

  /** Returns the timers that are set at a node, earliest first: their labels, start times and due times. */
  timersAt(node, at) {
    const { timer_position, timer_label, timer_left } = this.columns,
      found = [];
    for (const key of this.timersOf[node]) {
      const row = rowAt(this.timers.get(key), at);
      if (row < 0 || timer_left[row] === 0) continue;
      const set = this.data.byHand ? 0 : this.timeOf(timer_position[row]); // no time passes in manual mode
      const left = timer_left[row] < FOREVER ? (timer_left[row] - 1) / 1e9 : Infinity;
      found.push({ label: this.data.labels[timer_label[row]], set, due: set + left });
    }
    return found.sort((a, b) => (a.due === b.due ? 0 : a.due - b.due));
  }

  /** Returns the first and last index of a node's log and an accessor for its last entries, or null without a log. */
  logAt(node, at) {
    const row = rowAt(this.logs.get(node), at);
    if (row < 0) return null;
    const { backing, base, first, last } = this.versions[row];
    return { first, last, entry: (index) => this.data.entries[backing[index - base]] };
  }

  /** Returns the cut links, as pairs of nodes. */
  cutsAt(at) {
    const row = rowAt(this.cutting.get(0), at);
    return row < 0 ? [] : this.data.cuts[this.columns.cut_cuts[row]];
  }

  /** In manual mode, returns where each message in flight after `at` events is drawn along its link, from 0 to 1. */
  waitingAt(at) {
    const { columns: it, placed, found } = this,
      onWay = new Map(),
      time = this.start + at;
    for (let i = 0, count = visible(placed, time, time, this.everything, found); i < count; i++) {
      const message = placed.order[found[i]],
        fate = it.message_fate[message] - 1;
      if (it.message_begin[message] > at || (fate >= 0 && fate <= at)) continue;
      const way = it.message_from[message] * 65536 + it.message_to[message];
      if (!onWay.has(way)) onWay.set(way, []);
      onWay.get(way).push(message);
    }
    const waiting = new Map();
    for (const messages of onWay.values()) {
      const shares = places(messages.length);
      messages.sort((a, b) => a - b).forEach((message, i) => waiting.set(message, shares[i]));
    }
    return waiting;
  }

  /**
   * In manual mode, returns the visible messages. They wait on their link, and move while they are sent or delivered.
   */
  movingAt(at, time) {
    const { columns: it, placed, found } = this,
      flying = [],
      before = Math.floor(time - this.start + 1e-9),
      done = clamp(time - this.start - before, 0, 1);
    const [waits, waitsThen] = [this.waitingAt(before), this.waitingAt(before + 1)];
    const between = (a, b, share) => a + (b - a) * clamp(share, 0, 1);
    for (let i = 0, count = visible(placed, time, time, this.everything, found); i < count; i++) {
      const message = placed.order[found[i]],
        fate = it.message_fate[message] - 1,
        lost = it.message_state[message] === LOST,
        over = fate >= 0 && fate <= at,
        gone = lost && over && time >= this.arrived[message];
      if (it.message_begin[message] > at || (over && !lost)) continue;
      const here = waits.get(message),
        there = waitsThen.get(message);
      let share = here ?? LOST_AT;
      if (here === undefined && !gone) share = between(0, there ?? LOST_AT, (done || 1) / HALF - 1);
      else if (there !== undefined) share = between(here, there, done);
      else if (!lost) share = between(here, 1, done / HALF);
      const crossed = gone || (lost && fate === before + 1 && done > 0);
      flying.push({ message, share, lost, over, gone, crossed, age: gone ? time - this.arrived[message] : 0 });
    }
    return flying;
  }

  /**
   * Returns the visible messages. `share` is the progress from 0 to 1, `lost` marks one that will be dropped, `over`
   * one whose delivery or drop has occurred, and `gone` a lost one that has stopped moving.
   */
  flyingAt(at, time) {
    if (this.data.byHand) return this.movingAt(at, time);
    const { columns: it, placed, found } = this,
      count = visible(placed, time, time, this.everything, found),
      flying = [];
    for (let i = 0; i < count; i++) {
      const message = placed.order[found[i]],
        fate = it.message_fate[message] - 1,
        lost = it.message_state[message] === LOST;
      if (it.message_begin[message] > at || (!lost && fate >= 0 && fate <= at)) continue;
      const begin = this.sent[message],
        end = this.arrived[message];
      const atOnce = lost && fate === it.message_begin[message];
      const share = end > begin ? clamp((time - begin) / (end - begin), 0, 1) : 1;
      const over = fate >= 0 && fate <= at,
        gone = lost && over && time >= end,
        crossed = gone || (lost && share > 0.92);
      const come = atOnce ? share * LOST_AT : share;
      flying.push({ message, share: come, lost, over, gone, crossed, age: gone ? time - end : 0 });
    }
    return flying;
  }

  /** Returns the caption of the script action that a position belongs to, or an empty string. */
  captionAt(at) {
    const { row_position, row_kind, row_label } = this.columns;
    for (let row = bisect(row_position, at, true) - 1; row >= 0; row--)
      if (row_kind[row] === this.data.code.step) return this.data.labels[row_label[row]];
    return "";
  }

  /** Returns the name of a message's kind, in the words of its system. */
  kindOf(message) {
    const label = this.data.labels[this.columns.message_label[message]],
      meaning = this.data.texts[this.columns.message_meaning[message]];
    return meaning || label;
  }

  /** Returns the simulated time during which any message is in flight. */
  busyTime() {
    let [total, reached] = [0, this.start];
    this.placed.begin.forEach((begin, i) => {
      const end = clamp(this.placed.end[i], reached, this.end);
      total += Math.max(end - Math.max(begin, reached), 0);
      reached = end;
    });
    return total;
  }

  /** Returns descriptions of what happened at a position. The first describes the event itself. */
  told(at) {
    const { columns: it, data, names } = this,
      told = [],
      name = (node) => names[node] ?? "the network";
    if (at <= 0) return told;
    const message = this.arrivalAt[at];
    if (message >= 0) {
      const label = this.kindOf(message);
      told.push(`${name(it.message_to[message])} receives ${label} from ${name(it.message_from[message])}`);
    }
    for (let row = bisect(it.row_position, at); it.row_position[row] === at; row++)
      if (it.row_sentence[row]) told.push(data.texts[it.row_sentence[row]]);
    const lost = this.lossAt[at];
    if (lost >= 0) {
      const way = `from ${name(it.message_from[lost])} to ${name(it.message_to[lost])}`;
      told.push(`${this.kindOf(lost)} ${way} is lost`);
    }
    if (!told.length) told.push("an internal step");
    return told;
  }
}

/** The full timeline of a branch: the parts that it shares with its ancestors, followed by its own recording. */
export class Timeline {
  constructor(data, index) {
    const { parent, at } = data.branches[index],
      recording = data.recordings[index];
    Object.assign(this, { recording, byHand: data.byHand });
    this.from = parent < 0 ? 0 : at;
    // Each part has a recording, and the timeline positions of the recording's start (`offset`) and end (`last`).
    const shared = parent < 0 ? [] : data.courses[parent].parts.filter((it, i) => i === 0 || it.offset < at);
    this.parts = shared.map((it) => ({ ...it, last: Math.min(it.last, at) }));
    this.parts.push({ recording, offset: this.from, last: this.from + recording.count });
    this.last = this.from + recording.count;
    this.start = this.parts[0].recording.start;
    this.end = recording.end;
  }

  /** Returns the recording that contains a position, and the position within that recording. */
  locate(position) {
    let i = this.parts.length - 1;
    while (i > 0 && position <= this.parts[i].offset) i--;
    return { recording: this.parts[i].recording, at: position - this.parts[i].offset };
  }

  timeOf(position) {
    const { recording, at } = this.locate(position);
    return recording.timeOf(at);
  }

  /**
   * Returns the time at which a position's animation ends. In manual mode this is later than the position's own time.
   */
  restOf(position) {
    return this.timeOf(position) + (this.byHand && position > 0 ? HALF : 0);
  }

  /** Returns the caption of the script action at a position. */
  captionAt(position) {
    let i = this.parts.length - 1;
    while (i > 0 && position <= this.parts[i].offset) i--;
    for (; i >= 0; i--) {
      const { recording, offset, last } = this.parts[i],
        words = recording.captionAt(Math.min(position, last) - offset);
      if (words) return words;
    }
    return "";
  }

  /** Returns the last position that was reached at or before `time`. */
  at(time) {
    let i = this.parts.length - 1;
    while (i > 0 && time < this.parts[i].recording.start) i--;
    const { recording, offset, last } = this.parts[i];
    return Math.min(offset + recording.at(time), last);
  }

  /** Returns the time of the next visible activity, or the end time if there is none. */
  nextActivity(time) {
    for (let i = 0; i < this.parts.length; i++) {
      const until = this.parts[i + 1]?.recording.start ?? this.end;
      if (time >= until) continue;
      const found = this.parts[i].recording.nextActivity(time);
      if (found < until) return found;
    }
    return this.end;
  }

  /** Returns the next (`way` = 1) or previous (-1) notable position, or that end of the timeline if there is none. */
  notable(position, way) {
    const stops = this.parts.flatMap(({ recording, offset, last }) =>
      recording.notable.map((row) => offset + recording.columns.row_position[row]).filter((it) => it <= last),
    );
    if (way > 0) return stops.find((it) => it > position) ?? this.last;
    return stops.findLast((it) => it < position) ?? 0;
  }
}

/** The playhead: the current branch, position and time. */
export class Playhead {
  constructor(data) {
    Object.assign(this, { data, branch: 0, position: 0, time: data.courses[0].start });
  }

  get course() {
    return this.data.courses[this.branch];
  }

  /** Switches to an updated payload, keeping the branch and position if they exist in it. */
  adopt(data) {
    this.data = data;
    this.branch = Math.min(this.branch, data.courses.length - 1);
    this.position = Math.min(this.position, this.course.last);
  }

  step(count) {
    this.goTo(this.position + count);
  }

  goTo(position) {
    this.position = clamp(position, 0, this.course.last);
    this.time = this.course.restOf(this.position);
  }

  seek(time) {
    this.time = clamp(time, this.course.start, this.course.end);
    this.position = this.course.at(this.time);
  }

  /** Advances by simulated `seconds`. Returns whether the end was reached. */
  advance(seconds) {
    this.seek(this.time + seconds);
    return this.time >= this.course.end;
  }

  /** Switches to another branch, at the same time or the nearest recorded one. */
  choose(branch) {
    this.branch = clamp(branch, 0, this.data.courses.length - 1);
    this.seek(this.time);
  }

  notable(way) {
    this.goTo(this.course.notable(this.position, way));
  }
}

/**
 * Returns the partitions of `nodes`: the connected components after removing the links that are cut in both directions.
 */
export function groupsOf(nodes, cuts) {
  const cut = new Set(cuts.map(([a, b]) => a * 65536 + b)),
    reached = new Set(),
    groups = [];
  const linked = (a, b) => !cut.has(a * 65536 + b) || !cut.has(b * 65536 + a);
  for (const first of nodes) {
    if (reached.has(first)) continue;
    const group = [first];
    reached.add(first);
    for (const node of group)
      for (const other of nodes)
        if (!reached.has(other) && linked(node, other)) {
          reached.add(other);
          group.push(other);
        }
    groups.push(group);
  }
  return groups;
}

/**
 * Returns the initial speed in simulated seconds per second: `latency` times 1.2, rounded up to a step of 1, 2 or 5.
 */
export function initialSpeed(latency) {
  return step(latency * 1.2, 1);
}
