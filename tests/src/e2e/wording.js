// Runs in the page: finds text that breaks the rules of docs/design/playground.md, "Words and numbers".

/** Code and its reference keep the notation of scenarios, and the event log needs milliseconds to tell events apart. */
const EXEMPT = "code, pre, textarea, style, script, .editor, .reference, .event-time";

const RULES = {
  "too many digits": /(\d[.,]?){5,} ?(µs|us|ms|s|[kMG]?B|bytes)\b|\d\.\d{3} \d{3}/,
  "internal name": /(?<![\w:.-])[gs]\d+\b/,
  // A playground starts without geography, so only a key range could be counted or split.
  "region for a key range": /\b(\d+|every|each) regions?\b|\bregions? (split|merge|boundar)/i,
};

/** An element's own text, its tooltip and its name for screen readers. */
function textsOf(element) {
  const ownNodes = [...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE);
  return [ownNodes.map((node) => node.data).join(""), element.getAttribute("title"), element.ariaLabel].filter(Boolean);
}

function findOffenses() {
  // Menu entries and SVG tooltips have no box of their own.
  const isShown = (element) => element.closest(":not(option, optgroup, title)").getClientRects().length > 0;
  const shown = [...document.body.querySelectorAll("*")].filter((element) => !element.closest(EXEMPT) && isShown(element));
  const texts = [...new Set(shown.flatMap(textsOf))];
  return Object.entries(RULES).flatMap(([rule, pattern]) => texts.filter((text) => pattern.test(text)).map((text) => `${rule}: ${text}`));
}
