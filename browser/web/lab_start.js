// The first script of JupyterLab's page, inside the page so that it cannot be lost. It shows notices, reports the files
// that fail to load, and asks for persistent storage. `lab_extension.js` uses its global names.

const COURSE = new URL("..", location.href).href;
const LINKED = new URLSearchParams(location.search).getAll("path");
/** The time after which a start that has not ended is reported, in milliseconds. */
const START_TIMEOUT = 60_000;

const notices = Object.assign(document.createElement("div"), { id: "distlab-notices" });
document.documentElement.append(notices);
new ResizeObserver(() => {
  document.documentElement.style.setProperty("--distlab-notices", `${notices.offsetHeight}px`);
  dispatchEvent(new Event("resize"));
}).observe(notices);
addEventListener("DOMContentLoaded", () => document.body.append(notices));

/** Shows a notice in place of the last one with this key, or only removes that. `actions` maps labels to functions. */
function notify(key, text, actions = {}, role = "alert") {
  for (const older of [...notices.children]) if (older.dataset.key === key) older.remove();
  if (!text) return;
  const notice = Object.assign(document.createElement("div"), { role });
  notice.dataset.key = key;
  notice.append(Object.assign(document.createElement("span"), { textContent: text }));
  for (const [label, act] of Object.entries({ Close() {}, ...actions }).reverse())
    notice.append(
      Object.assign(document.createElement("button"), { textContent: label, onclick: () => (notice.remove(), act()) }),
    );
  notices.append(notice);
}

/** Reports a failed download, unless one is shown: that is likely the cause. */
function notifyDownload(text) {
  if (notices.querySelector("[data-key=download]")) return;
  notify("download", text, { Reload: () => location.reload() });
}

// -- downloads ---------------------------------------------------------------------------------------

/** Returns whether the site has this file. JupyterLab also asks for the lists of folders that exist only in the browser. */
function isSiteFile(url) {
  return url.startsWith(COURSE) && !/^api\/(?!contents\/all\.json|translations\/)/.test(url.slice(COURSE.length));
}

const diagnosed = new Set();
async function reportFile(url) {
  if (!isSiteFile(url) || diagnosed.has(url)) return;
  diagnosed.add(url);
  notifyDownload(await diagnose(url));
}

const pageFetch = fetch.bind(window);
window.fetch = async (resource, options) => {
  const url = new URL(resource.url ?? resource, location.href).href;
  // Servers send no Cache-Control by default, and browsers would then keep a teacher's files and their lists for days.
  const isChanging =
    url.startsWith(COURSE) && /^(api\/contents\/|files\/|jupyter-lite\.json)/.test(url.slice(COURSE.length));
  const response = await pageFetch(resource, isChanging ? { cache: "no-cache", ...options } : options).catch(
    (error) => {
      if (error.name !== "AbortError") reportFile(url);
      throw error;
    },
  );
  if (!response.ok) reportFile(url);
  return response;
};

addEventListener(
  "error",
  ({ target }) => target.matches?.("script, link") && reportFile(target.src ?? target.href),
  true,
);
// Fonts and the imports of style sheets raise no event.
new PerformanceObserver((list) => {
  for (const { name, responseStatus } of list.getEntries())
    if (responseStatus >= 400 && !name.startsWith(`${COURSE}files/`)) reportFile(name);
}).observe({ type: "resource", buffered: true });
// This is the one module of the page. Its failure is only a rejected promise.
addEventListener("unhandledrejection", ({ reason }) => {
  if (/module/i.test(reason?.message) && !window._JUPYTERLAB) reportFile(`${COURSE}config-utils.js`);
});

const startTimer = setTimeout(
  notify,
  START_TIMEOUT,
  "start",
  "JupyterLab has not started yet. On a slow connection, wait. Otherwise reload the page.",
);

// Python reaches the files through a service worker.
const NO_FILES = "Python cannot read or write the files in the list.";
if (navigator.serviceWorker) {
  const register = navigator.serviceWorker.register.bind(navigator.serviceWorker);
  navigator.serviceWorker.register = (url) =>
    register(url).catch(async (error) => {
      notify(
        "files",
        `${NO_FILES} ${error.name === "TypeError" || /MIME/.test(error.message) ? await diagnose(url) : error.message}`,
      );
      throw error;
    });
} else
  notify(
    "files",
    `${NO_FILES} That needs an address with https://, and in some browsers a window that is not private.`,
  );

// -- storage -----------------------------------------------------------------------------------------

/** Asks the browser never to delete the edits by itself. Firefox asks the visitor, who may not answer. */
async function askForPersistence() {
  const text =
    "This browser has not granted persistent storage, so it may delete your edits. To keep a notebook, choose File > Download.";
  const warn = () =>
    sessionStorage.storageNoted ||
    notify("storage", text, { Close: () => (sessionStorage.storageNoted = 1) }, "status");
  const timer = setTimeout(warn, 3000);
  const isGranted = await navigator.storage?.persist?.().catch(() => false);
  clearTimeout(timer);
  if (isGranted) notify("storage");
  else warn();
}
askForPersistence();

// The extension needs the address of each kernel's worker, to explain why it has not loaded.
window.Worker = class extends Worker {
  constructor(url, options) {
    super(url, options);
    this.url = String(url);
  }
};

// On a host that isolates its pages, JupyterLite would talk to its kernels through shared memory. Its library can read
// a reply there before that is complete, which ends Python. So all hosts use messages and the service worker.
Object.defineProperty(window, "crossOriginIsolated", { value: false });
