/**
 * Queries on a trace for the space-time diagram: messages and their outcomes, Lamport timestamps, causal cones and
 * cuts. This file does not use the DOM.
 */

/** The arrow of an undelivered message ends at this fraction of the distance to the receiver. */
const LOST_AT = 0.6;
const DELIVERED = 0,
  LOST = 1,
  PENDING = 2;
const NO_NODE = 0xffffffff;

/** Decodes the payload of `distlab.spacetime` into columns and string tables. */
export async function decode(payload) {
  if (payload.version !== 1) throw new Error(`data of version ${payload.version}, expected 1`);
  const names = Object.keys(payload.columns);
  const values = await Promise.all(names.map((name) => column(payload.columns[name])));
  const data = { ...payload, columns: undefined, ...Object.fromEntries(names.map((it, i) => [it, values[i]])) };
  data.details = await Promise.all(
    payload.details.map(async (it) => ({
      ...it,
      rows: await column(it.rows),
      words: await column(it.words),
    })),
  );
  const { contents } = payload,
    [rows, texts] = contents ? await Promise.all([column(contents.rows), words(contents.texts)]) : [[], []];
  // By row, the label and the name of the message that it sends, or the text of its note.
  data.contents = new Map(texts.map((it, i) => [rows[i], it.split("\t")]));
  data.code = Object.fromEntries(payload.kinds.map((name, code) => [name, code]));
  return data;
}

/**
 * Returns a mask of the rows that are events at a node, as opposed to drops, duplications and faults in the network.
 */
export function events(data) {
  const { kind, node, code, names } = data,
    found = new Uint8Array(kind.length);
  for (let i = 0; i < kind.length; i++) {
    found[i] = kind[i] !== code.drop && kind[i] !== code.duplicate && node[i] < names.length ? 1 : 0;
  }
  return found;
}

/** Returns the row of a delivery's send, or -1 if `row` is not a delivery or the send is no longer in the trace. */
export function sendOf(data, row) {
  return data.kind[row] === data.code.deliver && data.link[row] ? row - data.link[row] : -1;
}

/**
 * Returns the Lamport timestamp of each row. A duplicate takes that of its node's previous event; other non-events get
 * 0. A payload without the first rows of its trace brings the timestamps of its events.
 */
export function lamport(data) {
  const { node, names } = data,
    is = events(data);
  const stamp = new Uint32Array(node.length),
    last = new Uint32Array(names.length);
  for (let i = 0; i < node.length; i++) {
    if (!is[i]) {
      stamp[i] = data.kind[i] === data.code.duplicate ? last[node[i]] : 0;
      continue;
    }
    const send = sendOf(data, i);
    const latest = Math.max(last[node[i]], send < 0 ? 0 : stamp[send]);
    stamp[i] = last[node[i]] = data.lamport?.[i] ?? latest + 1;
  }
  return stamp;
}

export const PAST = 1,
  CHOSEN = 2,
  FUTURE = 3;

/**
 * Classifies each row as `PAST`, `CHOSEN`, `FUTURE` or 0 (concurrent) for an event, in one backward and one forward
 * pass.
 */
export function cone(data, event) {
  const { node, names } = data,
    is = events(data),
    role = new Uint8Array(node.length);
  if (!(event >= 0 && event < node.length) || !is[event]) return role;
  const reached = new Uint8Array(names.length),
    wanted = new Uint8Array(node.length);
  wanted[event] = 1;
  for (let i = event; i >= 0; i--) {
    if (!is[i] || !(wanted[i] || reached[node[i]])) continue;
    role[i] = PAST;
    reached[node[i]] = 1;
    const send = sendOf(data, i);
    if (send >= 0) wanted[send] = 1;
  }
  reached.fill(0);
  for (let i = event; i < node.length; i++) {
    if (!is[i]) continue;
    const send = sendOf(data, i);
    if (i !== event && !reached[node[i]] && !(send >= 0 && role[send] >= CHOSEN)) continue;
    role[i] = i === event ? CHOSEN : FUTURE;
    reached[node[i]] = 1;
  }
  return role;
}

/** Returns all messages as columns. `row` is the row of the send, and `fate` that of the delivery or drop, or -1. */
export function messages(data) {
  const { kind, node, peer, label, link, code } = data,
    sends = [];
  for (let i = 0; i < kind.length; i++) if (kind[i] === code.send || kind[i] === code.duplicate) sends.push(i);
  const n = sends.length,
    row = Uint32Array.from(sends);
  const found = {
    count: n,
    row,
    fate: new Int32Array(n),
    state: new Uint8Array(n),
    copy: new Uint8Array(n),
    from: new Uint32Array(n),
    to: new Uint32Array(n),
    label: new Uint32Array(n),
  };
  for (let i = 0; i < n; i++) {
    const at = row[i],
      fate = link[at] ? at + link[at] : -1;
    found.fate[i] = fate;
    found.state[i] = fate < 0 ? PENDING : kind[fate] === code.drop ? LOST : DELIVERED;
    found.copy[i] = kind[at] === code.duplicate ? 1 : 0;
    found.from[i] = node[at];
    found.to[i] = peer[at];
    found.label[i] = label[at];
  }
  return found;
}

/** Returns the start and end of each message on the axis `x`, sorted by start, with the index that `visible` needs. */
export function place(sent, x) {
  const n = sent.count,
    from = new Float64Array(n),
    to = new Float64Array(n),
    took = [];
  for (let i = 0; i < n; i++) {
    from[i] = x[sent.row[i]];
    to[i] = sent.fate[i] < 0 ? Infinity : x[sent.fate[i]];
    if (sent.state[i] === DELIVERED && took.length < 10001) took.push(to[i] - from[i]);
  }
  took.sort((a, b) => a - b);
  const span = x.length ? x.reduce((most, it) => Math.max(most, it), 0) : 1;
  const usual = took.length ? took[took.length >> 1] : span / 20 || 1;
  for (let i = 0; i < n; i++) {
    // A message that was dropped when it was sent, or is still in flight, has no arrival time. Use the median delay.
    const short = sent.state[i] === PENDING || (sent.state[i] === LOST && to[i] <= from[i]);
    const end = short ? from[i] + usual : to[i];
    to[i] = sent.state[i] === DELIVERED ? end : from[i] + LOST_AT * (end - from[i]);
  }
  const order = Uint32Array.from({ length: n }, (_, i) => i).sort((a, b) => from[a] - from[b] || a - b);
  const begin = Float64Array.from(order, (i) => from[i]),
    end = Float64Array.from(order, (i) => to[i]);
  return { order, begin, end, ...indexed(end) };
}

/** Returns where a cut crosses each lane: between the last event inside and the first outside, aligned if possible. */
export function crossings(after, before, otherwise, near = 10) {
  const lowest = Math.max(...after),
    highest = Math.min(...before),
    known = after.filter(Number.isFinite).sort((a, b) => a - b);
  let middle = known[known.length >> 1] ?? otherwise;
  if (lowest < highest) middle = Math.min((lowest + highest) / 2, lowest + near);
  if (!Number.isFinite(middle))
    middle = Number.isFinite(lowest) ? lowest + near : Number.isFinite(highest) ? highest - near : otherwise;
  return after.map((a, i) => {
    const room = Math.min(near, (before[i] - a) / 2);
    return Math.min(Math.max(middle, a + room), before[i] - room);
  });
}
