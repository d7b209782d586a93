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
    takeOverWhenDrawn();
    // Offline use is optional: insecure origins and some private windows have no service workers.
    keepUsedFiles().catch(() => {});
  }),
);
