// Loads the page's wasm module in a web worker and forwards requests to it. The protocol is defined in `web/worker`.

const fail = (error) => postMessage({ Err: String(error) });

async function load({ module, wasm }) {
  const bindings = await import(module);
  await bindings.default({ module_or_path: wasm });
  return bindings;
}

// The first message has the URLs of the modules. Every later one is a request, which waits until the module has loaded.
onmessage = ({ data: urls }) => {
  const loading = load(urls);
  onmessage = ({ data }) => loading.then((bindings) => bindings.handle_worker_request(data, urls.quickjs)).catch(fail);
};

// Traps, such as running out of memory, bypass the panic hook.
onunhandledrejection = ({ reason }) => fail(reason);
addEventListener("error", (event) => {
  event.preventDefault();
  fail(event.message);
});
