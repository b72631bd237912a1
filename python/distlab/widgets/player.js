/**
 * The player: plays a recorded run forwards and backwards, and sends the user's actions to the Python kernel.
 *
 * Plain JavaScript without dependencies. Python prepends the files that `_picture.py` lists to this
 * file to form one ES module; each file may use only those before it. anywidget calls `render({ model, el })`, and a
 * stand-alone page calls it with a model of its own.
 */

/** The half-life, in real seconds, of the simulated time to the next event while playback skips an idle period. */
const IDLE_HALF_LIFE = 0.06;
/** The real seconds for which the messages of a recording with queues move, at most, at the initial speed. */
const QUEUES_SECONDS = 15;
/** On a phone, the panel is below the nodes, and the player grows by its height. */
const PLAYER_CSS = `
.dlpl{outline:none}
.dlpl .dlst-panel{width:236px}
.dlpl .dlst-stage canvas{touch-action:auto;cursor:default}
.dlpl-caption{position:absolute;left:10px;top:8px;max-width:55%;font-weight:600;pointer-events:none}
.dlpl-caption[hidden]{display:none}
.dlpl-told{padding:4px 12px;min-height:28px;border-top:1px solid var(--edge);white-space:nowrap;overflow:hidden;text-overflow:ellipsis}
.dlpl-kinds{display:flex;flex-wrap:wrap;gap:0 10px;padding:1px 8px;font-size:12px;border-top:1px solid var(--edge)}
.dlpl-kinds .dlst-key{gap:0}
.dlpl-pool{display:flex;gap:14px;align-items:center;padding:4px 12px;border-top:1px solid var(--edge);font-variant-numeric:tabular-nums}
.dlpl-pool label{display:flex;flex-direction:column;flex:0 1 190px;min-width:90px}
.dlpl-pool input{margin:2px 0;width:100%;accent-color:var(--past)}
.dlpl-pool canvas{flex:1;width:0;height:110px}
.dlpl-latency{white-space:pre-line;flex:0 1 235px}
.dlpl-told b{font-weight:600}
.dlpl-strip{position:relative;border-top:1px solid var(--edge);background:var(--panel);flex:none}
.dlpl-strip canvas{position:absolute;inset:0;width:100%;height:100%;touch-action:pan-y;cursor:ew-resize}
.dlpl-bar{display:flex;flex-wrap:wrap;gap:6px;align-items:center;padding:6px 8px;border-top:1px solid var(--edge);background:var(--panel)}
.dlpl-bar button,.dlpl-verbs button{font:inherit;color:inherit;background:var(--back);border:1px solid var(--edge);
 border-radius:4px;padding:1px 9px;min-height:28px;min-width:32px;cursor:pointer}
.dlpl-bar button:hover,.dlpl-verbs button:hover{border-color:var(--soft)}
.dlpl-bar button[aria-pressed=true]{background:var(--past);border-color:var(--past);color:var(--back)}
.dlpl-bar button.dlpl-play{min-width:44px;background:var(--past);border-color:var(--past);color:var(--back)}
.dlpl-bar svg{display:block;fill:currentColor}
.dlpl-time{font-variant-numeric:tabular-nums;min-width:112px}
.dlpl-bar small,.dlpl-hint{color:var(--soft);font-size:12px}
.dlpl-speed{min-width:76px;text-align:center;font-variant-numeric:tabular-nums}
.dlpl-verbs{display:flex;flex-wrap:wrap;gap:5px;margin:6px 0}
.dlpl-verbs:empty{display:none}
.dlpl-facts{display:grid;grid-template-columns:auto 1fr;gap:1px 8px;margin:2px 0 4px}
.dlpl-facts dt{color:var(--soft)}
.dlpl-facts dd{margin:0;overflow-wrap:anywhere}
.dlpl-problem{color:var(--lost)}
.dlpl select{font:inherit;color:inherit;background:var(--back);border:1px solid var(--edge);border-radius:4px;min-height:26px;max-width:200px}
@media print{.dlpl{print-color-adjust:exact}.dlpl canvas{object-fit:contain}}
@media screen and (max-width:620px){
 :host{display:grid!important;height:auto!important;min-height:var(--height)!important}
 .dlpl{height:auto;min-width:0}
 .dlpl-wide{display:none}
 .dlpl .dlst-body{flex:1 0 auto;flex-direction:column}
 .dlpl .dlst-stage{flex:1 0 380px}
 .dlpl .dlst-panel{width:auto;border-left:0;border-top:1px solid var(--edge)}
 .dlpl .dlst-panel .dlst-key{display:inline-flex;margin-right:10px}}
`;

/** Button icons, as SVG paths in a 16 x 16 box. */
const ICONS = {
  begin: "M3 3h2v10H3zM13 3v10L6 8z",
  back: "M11 3v10L4 8z",
  play: "M4 2.5v11L13 8z",
  pause: "M4 3h3v10H4zM9 3h3v10H9z",
  forth: "M5 3v10l7-5z",
  end: "M11 3h2v10h-2zM3 3v10l7-5z",
};

function icon(name) {
  const template = document.createElement("template");
  template.innerHTML = '<svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true"><path></path></svg>';
  const svg = template.content.firstChild;
  svg.firstChild.setAttribute("d", ICONS[name]);
  return svg;
}

/** The time to wait for a response from the kernel, in milliseconds. */
const RESPONSE_TIMEOUT = 15000;

/** One player on a page: its canvases and side panel, input handling, and requests to the kernel. */
class Player {
  constructor(data, model, el) {
    Object.assign(this, {
      data,
      model,
      el,
      undo: [],
      frame: 0,
      playing: false,
      hurry: true,
      waiting: null, // the request that the kernel is working on
      actions: [], // the user's actions that have no response yet, oldest first
      goal: null,
      asked: 0,
      problem: "",
    });
    this.head = new Playhead(data);
    this.speed = data.byHand ? 2 : initialSpeed(data.recordings[0].usual);
    this.live = Boolean(model.get("live"));
    this.build();
    const busy = this.ring.longestQueue && !data.byHand ? data.recordings[0].busyTime() : 0;
    if (busy) this.speed = Math.max(this.speed, step(busy, QUEUES_SECONDS));
    this.listen();
    this.watchTheme();
    const observer = new ResizeObserver(() => requestAnimationFrame(() => this.resize()));
    observer.observe(this.stage);
    this.undo.push(() => observer.disconnect());
    this.resize();
  }

  // -- elements ------------------------------------------------------------------------------------

  build() {
    const { data, model, el } = this;
    this.canvas = make("canvas", { tabindex: "0", role: "img" });
    this.stripCanvas = make("canvas", { tabindex: "0", role: "slider", "aria-label": "time" });
    this.ring = new Ring(data, this.canvas);
    this.strip = new Strip(data, this.stripCanvas);
    this.tip = make("div", { class: "dlst-tip", role: "tooltip", hidden: true });
    this.panel = this.sidePanel();
    this.caption = make("div", { class: "dlpl-caption", hidden: true });
    this.stage = make("div", { class: "dlst-stage" }, this.canvas, this.caption, this.tip);
    this.told = make("div", { class: "dlpl-told", role: "status" });
    this.stripBox = make("div", { class: "dlpl-strip" }, this.stripCanvas);
    this.kinds = make("div", { class: "dlpl-kinds", "aria-label": "kinds of message" });
    this.hint = make("div", { class: "dlst-notice", hidden: !data.hint }, data.hint ?? "");
    this.pool = data.pool && new PoolBar(data.pool, this.live ? (rate) => this.setRate(rate) : null);
    this.root = make(
      "div",
      { class: "dlst dlpl", tabindex: "-1" },
      this.topBar(),
      this.hint,
      make("div", { class: "dlst-body" }, this.stage, this.panel),
      this.kinds,
      ...(this.pool ? [this.pool.element] : []),
      this.told,
      this.stripBox,
      this.transport(),
    );
    enclose(el, this.root, CSS + PLAYER_CSS, model.get("height") ?? 640);
    this.fillBranches();
  }

  button(content, title, act, more = {}) {
    return make("button", { type: "button", title, "aria-label": title, onclick: act, ...more }, content);
  }

  /** Returns the panel: the title, actions and details of the selection, followed by the legend of nodes. */
  sidePanel() {
    this.chosenTitle = make("legend");
    this.verbs = make("div", { class: "dlpl-verbs" });
    this.details = make("div");
    this.legend = make("fieldset");
    const chosen = make("fieldset", { "data-group": "chosen" }, this.chosenTitle, this.verbs, this.details);
    return make("div", { class: "dlst-panel", "aria-label": "selected node and legend" }, chosen, this.legend);
  }

  topBar() {
    const title = this.data.title ? [make("span", { class: "dlst-title" }, this.data.title)] : [];
    this.branches = make("select", {
      "aria-label": "branch",
      onchange: () => this.chooseBranch(this.branches.selectedIndex),
    });
    this.branchLabel = make("label", {}, "Branch ", this.branches);
    this.status = make("span", { class: "dlst-status" });
    return make(
      "div",
      { class: "dlst-bar" },
      ...title,
      this.branchLabel,
      this.button("Details", "Show or hide the panel with the selected node and the legend (d)", () =>
        this.togglePanel(),
      ),
      this.status,
    );
  }

  transport() {
    this.playButton = this.button(icon("play"), "Play (space)", () => this.toggle(), { class: "dlpl-play" });
    this.time = make("span", { class: "dlpl-time" });
    this.speedWord = make("span", { class: "dlpl-speed", title: "Simulated time per second of playback" });
    this.skipIdleButton = this.button("skip idle", "Fast-forward while no message is in flight", () => this.toggleSkipIdle(), {
      "aria-pressed": "true",
    });
    return make(
      "div",
      { class: "dlpl-bar", role: "toolbar", "aria-label": "playback" },
      this.button(icon("begin"), "To the beginning (Home)", () => this.key("Home")),
      this.button(icon("back"), "One event back (left arrow)", () => this.key("ArrowLeft")),
      this.playButton,
      this.button(icon("forth"), "One event forward (right arrow)", () => this.key("ArrowRight")),
      this.button(icon("end"), "To the end (End)", () => this.key("End")),
      this.time,
      this.button("−", "Slower (-)", () => this.key("-")),
      this.speedWord,
      this.button("+", "Faster (+)", () => this.key("+")),
      ...(this.data.byHand ? this.manualButtons() : [this.skipIdleButton]),
      make("small", { class: "dlpl-wide" }, "space plays, arrows step, n and p jump"),
    );
  }

  /** Returns the manual-mode buttons that act on the whole cluster. */
  manualButtons() {
    if (!this.live) return [];
    const title = "Deliver all messages, including those that they cause; no timer fires";
    return [this.button("deliver all", title, () => this.ask({ verb: "deliver all" }), { class: "dlpl-all" })];
  }

  fillBranches() {
    // The old options stay, since the list may be open.
    this.branches.append(...this.data.branches.slice(this.branches.length).map(({ name }) => make("option", {}, name)));
    this.branchLabel.hidden = this.data.branches.length < 2;
    this.stripBox.style.height = `${this.strip.wanted}px`;
  }

  watchTheme() {
    const apply = (dark) => {
      this.ring.theme(dark);
      Object.assign(this.strip, { look: this.ring.look, still: null });
      for (const [name, value] of Object.entries(this.ring.look)) this.root.style.setProperty(`--${name}`, value);
      this.root.style.colorScheme = dark ? "dark" : "light";
      this.fillLegend();
      this.invalidate();
    };
    this.undo.push(followTheme(this.el, apply));
  }

  /** Fills the legends of the nodes and of the messages. */
  fillLegend() {
    const { ring, data } = this,
      look = ring.look,
      rows = [];
    const line = (draw, words) => rows.push(make("div", { class: "dlst-key" }, this.sample(draw), words));
    const nodes = [],
      disc = (fill, stroke, more) => (g) => {
        g.beginPath();
        g.arc(11, 8, 6, 0, TAU);
        Object.assign(g, { fillStyle: fill, strokeStyle: stroke, lineWidth: 1.6 });
        g.fill();
        g.stroke();
        more?.(g);
      };
    for (const state of new Map(data.states.filter((it) => it.role && it.up && !("ring" in it)).map((it) => [it.role, it])).values()) {
      const tone = ring.toneOf(state);
      nodes.push([disc(tone ?? look.panel, tone ?? look.line), state.role]);
    }
    for (const [draw, words] of nodes) line(draw, words);
    line((g) => this.small(() => ring.drawCross(11, 8, 4, look.lost), g), "node down, or message lost");
    line((g) => {
      Object.assign(g, { strokeStyle: look.soft, lineWidth: 3 });
      g.beginPath();
      g.arc(11, 8, 6, -TAU / 4, TAU / 3);
      g.stroke();
    }, "time until its timer fires");
    if (ring.hasLogs) this.logLegend(line, look);
    const box = (colour) => (g) => Object.assign(g, { fillStyle: colour }).fillRect(6, 3, 10, 10);
    if (ring.longestQueue) {
      line(box(IN_SERVICE), "request in service");
      line(box(ring.waitingColour), "request in a queue");
    }
    this.legend.replaceChildren(make("legend", {}, "Nodes"), ...rows);
    this.kinds.replaceChildren(...this.messageLegend());
  }

  /** Returns an entry for each name of the most frequent messages, with the shapes of all kinds that have the name. */
  messageLegend() {
    const { ring, data } = this,
      labelsOf = new Map();
    for (const label of ring.kinds.slice(0, 12)) {
      const name = ring.meaningOf.get(label) ?? data.labels[label];
      labelsOf.set(name, [...(labelsOf.get(name) ?? []), label]);
    }
    const shape = (label) =>
      this.sample((g) => {
        token(g, ring.shapeOf.get(label), 11, 8, 5);
        g.fillStyle = ring.colourOf(label);
        g.fill();
      });
    return [...labelsOf].map(([name, labels]) => {
      const title = labels.map((label) => data.labels[label]).join(", ");
      return make("div", { class: "dlst-key", title }, ...labels.map(shape), name);
    });
  }

  logLegend(line, look) {
    const box = (committed) => (g) => {
      g.beginPath();
      g.roundRect(4, 1, 14, 14, 3);
      Object.assign(g, { fillStyle: GROUPS[0], strokeStyle: GROUPS[0], lineWidth: 1.6 });
      if (committed) g.fill();
      else g.setLineDash([3, 2.5]);
      g.stroke();
    };
    line(box(true), "committed entry");
    line(box(false), "entry not yet committed");
    if (this.data.recordings.some((it) => it.versions.some(({ first }) => first > 1)))
      line((g) => {
        Object.assign(g, { strokeStyle: look.line, lineWidth: 1 });
        g.beginPath();
        g.roundRect(1, 2, 20, 12, 3);
        for (let x = 1; x < 12; x += 5) {
          g.moveTo(x, 14);
          g.lineTo(x + 9, 2);
        }
        g.stroke();
      }, "entries in a snapshot");
    line((g) => {
      g.fillStyle = look.soft;
      g.beginPath();
      for (const [a, b] of [
        [11, 4],
        [6, 11],
        [16, 11],
      ])
        g.lineTo(a, b);
      g.fill();
    }, "applied up to here");
    line((g) => {
      g.fillStyle = look.past;
      g.fillRect(10, 1, 2.4, 14);
    }, "known to match up to here");
  }

  /** Returns a small canvas for the legend, painted by `draw`. */
  sample(draw) {
    const canvas = make("canvas", { "aria-hidden": "true" }),
      ratio = globalThis.devicePixelRatio || 1;
    Object.assign(canvas, { width: 22 * ratio, height: 16 * ratio });
    canvas.style.cssText = "width:22px;height:16px;flex:none";
    const g = canvas.getContext("2d");
    g.scale(ratio, ratio);
    draw(g);
    return canvas;
  }

  /** Calls `draw` with the ring's drawing context temporarily replaced by `g`. */
  small(draw, g) {
    const own = this.ring.g;
    this.ring.g = g;
    draw();
    this.ring.g = own;
  }

  fillChosen() {
    const { ring } = this,
      node = ring.chosen,
      state = ring.states?.[node];
    if (ring.picked) return this.fillPicked();
    this.showVerbs(state && this.live ? this.verbsOf(node, state) : []);
    this.showDetails(state ? ring.recording.names[node] : "Node", state ? ring.factsOf(node) : null);
  }

  /** Shows the selected message in the panel: its contents, and the available actions if it is in flight. */
  fillPicked() {
    const { ring, data } = this,
      { recording, message } = ring.picked;
    const under = ring.flying?.some((it) => it.message === message && !it.over) && recording === ring.recording,
      verbs = this.live && under ? data.messageVerbs : [];
    const about = { recording: data.recordings.indexOf(recording), message };
    this.showVerbs(verbs.map((verb) => ({ words: verb, question: { verb, ...about } })));
    this.showDetails(...ring.describeMessage(message, recording));
  }

  /** Shows the buttons of the selection. They are replaced only if they differ, since that loses a click in progress. */
  showVerbs(verbs) {
    const { head } = this,
      extendsBranch = this.data.byHand && head.position === head.course.last;
    const shown = JSON.stringify(verbs);
    if (shown !== this.shownVerbs) {
      this.shownVerbs = shown;
      this.verbs.replaceChildren(...verbs.map(({ words, question }) => this.verbButton(words, question)));
    }
    verbs.forEach(({ words, question }, i) => {
      const button = this.verbs.children[i];
      button.title = button.ariaLabel = extendsBranch ? words : `${words}: starts a new branch here`;
      button.disabled = this.actions.some((action) => JSON.stringify(action) === JSON.stringify(question));
    });
  }

  verbButton(words, question) {
    return this.button(words, words, () => {
      this.canvas.focus({ preventScroll: true }); // keep the keyboard focus when the button is removed
      this.ask(question);
    });
  }

  /** Shows the title and the (name, value) pairs of the selection. Without one, `pairs` is null. */
  showDetails(title, pairs) {
    const shown = JSON.stringify([title, pairs, this.problem, this.actions.length]);
    if (shown === this.shownDetails) return;
    this.shownDetails = shown;
    const hint = this.live
      ? "Click a node to see its state and to inject faults. Shift-click a second node to cut or repair the link between them."
      : "Click a node to see its state. To crash, isolate or restart nodes, open the player in a notebook with a running kernel.";
    // The details of one selection never shrink, so that the controls below them do not move with each event.
    this.details.style.minHeight = title === this.chosenTitle.textContent ? `${this.details.offsetHeight}px` : "";
    this.chosenTitle.textContent = title;
    this.details.replaceChildren(
      ...(this.actions.length ? [make("div", { class: "dlpl-hint" }, "waiting for the kernel…")] : []),
      ...(this.problem ? [make("div", { class: "dlpl-problem", role: "alert" }, this.problem)] : []),
      pairs ? this.facts(pairs) : make("div", { class: "dlpl-hint" }, hint),
    );
  }

  facts(pairs) {
    return make("dl", { class: "dlpl-facts" }, ...pairs.flatMap(([a, b]) => [make("dt", {}, a), make("dd", {}, b)]));
  }

  /** Returns the actions that a node's state allows, each as a label and a request to the kernel. */
  verbsOf(node, state) {
    const name = this.ring.recording.names[node],
      manual = this.data.byHand && state.up && !state.paused;
    const may = {
      manual,
      up: state.up && !state.paused,
      down: !state.up,
      paused: state.up && state.paused,
      cut: this.ring.cuts.length > 0,
    };
    const own = this.ring.recording.ring.includes(node);
    const verbs = this.data.verbs
      .filter((it) => may[it.when] && (own || !it.own) && !it.lack?.includes(name))
      .map((it) => ({ words: it.name, question: { verb: it.name, node: name } }));
    const waiting = manual ? this.ring.recording.timersAt(node, this.ring.at) : [];
    return [
      ...waiting.map(({ label }) => ({ words: `⏵ ${label}`, question: { verb: "let", node: name, waiting: label } })),
      ...verbs,
    ];
  }

  // -- drawing -------------------------------------------------------------------------------------

  resize() {
    // In a tab or a box of widgets, the width is not known at first.
    if (!this.isPanelChosen && this.el.clientWidth > 0) this.panel.hidden = this.el.clientWidth < 900;
    this.measure();
    this.invalidate();
  }

  measure() {
    const ratio = globalThis.devicePixelRatio || 1;
    for (const [canvas, box] of [
      [this.ring, this.stage],
      [this.strip, this.stripBox],
    ])
      if (box.clientWidth > 0 && box.clientHeight > 0) canvas.resize(box.clientWidth, box.clientHeight, ratio);
  }

  invalidate() {
    this.frame ||= requestAnimationFrame((now) => this.tick(now));
  }

  /** Renders one frame. During playback it also advances the time and requests the next frame. */
  tick(now) {
    this.frame = 0;
    if (this.playing) this.advance(Math.min(now - (this.last ?? now), 100) / 1000);
    this.last = now;
    if (this.ring.width && this.strip.width) {
      if (this.ring.ratio !== (globalThis.devicePixelRatio || 1)) this.measure();
      this.ring.draw(this.head);
      this.strip.draw(this.head);
      this.pool?.draw(this.data, this.head, this.ring.look, this.actions.length > 0);
      this.updateStatus();
      this.fillChosen();
      this.model.get("onFrame")?.();
    }
    const restMs = this.model.get("restMs");
    if (!this.playing) this.last = undefined;
    else if (restMs) setTimeout(() => this.playing && this.invalidate(), restMs);
    else this.invalidate();
  }

  advance(seconds) {
    const { head } = this,
      quiet = this.hurry && !this.data.byHand && !this.ring.flying?.length;
    if (this.goal !== null) return this.approach(seconds);
    let on = seconds * this.speed;
    if (quiet) on = Math.max(on, (head.course.nextActivity(head.time) - head.time) * (1 - 0.5 ** (seconds / IDLE_HALF_LIFE)));
    if (!head.advance(on)) return;
    if (this.model.get("loops")) return head.seek(head.course.start);
    if (this.waiting) return;
    if (this.canExtend) this.send({ do: "extend", branch: head.branch });
    else this.pause();
  }

  /** Whether a kernel can record more of the current branch. */
  get canExtend() {
    const { stopped, idle } = this.data.branches[this.head.branch];
    return this.live && !this.data.byHand && !stopped && !idle;
  }

  /** In manual mode, advances playback towards the event number `goal`, and pauses there. */
  approach(seconds) {
    const { head, goal } = this,
      end = head.course.restOf(goal);
    head.advance(Math.min(seconds * Math.max(this.speed, 2), end - head.time));
    if (head.time < end - 1e-9) return;
    head.goTo(goal);
    this.pause();
  }

  /** In manual mode, animates the next `count` events. */
  glide(count) {
    const { head } = this,
      from = this.goal ?? head.position;
    if (this.goal !== null) head.goTo(this.goal);
    if (from >= head.course.last) return;
    head.time = head.course.restOf(head.position);
    this.playing = true;
    this.goal = Math.min(from + count, head.course.last);
    this.showPlaying();
    this.invalidate();
  }

  updateStatus() {
    const { head, data } = this,
      { course, position, time } = head,
      { recording, at } = course.locate(position);
    const told = recording.told(at),
      { idle } = data.branches[head.branch],
      notice = time < course.end ? "" : recording.notice || (idle && !data.byHand ? "no pending events" : "");
    const key = `${head.branch} ${position} ${notice}`;
    if (key !== this.toldKey) {
      this.toldKey = key;
      const [first, ...rest] = told.length ? told : [position === 0 ? "start of the recording" : ""];
      this.told.replaceChildren(
        make("b", {}, first),
        ...(rest.length ? [`; ${rest.join("; ")}`] : []),
        ...(notice ? [make("span", { class: "dlpl-problem" }, `  (${notice})`)] : []),
      );
      this.told.title = told.join("\n");
      this.caption.textContent = course.captionAt(position);
      this.caption.hidden = !this.caption.textContent;
      this.branches.selectedIndex = head.branch;
    }
    const clock = data.byHand ? `step ${number(position)} of ${number(course.last)}` : `${time.toFixed(6)} s`;
    if (this.time.textContent !== clock) this.time.textContent = clock;
    const status = data.byHand ? "" : `event ${number(position)} of ${number(course.last)}`;
    if (this.status.textContent !== status) this.status.textContent = status;
    this.stripCanvas.setAttribute("aria-valuetext", `${clock}, ${data.branches[head.branch].name}`);
    this.speedWord.textContent = data.byHand ? `${+this.speed.toPrecision(2)} steps / s` : `${duration(this.speed)} / s`;
    const label = `${recording.names.length} nodes at ${clock}: ${told.join("; ")}`;
    if (this.canvas.getAttribute("aria-label") !== label) this.canvas.setAttribute("aria-label", label);
  }

  // -- acting --------------------------------------------------------------------------------------

  toggle() {
    if (this.playing) return this.pause();
    if (this.head.time >= this.head.course.end && !this.canExtend) this.head.seek(this.head.course.start);
    this.playing = true;
    this.showPlaying();
    this.invalidate();
  }

  pause() {
    this.playing = false;
    this.goal = null;
    this.showPlaying();
    this.invalidate();
  }

  showPlaying() {
    this.playButton.replaceChildren(icon(this.playing ? "pause" : "play"));
    this.playButton.title = this.playing ? "Pause (space)" : "Play (space)";
    this.playButton.setAttribute("aria-label", this.playButton.title);
    this.told.setAttribute("aria-live", this.playing ? "off" : "polite");
  }

  toggleSkipIdle() {
    this.hurry = !this.hurry;
    this.skipIdleButton.setAttribute("aria-pressed", String(this.hurry));
  }

  togglePanel() {
    this.isPanelChosen = true;
    this.panel.hidden = !this.panel.hidden;
    this.resize();
  }

  chooseBranch(branch) {
    this.head.choose(branch);
    this.hovered(null);
    this.invalidate();
  }

  faster(way) {
    const digits = +this.speed.toExponential().split("e")[0],
      at = [1, 2, 5].reduce((best, it) => (Math.abs(it - digits) < Math.abs(best - digits) ? it : best)),
      power = 10 ** Math.floor(Math.log10(this.speed) + 1e-9);
    const next = way > 0 ? { 1: 2, 2: 5, 5: 10 }[at] : { 1: 0.5, 2: 1, 5: 2 }[at];
    this.speed = clamp(next * power, 1e-9, 1e9);
  }

  key(name, shift = false) {
    const { head } = this,
      still = (act) => () => {
        this.pause();
        act();
      };
    const act =
      {
        " ": () => this.toggle(),
        ArrowRight: this.data.byHand && !shift ? () => this.glide(1) : still(() => head.step(shift ? 10 : 1)),
        ArrowLeft: still(() => head.step(shift ? -10 : -1)),
        ArrowDown: () => this.chooseBranch(head.branch + 1),
        ArrowUp: () => this.chooseBranch(head.branch - 1),
        Home: still(() => head.step(-Infinity)),
        End: still(() => {
          head.seek(head.course.end);
        }),
        "+": () => this.faster(1),
        "=": () => this.faster(1),
        "-": () => this.faster(-1),
        n: still(() => head.notable(1)),
        p: still(() => head.notable(-1)),
        d: () => this.togglePanel(),
        Escape: () => this.choose(-1),
      }[name] ?? (/^[1-9]$/.test(name) ? () => this.choose(this.ring.recording.ring[name - 1] ?? -1) : null);
    if (!act) return false;
    act();
    this.hovered(null);
    this.invalidate();
    return true;
  }

  choose(node, picked = null) {
    Object.assign(this.ring, { chosen: node, picked });
    this.problem = "";
  }

  hovered(hit, px = 0, py = 0) {
    const { ring, tip, stage } = this,
      same = JSON.stringify(hit) === JSON.stringify(ring.hover);
    if (!same) {
      ring.hover = hit;
      this.invalidate();
    }
    tip.hidden = !hit;
    this.canvas.style.cursor = hit && !hit.box ? "pointer" : "default";
    if (!hit) return;
    const [title, pairs] = ring.describe(hit);
    tip.replaceChildren(
      make("b", {}, title),
      make("dl", {}, ...pairs.flatMap(([a, b]) => [make("dt", {}, a), make("dd", {}, b)])),
    );
    const { offsetWidth: w, offsetHeight: h } = tip;
    tip.style.left = `${px + 16 + w > stage.clientWidth ? Math.max(4, px - w - 12) : px + 16}px`;
    tip.style.top = `${py + 16 + h > stage.clientHeight ? Math.max(4, py - h - 12) : py + 16}px`;
  }

  listen() {
    const on = (target, name, act, options) => {
      target.addEventListener(name, act, options);
      this.undo.push(() => target.removeEventListener(name, act, options));
    };
    on(this.root, "keydown", (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || event.target.tagName === "SELECT") return;
      if (event.target.tagName === "INPUT" && event.key !== " ") return;
      if (event.target.tagName === "BUTTON" && event.key === " ") return;
      if (!this.key(event.key, event.shiftKey)) return;
      event.preventDefault();
      event.stopPropagation();
    });
    on(this.canvas, "pointermove", (event) =>
      this.hovered(this.ring.hit(event.offsetX, event.offsetY), event.offsetX, event.offsetY),
    );
    on(this.canvas, "pointerleave", () => this.hovered(null));
    on(this.canvas, "click", (event) => this.clicked(this.ring.hit(event.offsetX, event.offsetY), event.shiftKey));
    on(this.stripCanvas, "pointerdown", (event) => {
      if (event.button > 0) return;
      this.stripCanvas.setPointerCapture(event.pointerId);
      this.stripCanvas.focus({ preventScroll: true });
      this.scrubbing = true;
      this.resume = this.playing;
      this.pause();
      this.head.branch = this.strip.branchAt(event.offsetY);
      this.scrub(event.offsetX);
    });
    on(this.stripCanvas, "pointermove", (event) => this.scrubbing && this.scrub(event.offsetX));
    for (const name of ["pointerup", "pointercancel"])
      on(this.stripCanvas, name, () => {
        if (this.scrubbing && this.resume) this.toggle();
        this.scrubbing = false;
      });
  }

  scrub(px) {
    const time = this.strip.timeAt(px);
    this.head.seek(this.data.byHand ? Math.round(time) : time);
    this.invalidate();
  }

  clicked(hit, shift) {
    const { ring } = this,
      chosen = ring.chosen;
    this.canvas.focus({ preventScroll: true });
    if (shift && this.live && chosen >= 0 && hit?.node >= 0 && hit.node !== chosen) {
      const { names } = ring.recording;
      this.ask({ verb: "link", node: names[chosen], other: names[hit.node] });
      return;
    }
    const message = hit?.token;
    this.choose(hit?.node ?? -1, message === undefined ? null : { recording: ring.recording, message });
    if ((hit?.node ?? message) !== undefined && this.live) {
      this.pause();
      if (this.panel.hidden) this.togglePanel();
    }
    this.invalidate();
  }

  // -- the kernel ----------------------------------------------------------------------------------

  /** Asks the kernel to apply an action to a node, link or message here. While the kernel is busy, the action waits. */
  ask(question) {
    this.pause();
    this.actions.push(question);
    if (!this.waiting) this.sendAction();
  }

  /** Starts a branch with another rate of requests, and plays it. Of the rates that wait, only the latest counts. */
  setRate(rate) {
    const sent = this.waiting?.do === "act" ? 1 : 0;
    this.actions = this.actions.filter((action, i) => i < sent || action.verb !== "rate");
    this.ask({ verb: "rate", rate });
  }

  sendAction() {
    const { branch, position, time } = this.head;
    this.pause();
    this.send({ do: "act", branch, position, time, ...this.actions[0] });
  }

  send(question) {
    const id = `${Date.now()}-${++this.asked}`;
    this.problem = "";
    this.waiting = { id, ...question };
    clearTimeout(this.timeout);
    if (!this.model.get("waits"))
      this.timeout = setTimeout(
        () => this.answered({ id, problem: "The kernel does not respond. Is it running?" }),
        RESPONSE_TIMEOUT,
      );
    this.model.set("asked", this.waiting);
    this.model.save_changes();
    this.invalidate();
  }

  /** Switches to an updated payload, which has longer recordings or more branches. */
  adopt(data) {
    const { picked } = this.ring;
    if (picked) picked.recording = data.recordings[this.data.recordings.indexOf(picked.recording)];
    this.data = data;
    this.head.adopt(data);
    this.ring.adopt(data);
    this.strip.adopt(data);
    Object.assign(this.hint, { textContent: data.hint, hidden: !data.hint });
    this.toldKey = "";
    this.fillBranches();
    this.fillLegend();
    this.resize();
  }

  answered(answer) {
    if (!this.waiting || answer.id !== this.waiting.id) return;
    clearTimeout(this.timeout);
    const request = this.waiting;
    this.waiting = null;
    this.problem = answer.problem ?? "";
    if (this.problem) {
      if (request.do === "act") this.actions = []; // the later ones were meant to follow this one
      this.pause();
      if (this.ring.chosen < 0 && !this.ring.picked) this.ring.chosen = 0;
      if (this.panel.hidden) this.togglePanel();
    } else if (request.do === "act") {
      this.actions.shift();
      this.showResult(request, answer.branch);
    }
    if (this.actions.length) this.sendAction();
    this.invalidate();
  }

  /** Goes to the result of an action, which is also where the next action that waits is applied. */
  showResult({ position, verb }, branch) {
    const { head } = this;
    this.chooseBranch(branch);
    if (!this.data.byHand) {
      head.seek(Math.max(head.time, head.course.recording.start)); // the kernel rounds the time to nanoseconds
      if (verb === "rate" && !this.playing && !matchMedia("(prefers-reduced-motion)").matches) this.toggle();
    } else if (this.actions.length) head.goTo(head.course.last);
    else {
      head.goTo(position);
      this.glide(Infinity);
    }
  }

  close() {
    this.playing = false;
    clearTimeout(this.timeout);
    if (this.frame) cancelAnimationFrame(this.frame);
    for (const it of this.undo) it();
  }
}

/**
 * Renders a model into an element, and updates it when the model changes.
 *
 * The model has `get(name)`, `set(name, value)`, `save_changes()`, `on(name, act)` and `off(name, act)`, and the values
 * `payload`, `height`, `live`, `asked` and `answer`. With `loops`, playback starts again at its end. With `waits`, a
 * request has no timeout. `restMs` is a pause between two frames, and `onFrame` is called after each. Returns a cleanup
 * function. `el.player` is set for the site's live pages and for tests.
 */
async function render({ model, el }) {
  const known = new Map();
  let page = null,
    closed = false,
    queue = Promise.resolve();
  const show = async () => {
    try {
      const data = await decode(model.get("payload"), known);
      if (closed) return;
      if (page) page.adopt(data);
      else el.player = page = new Player(data, model, el);
    } catch (error) {
      page?.close();
      page = null;
      el.replaceChildren(make("p", { role: "alert" }, `The player cannot be shown: ${error.message}`));
    }
  };
  // Handle changes in order, since a response refers to the payload that preceded it.
  const change = () => (queue = queue.then(show));
  const answer = () => (queue = queue.then(() => page?.answered(model.get("answer") ?? {})));
  model.on("change:payload", change);
  model.on("change:answer", answer);
  await change();
  return () => {
    closed = true;
    model.off("change:payload", change);
    model.off("change:answer", answer);
    page?.close();
  };
}

export default { render };
