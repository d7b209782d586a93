// Runs in the page: opens a path in the covered application and reduces what it has drawn to static markup. The terms
// are defined in static/shell/recording.js.

const app = document.getElementById("app");
const root = new URL(document.querySelector("link[rel=engine]").dataset.root, location);

/** The markup counts as settled once it has not changed for this long. Pictures measure themselves every 100 ms. */
const SETTLED_MS = 110;
/** A long example goes on filling its timeline. The takeover does not wait for that, so neither need its still. */
const MAX_CHANGING_MS = 1000;
/** On a slow machine, mounting a page uses up that time, before its deferred parts have had their turn. */
const MIN_FRAMES = 5;
const TIMEOUT_MS = 50000;
const DESCRIPTION_LENGTH = 200;
/** Only a computed path is this long. An icon's has a compact notation, and needs all of its digits. */
const LONG_PATH_LENGTH = 500;

const WAITING_HINT = "The engine is still loading. This will respond once it has arrived.";
/** The shell handles these controls itself. */
const WORKS_WITHOUT_ENGINE = "[data-role=search], [data-step], [inert] *";
/** The long lists that are the same in every window. A narrow still takes them from the wide one. */
const SHARED = ".gallery, .example-index, .presets";
/** The elements whose text says what a page is about. */
const TEXT = ".prose, .brief .question";

/** Waits until nothing is pending and the markup has stopped changing. */
async function settle() {
  const started = performance.now();
  let [markup, changedAt, pendingAt, framesSincePending] = ["", started, started, 0];
  const isChanging = () => performance.now() - changedAt < SETTLED_MS && changedAt - pendingAt < MAX_CHANGING_MS;
  while (framesSincePending++ < MIN_FRAMES || isChanging()) {
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    const pending = app.querySelector("[data-pending]");
    const failure = document.querySelector("#crash-screen, [data-role=learn-error], [data-role=download].failed");
    if (failure) throw new Error(failure.textContent);
    if (pending || markup !== app.innerHTML) [markup, changedAt] = [app.innerHTML, performance.now()];
    if (!pending) continue;
    [pendingAt, framesSincePending] = [changedAt, 0];
    if (pendingAt - started > TIMEOUT_MS) throw new Error(`it is still waiting: ${pending.outerHTML.slice(0, 300)}`);
  }
}

/** Markup does not record the current value of a control. */
function copyValue(original, copy) {
  if (original.matches("textarea")) copy.textContent = original.value;
  if (original.matches("input:not([type=file])")) copy.setAttribute("value", original.value);
  if (original.matches("input")) copy.toggleAttribute("checked", original.checked);
  if (original.matches("option")) copy.toggleAttribute("selected", original.selected);
}

const styleOf = (element) => element.style.cssText.replace(/([:;,]) /g, "$1").replace(/;$/, "");

/** A ring with a thousand tokens is mostly digits. A tenth of a pixel is precise enough for such a path. */
function shortenPath(element) {
  const outline = element.getAttribute("d");
  if (!outline || outline.length < LONG_PATH_LENGTH) return;
  element.setAttribute("d", outline.replace(/\d+\.\d+/g, (number) => Number(Number(number).toFixed(1))));
}

/** The application's markup as a still. No element is removed, because the takeover pairs them by their positions. */
function still(path, linkedPaths) {
  const toRoot = "../".repeat(path.split("/").length - 1) || "./";
  const relativeLink = (href) => {
    const url = new URL(href, root);
    if (!url.href.startsWith(root.href)) return href;
    const linkedPath = url.pathname.slice(root.pathname.length);
    if (linkedPath.endsWith("/")) linkedPaths.add(linkedPath);
    return toRoot + linkedPath + url.hash;
  };
  const copy = app.cloneNode(true);
  copy.inert = false;
  copy.querySelector(".story-controls [data-role=back]")?.setAttribute("data-step", "previous");
  copy.querySelector(".story-controls [data-role=continue]")?.setAttribute("data-step", "next");
  const originals = app.querySelectorAll("*");
  copy.querySelectorAll("*").forEach((element, index) => {
    copyValue(originals[index], element);
    shortenPath(element);
    const style = styleOf(element);
    element.removeAttribute("style");
    if (style) element.dataset.style = style;
    // The style sheet finds these elements by their `style` attribute, which a reader without scripts lacks.
    if (style.includes("--hue")) element.classList.add("hued");
    if (!element.getAttribute("class")) element.removeAttribute("class");
    // A skip link has a handler in place of a target, and so does nothing in a still.
    if (element.matches("a.skip")) {
      element.removeAttribute("href");
      element.hidden = true;
    }
    for (const name of element.matches("a") ? ["href"] : ["data-next", "data-previous"]) {
      if (element.hasAttribute(name)) element.setAttribute(name, relativeLink(element.getAttribute(name)));
    }
    if (!element.matches("button, input, select, textarea") || element.matches(`:disabled, ${WORKS_WITHOUT_ENGINE}`)) return;
    element.title = WAITING_HINT;
    if (element.matches("button")) element.dataset.waits = "";
    else element.toggleAttribute(element.matches("textarea") ? "readonly" : "disabled");
  });
  for (const list of copy.querySelectorAll(SHARED)) {
    list.dataset.shared = "";
    if (innerWidth < 800) list.replaceChildren();
  }
  return copy.innerHTML.replace(/<!--.*?-->/g, "").replace(/><\/(path|circle|rect|line)>/g, "/>");
}

/** Rules that do the work of `data-style` for a reader without scripts. */
function styleRules() {
  const styles = new Set([...app.querySelectorAll("[style]")].map(styleOf));
  return [...styles].filter(Boolean).map((style) => `#shell [data-style=${JSON.stringify(style)}]{${style}}`).join("");
}

/** The paragraphs of the page's text, without its code. */
function paragraphs() {
  const outermost = [...app.querySelectorAll(TEXT)].filter((element) => !element.parentElement.closest(TEXT));
  return outermost.map((element) => {
    const copy = element.cloneNode(true);
    for (const code of copy.querySelectorAll("pre")) code.remove();
    for (const block of copy.querySelectorAll("p, li, td, th, h2, h3")) block.append(" ");
    return copy.textContent.replace(/\s+/g, " ").trim();
  });
}

/** The captions of an example appear only as it plays, and its tags not at all. */
async function exampleTexts(path) {
  const name = path.match(/^examples\/(.+)\/$/)?.[1];
  if (!name) return { captions: [], tags: "" };
  const { files } = document.querySelector("link[rel=engine]").dataset;
  const scenario = await (await fetch(`${files}scenarios/${name}.lab`)).text();
  const captions = [...scenario.matchAll(/\bcaption "(.*)"/g)].map((match) => match[1]);
  return { captions, tags: scenario.match(/^tags\s+(.*)/m)?.[1] ?? "" };
}

function describe(text) {
  const summary = app.querySelector("[data-description]")?.dataset.description;
  const opening = text.join(" ") || [...app.querySelectorAll("main p")].find((paragraph) => paragraph.textContent)?.textContent;
  const description = summary?.replace(/[*`]/g, "").replace(/\s+/g, " ") ?? opening ?? document.title;
  if (description.length <= DESCRIPTION_LENGTH) return description;
  const beginning = description.slice(0, DESCRIPTION_LENGTH);
  return beginning.match(/^.{60,}[.?!](?= )/)?.[0] ?? beginning.replace(/\s\S*$/, " …");
}

/** Records the page at `path`, which is relative to the site's directory, with all beats of its story. */
async function record(path) {
  // A covered application holds still and saves no progress.
  document.documentElement.toggleAttribute("data-covered", true);
  dispatchEvent(new Event("shardlab-cover"));
  // Chromium ignores more than 200 changes of the address in ten seconds, which `settle` keeps far away.
  history.replaceState(null, "", root + path);
  dispatchEvent(new PopStateEvent("popstate"));
  await settle();

  const [title, rules] = [document.title, styleRules()];
  const [stills, text, linkedPaths] = [[], [], new Set()];
  for (;;) {
    stills.push(still(path, linkedPaths));
    text.push(...paragraphs());
    const next = app.querySelector(".story-controls")?.dataset.next;
    if (!next || new URL(next, root).pathname !== root.pathname + path) break;
    // The second press skips the motion.
    const button = app.querySelector(".story-controls [data-role=continue]");
    button.click();
    button.click();
    await settle();
  }
  const { captions, tags } = await exampleTexts(path);
  // A still has the text of its own beat only.
  const transcript = stills.length > 1 ? text : captions;
  const description = describe(text);
  const searchText = [app.querySelector("[data-description]") ? description : "", ...text, ...captions, tags];
  return { title, description, stills, rules, transcript, searchText: searchText.filter(Boolean), links: [...linkedPaths] };
}
