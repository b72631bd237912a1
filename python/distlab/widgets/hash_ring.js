/** Draws Dynamo's hash ring beside the nodes: the first owner of each range, and the replicas of some keys. */

const OWNERS = ["#0072B2", "#E69F00", "#009E73", "#CC79A7", "#56B4E9", "#882255", "#999933", "#5B4DB2"];

/** Returns the colour of a server, and of its ranges. */
const ownerColour = (recording, node) => OWNERS[Math.max(recording.ring.indexOf(node), 0) % OWNERS.length];

/** Draws on the main canvas `view` the ring that the selected server knows, or else the newest that any knows. */
function drawHashRing(view, area) {
  const { g, look, recording, states, chosen } = view,
    known = states.map((state) => recording.rings[state?.ring]),
    ring = known[chosen] ?? known.filter(Boolean).sort((a, b) => b.changes - a.changes)[0];
  if (!ring) return;
  // The list of keys is beside the ring in a wide area, and otherwise below it.
  const isBeside = area.w > 1.3 * area.h,
    listHeight = 15 * ring.keys.length,
    [w, h] = isBeside ? [area.w / 2, area.h] : [area.w, area.h - listHeight],
    radius = Math.max(Math.min(w / 2 - 22, h / 2 - 26), 12),
    [x, y] = [area.x + w / 2, area.y + h / 2 + 8],
    list = isBeside ? { x: x + w, y: y - listHeight / 2 + 7 } : { x, y: y + radius + 18 },
    angle = (position) => (position - 0.25) * 2 * Math.PI;
  const title = known[chosen] ? `hash ring of ${recording.names[chosen]}` : "hash ring";
  view.write(title, x, y - radius - 22, look.ink, "center", `600 ${FONT}`);
  ring.ranges.forEach(([end, owner], i) => {
    const node = recording.names.indexOf(owner),
      isFaint = !states[node]?.up || (known[chosen] && node !== chosen);
    Object.assign(g, { strokeStyle: ownerColour(recording, node), lineWidth: 14, lineCap: "butt" });
    g.globalAlpha = isFaint ? 0.18 : 1;
    g.beginPath();
    g.arc(x, y, radius, angle(ring.ranges[i - 1]?.[0] ?? 0), angle(end));
    g.stroke();
  });
  g.globalAlpha = 1;
  const taken = [];
  ring.keys.forEach(([key, position, replicas], i) => {
    const [dx, dy] = [Math.cos(angle(position)), Math.sin(angle(position))],
      name = view.fit(key, 70, TINY);
    Object.assign(g, { fillStyle: look.ink, strokeStyle: look.back, lineWidth: 2 });
    g.beginPath();
    g.arc(x + radius * dx, y + radius * dy, 5, 0, 2 * Math.PI);
    g.fill();
    g.stroke();
    // The name is inside the ring, as near to its key as the other names allow.
    const width = g.measureText(name).width + 3;
    for (let inner = radius - 16; inner > 0; inner -= 2) {
      const box = { x: x + inner * dx - ((1 + dx) * width) / 2, y: y + inner * dy - 6, w: width, h: 12 };
      if (taken.some((other) => overlap(box, other))) continue;
      taken.push(box);
      view.write(name, box.x + width / 2, box.y + 6, look.ink, "center", TINY, look.back);
      break;
    }
    const line = view.fit(`${name} is on ${replicas.join(", ")}`, w - 8, TINY);
    view.write(line, list.x, list.y + 15 * i, look.ink, "center", TINY);
  });
}
