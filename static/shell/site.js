// The site's location, its style sheet, and the status line that reports on downloads.

/** Written by Trunk (`href`, `data-module`), its post-build hook and the recorder (the other attributes). */
export const engine = document.querySelector("link[rel=engine]");

/** The directory of the site, which can be any directory of its host. */
export const root = new URL(".", engine.href);

// A relative URL changes its meaning when the application moves to another path, and the Content-Security-Policy
// forbids a `base` element. All URLs that are used later are therefore resolved now.
for (const link of document.querySelectorAll("link")) {
  // Changing the style sheet's own attribute would load it again.
  link.setAttribute(link.rel === "stylesheet" ? "data-url" : "href", link.href);
}
for (const name of ["module", "worker", "files"]) engine.dataset[name] = new URL(engine.dataset[name], root);
engine.dataset.root = root.pathname;

// A browser's Share button prefers the canonical link to the address, so the link must not outlive its page.
const { pathname } = location;
globalThis.navigation?.addEventListener("currententrychange", () => {
  if (location.pathname === pathname) return;
  for (const tag of document.querySelectorAll("[rel=canonical], meta[name=description], meta[property]")) tag.remove();
});

export function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  node.append(...children);
  return node;
}

/** Set until the whole style sheet has been loaded. A recorded page starts with only the rules that it needs itself. */
let deferredStyles = document.querySelector("link[rel=deferred-styles]");

/** Styles another page's recording for as long as the whole sheet is missing. */
export function useRules(css) {
  if (!deferredStyles) return;
  // The Content-Security-Policy has no hash for these rules, but it does not restrict the object model.
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(css);
  document.adoptedStyleSheets = [sheet];
}

export async function loadStyleSheet() {
  if (!deferredStyles) return;
  const link = element("link", { rel: "stylesheet", href: deferredStyles.href });
  link.dataset.url = link.href;
  await new Promise((resolve, reject) => {
    link.onload = resolve;
    link.onerror = () => reject(new Error("its style sheet is missing"));
    deferredStyles.after(link);
  });
  deferredStyles = null;
  document.querySelector("head > style").remove();
  document.adoptedStyleSheets = [];
}

export const button = (label, onclick) => element("button", { type: "button", className: "button", onclick }, label);

const statusBox = document.querySelector(".shell-load");
const statusText = document.getElementById("shell-message");
const statusControls = document.getElementById("shell-controls");

/** Shows a sentence with the controls that belong to it. Without a sentence, the status line is hidden. */
export function setStatus(sentence, ...controls) {
  statusBox.hidden = !sentence;
  statusText.textContent = sentence ?? "";
  statusControls.replaceChildren(...controls);
}

/** The report lies on top of the page, so a reader can put it away until a control needs the engine. */
export function reportFailure(sentence, retry, details = "") {
  const hide = button("Hide", () => (statusBox.hidden = true));
  hide.hidden = !document.getElementById("shell").hasChildNodes();
  setStatus(sentence, button("Retry", retry), hide, details);
}

/** A mere progress report is only a thin bar, until this spells it out and draws the eye to it. */
export function pointAtStatus() {
  statusBox.hidden = false;
  statusBox.classList.add("is-awaited");
  statusBox.animate([{ boxShadow: "0 0 0 6px var(--waiting)" }, {}], 900);
}

export function setProgress(fraction) {
  document.getElementById("shell-progress").style.transform = `scaleX(${fraction})`;
}
