// Downloads and starts the wasm module, showing progress, and later fetches the module's separately loaded parts. Also
// provides the error and crash screens, which must work without the module and preserve the user's scenario.

import { button, element, engine, loadStyleSheet, pointAtStatus, reportFailure, root, setProgress, setStatus } from "./site.js";

export const LOADING = "Loading the engine";

const STALL_TIMEOUT_MS = 6000;
/** The download of a part fails after this long without data, so that the user can retry it. */
const PART_TIMEOUT_MS = 30000;
const CACHE_TIMEOUT_MS = 3000;

function scenarioField(value) {
  return element("label", {}, "Your scenario", element("textarea", { readOnly: true, value }));
}

/** Safari cannot iterate over a stream directly. */
async function* chunks(stream) {
  for (const reader = stream.getReader(); ; ) {
    const { done, value } = await reader.read();
    if (done) return;
    yield value;
  }
}

/** The scenario in the URL fragment; for a damaged link, the readable prefix. */
async function linkedScenario() {
  const base64 = location.hash.match(/^#1\.([\w-]+)/)?.[1].replaceAll("-", "+").replaceAll("_", "/");
  if (!base64) return "";
  const decoder = new TextDecoder();
  let text = "";
  try {
    const compressed = new Response(Uint8Array.from(atob(base64), (char) => char.charCodeAt(0)));
    for await (const chunk of chunks(compressed.body.pipeThrough(new DecompressionStream("deflate")))) {
      text += decoder.decode(chunk, { stream: true });
    }
  } catch {}
  return text;
}

function explain(error) {
  if (!globalThis.WebAssembly) {
    return "Shardlab needs WebAssembly, which this browser does not provide. Some browsers disable it in their strictest security mode.";
  }
  if (location.protocol === "file:") {
    return "Browsers cannot load the engine from a local file. Run “python3 -m http.server” in this folder and open http://localhost:8000.";
  }
  if (globalThis.origin === "null") {
    return "This sandboxed frame may not load the engine. The frame needs “allow-same-origin”, or the host must send “Access-Control-Allow-Origin: *”.";
  }
  if (/unsafe-eval|content security|\bCSP\b/i.test(error.message)) {
    return "The host’s Content-Security-Policy blocks WebAssembly. Its script-src must allow “wasm-unsafe-eval”.";
  }
  if (error instanceof WebAssembly.LinkError) {
    return "The script and the engine are from different builds. The site was just updated, or a cache holds an old file.";
  }
  if (error instanceof WebAssembly.CompileError) {
    return "The downloaded engine is incomplete or damaged.";
  }
  return `The engine could not be loaded: ${error.message}.`;
}

/** Reports a failure or a stall, with a button to try again and with the text of a linked scenario. */
export async function offerRetry(sentence) {
  const retry = async () => {
    // Replace damaged copies in the HTTP cache, which a plain reload would reuse.
    const urls = [engine.dataset.module, engine.href];
    const answers = await Promise.allSettled(urls.map((url) => fetch(url, { cache: "reload" })));
    // Without a connection, a reload would replace the text with the browser's error page.
    if (answers.some((answer) => answer.status === "fulfilled")) location.reload();
    else pointAtStatus();
  };
  const text = await linkedScenario();
  reportFailure(sentence, retry, text && scenarioField(text));
}

/** Fetches a wasm file of a known size, and reports the length of each chunk that arrives. */
async function fetchWasm(url, size, onChunk, options) {
  const response = await fetch(url, options);
  if (!response.ok) {
    const message = `${response.url.split("/").pop()}: ${response.status} ${response.statusText}`;
    throw Object.assign(new Error(message), { status: response.status });
  }
  // Content-Length is the compressed size, while the stream yields decompressed bytes.
  const bytes = new Uint8Array(size);
  let received = 0;
  for await (const chunk of chunks(response.body)) {
    if (received + chunk.length > bytes.length) throw new WebAssembly.LinkError("module is too long");
    bytes.set(chunk, received);
    received += chunk.length;
    onChunk(chunk.length);
  }
  if (received < bytes.length) throw new WebAssembly.CompileError("module is truncated");
  return bytes;
}

/** Fetches the JavaScript bindings, the main wasm file and the style sheet in parallel, reporting progress and stalls. */
async function downloadMainModule(styles) {
  const size = Number(engine.dataset.bytes);
  let received = 0;
  let stallTimer;
  let isStalled = false;
  let isSettled = false;
  const onStall = () => {
    isStalled = true;
    offerRetry(`No data received for ${STALL_TIMEOUT_MS / 1000} s. Waiting for the connection.`);
  };
  const onChunk = (length) => {
    // If the bindings failed to load, the error message must stay.
    if (isSettled) return;
    if (isStalled) setStatus(LOADING);
    isStalled = false;
    clearTimeout(stallTimer);
    stallTimer = setTimeout(onStall, STALL_TIMEOUT_MS);
    received += length;
    setProgress(received / size);
  };
  onChunk(0);
  try {
    return await Promise.all([import(engine.dataset.module), fetchWasm(engine.href, size, onChunk), styles]);
  } finally {
    isSettled = true;
    clearTimeout(stallTimer);
  }
}

/**
 * The downloads of parts that are in progress, or null if there are none. A part consists of several files, which are
 * requested together. They form one batch, so that they share one progress bar and one timeout.
 */
let batch = null;
/** The URLs of all files of parts that this page has requested so far. */
const requestedFiles = new Set();

export const isDownloading = () => batch !== null;

function startBatch() {
  const controller = new AbortController();
  const giveUp = () => controller.abort(new Error(`no data received for ${PART_TIMEOUT_MS / 1000} s`));
  let timer = setTimeout(giveUp, PART_TIMEOUT_MS);
  globalThis.shardlabDownloadFailure = undefined;
  const started = {
    pendingFiles: 0,
    expectedBytes: 0,
    receivedBytes: 0,
    signal: controller.signal,
    onChunk(length) {
      clearTimeout(timer);
      timer = setTimeout(giveUp, PART_TIMEOUT_MS);
      started.receivedBytes += length;
      const fraction = started.receivedBytes / started.expectedBytes;
      dispatchEvent(new CustomEvent("shardlab-download-progress", { detail: fraction }));
    },
  };
  return started;
}

function explainPartFailure(error) {
  if (error.status === 404) {
    return "The site may have been updated since this page was opened. If Retry does not help, reload the page.";
  }
  // `fetchWasm` throws these for a file that is too short or too long.
  if (error instanceof WebAssembly.CompileError || error instanceof WebAssembly.LinkError) {
    return "The downloaded file is incomplete or damaged.";
  }
  return `The download failed: ${error.message.replace(/\.$/, "")}.`;
}

/**
 * Fetches one file of a part on behalf of parts.js. The application learns of the progress from an event, and of the
 * reason for a failure from a global; see web/ui/src/shell.rs.
 */
globalThis.shardlabFetchPart = async (url, size) => {
  const current = (batch ??= startBatch());
  current.pendingFiles += 1;
  current.expectedBytes += size;
  // A second request is a retry, which must not get the same damaged copy from a cache.
  const cache = requestedFiles.has(url.href) ? "reload" : "default";
  requestedFiles.add(url.href);
  try {
    return await fetchWasm(url, size, current.onChunk, { cache, signal: current.signal });
  } catch (error) {
    globalThis.shardlabDownloadFailure = explainPartFailure(current.signal.reason ?? error);
    throw error;
  } finally {
    current.pendingFiles -= 1;
    if (current.pendingFiles === 0) batch = null;
  }
};

/** Downloads the main module and mounts the application. Returns false if that fails, and says why. */
export async function loadEngine() {
  try {
    // The error message and the search need the style sheet too.
    const styles = loadStyleSheet();
    if (!globalThis.WebAssembly) throw new Error("no WebAssembly");
    const [bindings, bytes] = await downloadMainModule(styles);
    // Runs `main`, which mounts the application. Compilation is not streamed because Firefox sometimes misses the end
    // of a stream written by a script.
    await bindings.default({ module_or_path: bytes });
    // `shardlab` has the API of the JavaScript package, and `loadLabs`.
    const { run, parse, sweep, version, loadLabs, loadQuickJs } = bindings;
    globalThis.shardlab = { run, parse, sweep, version, loadLabs, loadQuickJs };
    globalThis.wasmBindings = bindings;
    return true;
  } catch (error) {
    console.error(error);
    await offerRetry(explain(error));
    return false;
  }
}

/** The current scenario, held outside wasm memory so that it survives a panic. */
let savedScenario = "";
globalThis.shardlabSaveScenario = (text) => (savedScenario = text);

/** Shows the crash screen. Called by the panic hook. */
globalThis.shardlabShowCrashScreen = (message) => {
  if (document.getElementById("crash-screen")) return;
  const screen = element(
    "section",
    { id: "crash-screen" },
    element("h2", {}, "The engine stopped on an internal error. Your scenario is preserved below."),
    element("pre", {}, message),
    scenarioField(savedScenario),
    button("Reload the page", () => location.reload()),
  );
  screen.setAttribute("role", "alert");
  document.body.prepend(screen);
};

/** Stores an uploaded file in the browser or, without `bytes`, reads it back. Returns null on a miss or failure. */
globalThis.shardlabFile = (name, bytes) => {
  const access = async () => {
    const url = new URL(`file/${encodeURIComponent(name)}`, root);
    const cache = await caches.open("shardlab-files");
    if (bytes) return cache.put(url, new Response(bytes));
    const found = await cache.match(url);
    return found ? new Uint8Array(await found.arrayBuffer()) : null;
  };
  const timeout = new Promise((resolve) => setTimeout(resolve, CACHE_TIMEOUT_MS, null));
  return Promise.race([access().catch(() => null), timeout]);
};
