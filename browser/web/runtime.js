// Starts Pyodide in a worker, for a kernel of JupyterLite or a live page. It adds Stop, a guard against overflows of the
// browser's stack, and reports of failures. `supervisor.js` is the page's side.
//
// Pyodide documents an interrupt buffer as a SharedArrayBuffer, which needs headers that static hosts do not send. It
// only reads and writes element 0, so an object with a getter works too. The tests of Stop hold that.

const FOLDER = new URL(".", import.meta.url).href;
const SIGINT = 2,
  SIGUSR1 = 10,
  SIGUSR2 = 12;
/** The time between two checks for Stop. Each costs a synchronous request of a few milliseconds. */
const POLL_MS = 500;
/** The time without a byte after which a download is reported as stalled. */
const STALL_MS = 20_000;
/** The number of messages after which the worker asks the page for a receipt. */
const RECEIPT_MESSAGES = 100;

const nativeFetch = fetch.bind(self);
const tell = (kind, value) => postMessage({ distlab: kind, value });

// -- downloads ---------------------------------------------------------------------------------------

/** Downloads a file whole, and returns its response. `received` gets the size of each chunk. */
async function download(url, received = () => {}) {
  const chunks = [];
  let timer, fault;
  const watch = () => {
    clearTimeout(timer);
    timer = setTimeout(
      tell,
      STALL_MS,
      "stalled",
      `The download of ${pathOf(url)} has stalled. Check your connection, or reload the page.`,
    );
  };
  try {
    watch();
    // Without revalidation, a browser could mix the files of two versions of the site.
    const response = await nativeFetch(url, { cache: "no-cache" });
    if (!(fault = faultOf(response, url)))
      for (let reader = response.body.getReader(), chunk; (chunk = (await reader.read()).value); watch()) {
        chunks.push(chunk);
        received(chunk.length);
      }
  } catch {
    fault = brokenDownload(url);
  }
  clearTimeout(timer);
  if (fault) throw new Error(fault);
  return new Response(
    new ReadableStream({ start: (stream) => (chunks.forEach((chunk) => stream.enqueue(chunk)), stream.close()) }),
  );
}

/** Downloads the runtime, packages with all that they need, and single archives. Returns the responses by address. */
async function downloadAll(lock, packages, archives) {
  const names = new Set(packages);
  for (const name of names) for (const needed of lock.packages[name].depends) names.add(needed);
  const files = { ...lock.runtime };
  for (const name of [...names, ...archives]) files[lock.packages[name].file_name] = lock.packages[name];
  const total = Object.values(files).reduce((sum, file) => sum + file.size, 0);
  let loaded = 0,
    shown = 0;
  const received = (bytes) => {
    const percent = Math.floor((100 * (loaded += bytes)) / total);
    if (percent > shown) tell("progress", (shown = percent));
  };
  const entries = Object.entries(files).map(async ([name, { size }]) => {
    let length = 0;
    const response = await download(FOLDER + name, (bytes) => ((length += bytes), received(bytes)));
    if (length !== size)
      throw new Error(`The file ${pathOf(FOLDER + name)} has ${length} bytes, but should have ${size}. ${TELL_HOST}`);
    return [FOLDER + name, response];
  });
  return new Map(await Promise.all(entries));
}

/** Lets Pyodide's requests take the downloaded responses. It would only log a failure, and then wait forever. */
function serve(responses) {
  self.fetch = async (resource, options) => {
    const url = String(resource);
    if (!url.startsWith(FOLDER)) return nativeFetch(resource, options);
    const isWasm = url.endsWith(".wasm"),
      stored = isWasm ? `${url}.gzip` : url;
    const response =
      responses.get(stored) ??
      (await download(stored).catch((error) => (tell("missing", error.message), Promise.reject(error))));
    responses.delete(stored);
    if (!isWasm) return response;
    return new Response(response.body.pipeThrough(new DecompressionStream("gzip")), {
      headers: { "Content-Type": "application/wasm" },
    });
  };
}

// -- signals -----------------------------------------------------------------------------------------

/** Returns whether the page has revoked an object URL. A busy worker gets no messages, but it can request a URL. */
function isRevoked(url) {
  try {
    const request = new XMLHttpRequest();
    request.open("GET", url, false);
    request.send();
    return false;
  } catch (error) {
    return error.name === "NetworkError";
  }
}

/** Makes the worker wait while the page is behind with its messages. The page would see Stop only after all of them. */
function awaitReceipts() {
  const post = postMessage.bind(self);
  let count = 0,
    receipt;
  self.postMessage = (...parts) => {
    post(...parts);
    if (++count % RECEIPT_MESSAGES) return;
    while (receipt && !isRevoked(receipt));
    post({ distlab: "receipt", value: (receipt = URL.createObjectURL(new Blob())) });
  };
}

/** An object URL that the page revokes for Stop. */
class StopToken {
  renew() {
    this.url = URL.createObjectURL(new Blob());
    // A content security policy may forbid the request. The page then offers a restart in place of Stop.
    if (isRevoked(this.url)) this.url = null;
    tell("token", this.url);
  }

  /** Returns whether Stop was pressed since the last call. */
  take() {
    if (!this.url || !isRevoked(this.url)) return false;
    this.renew();
    return true;
  }
}

/** Returns how many more frames of WebAssembly fit on the browser's stack, less those until Python's next check. */
function framesLeft() {
  let levels = 0; // each takes 8 kB, as 45 frames do
  function descend() {
    return ++levels < 64 && !descend.apply(null, arguments);
  }
  try {
    descend.apply(null, Array(1000).fill(0));
  } catch {}
  // A cell runs on a stack of its own, which JavaScript cannot probe. Chromium's overflows from 5,800 frames on.
  return Math.min(45 * (levels - 16), 5000 - (countFrames() || 0));
}

/** Returns the number of frames on the browser's stack, up to 5,000. Only Chromium tells it; others give NaN. */
function countFrames() {
  const { stackTraceLimit, prepareStackTrace } = Error;
  Object.assign(Error, { stackTraceLimit: 5000, prepareStackTrace: (_, frames) => frames.length });
  const count = Number(new Error().stack);
  Object.assign(Error, { stackTraceLimit, prepareStackTrace });
  return count;
}

/**
 * Returns a function that gives a signal if the browser's stack is nearly full, which would end Python. Python watches
 * only its own stack in WebAssembly's memory. That grows downwards by at least ten bytes a frame, so it tells when to look.
 */
function stackGuard(module) {
  const { _emscripten_stack_get_base: base, _emscripten_stack_get_current: current } = module;
  // In Firefox, recursion overflows once that stack has 330 kB. Native code may use more, so Python checks its depth too.
  const [shallow, deep] = [base() - 30_000, countFrames() ? 0 : base() - 280_000];
  let highest = 0,
    allowance = 0;
  return () => {
    const position = current();
    if (position > highest) highest = position;
    // Python checks after every 50 calls. A shallow stack has room for more.
    if (position > shallow) module.HEAP32[module.__Py_emscripten_signal_clock >>> 2] = 250;
    if (position > shallow || highest - position < allowance) return 0;
    const frames = framesLeft();
    [highest, allowance] = [position, Math.max(Math.min(10 * frames, position - deep), 2000)];
    return frames <= 0 ? SIGUSR2 : position < deep ? SIGUSR1 : 0;
  };
}

/** Returns a function that makes Python check for signals sooner while its calls are slow, such as writes of long texts. */
function signalPacer(module) {
  const clock = module.__Py_emscripten_signal_clock >>> 2;
  let calls = 1,
    last = 0;
  return (now) => {
    calls = now - last > POLL_MS / 2 ? 1 : 2 * calls;
    module.HEAP32[clock] = Math.min(module.HEAP32[clock], calls);
    last = now;
  };
}

/** Installs the interrupt buffer, and handles the page's messages. */
function installSignals(pyodide) {
  const python = pyodide.pyimport("_distlab_signals");
  const token = new StopToken(),
    checkStack = stackGuard(pyodide._module),
    pace = signalPacer(pyodide._module);
  let nextPoll = 0,
    isMuted = false;
  token.renew();
  pyodide.setInterruptBuffer({
    get 0() {
      const overflow = checkStack();
      if (overflow) return overflow;
      const now = Date.now();
      pace(now);
      if (Math.abs(now - nextPoll + POLL_MS) < POLL_MS || isMuted) return 0;
      nextPoll = now + POLL_MS;
      return token.take() ? SIGINT : 0;
    },
    set 0(_) {},
  });
  addEventListener("message", ({ data }) => {
    if (!data?.distlab) return;
    isMuted = true;
    try {
      // A Stop that came too late for the last execution must not end the next one.
      if (data.distlab === "begin") (token.take(), python.note_tasks());
      else if (python.cancel_new_tasks()) token.take();
    } finally {
      isMuted = false;
    }
  });
}

// -- the start ---------------------------------------------------------------------------------------

function reportDeath(pyodide) {
  const report = (error) => {
    const cause = /call stack|too much recursion/.test(error.message)
      ? "recursion has overflowed the browser's stack"
      : error.message;
    tell("ended", `Python has ended with a fatal error: ${cause}. Its variables are lost.`);
  };
  // JupyterLite would replace the callback with one that only writes to its log.
  Object.defineProperty(pyodide._api, "on_fatal", { get: () => report, set() {} });
}

/** Takes the options of Pyodide's function of this name. `archives` names packages that the caller will fetch. */
export async function loadPyodide({ archives = [], ...options }) {
  try {
    const lock = await (await download(`${FOLDER}pyodide-lock.json`)).json();
    serve(await downloadAll(lock, options.packages, archives));
    const [loader, module] = await Promise.all([import(`${FOLDER}pyodide.js`), import(`${FOLDER}pyodide.asm.js`)]);
    const own = {
      indexURL: FOLDER,
      packageBaseUrl: FOLDER,
      lockFileContents: lock,
      createPyodideModule: module.default,
    };
    const pyodide = await Promise.race([loader.loadPyodide({ ...options, ...own }), compilationFailure()]);
    if (options.packages.some((name) => !pyodide.loadedPackages[name]))
      throw new Error(`A package is damaged. ${TELL_HOST}`);
    reportDeath(pyodide);
    repairDrives(pyodide);
    if (options.packages.includes("pyodide-kernel")) pyodide.pyimport("_distlab_kernel");
    installSignals(pyodide);
    awaitReceipts();
    return pyodide;
  } catch (error) {
    tell("ended", `Python could not start. ${error.message}`);
    throw error;
  }
}

/** Returns a promise that is rejected if the browser cannot run Pyodide. Its loader would wait forever. */
function compilationFailure() {
  const instantiate = WebAssembly.instantiateStreaming;
  return new Promise((_, reject) => {
    WebAssembly.instantiateStreaming = (...parts) => {
      WebAssembly.instantiateStreaming = instantiate;
      const result = instantiate(...parts);
      result.catch((error) =>
        reject(
          new Error(`Close other tabs, or try a current Chrome or Firefox. This browser reports: ${error.message}`),
        ),
      );
      return result;
    };
  });
}
