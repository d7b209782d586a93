// Service worker for offline use. Trunk's post-build hook prepends three constants: BUILD identifies the build, FILES
// maps each of its files to its size, and STARTUP_FILES lists those without which no page starts. The recorded pages
// and the search index are not among them.
//
// The worker keeps a file once a page has used it. The others are saved only if the user asks for the whole site; see
// shell/offline.js.

const CACHE_NAME = `shardlab-page-${BUILD}`;

/** Time to wait for the network before serving the cached page. */
const NETWORK_TIMEOUT_MS = 4000;

const absolute = (file) => new URL(file, location).href;
const OWN_URLS = new Set(Object.keys(FILES).map(absolute));

/** This entry in a cache records that the user has asked for the whole site. */
const WANTS_ALL = "./wants-all";

/** Those of `files` that belong to this build and that the cache lacks. */
const missingOf = async (cache, files) => {
  const cached = new Set((await cache.keys()).map((request) => request.url));
  return files.filter((file) => OWN_URLS.has(absolute(file)) && !cached.has(absolute(file)));
};

const addMissing = async (cache, files) => {
  const missing = await missingOf(cache, files);
  await Promise.all(missing.map((file) => cache.add(new Request(file, { priority: "low" }))));
};

const saveAll = async (cache) => {
  await addMissing(cache, Object.keys(FILES));
  await cache.put(WANTS_ALL, new Response());
};

/** The names of the caches of all builds, oldest first. */
const buildCaches = async () => (await caches.keys()).filter((name) => name.startsWith("shardlab-page-"));

/** Saves the page and its first files. If this fails, the browser keeps the previous worker and tries again later. */
const precache = async () => {
  const cache = await caches.open(CACHE_NAME);
  // The page's URL is fixed, so revalidate it.
  const page = await fetch("./", { cache: "no-cache" });
  if (!(await page.clone().text()).includes(BUILD)) throw new Error("the server has a different build; a deployment may be in progress");
  // A site that the user has saved must still work offline after an update.
  if (await caches.match(WANTS_ALL)) await saveAll(cache);
  else await addMissing(cache, STARTUP_FILES);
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

// A page names files to save, or asks for all of them. The answer lists those that are still missing.
onmessage = (event) => {
  const save = async () => {
    const cache = await caches.open(CACHE_NAME);
    await (event.data.saveAll ? saveAll(cache) : addMissing(cache, event.data.save));
    const missing = await missingOf(cache, Object.keys(FILES));
    return { missing: missing.map((file) => ({ url: absolute(file), bytes: FILES[file] })) };
  };
  const answer = saving.then(save).catch((error) => ({ error: error.message }));
  saving = answer.then((message) => event.ports[0]?.postMessage(message));
  event.waitUntil(saving);
};

/** The saved start page, which can stand in for any path once its links to the site's files are absolute. */
const savedPage = async () => {
  const cached = await (await caches.open(CACHE_NAME)).match("./");
  if (!cached) return null;
  const html = (await cached.text()).replace(/(<link [^>]*href=")\.\//g, `$1${registration.scope}`);
  return new Response(html, { headers: { "Content-Type": "text/html; charset=utf-8" } });
};

/** Prefers the network, so that a new build takes effect on the next visit. */
const networkFirst = async (request) => {
  const fetched = fetch(request);
  const cached = await savedPage();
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
  if (request.method !== "GET" || !request.url.startsWith(registration.scope)) return;
  const isPage = /\/(index\.html)?$/.test(pathname);
  const isNavigation = request.mode === "navigate";
  // A script's request for a page's recording goes to the network, since a cache may have that of an older build.
  if (isPage && isNavigation) event.respondWith(networkFirst(request));
  else if (!isPage && (OWN_URLS.has(request.url) || !isNavigation)) event.respondWith(cacheFirst(event));
};
