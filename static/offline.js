// Service worker for offline use. Trunk's post-build hook prepends the constants BUILD and FILES.

const CACHE_NAME = `shardlab-page-${BUILD}`;

/** Time to wait for the network before serving the cached page. */
const NETWORK_TIMEOUT_MS = 4000;

const precache = async () => {
  const cache = await caches.open(CACHE_NAME);
  // Asset names contain a content hash, so any cached copy is valid. The page's URL is fixed, so revalidate it.
  const page = await fetch("./", { cache: "no-cache" });
  if (!(await page.clone().text()).includes(BUILD)) throw new Error("the server has a different build; a deployment may be in progress");
  await cache.addAll(FILES);
  await cache.put("./", page);
};

oninstall = (event) => {
  skipWaiting();
  event.waitUntil(precache());
};

onactivate = (event) => {
  const deleteOldCaches = async () => {
    // Keep the previous build's cache too: an open tab may still request its files.
    const builds = (await caches.keys()).filter((name) => name.startsWith("shardlab-page-"));
    await Promise.all(builds.slice(0, -2).map((name) => caches.delete(name)));
    await clients.claim();
  };
  event.waitUntil(deleteOldCaches());
};

/** Prefers the network, so that a new build takes effect on the next visit. */
const networkFirst = async (request) => {
  const cached = await (await caches.open(CACHE_NAME)).match("./");
  const fetched = fetch(request);
  if (!cached) return fetched;
  const timeout = new Promise((resolve) => setTimeout(resolve, NETWORK_TIMEOUT_MS, cached));
  return Promise.race([fetched.catch(() => cached), timeout]);
};

onfetch = (event) => {
  const { request } = event;
  const { pathname } = new URL(request.url);
  const scopePath = new URL(registration.scope).pathname;
  if (request.method !== "GET" || !request.url.startsWith(registration.scope)) return;
  if (request.mode === "navigate") {
    if (pathname === scopePath || pathname === `${scopePath}index.html`) event.respondWith(networkFirst(request));
    return;
  }
  event.respondWith(caches.match(request).then((cached) => cached ?? fetch(request)));
};
