// The site's search, which Pagefind answers from an index of the recorded pages. The dialog is outside the application,
// so that it works while the engine loads. Pagefind and the parts of its index are fetched as queries need them.

import { button, element, engine, root } from "./site.js";

const RESULTS_PER_PAGE = 8;
/** Pagefind wants every word of a query to match, but people type questions. */
const STOP_WORDS = /\b(a|an|and|are|do|does|happens|how|i|is|it|many|much|my|or|should|the|versus|vs|what|when|which|why)\b/gi;
/** The course spells out these abbreviations, and has other words for the rest. */
const JARGON = new Map([
  ["2pc", "two-phase commit"],
  ["2pl", "two-phase locking"],
  ["btree", "B-tree"],
  ["cdc", "change feed"],
  ["gsi", "global index"],
  ["hotspot", "hot spot"],
  ["lww", "last write wins"],
  ["netsplit", "network partition"],
  ["occ", "optimistic"],
  ["ssi", "serializable"],
  ["wal", "write-ahead log"],
]);

const dialog = document.getElementById("search");
const field = dialog.querySelector("input");
const list = dialog.querySelector("ol");
const status = dialog.querySelector("[role=status]");

let loading = null;
let failedImports = 0;
/** Settles once the list shows the results for the field's present text. */
let shown = Promise.resolve();

function loadPagefind() {
  // A browser remembers that an import has failed, so each attempt needs a URL of its own.
  loading ??= import(new URL(`pagefind/pagefind.js#${failedImports}`, root)).then(async (pagefind) => {
    await pagefind.options({ baseUrl: root.pathname, excerptLength: 22 });
    await pagefind.init();
    return pagefind;
  });
  return loading.catch((error) => {
    [loading, failedImports] = [null, failedImports + 1];
    throw error;
  });
}

/** The pages that have the words as a phrase come first, or "write skew" would find writes under clock skew. */
async function search(terms, options) {
  const pagefind = await loadPagefind();
  const { results } = await pagefind.search(terms, options);
  const withPhrase = terms.includes(" ") ? (await pagefind.search(`"${terms}"`, options)).results : [];
  const phraseIds = new Set(withPhrase.map((result) => result.id));
  return results.toSorted((one, other) => phraseIds.has(other.id) - phraseIds.has(one.id));
}

/** Pagefind shortens an unknown word until something matches, even if that is only a variable named “x”. */
async function isFarFetched(result, words) {
  const { excerpt } = await result.data();
  const matches = [...excerpt.matchAll(/<mark>\W*(\w*)/g)].map((match) => match[1]);
  return matches.length > 0 && matches.every((match) => words.every((word) => word.length > 2 * match.length));
}

/** The matching pages, best first. A term's definition and its examples have it in their titles, and would bury its lesson. */
async function find(query) {
  // Pagefind joins the halves of "split-brain", and would then miss "split brain".
  const words = (query.replace(STOP_WORDS, "").trim() || query).split(/[\s-]+/);
  const terms = words.map((word) => JARGON.get(word.toLowerCase()) ?? word).join(" ").trim();
  const results = await search(terms);
  if (results.length === 0 || (await isFarFetched(results[0], terms.split(/\W+/)))) return [];
  const [bestLesson] = await search(terms, { filters: { kind: "Lesson" } });
  const position = results.findIndex((result) => result.id === bestLesson?.id);
  if (position > 1) results.splice(1, 0, ...results.splice(position, 1));
  return results;
}

async function listItem(result) {
  const { url, meta, excerpt } = await result.data();
  // Pagefind escapes the excerpt, and puts the matching words into `mark` elements.
  const text = element("span", { innerHTML: excerpt });
  const link = element("a", { href: url }, element("small", {}, meta.place), element("strong", {}, meta.title), text);
  return element("li", {}, link);
}

/** The list items of the first results, followed by a button that appends the next ones. */
async function listItems(results) {
  const items = await Promise.all(results.slice(0, RESULTS_PER_PAGE).map(listItem));
  if (results.length <= RESULTS_PER_PAGE) return items;
  const showMore = async () => {
    const next = await listItems(results.slice(RESULTS_PER_PAGE));
    more.replaceWith(...next);
    next[0].firstChild.focus();
  };
  const more = element("li", {}, button("Show more", showMore));
  return [...items, more];
}

async function update() {
  const query = field.value.trim();
  let items = [];
  let sentence = "";
  try {
    if (!("paths" in engine.dataset)) {
      sentence = "This build has no search index. “cargo xtask build” creates one.";
    } else if (query) {
      if (!list.hasChildNodes()) status.textContent = "Searching …";
      const results = await find(query);
      items = await listItems(results);
      sentence = ["Nothing was found. Try fewer words.", "1 result"][results.length] ?? `${results.length} results`;
    } else {
      await loadPagefind();
    }
  } catch {
    sentence = "The search could not be loaded. Check your connection, and press Enter to try again.";
  }
  if (field.value.trim() !== query) return;
  list.replaceChildren(...items);
  list.scrollTop = 0;
  status.textContent = sentence;
}

function open() {
  dialog.showModal();
  field.select();
  shown = update();
}

field.oninput = () => (shown = update());

// The control that had the focus is gone if the application has taken over in the meantime.
dialog.onclose = () => {
  const hasLostFocus = document.activeElement === document.body || dialog.contains(document.activeElement);
  if (hasLostFocus) document.querySelector("#app:not([inert]) [data-role=search]")?.focus({ preventScroll: true });
};

dialog.onclick = ({ target }) => {
  // The backdrop counts as the dialog itself.
  if (target === dialog || target.closest("a, [data-role=close-search]")) dialog.close();
};

dialog.onkeydown = async (event) => {
  // The page behind the dialog has shortcuts of its own.
  event.stopPropagation();
  const stops = [field, ...list.querySelectorAll("a, button")];
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) {
    event.preventDefault();
    stops.at((stops.indexOf(event.target) + step) % stops.length).focus();
  } else if (event.key === "Escape") {
    // The browser would only empty the field.
    event.preventDefault();
    dialog.close();
  } else if (event.key === "Enter" && event.target === field && !event.isComposing) {
    await shown;
    const best = list.querySelector("a");
    if (best) best.click();
    else shown = update();
  } else if (event.key.length === 1 && event.key !== " ") {
    field.focus();
  }
};

addEventListener("click", ({ target }) => target.closest?.("[data-role=search]") && open());

document.addEventListener("keydown", (event) => {
  const isTyping = event.target.matches("input, textarea, select") || event.composedPath()[0].isContentEditable;
  const hasModifier = event.ctrlKey || event.metaKey;
  const isShortcut = hasModifier ? event.key === "k" : event.key === "/" && !isTyping;
  if (!isShortcut || event.defaultPrevented || "embed" in document.documentElement.dataset) return;
  event.preventDefault();
  event.stopPropagation();
  open();
});
