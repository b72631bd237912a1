// An extension of JupyterLab for the site. It is written in the form that JupyterLab's builder would produce, which needs
// no build. Names with an underscore are private parts of JupyterLite, whose version is pinned; the tests use each.

// -- kernels -----------------------------------------------------------------------------------------

const OTHER_REQUESTS = [
  "completeRequest",
  "inspectRequest",
  "isCompleteRequest",
  "commInfoRequest",
  "commOpen",
  "commMsg",
  "commClose",
];

/** Makes a kernel answer every request, also after its Python has failed. Returns its supervisor. */
function superviseKernel(kernel, restart) {
  const actions = { "Restart Python": restart };
  const supervisor = new Supervisor(kernel._worker, kernel._worker.url, (kind, value) => {
    if (kind === "progress") notify(kernel.id);
    else if (kind === "missing") notifyDownload(value);
    else notify(kernel.id, value, actions);
  });
  const ready = kernel.ready.catch(async (reason) => {
    // The worker's own report, which arrives first, is lost if its first module is.
    const fault =
      supervisor.token === undefined ? await diagnose(`${COURSE}pyodide/runtime.js`) : `${TELL_HOST}\n${reason}`;
    if (!kernel.isDisposed) supervisor.end(`Python could not start. ${fault}`);
  });
  Object.defineProperty(kernel, "ready", { value: Promise.race([ready, supervisor.ended]).catch(() => {}) });
  kernel.disposed.connect(() => (clearTimeout(supervisor.timer), notify(kernel.id)));

  const execute = kernel.executeRequest.bind(kernel);
  kernel.executeRequest = async (content) => {
    try {
      return await supervisor.run(() => execute(content));
    } catch (error) {
      const text = supervisor.failure
        ? `${supervisor.failure}\nTo try again, choose Kernel > Restart Kernel.`
        : error.message;
      const failure = { ename: supervisor.failure ? "PythonEnded" : "Error", evalue: text, traceback: [text] };
      kernel.publishExecuteError(failure, kernel.parentHeader);
      return { status: "error", execution_count: kernel.executionCount, ...failure };
    } finally {
      if (!supervisor.failure) notify(kernel.id);
    }
  };
  for (const name of OTHER_REQUESTS) {
    const request = kernel[name].bind(kernel);
    kernel[name] = (content) => supervisor.run(() => request(content)).catch(() => ({ status: "error", comms: {} }));
  }
  return supervisor;
}

/** Connects the button "Interrupt the kernel", which in JupyterLite only cancels the cells that wait. */
function superviseKernels(app, client) {
  const supervisors = new Map();
  client.changed.connect((_, { key, newValue }) => {
    const restart = () =>
      [...app.shell.widgets("main")]
        .find((widget) => widget.sessionContext?.session?.kernel?.id === key)
        ?.sessionContext.restartKernel();
    if (newValue)
      supervisors.set(
        key,
        superviseKernel(newValue, () => restart() ?? client.restart(key)),
      );
    else supervisors.delete(key);
  });
  const interrupt = client.interrupt.bind(client);
  client.interrupt = (id) => (supervisors.get(id)?.stop(), interrupt(id));
}

/** Passes all messages of each kernel through a limiter of `lab_output.js`. */
function limitOutputs(client) {
  client.changed.connect((_, { newValue: kernel }) => {
    if (!kernel) return;
    const limiter = new OutputLimiter(kernel._sendMessage);
    kernel._sendMessage = (message) => limiter.add(message);
  });
  // The prompt of input() comes from the client, and must not overtake what was printed before.
  client._kernelSends.get = (id) => client._kernels.get(id)?._sendMessage;
}

/** Answers the request for a kernel's widgets, which JupyterLite ignores. Saved widgets would be "loading" forever. */
function listWidgets(client, { KernelMessage }) {
  client.changed.connect((_, { newValue: kernel }) => {
    if (!kernel) return;
    const handle = kernel.handleMessage.bind(kernel);
    kernel.handleMessage = async (request) => {
      const { header } = request;
      if (header.msg_type === "comm_info_request") {
        const reply = { msgType: "comm_info_reply", channel: "shell", session: header.session, parentHeader: header };
        const content = await kernel.commInfoRequest(request.content);
        kernel._sendMessage(KernelMessage.createMessage({ ...reply, content }));
      }
      return handle(request);
    };
  });
}

/** Lets a notebook that was open at the last visit start its Python only when it is shown. */
function deferKernels(app) {
  const starts = new WeakMap();
  let isRestored = false;
  app.docRegistry.addWidgetExtension("Notebook", {
    createNew(panel, { path, sessionContext }) {
      if (isRestored || LINKED.includes(path)) return;
      // The session stays unready meanwhile. One that is ready without a kernel would get no widgets later.
      const initialize = sessionContext.initialize.bind(sessionContext);
      const shown = new Promise((resolve) => starts.set(panel, resolve));
      sessionContext.initialize = () => shown.then(initialize);
    },
  });
  const start = () => starts.get(app.shell.currentWidget)?.();
  app.restored.then(() => {
    isRestored = true;
    if (!LINKED.length) start(); // a linked document comes to the front only later, or never if it is missing
    app.shell.node.addEventListener("pointerdown", start);
    app.shell.node.addEventListener("keydown", start, true);
    app.shell.currentChanged.connect(start);
  });
}

// -- files -------------------------------------------------------------------------------------------

function toBase64(blob) {
  return new Promise((resolve, reject) => {
    const reader = Object.assign(new FileReader(), {
      onload: () => resolve(reader.result.split(",").at(-1)),
      onerror: reject,
    });
    reader.readAsDataURL(new Blob([blob]));
  });
}

/** Returns the response for a file of the site. A failed download must not look like a missing or empty file. */
async function fetchFile(path) {
  const url = COURSE + path.split("/").map(encodeURIComponent).join("/");
  const response = await fetch(url).catch(() => null);
  if (!response?.ok) throw new Error(response ? faultOf(response, url) : brokenDownload(url));
  return response;
}

/** Returns null for the error of a missing file, and throws any other. */
function unlessMissing(error) {
  if (error.response?.status !== 404) throw error;
  return null;
}

/** Makes a folder fail while its list cannot be downloaded. JupyterLite would take it for empty until a reload. */
function keepLists(drive, { DriveContentsProcessor }) {
  const listed = drive._getServerDirectory.bind(drive);
  drive._getServerDirectory = async (path) => {
    const files = await listed(path),
      names = path.split("/").filter((name) => name && name !== ".");
    if (files.size || !names.length) return files;
    if ((await drive._getServerDirectory(names.slice(0, -1).join("/"))).get(names.at(-1))?.type !== "directory")
      return files;
    drive._serverContents.delete(path);
    await fetchFile(`api/contents/${names.join("/")}/all.json`);
    return listed(path);
  };
  DriveContentsProcessor.prototype.lookup = async function (request) {
    const mode = await this.getmode(request).catch(unlessMissing);
    return { ok: mode !== null, mode };
  };
}

/** Gives Python the bytes of each file. JupyterLite would decode or parse it, depending on its suffix and content type. */
function keepBytes(drive, { DriveContentsProcessor }) {
  const fromServer = drive._getServerContents.bind(drive);
  drive._getServerContents = async (path, options) => {
    const model = await fromServer(path);
    if (!model || !options?.content) return model;
    if (model.type !== "directory" && (await (await drive.storage).getItem(path))) return model; // the edited copy counts
    if (model.type === "directory" || (model.type === "notebook" && !options.asBytes)) return fromServer(path, options);
    const response = await fetchFile(`files/${path}`);
    const mimetype = response.headers.get("Content-Type");
    return { ...model, mimetype, format: "base64", content: await toBase64(await response.blob()) };
  };
  DriveContentsProcessor.prototype.get = async function ({ path }) {
    const model = await this.contentsManager.get(path, { content: true, asBytes: true }).catch(unlessMissing);
    if (!model || model.type === "directory") return null;
    const text = model.format === "json" ? JSON.stringify(model.content) : model.content;
    return { format: "base64", content: model.format === "base64" ? text : await toBase64(text) };
  };
}

/** Gives JupyterLab each file in the form that a Jupyter server would. */
function convertForLab(drive) {
  const get = drive.get.bind(drive);
  drive.get = async (path, options) => {
    const model = await get(path, options);
    if (!options?.content || options.asBytes || model.type === "directory") return model;
    // Download would take base64 for the text itself, if the type is that of a text.
    if (model.type !== "notebook")
      return model.format === "base64" && /^text\/(plain|json)$/.test(model.mimetype)
        ? { ...model, mimetype: "application/octet-stream" }
        : model;
    if (options.format && options.format !== "json") return model;
    const notebook = model.format === "json" ? model : await get(path, { ...options, format: "json" });
    // JupyterLab would join the lines of a stream with commas.
    for (const output of (notebook.content.cells ?? []).flatMap((cell) => cell.outputs ?? []))
      if (Array.isArray(output.text)) output.text = output.text.join("");
    return notebook;
  };
}

/** Lets a name contain "%". JupyterLite decodes most paths as if they were URLs. */
function keepNames(drive) {
  for (const name of [
    "get",
    "save",
    "delete",
    "getDownloadUrl",
    "createCheckpoint",
    "restoreCheckpoint",
    "deleteCheckpoint",
  ]) {
    const method = drive[name].bind(drive);
    drive[name] = (path, options) => {
      const result = method(path.replaceAll("%", "%25"), options);
      // Only the path of an image in Markdown does arrive encoded.
      const mayBeImage = name === "get" && options?.content && !options.asBytes && /%\w\w/.test(path);
      return mayBeImage ? result.catch(() => method(path, options)) : result;
    };
  }
  drive.rename = async (path, newPath) => {
    const file = await drive.get(path, { content: true, asBytes: true });
    await drive._ensureParentDirectoryExists(newPath);
    const moved = { ...file, name: newPath.split("/").at(-1), path: newPath, last_modified: new Date().toISOString() };
    await (await drive.storage).setItem(newPath, moved);
    if (file.type === "directory")
      for (const { name } of file.content) await drive.rename(`${path}/${name}`, `${newPath}/${name}`);
    await drive.forgetPath(path);
    await (await drive.checkpoints).removeItem(newPath); // those of a replaced file
    drive.fileChanged.emit({ type: "rename", oldValue: { path }, newValue: moved });
    return moved;
  };
}

/** Answers each of Python's requests for a file, as `drive.js` expects. After an exception, Python would wait forever. */
function reportFileErrors({ DriveContentsProcessor: { prototype } }) {
  const { processDriveRequest } = prototype;
  prototype.processDriveRequest = function (request) {
    return processDriveRequest.call(this, request).catch((error) => {
      if (error.response?.status === 404) return { errorCode: "ENOENT" };
      const isFull = error.name === "QuotaExceededError";
      const reason = isFull ? "The browser's storage is full. Download and delete some files." : error.message;
      notify("file", `Python could not use ${request.path}. ${reason}`);
      return { errorCode: isFull ? "ENOSPC" : "EIO" };
    });
  };
}

/** Keeps the tab of a file that a rename replaces from saving its old contents over the new ones. */
function followRenames({ shell, serviceManager: { contents, sessions } }) {
  const isAt = (found, path) => found?.path === contents.normalize(path); // Python's paths start with a slash
  const tabsOf = (path) => [...shell.widgets("main")].filter((tab) => isAt(tab.context, path));
  const rename = contents.rename.bind(contents);
  contents.rename = async (path, newPath) => {
    const [isOpen, replaced] = [tabsOf(path).length > 0, tabsOf(newPath)];
    const session = [...sessions.running()].find((running) => isAt(running, newPath));
    const moved = await rename(path, newPath);
    for (const tab of replaced) {
      if (isOpen) tab.dispose();
      else await tab.context.revert().catch(() => tab.dispose());
    }
    // The renamed notebook brings its own Python.
    if (isOpen && session) await sessions.shutdown(session.id);
    return moved;
  };
}

/** Returns the path to which the user's rename leads, and refuses one under which the file would be lost. */
function checkedPath(path, newPath) {
  if (newPath.startsWith(`${path}/`)) throw new Error(`"${path}" cannot be moved into itself.`);
  const isHidden = (some) => some.split("/").at(-1).startsWith(".");
  if (isHidden(newPath) && !isHidden(path))
    throw new Error(`"${newPath}" would be hidden. Choose a name that does not start with a dot.`);
  return path.endsWith(".ipynb") && !newPath.endsWith(".ipynb") ? `${newPath}.ipynb` : newPath;
}

/** Makes a rename ask before it replaces a file, and a new file take a name that is free. */
function preventOverwrites(contents, drive, { DriveContentsProcessor }, { Dialog, showDialog }) {
  const rename = contents.rename.bind(contents);
  contents.rename = async (path, typedPath) => {
    const newPath = checkedPath(path, typedPath);
    if (path === newPath) return contents.get(path, { content: false });
    const [source, target] = await Promise.all(
      [path, newPath].map((name) => contents.get(name, { content: false }).catch(unlessMissing)),
    );
    if (target) {
      if ([source?.type, target.type].includes("directory"))
        throw new Error(`"${newPath}" already exists. Choose another name.`);
      const buttons = [Dialog.cancelButton(), Dialog.warnButton({ label: "Overwrite" })];
      const { button } = await showDialog({
        title: "Overwrite file?",
        body: `"${newPath}" already exists. Its contents would be lost.`,
        buttons,
        defaultButton: 0,
      });
      if (!button.accept) throw "File not renamed"; // JupyterLab's own value for this, which shows no error
    }
    return rename(path, newPath);
  };
  // os.replace must not ask.
  DriveContentsProcessor.prototype.rename = async ({ path, data: { newPath } }) => {
    const target = await contents.get(newPath, { content: false }).catch(unlessMissing);
    if (target?.type === "directory" && (await contents.get(newPath, { content: true })).content.length)
      return { errorCode: "ENOTEMPTY" };
    await rename(path, newPath);
    return null;
  };

  const count = drive._incrementCounter.bind(drive);
  drive._incrementCounter = async (type) => {
    const paths = await (await drive.storage).keys();
    for (;;) {
      const number = await count(type),
        name = new RegExp(`(^|/)untitled( folder)?${number || ""}(\\.|$)`, "i");
      if (!paths.some((path) => name.test(path))) return number;
    }
  };
}

// -- the window --------------------------------------------------------------------------------------

/** Lets File > Print use the styles of `lab.css`. JupyterLab would ask a server to convert the notebook. */
function printInBrowser(app, { Printing }) {
  app.docRegistry.addWidgetExtension("Notebook", {
    createNew: (panel) => void (panel[Printing.symbol] = () => async () => print()),
  });
  app.shell.currentChanged.connect((_, { oldValue, newValue }) => {
    oldValue?.removeClass("distlab-printed");
    if (newValue?.hasClass("jp-NotebookPanel")) newValue.addClass("distlab-printed");
  });
}

/** On a phone, closes the list of files whenever a document comes to the front. */
function fitNarrowScreens(app) {
  const collapse = () =>
    innerWidth < 760 && !app.shell.leftCollapsed && app.shell.currentWidget?.context && app.shell.collapseLeft();
  // A link and a saved layout open the list again a little later, so it stays closed until the visitor acts.
  app.shell.currentChanged.connect(() => (collapse(), app.shell.layoutModified.connect(collapse)));
  for (const name of ["pointerdown", "keydown"])
    addEventListener(name, () => app.shell.layoutModified.disconnect(collapse), true);
}

// -- the module that JupyterLab loads ----------------------------------------------------------------

let sharedPackages;
(window._JUPYTERLAB ??= {}).distlab = {
  init: (scope) => void (sharedPackages = scope),
  async get() {
    const load = async (name) => (await Object.values(sharedPackages[name])[0].get())();
    const [lite, services, apputils] = await Promise.all(
      ["@jupyterlite/services", "@jupyterlab/services", "@jupyterlab/apputils"].map(load),
    );
    const activate = (app, client, drive) => {
      app.restored.then(() => (clearTimeout(startTimer), notify("start")));
      superviseKernels(app, client);
      limitOutputs(client);
      listWidgets(client, services);
      deferKernels(app);
      keepBytes(drive, lite);
      keepLists(drive, lite);
      keepNames(drive);
      convertForLab(drive);
      reportFileErrors(lite);
      followRenames(app);
      preventOverwrites(app.serviceManager.contents, drive, lite, apputils);
      printInBrowser(app, apputils);
      fitNarrowScreens(app);
    };
    const plugin = {
      id: "distlab:site",
      autoStart: true,
      requires: [lite.IKernelClient, services.IDefaultDrive],
      activate,
    };
    return () => ({ __esModule: true, default: plugin });
  },
};
