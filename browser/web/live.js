// A live page: it plays a recording, and runs its code in Python when the visitor acts or edits it. The build puts the
// player's module, `failures.js` and `supervisor.js` in front of this.

const settings = JSON.parse(document.getElementById("settings").textContent);
const [view, editor, statusLine, output, figures, runButton, stopButton, resetButton, restartButton, crashButton] =
  "view code status output figures run stop reset restart crash".split(" ").map((id) => document.getElementById(id));
const isCalm = matchMedia("(prefers-reduced-motion: reduce)").matches;
const DRAFT = `distlab code of ${location.pathname}`;

/** The current Python, or null before its start and after its end. */
let python = null;
/** The values of the player's model. `source` is the code that makes its run, until a Python has the player. */
let values = null;
let closePlayer = null;

function say(text, isProblem = false) {
  Object.assign(statusLine, {
    textContent: text,
    className: isProblem ? "problem" : "",
    role: isProblem ? "alert" : "status",
  });
}

// -- Python ------------------------------------------------------------------------------------------

function startPython() {
  const url = new URL(settings.worker, location.href),
    worker = new Worker(url, { type: "module" });
  let started;
  const supervisor = new Supervisor(worker, url, (kind, value) => {
    if (kind === "started") started();
    else if (kind === "progress") say(value < 100 ? `Downloading Python: ${value} %` : "Starting Python…");
    else if (kind === "installing") say(`Downloading ${value}…`);
    else say(value, true);
    if (kind === "ended") python = null;
    // Without a graphics card, drawing would take half a core from Python's start.
    if (kind !== "started") values.restMs = kind === "progress" ? (value < 100 ? 25 : 85) : 0;
    restartButton.hidden = !["ended", "stuck", "stalled"].includes(kind);
  });
  supervisor.queue = Promise.race([new Promise((resolve) => (started = resolve)), supervisor.ended]);
  say("Downloading Python…");
  return supervisor;
}

/** Sends a request to Python after the earlier ones, and returns its reply. A failure is a reply with `error`. */
function request(message) {
  const supervisor = (python ??= startPython());
  const send = () =>
    new Promise((resolve) => {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = ({ data }) => resolve(data);
      supervisor.worker.postMessage(message, [port2]);
    });
  const run = async () => {
    stopButton.disabled = false;
    if (message.code !== undefined) say("Running…");
    const reply = await supervisor.run(send).finally(() => (stopButton.disabled = true));
    [restartButton.hidden, values.restMs] = [true, 0];
    if (!statusLine.textContent.includes("download of"))
      say("Python is ready. Click a node to crash it, or edit the code.");
    return { ...reply, supervisor };
  };
  return (supervisor.queue = supervisor.queue.then(run).catch((error) => ({ error: error.message, isEnded: true })));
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

/** Shows a player. Until the visitor acts in it, it plays its recording in a loop. */
async function show(payload, origin) {
  const shown = (values = { payload, live: true, height: "100%", loops: true, waits: true, ...origin });
  const listeners = {};
  const save_changes = async () => {
    const { asked } = shown;
    const failure = await connect(shown);
    const reply = failure ? { error: failure } : shown === values ? await request(asked) : {};
    if (shown !== values) return;
    if (reply.payload) {
      Object.assign(shown, { payload: reply.payload, loops: false, source: null });
      listeners["change:payload"]();
    }
    shown.answer = reply.answer ?? { id: asked.id, problem: reply.error };
    await listeners["change:answer"]();
    if (asked.do === "act" && !shown.answer.problem) play();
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

function crashLeader() {
  const { player } = view;
  const leader = player.ring.states.findLastIndex((state) => state?.up && state.role === "leader");
  if (leader < 0) return say("No node is the leader at this moment. Let the election end, or click a node.");
  player.ask({ verb: "crash", node: player.ring.recording.names[leader] });
}

// -- the code ----------------------------------------------------------------------------------------

async function runCode() {
  if (runButton.disabled) return;
  runButton.disabled = true;
  output.replaceChildren();
  const reply = await request({ code: editor.value });
  output.replaceChildren(reply.output ?? "", make("span", { class: "problem" }, reply.error ?? ""));
  figures.replaceChildren(
    ...(reply.figures ?? []).map((png) =>
      make("img", { src: `data:image/png;base64,${png}`, alt: "A figure that the code has drawn" }),
    ),
  );
  try {
    if (reply.payload) await show(reply.payload, { connection: reply, supervisor: reply.supervisor });
  } finally {
    runButton.disabled = false; // until now, the player of the previous run was still there
  }
  if (reply.payload && !output.textContent && !figures.children.length) view.scrollIntoView({ block: "nearest" });
}

/** Sets the code, and keeps it for this tab and an edit for the next visit, if the browser allows that. */
function edit(code) {
  if (editor.value !== code) editor.value = code;
  editor.rows = code.split("\n").length + 1;
  resetButton.hidden = code === settings.code;
  try {
    sessionStorage[DRAFT] = code;
    if (!resetButton.hidden) localStorage[DRAFT] = code;
  } catch {}
}

function draft() {
  try {
    return sessionStorage[DRAFT] ?? localStorage[DRAFT];
  } catch {}
}

editor.oninput = () => edit(editor.value);
editor.onkeydown = (event) => {
  if (event.key === "Enter" && (event.shiftKey || event.ctrlKey || event.metaKey)) (event.preventDefault(), runCode());
};
runButton.onclick = runCode;
stopButton.onclick = () => python?.stop();
resetButton.onclick = () => {
  if (!confirm("Replace your code with the original?")) return;
  edit(settings.code);
  localStorage.removeItem(DRAFT);
};
restartButton.onclick = () => {
  python?.end("Python was restarted.");
  if (values.source) connect(values);
  else request({ code: "" });
  restartButton.hidden = true;
};
if (crashButton) crashButton.onclick = crashLeader;
if (frameElement)
  new ResizeObserver(() => (frameElement.style.height = `${document.body.offsetHeight}px`)).observe(document.body);

edit(draft() ?? settings.code);
await show(settings.payload, { source: settings.code });
if (settings.startsPython) connect(values);
document.documentElement.dataset.ready = "yes";
