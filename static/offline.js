// Service worker for offline use. Trunk's post-build hook prepends three constants: BUILD identifies the build, FILES
// lists all of its files, and STARTUP_FILES lists those without which no page starts.
//
// Most of FILES are parts that load on demand. The worker keeps a part once a page has used it, and fetches the others
// only if a page asks for the whole site (see `saveForOffline` in load.mjs).

const CACHE_NAME = `shardlab-page-${BUILD}`;

/** Time to wait for the network before serving the cached page. */
const NETWORK_TIMEOUT_MS = 4000;

const absolute = (file) => new URL(file, location).href;
const OWN_URLS = new Set(FILES.map(absolute));

/** Adds the files that the cache lacks. */
const addMissing = async (cache, files) => {
  const cached = new Set((await cache.keys()).map((request) => request.url));
  const missing = new Set(files.map(absolute).filter((url) => OWN_URLS.has(url) && !cached.has(url)));
  await Promise.all([...missing].map((url) => cache.add(new Request(url, { priority: "low" }))));
};

/** The names of the caches of all builds, oldest first. */
const buildCaches = async () => (await caches.keys()).filter((name) => name.startsWith("shardlab-page-"));

/** Saves the page and its first files. If this fails, the browser keeps the previous worker and tries again later. */
const precache = async () => {
  const cache = await caches.open(CACHE_NAME);
  // The page's URL is fixed, so revalidate it.
  const page = await fetch("./", { cache: "no-cache" });
  if (!(await page.clone().text()).includes(BUILD)) throw new Error("the server has a different build; a deployment may be in progress");
  // Whatever opened offline before an update must do so afterwards. The files of two builds do not correspond, so an
  // update has to save them all.
  const isUpdate = (await buildCaches()).some((name) => name !== CACHE_NAME);
  await addMissing(cache, isUpdate ? FILES : STARTUP_FILES);
  await cache.put("./", page);
};

oninstall = (event) => {
  skipWaiting();
  event.waitUntil(precache());
};

onactivate = (event) => {
  const deleteOldCaches = async () => {
    // Keep the previous build's cache too: an open tab may still request its files.
    await Promise.all((await buildCaches()).slice(0, -2).map((name) => caches.delete(name)));
    await clients.claim();
  };
  event.waitUntil(deleteOldCaches());
};

/** Requests to save files run one after another, so that two of them never fetch the same file. */
let saving = Promise.resolve();

// A page names the files that it fetched before this worker controlled it, and learns when they have been saved.
onmessage = (event) => {
  const { files, wantsAll } = event.data;
  const save = async () => {
    const cache = await caches.open(CACHE_NAME);
    await addMissing(cache, wantsAll ? FILES : files);
    event.source.postMessage(wantsAll ? "all" : "used");
  };
  // After a failure, the page's next message tries again.
  saving = saving.then(save).catch(() => {});
  event.waitUntil(saving);
};

/** Prefers the network, so that a new build takes effect on the next visit. */
const networkFirst = async (request) => {
  const cached = await (await caches.open(CACHE_NAME)).match("./");
  const fetched = fetch(request);
  if (!cached) return fetched;
  const timeout = new Promise((resolve) => setTimeout(resolve, NETWORK_TIMEOUT_MS, cached));
  return Promise.race([fetched.catch(() => cached), timeout]);
};

/** Prefers the cache, unless the page is retrying a download, and keeps what it fetches. */
const cacheFirst = async (event) => {
  const { request } = event;
  const cache = await caches.open(CACHE_NAME);
  // A URL that is not of this build may belong to the previous one, which a tab that is still open needs.
  const cached = OWN_URLS.has(request.url) ? await cache.match(request) : await caches.match(request);
  if (cached && request.cache !== "reload") return cached;
  const response = await fetch(request).catch((error) => cached ?? Promise.reject(error));
  if (response.ok && OWN_URLS.has(request.url)) {
    event.waitUntil(cache.put(request.url, response.clone()));
  }
  return response;
};

onfetch = (event) => {
  const { request } = event;
  const { pathname } = new URL(request.url);
  const scopePath = new URL(registration.scope).pathname;
  if (request.method !== "GET" || !request.url.startsWith(registration.scope)) return;
  const isPage = pathname === scopePath || pathname === `${scopePath}index.html`;
  if (request.mode === "navigate" && isPage) event.respondWith(networkFirst(request));
  else if (OWN_URLS.has(request.url) || request.mode !== "navigate") event.respondWith(cacheFirst(event));
};
