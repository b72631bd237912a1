// The page's side of `runtime.js`: it stops a worker's Python, and learns of its failures.

/** The time after which a Stop that has had no effect is reported, in milliseconds. */
const STOP_TIMEOUT = 3000;

class Supervisor {
  /** `report(kind, value)` gets "progress" with a percentage, or "stalled", "missing", "stuck" or "ended" with a message. */
  constructor(worker, url, report) {
    Object.assign(this, { worker, report, running: 0, failure: null });
    this.ended = new Promise((_, reject) => (this.reject = reject));
    this.ended.catch(() => {});
    worker.addEventListener("message", ({ data }) => {
      if (data?.distlab === "token") this.token = data.value;
      else if (data?.distlab === "receipt") URL.revokeObjectURL(data.value);
      else if (data?.distlab === "ended") this.end(data.value);
      else if (data?.distlab) report(data.distlab, data.value);
    });
    // An error without a message means that the worker's script has not loaded.
    worker.addEventListener(
      "error",
      async ({ message }) => message || this.end(`Python could not start. ${await diagnose(url)}`),
    );
  }

  /** Ends the worker. Every current and later request fails with this message. */
  end(message) {
    if (this.failure) return;
    this.failure = message;
    this.worker.terminate();
    this.reject(new Error(message));
    this.report("ended", message);
  }

  /** Calls a function that sends a request to the worker, and returns its result. */
  async run(request) {
    this.worker.postMessage({ distlab: "begin" });
    this.running++;
    try {
      return await Promise.race([this.ended, request()]);
    } finally {
      this.running--;
      clearTimeout(this.timer);
    }
  }

  /** Raises KeyboardInterrupt in the running request. */
  stop() {
    if (!this.running) return;
    if (this.token) URL.revokeObjectURL(this.token);
    this.worker.postMessage({ distlab: "stop" });
    clearTimeout(this.timer);
    this.timer = setTimeout(
      this.report,
      STOP_TIMEOUT,
      "stuck",
      "Python has not stopped yet. A restart ends it, but loses its variables.",
    );
  }
}
