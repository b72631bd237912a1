// A live page: it plays a recording, and runs its code in Python when the visitor acts or edits it. The build puts the
// player's module, `failures.js` and `supervisor.js` in front of this.

const settings = JSON.parse(document.getElementById("settings").textContent);
const [view, staleNote, editor, statusLine, output, figures] =
  "view stale code status output figures".split(" ").map((id) => document.getElementById(id));
const [runButton, stopButton, resetButton, restartButton, crashButton] =
  "run stop reset restart crash".split(" ").map((id) => document.getElementById(id));
const isCalm = matchMedia("(prefers-reduced-motion: reduce)").matches;
const DRAFT = `distlab code of ${location.pathname}`;

/** The current Python, or null before its start and after its end. */
let python = null;
/**
 * The values of the player's model. `code` has made its run, and `source` can make it again in any Python, until the
 * visitor acts in it.
 */
let values = null;
let closePlayer = null;
/** The run of the editor's code that is in progress, as a promise, or null. */
let running = null;
/** The last run of the editor's code: that `code`, its outcome, and the `supervisor` of its Python. Null before the first. */
let lastRun = null;
/** Python's `text` about its present work or failure, and whether that `isProblem`; null while it is idle. */
let activity = null;
/** Whether the visitor has wanted to crash the leader when there was none, and none has been elected since. */
let lacksLeader = false;
/** The number of clicks on Stop. Each also cancels the requests that wait. */
let stops = 0;

// -- messages ----------------------------------------------------------------------------------------

/** Updates the messages of the page. They follow from its state, so that none outlives its cause. */
function refresh() {
  const { player } = view,
    isCurrent = lastRun?.code === editor.value;
  if (lacksLeader && leaderOf(player)) lacksLeader = false;
  const { text, isProblem } = activity ?? idleStatus(isCurrent);
  if (statusLine.textContent !== text) {
    Object.assign(statusLine, { className: isProblem ? "problem" : "", role: isProblem ? "alert" : "status" });
    statusLine.textContent = text;
  }
  const note = staleText(isCurrent);
  if (staleNote.textContent !== note) Object.assign(staleNote, { textContent: note, hidden: !note });
  for (const result of [output, figures]) result.classList.toggle("stale", !isCurrent);
  if (crashButton) crashButton.ariaDisabled = String(player?.actions.length > 0);
}

/** Returns the status while Python is idle. `isCurrent` says whether the last run was one of the editor's code. */
function idleStatus(isCurrent) {
  if (lacksLeader) return { text: "No node is the leader at this moment. Let the election end, or click a node." };
  if (!python) return { text: "This is a recording. Python is downloaded when you crash a node or press Run." };
  if (isCurrent && lastRun.error && lastRun.supervisor === python) {
    const outcome = lastRun.isStopped ? "was stopped" : "has failed";
    return { text: `The code ${outcome}: see the end of its output. Python is ready.`, isProblem: true };
  }
  if (lastRun && !isCurrent) return { text: "Python is ready. The code has changed since its last run: press Run." };
  if (!values.source && values.supervisor !== python)
    return { text: "Python is ready, but the player's run has ended with the previous one. Press Run." };
  return { text: "Python is ready. Click a node to crash it, or edit the code." };
}

/** Returns the note for a player that is not the result of the editor's code, or an empty string. */
function staleText(isCurrent) {
  if (isCurrent && !lastRun.hasPlayer) {
    const outcome = lastRun.error ? "has not run to its end" : "has made no player";
    return `This player shows an earlier run: the code below ${outcome}.`;
  }
  return values.code === editor.value ? "" : "This player does not show the code below. Press Run to play that code.";
}

// -- Python ------------------------------------------------------------------------------------------

function report(text, isProblem = false) {
  activity = { text, isProblem };
  refresh();
}

function startPython() {
  const url = new URL(settings.worker, location.href),
    worker = new Worker(url, { type: "module" });
  let started;
  const supervisor = new Supervisor(worker, url, (kind, value) => {
    if (kind === "started") started();
    else if (kind === "progress") report(value < 100 ? `Downloading Python: ${value} %` : "Starting Python…");
    else if (kind === "installing") report(`Downloading ${value}…`);
    else report(value, true);
    if (kind === "ended") python = null;
    // Without a graphics card, drawing would take half a core from Python's start.
    if (kind !== "started") values.restMs = kind === "progress" ? (value < 100 ? 25 : 85) : 0;
    restartButton.hidden = !["ended", "stuck", "stalled"].includes(kind);
  });
  supervisor.queue = Promise.race([new Promise((resolve) => (started = resolve)), supervisor.ended]);
  report("Downloading Python…");
  return supervisor;
}

/** Sends a request to Python after the earlier ones, and returns its reply. A failure is a reply with `error`. */
function request(message) {
  const supervisor = (python ??= startPython()),
    earlierStops = stops;
  const send = () =>
    new Promise((resolve) => {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = ({ data }) => resolve(data);
      supervisor.worker.postMessage(message, [port2]);
    });
  const run = async () => {
    if (stops > earlierStops) return { error: "KeyboardInterrupt", isStopped: true, supervisor };
    stopButton.disabled = false;
    if (message.code !== undefined) report("Running…");
    const reply = await supervisor.run(send).finally(() => (stopButton.disabled = true));
    [restartButton.hidden, values.restMs, activity] = [true, 0, null];
    refresh();
    return { ...reply, supervisor };
  };
  return (supervisor.queue = supervisor.queue.then(run).catch((error) => ({ error: error.message })));
}

/** Makes sure that the current Python has the shown player. Returns the reason why it has not, or nothing. */
async function connect(shown) {
  if (!shown.connection || (shown.source && shown.supervisor !== python)) {
    shown.connection = request({ code: shown.source });
    shown.supervisor = python;
  }
  const { error } = await shown.connection;
  if (error) shown.connection = null;
  return (
    error ??
    (shown.supervisor === python ? undefined : "The Python of this run has ended. Press Run to make a new one.")
  );
}

// -- the player --------------------------------------------------------------------------------------

/**
 * Shows a player. The page's own recording plays in a loop until the visitor acts in it. Any other run goes on past the
 * end of its recording, as in a notebook.
 */
async function show(payload, origin) {
  const shown = (values = { payload, live: true, height: "100%", waits: true, onFrame: refresh, ...origin });
  const listeners = {};
  // Python has one player, and a run of the code may replace it.
  const isStillShown = async () => (await running, shown === values);
  const save_changes = async () => {
    const { asked } = shown;
    if (!(await isStillShown())) return;
    const failure = await connect(shown);
    if (!(await isStillShown())) return;
    const reply = failure ? { error: failure } : await request(asked);
    if (shown !== values) return;
    if (reply.payload) {
      Object.assign(shown, { payload: reply.payload, loops: false, source: null });
      listeners["change:payload"]();
    }
    shown.answer = reply.answer ?? { id: asked.id, problem: reply.error };
    await listeners["change:answer"]();
    if (asked.do === "act" && !shown.answer.problem && !view.player.waiting) play();
  };
  const model = {
    get: (name) => shown[name],
    set: (name, value) => (shown[name] = value),
    on: (name, act) => (listeners[name] = act),
    off() {},
    save_changes,
  };
  closePlayer?.();
  closePlayer = await render({ model, el: view });
  if (crashButton) crashButton.hidden = !view.player?.data.states.some((state) => state.role === "leader");
  play();
}

let isVisible = false,
  isSuspended = false;

function play() {
  const { player } = view;
  if (isCalm || !player || player.playing || player.data.byHand) return;
  if (isVisible) player.toggle();
  else isSuspended = true;
}

// A player that nobody sees would only drain the battery.
new IntersectionObserver((entries) => {
  isVisible = entries.at(-1).isIntersecting;
  if (isVisible && isSuspended) ((isSuspended = false), play());
  else if (!isVisible && view.player?.playing) ((isSuspended = true), view.player.pause());
}).observe(view);

/** Returns the name of the leader with the highest term at the playhead, or undefined. */
function leaderOf({ head }) {
  const { recording, at } = head.course.locate(head.position);
  const leaders = recording.names
    .map((name, node) => ({ name, ...recording.stateOf(node, at) }))
    .filter(({ up, role }) => up && role === "leader");
  // Paxos has its ballot only in its badge, such as B2.
  const termOf = ({ facts, badge }) => Number(Object.fromEntries(facts).term ?? badge.slice(1));
  return leaders.sort((a, b) => termOf(b) - termOf(a))[0]?.name;
}

function crashLeader() {
  const { player } = view;
  if (player.actions.length) return;
  const node = leaderOf(player);
  if (node) player.ask({ verb: "crash", node });
  lacksLeader = !node;
  refresh();
}

// -- the code ----------------------------------------------------------------------------------------

async function runCode() {
  if (running) return;
  runButton.disabled = true;
  output.replaceChildren();
  figures.replaceChildren();
  try {
    await (running = execute(editor.value));
  } finally {
    [running, runButton.disabled] = [null, false]; // until now, the player of the previous run was still there
  }
}

/** Runs code, and shows its results. */
async function execute(written) {
  const reply = await request({ code: written });
  const { code = written, error, isStopped, payload, supervisor } = reply;
  if (editor.value === written && code !== written) edit(code);
  [lastRun, lacksLeader] = [{ code, error, isStopped, supervisor, hasPlayer: Boolean(payload) }, false];
  output.replaceChildren(reply.output ?? "", make("span", { class: "problem" }, error ?? ""));
  figures.replaceChildren(
    ...(reply.figures ?? []).map((png) =>
      make("img", { src: `data:image/png;base64,${png}`, alt: "A figure that the code has drawn" }),
    ),
  );
  if (payload) await show(payload, { code, connection: reply, supervisor });
  refresh();
  fitFrame();
  if (error) {
    output.scrollTop = output.scrollHeight;
    output.scrollIntoView({ block: "nearest" });
  } else if (payload && !output.textContent && !figures.children.length) view.scrollIntoView({ block: "nearest" });
}

/** Puts code into the editor, and keeps it for this tab, if the browser allows that. */
function setCode(code) {
  if (editor.value !== code) editor.value = code;
  editor.rows = code.split("\n").length + 1;
  resetButton.hidden = code === settings.code;
  try {
    sessionStorage[DRAFT] = code;
  } catch {}
}

/** Sets the code after a change by the visitor, and also keeps it for the next visit. */
function edit(code) {
  setCode(code);
  refresh();
  try {
    if (code === settings.code) localStorage.removeItem(DRAFT);
    else localStorage[DRAFT] = code;
  } catch {}
}

function draft() {
  try {
    return sessionStorage[DRAFT] ?? localStorage[DRAFT];
  } catch {}
}

// -- the page ----------------------------------------------------------------------------------------

function fitFrame() {
  if (frameElement) frameElement.style.height = `${document.body.offsetHeight}px`;
}

/** Takes the colours that the manual's switch has stored. The player follows the page's background. */
function followSwitch() {
  try {
    document.documentElement.style.colorScheme = { light: "light", dark: "dark" }[localStorage.theme] ?? "";
  } catch {}
}

editor.oninput = () => edit(editor.value);
editor.onkeydown = (event) => {
  if (event.key === "Enter" && (event.shiftKey || event.ctrlKey || event.metaKey)) (event.preventDefault(), runCode());
};
runButton.onclick = runCode;
stopButton.onclick = () => {
  stops++;
  python?.stop();
};
resetButton.onclick = () => {
  if (confirm("Replace your code with the original?")) edit(settings.code);
};
restartButton.onclick = () => {
  python?.end("Python was restarted.");
  if (values.source) connect(values);
  else request({ code: "" });
  restartButton.hidden = true;
};
if (crashButton) crashButton.onclick = crashLeader;
if (frameElement) document.querySelector("footer").remove();
new ResizeObserver(fitFrame).observe(document.body);
addEventListener("storage", followSwitch);

followSwitch();
setCode(draft() ?? settings.code);
await show(settings.payload, { code: settings.code, source: settings.code, loops: true });
refresh();
if (settings.startsPython) connect(values);
document.documentElement.dataset.ready = "yes";
