// The worker of a live page: Python with distlab and numpy alone. Other packages are downloaded when code imports them.

const FIRST_PACKAGES = ["numpy", "distlab"];
const installed = new Set(FIRST_PACKAGES);

/** Returns the contents of a zstd file. They pass through Python in pieces, since its memory never shrinks. */
function decompress(pyodide, archive) {
  const zstd = pyodide.pyimport("compression.zstd");
  const [input, nothing, reader] = [pyodide.toPy(archive), pyodide.runPython("b''"), zstd.ZstdDecompressor()];
  const contents = new Uint8Array(zstd.get_frame_info(input).decompressed_size);
  for (let at = 0; at < contents.length;) {
    const piece = reader.decompress(at ? nothing : input, 1 << 20);
    const buffer = piece.getBuffer();
    if (!buffer.data.length) throw new Error("A package is damaged.");
    contents.set(buffer.data, at);
    at += buffer.data.length;
    buffer.release();
    piece.destroy();
  }
  for (const proxy of [input, reader]) proxy.destroy();
  return contents;
}

/** Writes the files of a package's archive. Pyodide takes a second longer, and links every native module at once. */
function unpack(pyodide, archive) {
  const { FS } = pyodide,
    decoder = new TextDecoder();
  const tar = decompress(pyodide, archive);
  const text = (start, length) => decoder.decode(tar.subarray(start, start + length)).split("\0")[0];
  // A header has the name, the size and the type. An entry of type L has the long name of the next one.
  for (let at = 0, longName = null; tar[at];) {
    const size = parseInt(text(at + 124, 12), 8),
      start = at + 512;
    if (text(at + 156, 1) === "L") longName = text(start, size);
    else {
      const path = `${pyodide._api.sitePackages}/${longName ?? text(at, 100)}`;
      FS.mkdirTree(path.slice(0, path.lastIndexOf("/")));
      FS.writeFile(path, tar.subarray(start, start + size), { canOwn: true });
      longName = null;
    }
    at = start + 512 * Math.ceil(size / 512);
  }
}

/** Installs the package that has a module. Returns whether there is one, and throws if a download fails. */
function install(pyodide, module) {
  const found = Object.values(pyodide.lockfile.packages).find(({ imports }) => imports.includes(module));
  if (found) installPackage(pyodide, found);
  return Boolean(found);
}

/** Downloads and unpacks a package. The request is synchronous, since an import cannot wait for a promise. */
function installPackage(pyodide, found) {
  if (installed.has(found.name)) return;
  // Its requirements come first: an import that has failed halfway cannot be repeated.
  for (const name of found.depends) installPackage(pyodide, pyodide.lockfile.packages[name]);
  const url = `${FOLDER}${found.file_name}?${found.sha256}`,
    request = new XMLHttpRequest();
  tell("installing", found.name);
  request.open("GET", url, false);
  request.responseType = "arraybuffer";
  try {
    request.send();
  } catch {}
  if (request.response?.byteLength !== found.size) throw new Error(brokenDownload(url));
  unpack(pyodide, request.response);
  installed.add(found.name);
}

const started = loadPyodide({ packages: [], archives: FIRST_PACKAGES }).then(async (pyodide) => {
  for (const name of FIRST_PACKAGES)
    unpack(pyodide, await (await fetch(FOLDER + pyodide.lockfile.packages[name].file_name)).arrayBuffer());
  const live = pyodide.pyimport("_distlab_live");
  live.start((module) => install(pyodide, module));
  return live.handle;
});
started.then(
  () => tell("started"),
  (error) => tell("ended", `Python could not start. ${TELL_HOST}\n${error.message}`),
);

/** Calls Python such that `asyncio.run` can wait, in a browser that can suspend WebAssembly. */
const call = (handle, text) => (WebAssembly.Suspending ? handle.callPromising(text) : handle(text));

addEventListener("message", async ({ data, ports: [port] }) => {
  if (!port) return;
  const handle = await started;
  try {
    port.postMessage(JSON.parse(await call(handle, JSON.stringify(data))));
  } catch (error) {
    port.postMessage({ error: error.type ?? error.message, isStopped: error.type === "KeyboardInterrupt" });
  }
});
