// Offline use. The service worker (static/offline.js) keeps every file that a page has used, and a button fetches the
// rest of the site through it.

import { isDownloading } from "./engine.js";
import { button, root, setProgress, setStatus } from "./site.js";

/** Files are saved once no request has completed for this long. */
const SAVE_DELAY_MS = 500;
/** A worker that has failed to install never answers, and neither does that of version 1.0. */
const WORKER_TIMEOUT_MS = 60000;
const PARALLEL_DOWNLOADS = 6;

let download = null;

/** Sends a request to the service worker, and returns its answer. */
async function ask(request) {
  const { port1, port2 } = new MessageChannel();
  (await navigator.serviceWorker.ready).active.postMessage(request, [port2]);
  const { data } = await new Promise((resolve) => (port1.onmessage = resolve));
  if (data.error) throw new Error(data.error);
  return data;
}

/** Installs the service worker, and tells it about the files that were fetched before it controlled this page. */
export async function keepUsedFiles() {
  await navigator.serviceWorker.register(new URL("offline.js", root));
  const used = new Set();
  let timer;
  const save = async () => {
    // Leave the connection to a part that the user is waiting for.
    if (isDownloading()) return saveSoon();
    await ask({ save: [...used] });
    // End-to-end tests wait for this before they cut the connection.
    document.documentElement.dataset.offline ??= "used";
  };
  const saveSoon = () => {
    clearTimeout(timer);
    // After a failure, the next request of the page tries again.
    timer = setTimeout(() => save().catch(() => {}), SAVE_DELAY_MS);
  };
  // A request is listed only once it has completed, which may be after the service worker has taken over.
  new PerformanceObserver((entries) => {
    for (const { name } of entries.getEntries()) used.add(name);
    saveSoon();
  }).observe({ type: "resource", buffered: true });
}

/** Settles as `answer` does, unless the signal aborts first. */
function untilAborted(answer, signal) {
  return Promise.race([answer, new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)))]);
}

/** The page makes the requests, because browsers stop a service worker that is busy for minutes. */
async function saveSite(signal) {
  if (!navigator.serviceWorker) throw new Error("this browser does not allow it here");
  await navigator.serviceWorker.register(new URL("offline.js", root));
  const { missing } = await untilAborted(ask({ save: [] }), AbortSignal.any([signal, AbortSignal.timeout(WORKER_TIMEOUT_MS)]));
  const totalBytes = missing.reduce((sum, file) => sum + file.bytes, 0);
  let savedBytes = 0;
  const fetchRemaining = async () => {
    for (let file; (file = missing.pop()); ) {
      await (await fetch(file.url, { signal })).arrayBuffer();
      savedBytes += file.bytes;
      setProgress(savedBytes / totalBytes);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_DOWNLOADS }, fetchRemaining));
  // The worker fetches whatever it has not seen, which is everything if a forced reload has bypassed it.
  await untilAborted(ask({ saveAll: true }), signal);
}

async function onSavePressed() {
  if (download) return;
  download = new AbortController();
  const close = button("Close", () => setStatus(null));
  setProgress(0);
  setStatus("Saving the site for offline use", button("Cancel", () => download.abort()));
  try {
    await saveSite(download.signal);
    setProgress(1);
    setStatus("Saved. Everything but the search now works without a connection.", close);
    document.documentElement.dataset.offline = "all";
  } catch (error) {
    const retry = button("Retry", onSavePressed);
    setStatus(download.signal.aborted ? null : `The site could not be saved: ${error.message}.`, retry, close);
    download.abort();
  }
  download = null;
}

addEventListener("click", ({ target }) => target.closest?.("#app [data-role=save-offline]") && onSavePressed());
