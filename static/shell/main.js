// The *shell* is the script that every HTML file contains. It does what must work before the wasm module has arrived,
// or without it. The post-build hook bundles this directory and inlines the result; see docs/design/loading.md.

import "./search.js";
import { loadEngine } from "./engine.js";
import { keepUsedFiles } from "./offline.js";
import { showRecording, takeOverWhenDrawn } from "./recording.js";

showRecording();
// The download waits for the first paint, so that it does not compete with the page itself.
requestAnimationFrame(() =>
  setTimeout(async () => {
    if (!(await loadEngine())) return;
    // The service worker must not compete with the downloads that the reader is waiting for. It is optional, since
    // insecure origins and some private windows have none.
    addEventListener("shardlab-cover", () => keepUsedFiles().catch(() => {}), { once: true });
    takeOverWhenDrawn();
  }),
);
