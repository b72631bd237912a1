/** The shapes, colours and dash patterns of a space-time diagram, for the canvas and for the legend. */

/** Dash patterns of delivered messages, undelivered messages and duplicates. */
const DASHES = [[], [6, 4], [2, 3]];

/** The marker shape and colour of each kind of local event. */
const MARKS = {
  start: ["tick", "line"],
  timer: ["down", "black"],
  call: ["dot", "#009E73"],
  reply: ["square", "#009E73"],
  write: ["tick", "#CC79A7"],
  sync: ["diamond", "#CC79A7"],
  note: ["star", "#E69F00"],
  crash: ["cross", "lost"],
  pause: ["bars", "fault"],
  resume: ["right", "fault"],
  fault: ["ring", "fault"],
};

function shape(g, name, x, y, r) {
  g.beginPath();
  if (name === "dot" || name === "ring") g.arc(x, y, r * 0.95, 0, 7);
  else if (name === "square") g.rect(x - r * 0.85, y - r * 0.85, r * 1.7, r * 1.7);
  else if (name === "tick") g.rect(x - 0.8, y - r * 1.3, 1.6, r * 2.6);
  else if (name === "bars") {
    g.rect(x - r * 0.8, y - r, r * 0.6, 2 * r);
    g.rect(x + r * 0.2, y - r, r * 0.6, 2 * r);
  } else {
    const points = {
      down: [
        [-1, -0.9],
        [1, -0.9],
        [0, 1],
      ],
      right: [
        [-0.8, -1],
        [1, 0],
        [-0.8, 1],
      ],
      diamond: [
        [0, -1.15],
        [1.15, 0],
        [0, 1.15],
        [-1.15, 0],
      ],
      star: Array.from({ length: 10 }, (_, i) => {
        const size = i % 2 ? 0.62 : 1.5,
          angle = -Math.PI / 2 + (i * Math.PI) / 5;
        return [size * Math.cos(angle), size * Math.sin(angle)];
      }),
      cross: [
        [-1.5, -1],
        [-1, -1.5],
        [0, -0.5],
        [1, -1.5],
        [1.5, -1],
        [0.5, 0],
        [1.5, 1],
        [1, 1.5],
        [0, 0.5],
        [-1, 1.5],
        [-1.5, 1],
        [-0.5, 0],
      ],
    }[name];
    points.forEach(([a, b], i) => (i ? g.lineTo(x + a * r, y + b * r) : g.moveTo(x + a * r, y + b * r)));
    g.closePath();
  }
}

/** Returns an SVG icon for the legend. `draw` makes canvas path calls, and returns the attributes of the path. */
function sample(draw) {
  const template = document.createElement("template");
  template.innerHTML = '<svg width="22" height="12" aria-hidden="true"><path></path></svg>';
  const svg = template.content.firstChild,
    element = svg.firstChild;
  const path = {
    parts: [],
    moveTo(x, y) {
      this.parts.push(`M${x} ${y}`);
    },
    lineTo(x, y) {
      this.parts.push(`L${x} ${y}`);
    },
    beginPath() {},
    closePath() {
      this.parts.push("Z");
    },
    rect(x, y, w, h) {
      this.parts.push(`M${x} ${y}h${w}v${h}h${-w}Z`);
    },
    arc(x, y, r) {
      this.parts.push(`M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0Z`);
    },
  };
  for (const [name, value] of Object.entries(draw(path))) element.setAttribute(name, value);
  element.setAttribute("d", path.parts.join(""));
  return svg;
}

const arrowSample = (colour, dashes = 0) =>
  sample((path) => {
    path.moveTo(1, 10);
    path.lineTo(21, 2);
    return { fill: "none", stroke: colour, "stroke-width": 2, "stroke-dasharray": DASHES[dashes].join(" ") };
  });
const markSample = (name, colour) =>
  sample((path) => {
    shape(path, name, 11, 6, 4);
    return { fill: colour };
  });
const boxSample = (colour) =>
  sample((path) => {
    path.rect(1, 1, 20, 10);
    return { fill: colour, "fill-opacity": 0.35 };
  });
const crossSample = (colour) =>
  sample((path) => {
    for (const [x, y, a, b] of [
      [7, 2, 15, 10],
      [15, 2, 7, 10],
    ]) {
      path.moveTo(x, y);
      path.lineTo(a, b);
    }
    return { fill: "none", stroke: colour, "stroke-width": 2 };
  });
