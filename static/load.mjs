// Loads the engine in parts and says how far it is: the first view needs only the first, what all labs share comes when
// that is live, and the engines of some labs when they are opened. Keeps the visitor's text if the engine falls or never comes.

/** What the page says of its engine: addresses, lengths, and which build it is of. */
const engine = document.querySelector("link[rel=engine]");
const { module: address, bytes, build } = engine.dataset;
/** The later parts: what all labs share, then the engines of some, each with the word that begins its lines. */
const parts = JSON.parse(engine.dataset.later ?? "[]").map(([address, bytes, word]) => ({ address, bytes, word }));
const [shared] = parts;

/** No byte for so long, in milliseconds, is told as a download that stands still. */
const STALLED = 6000;

/** Says how it stands. After the last word, why there is no engine, other downloads that go on say nothing more. */
const said = (text, last = false) => {
  const place = document.getElementById("shell-said");
  if (!place || place.dataset.last) return;
  place.textContent = text;
  if (last) place.dataset.last = "said";
};

const made = (tag, text, inside = []) => {
  const element = document.createElement(tag);
  element.textContent = text;
  element.append(...inside);
  return element;
};

/** A scenario's text in a field, to be copied. */
const field = (text) => {
  const area = made("textarea", "");
  area.readOnly = true;
  area.value = text;
  return made("label", "Your scenario, to copy or keep", [area]);
};

const again = (words) => {
  const button = made("button", words);
  button.type = "button";
  button.className = "button";
  button.onclick = async () => {
    // A damaged file may lie in the browser's own store, and would only come from there again.
    const files = [engine.href, address, ...parts.map((it) => it.address)];
    await Promise.allSettled(files.map((file) => fetch(file, { cache: "reload" })));
    location.reload();
  };
  return button;
};

/** The last text the page ran, kept here so that a fall of the engine cannot take it along. */
const kept = { text: "" };

const fall = (message, happened = "The engine stopped on an error of its own.") => {
  if (document.getElementById("fallen")) return;
  const box = document.createElement("section");
  box.id = "fallen";
  box.setAttribute("role", "alert");
  const title = made("h2", `${happened} Your text is safe.`);
  box.append(title, made("pre", message), field(kept.text), again("Load the page again"));
  document.body.prepend(box);
};

globalThis.shardlabKeep = (text) => (kept.text = text);
globalThis.shardlabFall = (message) => fall(message);

/** The text that the address carries, or as much of it as can be read: a link is worth something without an engine. */
const linked = async () => {
  const link = location.hash.match(/^#1\.([\w-]+)/);
  if (!link) return "";
  const packed = Uint8Array.from(atob(link[1].replaceAll("-", "+").replaceAll("_", "/")), (it) => it.charCodeAt(0));
  const words = new TextDecoder();
  let text = "";
  try {
    for await (const part of chunks(new Response(packed).body.pipeThrough(new DecompressionStream("deflate")))) {
      text += words.decode(part, { stream: true });
    }
  } catch {}
  return text;
};

async function* chunks(stream) {
  for (const reader = stream.getReader(); ; ) {
    const { done, value } = await reader.read();
    if (done) return;
    yield value;
  }
}

/** Why there is no engine, in a sentence that says what can be done. */
const reason = (error) => {
  if (!globalThis.WebAssembly) {
    return "This browser does not run WebAssembly, and the simulated machines are made of it. Some browsers switch it off in their strictest mode.";
  }
  if (location.protocol === "file:") {
    return "This page was opened as a file, and browsers do not let a file load the engine beside it. Serve the folder, with “python3 -m http.server” in it, and open http://localhost:8000.";
  }
  if (globalThis.origin === "null") {
    return "This page stands in a sandboxed frame without an origin, which may not load the engine. The frame needs “allow-same-origin”, or the host has to send “Access-Control-Allow-Origin: *”.";
  }
  if (/unsafe-eval|content security|\bCSP\b/i.test(error.message)) {
    return "The host’s Content-Security-Policy does not let WebAssembly run. It has to allow “wasm-unsafe-eval” among its scripts.";
  }
  if (error instanceof WebAssembly.LinkError) {
    return "The script and the engine that came are of two builds: the page has just been renewed, or an old copy of a file lies on the way.";
  }
  if (error instanceof WebAssembly.CompileError) {
    return "The engine came incomplete or damaged.";
  }
  return `The engine could not be loaded: ${error.message}.`;
};

/** Offers another try, and the link's text, below what is said. */
const offer = async () => {
  const place = document.getElementById("shell-said");
  if (!place || place.dataset.offers) return;
  place.dataset.offers = "made";
  const text = await linked().catch(() => "");
  place.parentElement.append(again("Try again"), ...(text ? [field(text)] : []));
};

const failed = async (error) => {
  console.error(error);
  dress();
  if (!document.getElementById("shell-said")) return fall(reason(error), "The engine did not come.");
  said(reason(error), true);
  await offer();
};

/** Downloads that somebody waits for: how many bytes there will be, have come, and when the last one did. */
const progress = { all: 0, come: 0, last: 0 };

const tell = (bytes) => {
  progress.come += bytes;
  progress.last = performance.now();
  const { all, come } = progress;
  const share = all ? Math.min(1, come / all) : 0;
  const bar = document.getElementById("shell-done");
  if (bar) bar.style.transform = `scaleX(${share})`;
  said(!all ? `Loading, ${Math.round(come / 1024)} kB` : share < 1 ? `Loading, ${Math.round(share * 100)} %` : "Starting");
};

/** Says when nothing comes any more; the download itself is the browser's. */
const watch = () =>
  setInterval(() => {
    const still = performance.now() - progress.last;
    if (still <= STALLED) return;
    said(`Nothing has come for ${Math.round(still / 1000)} s. It goes on as soon as the connection does.`);
    offer();
  }, 1000);

/** How much is unpacked at a time: some milliseconds' worth, so that the page goes on, once it is live. */
const PORTION = 100_000;

/** What is in a packed file, where no worker has told it. */
const unpacked = async (portions) => {
  const file = unpacker();
  portions.forEach(file.push);
  while (file.step(PORTION, true)) if (lent) await new Promise((go) => setTimeout(go));
  return file.plain();
};

/** Takes a file in portions. A worker unpacks a packed one while it comes, and the page has its thread for painting. */
const gatherer = (packed) => {
  const portions = [];
  let worker;
  const hire = (go) => {
    worker = new Worker(engine.dataset.worker, { type: "module" });
    worker.onmessage = worker.onerror = ({ data }) => go(data?.plain);
  };
  const told = packed && new Promise(hire).catch(() => {});
  return {
    push(portion) {
      portions.push(portion);
      worker?.postMessage({ unpack: { portion } });
    },
    async plain() {
      if (!packed) return new Blob(portions).arrayBuffer();
      worker?.postMessage({ unpack: {} });
      // The worker's own script may be what does not come.
      const late = new Promise((go) => setTimeout(go, STALLED / 2));
      return (await Promise.race([told, late])) ?? unpacked(portions);
    },
    close: () => worker?.terminate(),
  };
};

/** Fetches and compiles a part of the engine. The finished page knows how many bytes come; else the answer is asked. */
const part = async (address, length, asked = fetch(address)) => {
  progress.all += Number(length ?? 0);
  progress.last = performance.now();
  const watched = watch();
  const file = gatherer(address.endsWith(".lzma"));
  try {
    const answer = await asked;
    if (!answer.ok) throw new Error(`${answer.url.split("/").pop()}: ${answer.status} ${answer.statusText}`);
    if (!length) progress.all += Number(answer.headers.get("content-length"));
    let come = 0;
    for await (const portion of chunks(answer.body)) {
      come += portion.byteLength;
      tell(portion.byteLength);
      file.push(portion);
    }
    if (length && come < length) throw new WebAssembly.CompileError("cut short");
    // Not `compileStreaming`: Firefox now and then waits for ever for the end of a stream that a script writes.
    return await WebAssembly.compile(await file.plain());
  } finally {
    clearInterval(watched);
    file.close();
  }
};

/** What the first part lends to the others, once it is there. */
let lent = null;
let arrive;
const whole = new Promise((go) => (arrive = go));

/** A style of the page. */
const style = (text) => {
  const element = document.createElement("style");
  element.textContent = text;
  document.head.append(element);
};

/** A later part is there; what all labs share brings the style of what they draw. */
const join = (it, module) => {
  if (it) it.joined = true;
  if (it !== shared) return;
  if (module) style(new TextDecoder().decode(WebAssembly.Module.customSections(module, "style")[0]));
  engine.dataset.whole = "";
  arrive();
};
if (!shared) join();

/** Joins a later part to the first: it fills the table of functions that all call through. */
const add = async (it, module) => {
  if (it !== shared) await fetched(shared);
  if (it.joined) return;
  await WebAssembly.instantiate(module, { [build]: lent });
  join(it, module);
};

/** Fetches a later part, if it has not come. */
const fetched = async (it) => {
  if (it.joined) return;
  it.coming ??= part(it.address, it.bytes)
    .then((module) => add(it, module))
    .catch((error) => {
      // Who asks again later, tries again.
      it.coming = null;
      throw error;
    });
  await it.coming;
};

/** Calls back when all that labs share is here; who needs it now has it fetched, and is told if it does not come. */
globalThis.shardlabWhole = (then, now) => {
  whole.then(then);
  if (now && shared) fetched(shared).catch(failed);
};

/** What waits for a lab that did not come. */
const lacking = [];

/** Says so beside a page that goes on working, until the lab has come after all. */
const lacks = (error, ask) => {
  if (document.getElementById("shell-said")) return failed(error);
  lacking.push(ask);
  if (document.getElementById("lacking")) return;
  const button = made("button", "Try again");
  button.type = "button";
  button.className = "button small";
  button.onclick = () => {
    box.remove();
    lacking.splice(0).forEach((ask) => ask());
  };
  const box = made("p", `A lab did not come. ${reason(error)} What you wrote stays, and runs once it is here. `, [button]);
  box.id = "lacking";
  box.setAttribute("role", "alert");
  document.body.prepend(box);
};

/** Whether the engines of all labs of which a text speaks are here; if not and there is a `then`, they are fetched for it. */
globalThis.shardlabLabs = (text, then) => {
  const speaks = ({ word }) => word && new RegExp(`^[ \\t]*${word}\\b`, "m").test(text);
  const missing = parts.filter((it) => !it.joined && speaks(it));
  const over = () => document.getElementById("lacking")?.remove();
  const come = () => {
    over();
    then();
  };
  const ask = () => Promise.all(missing.map(fetched)).then(come, (error) => lacks(error, ask));
  if (!missing.length) over();
  else if (then) ask();
  return !missing.length;
};

/** For a call into a part before it has come: fetches it on the spot, while the page stands still. */
globalThis.shardlabPart = (number) => {
  const it = parts[number - 1];
  if (!it || it.joined) return;
  if (it !== shared) shardlabPart(1);
  try {
    const ask = new XMLHttpRequest();
    ask.open("GET", it.address, false);
    // A window may not ask for bytes in this way, but for letters that are bytes.
    ask.overrideMimeType("text/plain; charset=x-user-defined");
    ask.send();
    if (ask.status !== 200) throw new Error(`${ask.status} ${ask.statusText}`);
    const packed = Uint8Array.from(ask.responseText, (letter) => letter.charCodeAt(0));
    const module = new WebAssembly.Module(unpacker().whole(packed));
    new WebAssembly.Instance(module, { [build]: lent });
    join(it, module);
  } catch (error) {
    fall(reason(error), "A part of the engine did not come.");
    throw error;
  }
};

/** The engine is read when the first words are painted; a hidden page is not, and waits a moment. */
const painted = new Promise((go) => {
  requestAnimationFrame(() => setTimeout(go));
  setTimeout(go, 250);
});

/** What the first words did not need of the style; while the page is being written, it is all there. */
const dress = () => {
  const later = document.getElementById("style-later");
  if (!later) return;
  style(later.textContent);
  later.remove();
};

/** The application, ready to be mounted: the engine hands it over when it is instantiated. */
let mount;
globalThis.shardlabReady = (ready) => (mount = ready);

const load = async () => {
  // It is on its way meanwhile, which takes nothing from the painting.
  const asked = fetch(engine.href);
  asked.catch(() => {});
  await painted;
  if (!globalThis.WebAssembly) throw new Error("no WebAssembly");
  // A link leads into a lab.
  const all = shared && location.hash.length > 1;
  const compiled = part(engine.href, bytes, asked);
  const other = all ? part(shared.address, shared.bytes) : null;
  other?.catch(() => {});
  const script = import(new URL(address, document.baseURI));
  dress();
  const watched = watch();
  const [module, wasm] = await Promise.all([script, compiled]).finally(() => clearInterval(watched));
  lent = await module.default({ module_or_path: wasm });
  if (build && (module.build !== build || !(`build ${build}` in lent))) throw new WebAssembly.LinkError("two builds");
  if (other) await add(shared, await other);
  mount();
  // Scripts on the page have the engine, as the package gives it.
  const { run, parse, sweep, version } = module;
  Object.assign(globalThis, { wasmBindings: module, shardlab: { run, parse, sweep, version } });
};

/** What is not needed yet comes when the first view is live and the browser has time. */
const later = globalThis.requestIdleCallback ?? ((go) => setTimeout(go, 300));

/** Keeps the finished page for when there is no connection; where that is not allowed, it goes without. */
const settle = async () => {
  if (build) await navigator.serviceWorker?.register("./offline.js");
};
whole.then(settle).catch(() => {});

/** Fetches what all labs share though nobody waits for it: a download may break off while the page is renewed, and is then
 * tried again, more and more seldom. */
const quietly = (pause) => fetched(shared).catch(() => setTimeout(quietly, pause, 2 * pause));

load().then(() => shared && later(() => quietly(2000), { timeout: 1000 }), failed);

// Files of keys stay on this browser's own shelf: with bytes it keeps one, without it looks one up.
globalThis.shardlabFile = async (name, bytes) => {
  try {
    const address = "./file/" + encodeURIComponent(name);
    const ask = async () => {
      const shelf = await caches.open("shardlab-files");
      if (bytes) return shelf.put(address, new Response(bytes));
      const found = await shelf.match(address);
      return found ? new Uint8Array(await found.arrayBuffer()) : null;
    };
    // A shelf that does not answer is an empty one.
    return await Promise.race([ask(), new Promise((go) => setTimeout(go, 3000, null))]);
  } catch {
    return null;
  }
};
