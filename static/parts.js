// Precedes the script that Leptos's splitter generates to load the parts of the wasm module. The build prepends the
// constants PARTS_DIR and PART_SIZES; see xtask/src/bin/wasm_split.rs.

/**
 * Hides the global `fetch` from the generated script. In the page, load.mjs then makes the request, and reports its
 * progress and its failure. A web worker has no such hook. Setting the type here spares the host from having to know it.
 */
async function fetch(requested) {
  const name = requested.pathname.split("/").pop();
  const url = new URL(`${PARTS_DIR}/${name}`, import.meta.url);
  const inWorker = async () => {
    const response = await globalThis.fetch(url);
    if (!response.ok) throw new Error(`the server answered with status ${response.status}`);
    return response.arrayBuffer();
  };
  const recordFailure = (error) => {
    globalThis.shardlabDownloadFailure = `The download failed: ${error.message}.`;
    throw error;
  };
  const bytes = await (globalThis.shardlabFetchPart?.(url, PART_SIZES[name]) ?? inWorker().catch(recordFailure));
  return new Response(bytes, { headers: { "Content-Type": "application/wasm" } });
}

