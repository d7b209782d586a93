// Precedes the script that Leptos's splitter generates to load the parts of the wasm module. The build prepends the
// constants PARTS_DIR and PART_SIZES; see xtask/src/bin/wasm_split.rs.

/**
 * Hides the global `fetch` from the generated script. In the page, load.mjs then makes the request, and reports its
 * progress and its failure. A web worker has no such hook. Setting the type here spares the host from having to know it.
 */
async function fetch(requested) {
  const name = requested.pathname.split("/").pop();
  const url = new URL(`${PARTS_DIR}/${name}`, import.meta.url);
  const inWorker = async (cache = "default") => {
    const response = await globalThis.fetch(url, { cache });
    if (response.status === 404) throw new Error("the site may have been updated, so reload the page");
    const bytes = await response.arrayBuffer();
    if (response.ok && bytes.byteLength === PART_SIZES[name]) return bytes;
    // Each job gets a new worker, so this is the only chance to replace a damaged copy in a cache.
    if (cache === "default") return inWorker("reload");
    throw new Error(response.ok ? "the file is incomplete or damaged" : `the server answered with status ${response.status}`);
  };
  const recordFailure = (error) => {
    globalThis.shardlabDownloadFailure = `The download failed: ${error.message}.`;
    throw error;
  };
  const bytes = await (globalThis.shardlabFetchPart?.(url, PART_SIZES[name]) ?? inWorker().catch(recordFailure));
  return new Response(bytes, { headers: { "Content-Type": "application/wasm" } });
}

