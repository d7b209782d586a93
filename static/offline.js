// Service worker for offline use. Trunk's post-build hook prepends the constants BUILD and FILES.

const shelf = `shardlab-page-${BUILD}`;

/** How long the host may take for the page itself before the kept one is shown, in milliseconds. */
const PATIENCE = 4000;

const keep = async () => {
  const kept = await caches.open(shelf);
  // The names of files change with what is in them, so any copy will do; the page itself has one name for ever.
  const page = await fetch("./", { cache: "no-cache" });
  if (!(await page.clone().text()).includes(BUILD)) throw new Error("the host is being renewed");
  await kept.addAll(FILES);
  await kept.put("./", page);
};

oninstall = (event) => {
  skipWaiting();
  event.waitUntil(keep());
};

onactivate = (event) => {
  const clear = async () => {
    // A page that is still open may ask for files of the build before this one.
    const builds = (await caches.keys()).filter((name) => name.startsWith("shardlab-page-"));
    await Promise.all(builds.slice(0, -2).map((name) => caches.delete(name)));
    await clients.claim();
  };
  event.waitUntil(clear());
};

/** The page comes from the host if it answers, so that a new build is there at the next visit. */
const page = async (request) => {
  const kept = await (await caches.open(shelf)).match("./");
  const asked = fetch(request);
  if (!kept) return asked;
  const late = new Promise((go) => setTimeout(go, PATIENCE, kept));
  return Promise.race([asked.catch(() => kept), late]);
};

onfetch = (event) => {
  const { request } = event;
  const { pathname } = new URL(request.url);
  const home = new URL(registration.scope).pathname;
  if (request.method !== "GET" || !request.url.startsWith(registration.scope)) return;
  if (request.mode === "navigate") {
    if (pathname === home || pathname === `${home}index.html`) event.respondWith(page(request));
    return;
  }
  event.respondWith(caches.match(request).then((kept) => kept ?? fetch(request)));
};
