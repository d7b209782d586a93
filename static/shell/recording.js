// Shows a recording of the page until the application has drawn the same thing, and navigates between paths.
//
// The release build records the application's markup for every path (tests/src/pages). A *recording* has one *still* for
// each beat of a story, and another for narrow windows wherever that differs. The still in `#shell` *covers* the
// application, which meanwhile mounts invisibly in `#app`. A view that is still waiting for something has the attribute
// `data-pending`. Once no view has it, the application *takes over*: it becomes visible, and the still is removed.
//
// For example, a reader opens a lesson and presses Continue twice. Each press changes the address and shows the next
// still. The application then arrives, reads `#3` from the address and draws the third beat, and takes over.
//
// Invariant: the address is the only state that the stills and the application share. Every navigation changes it and
// fires `popstate`, to which both listen.

import { LOADING, offerRetry } from "./engine.js";
import { engine, pointAtStatus, reportFailure, root, setProgress, setStatus, useRules } from "./site.js";

const html = document.documentElement;
const app = document.getElementById("app");
const shell = document.getElementById("shell");
const narrowWindow = matchMedia("(max-width: 800px)");

/** Views measure themselves after they have appeared, some of them on a timer of 100 ms, and then draw again. */
const SETTLING_MS = 130;
/** A slow device may need several frames for that, however long they take. */
const SETTLING_FRAMES = 4;
/** A long example goes on filling its timeline, which is no reason to wait for more than about a second. */
const MAX_CHANGING_FRAMES = 60;
/** A view that computes for this long is shown anyway, since it has its own progress bar and Cancel button. */
const MAX_COMPUTING_MS = 30000;
/** The limit is lower for a link to a later moment of a run, which the still does not show. */
const MAX_SEEKING_MS = 5000;
/** The running application is covered again if a link makes the reader wait for this long. */
const MAX_WAIT_MS = 250;

/** A link of version 1.0 to a page that now has a path: the route, a beat and the parameters. */
const OLD_LINK = /^#(gallery=[\w-]+|learn[\w/-]*?|examples|new|advisor|planner)(?:\/(\d+))?(?:&(.*))?$/;
/** The fragments that a recording may stand in for. It has every beat, but only the first moment and view of a run. */
const RECORDED_FRAGMENT = /^#?(\d*|((at|sel|view)=[^&]*&?)+)$/;

let recording = readRecording(document);
/** The requests for other pages' recordings, by path. */
const requests = new Map();
/** Set while the reader moves to another beat of the same story. */
let isTurningBeat = false;
let isCovering = true;
let nextCheck;

/** Returns null if the document has no recording, as in a development build. */
function readRecording(source) {
  const first = source.querySelector("#shell[data-path]");
  if (!first) return null;
  const others = [...source.querySelectorAll("template[data-beat]")];
  return {
    sharedLists: [...first.querySelectorAll("[data-shared]")].map((list) => list.innerHTML),
    url: new URL(first.dataset.path, root),
    title: source.title,
    stills: [first, ...others].map(({ dataset, innerHTML }) => ({ ...dataset, markup: innerHTML })),
  };
}

async function requestRecording(pathname) {
  const text = await (await fetch(pathname)).text();
  // Parsing another page's `style` element would violate this page's Content-Security-Policy.
  const [styleElement, rules] = text.match(/<style>(.*?)<\/style>/s) ?? [];
  const found = rules && readRecording(new DOMParser().parseFromString(text.replace(styleElement, ""), "text/html"));
  // Some hosts answer an unknown path with the start page.
  return found && found.url.pathname === pathname ? { ...found, rules } : null;
}

/** Resolves to null if the path has no recording, and fails if there is no connection. */
function fetchRecording(pathname) {
  if (recording?.url.pathname === pathname) return Promise.resolve(recording);
  if (!requests.has(pathname)) {
    requests.set(pathname, requestRecording(pathname));
    requests.get(pathname).catch(() => requests.delete(pathname));
  }
  return requests.get(pathname);
}

/** The address at which the current page has been recorded, or null if the recording would show something else. */
function recordedAddress() {
  if (!("paths" in engine.dataset) || /embed=1/.test(location.search)) return null;
  const address = new URL(location.pathname.replace(/index\.html$/, "") + location.hash, root);
  const [, route, beat, parameters] = location.hash.match(OLD_LINK) ?? [];
  if (route) {
    // web/ui/src/url.rs defines the paths.
    address.pathname = `${root.pathname}${route.replace("gallery=", "examples/").replace(/^new$/, "playground")}/`;
    address.hash = [beat, parameters].filter(Boolean).join("&");
  }
  return RECORDED_FRAGMENT.test(address.hash) ? address : null;
}

function setCovering(value) {
  isCovering = app.inert = value;
  html.toggleAttribute("data-covered", value);
  // The application neither plays nor saves progress while it is covered; see web/ui/src/shell.rs.
  dispatchEvent(new Event("shardlab-cover"));
}

function showStill() {
  const beat = location.hash.match(/^#(\d+)$/)?.[1] ?? "1";
  const ofBeat = recording.stills.filter((still) => still.beat === beat);
  const candidates = ofBeat.length > 0 ? ofBeat : recording.stills.filter((still) => still.beat === "1");
  // A narrow still follows the wide one of its beat.
  const still = candidates.at(narrowWindow.matches ? -1 : 0);
  const focusedRole = shell.contains(document.activeElement) && document.activeElement.dataset.role;
  // The markup is part of the build. The Content-Security-Policy blocks `style` attributes, but not the object model.
  shell.innerHTML = still.markup;
  shell.dataset.ready = "";
  // A narrow still leaves out the long lists that it has in common with the wide one.
  shell.querySelectorAll("[data-shared]").forEach((list, index) => (list.innerHTML ||= recording.sharedLists[index]));
  for (const styled of shell.querySelectorAll("[data-style]")) styled.style.cssText = styled.dataset.style;
  for (const link of shell.querySelectorAll("a[href]")) {
    link.setAttribute("href", new URL(link.getAttribute("href"), recording.url));
  }
  if (focusedRole) shell.querySelector(`[data-role="${focusedRole}"]`)?.focus({ preventScroll: true });
  // Continue must not have to wait behind the engine's download.
  const next = storyLink("next");
  if (next) fetchRecording(next.pathname).catch(() => {});
}

/** Covers the application with the recording of the current address, if there is one and the reader would have to wait. */
export async function showRecording() {
  const address = recordedAddress();
  // An old link moves to its path even if the running application needs no recording for it.
  if (address && !isCovering) history.replaceState(history.state, "", address);
  const { href } = location;
  const isWanted = () => location.href === href && (isCovering || app.querySelector("[data-role=download]"));
  const isSamePage = isCovering && recording && recording.url.pathname === address?.pathname;
  const [isNarrated, keepsPlace] = [isTurningBeat, isSamePage || isTurningBeat];
  if (!isSamePage) {
    // The HTML of another page must not flash by. After a click, the previous page stays until the next has arrived.
    if (!address || !("ready" in shell.dataset)) shell.replaceChildren();
    if (!isCovering) await new Promise((resolve) => setTimeout(resolve, MAX_WAIT_MS));
    let found;
    try {
      found = address && isWanted() ? await fetchRecording(address.pathname) : null;
    } catch {
      // The previous page remains readable. The running application reports its own failed downloads.
      if (isCovering && shell.hasChildNodes()) await offerRetry("That page could not be downloaded, so this is still the previous one.");
      return isCovering && pointAtStatus();
    }
    if (!isWanted()) return;
    if (!found) return shell.replaceChildren();
    recording = found;
    document.title = found.title;
    if (found.rules) useRules(found.rules);
  }
  history.replaceState(history.state, "", address);
  showStill();
  // A lesson's own path has only the first beat of its first step. Continue leads to the path that has the others.
  const next = storyLink("next");
  const lacksBeat = /^#([2-9]|\d\d+)$/.test(address.hash) && next?.hash && next.pathname !== address.pathname;
  if (lacksBeat) return navigate(new URL(address.hash, next), true);
  if (isNarrated) document.getElementById("shell-narration").textContent = shell.querySelector(".story-beat")?.textContent;
  if (!isCovering) {
    setCovering(true);
    setStatus(LOADING);
    takeOverWhenDrawn();
  }
  if (!keepsPlace) {
    shell.querySelector("h1[tabindex]")?.focus();
    scrollTo(0, history.state?.scrollY ?? 0);
  }
}

/** The element of the application that has the same place as this one has in the still. */
function counterpart(original) {
  if (original === shell) return app;
  const position = [...original.parentElement.children].indexOf(original);
  const found = counterpart(original.parentElement)?.children[position];
  return found?.localName === original.localName ? found : undefined;
}

/** Shows the application, with the scroll positions and the focus that the reader has left in the still. */
function takeOver() {
  // The reader has followed a link whose recording has not arrived, so the still is that of another page.
  if (shell.hasChildNodes() && recording.url.pathname !== location.pathname) {
    shell.replaceChildren();
    scrollTo(0, 0);
  }
  const scroll = { left: scrollX, top: scrollY, behavior: "instant" };
  const focused = shell.contains(document.activeElement) && counterpart(document.activeElement);
  // A saved preference may already have done what the reader asked for, and the press would undo that.
  const isAlike = (control) => ["ariaExpanded", "ariaPressed"].every((name) => control[name] === counterpart(control)?.[name]);
  const pressed = [...shell.querySelectorAll("[data-waits=pressed]")].filter(isAlike).map(counterpart);
  for (const original of shell.querySelectorAll("*")) {
    const { localName, open, scrollLeft, scrollTop } = original;
    if (localName === "details") counterpart(original)?.toggleAttribute("open", open);
    if (scrollLeft || scrollTop) counterpart(original)?.scrollTo(scrollLeft, scrollTop);
  }
  const hadStill = shell.hasChildNodes();
  // The still has already shown the text that the application would now slide in.
  const isFinite = (animation) => animation.effect.getComputedTiming().endTime < Infinity;
  if (hadStill) for (const animation of app.getAnimations({ subtree: true }).filter(isFinite)) animation.finish();
  shell.replaceChildren();
  setStatus(null);
  performance.mark("takeover");
  setCovering(false);
  if (hadStill) scrollTo(scroll);
  if (focused) focused.focus({ preventScroll: true });
  for (const control of pressed) control?.click();
}

/** Watches the mounted application until it can take over, and meanwhile relays its failed downloads. */
export function takeOverWhenDrawn() {
  let lastChange = performance.now();
  let lastDownload = lastChange;
  let [markup, framesSinceChange, framesSincePending] = ["", 0, 0];
  let reportedFailure = null;
  const check = () => {
    const now = performance.now();
    const isPending = app.querySelector("[data-pending]");
    framesSincePending = isPending ? 0 : framesSincePending + 1;
    framesSinceChange += 1;
    if (isPending || markup !== app.innerHTML) [markup, lastChange, framesSinceChange] = [isPending ? "" : app.innerHTML, now, 0];
    if (app.querySelector("[data-role=download]")) lastDownload = now;
    const failure = app.querySelector("[data-role=download].failed");
    if (failure !== reportedFailure) {
      const retry = () => failure.querySelector("button").click();
      failure ? reportFailure(failure.querySelector("p").textContent, retry) : setStatus(LOADING);
      reportedFailure = failure;
    }
    const hasSettled = now - lastChange > SETTLING_MS && framesSinceChange >= SETTLING_FRAMES;
    const isDrawn = hasSettled || framesSincePending > MAX_CHANGING_FRAMES;
    const isOverdue = now - lastDownload > (location.hash.includes("at=") ? MAX_SEEKING_MS : MAX_COMPUTING_MS);
    if (isDrawn || isOverdue || !shell.hasChildNodes()) takeOver();
    else nextCheck = requestAnimationFrame(check);
  };
  cancelAnimationFrame(nextCheck);
  check();
}

/** Goes to an address of this site without loading another document. */
function navigate(url, isSameEntry = url.href === location.href) {
  // Back restores this position. The browser would try to do so before the recording is there.
  if (isCovering) history.replaceState({ scrollY }, "");
  history[isSameEntry ? "replaceState" : "pushState"](null, "", url);
  dispatchEvent(new PopStateEvent("popstate"));
}

/** The address in the `data-next` or `data-previous` of the still's story, if there is one. */
function storyLink(direction) {
  const target = shell.querySelector(".story-controls")?.dataset[direction];
  return target ? new URL(target, recording.url) : null;
}

/** As in the application, the beats of a story share one history entry. */
function stepStory(direction) {
  const url = storyLink(direction);
  if (!url) return;
  // A lesson's own path shows the first beat of its first step, whose other beats are at the step's path.
  isTurningBeat = url.pathname === location.pathname || (direction === "next" && url.hash !== "");
  navigate(url, isTurningBeat);
  isTurningBeat = false;
}

addEventListener("popstate", showRecording);
addEventListener("shardlab-download-progress", ({ detail }) => isCovering && setProgress(detail));
narrowWindow.onchange = () => shell.hasChildNodes() && showStill();

addEventListener("click", (event) => {
  const link = event.target.closest?.("a[href]:not([target], [download])");
  const hasModifier = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
  if (!link || hasModifier || event.defaultPrevented) return;
  // A bare fragment, such as a link to a scenario, belongs to the site's root.
  const url = new URL(link.getAttribute("href"), "paths" in engine.dataset ? root : location);
  if (!url.href.startsWith(root.href) || !url.pathname.endsWith("/")) return;
  event.preventDefault();
  navigate(url);
});

shell.addEventListener("focusin", ({ target }) => target.matches("textarea") && pointAtStatus());

shell.addEventListener("click", ({ target }) => {
  const control = target.closest("[data-step], [data-waits]");
  if (!control) return;
  if (control.dataset.step) return stepStory(control.dataset.step);
  // The application receives the press when it takes over. A second press withdraws it.
  control.dataset.waits = control.dataset.waits ? "" : "pressed";
  pointAtStatus();
});

document.addEventListener("keydown", (event) => {
  if (!isCovering) return;
  // The hidden application listens on the window, and must not react.
  event.stopPropagation();
  const hasModifier = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
  const direction = { ArrowLeft: "previous", ArrowRight: "next" }[event.key];
  if (direction && !hasModifier && !event.target.matches("textarea, pre, .prose-table")) stepStory(direction);
});
