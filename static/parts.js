// The beginning of the script that loads the parts of the wasm module in a release build.
//
// xtask/src/bin/wasm_split.rs joins three pieces into that script: the constants PARTS_DIR, PART_SIZES and PACK_OFFSETS,
// this file, and the loader that Leptos's splitter generates. The generated loader simply calls `fetch`, so it can
// neither show progress nor say why a download failed. The function below shadows the global `fetch` in order to add
// both, and to take the hundreds of small files from one *pack*.

const PACK = "pack.wasm";

/** The download of the pack, which all of its files share. */
let pack = null;

function download(name) {
  // In the page, shell/engine.js makes the request and reports on it. A web worker does not run that script.
  const fetchPart = globalThis.shardlabFetchPart ?? fetchPartInWorker;
  return fetchPart(new URL(`${PARTS_DIR}/${name}`, import.meta.url), PART_SIZES[name]);
}

async function unpack(name) {
  pack ??= download(PACK).catch((error) => {
    pack = null;
    throw error;
  });
  return (await pack).slice(PACK_OFFSETS[name], PACK_OFFSETS[name] + PART_SIZES[name]);
}

/** Downloads the file of a part. `requested` is the URL that the splitter chose, of which only the name is right. */
async function fetch(requested) {
  const name = requested.pathname.split("/").pop();
  const bytes = await (name in PACK_OFFSETS ? unpack(name) : download(name));
  // Browsers compile a response only if it has this type, which not every host sends.
  return new Response(bytes, { headers: { "Content-Type": "application/wasm" } });
}

/** Returns the bytes of a file. The reason for a failure is left in a global, where web/ui/src/shell.rs reads it. */
async function fetchPartInWorker(url, size) {
  const attempt = async (cache) => {
    const response = await globalThis.fetch(url, { cache });
    if (response.status === 404) throw new Error("the site may have been updated, so reload the page");
    const bytes = await response.arrayBuffer();
    if (response.ok && bytes.byteLength === size) return bytes;
    // Each job gets a new worker, so this is the only chance to replace a damaged copy in a cache.
    if (cache === "default") return attempt("reload");
    if (!response.ok) throw new Error(`the server answered with status ${response.status}`);
    throw new Error("the file is incomplete or damaged");
  };
  try {
    return await attempt("default");
  } catch (error) {
    globalThis.shardlabDownloadFailure = `The download failed: ${error.message}.`;
    throw error;
  }
}
