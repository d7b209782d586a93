// Runs in the page: mounts a scenario's stage and reduces it to compact, static markup.

/** Stage sizes in pixels, for windows 1440 and 390 pixels wide. Drawings scale to other sizes. */
const CARD_SIZE = [392, 207];
const HERO_SIZES = { wide: [802, 530], narrow: [340, 440] };

/** Elements that add nothing to a static preview. The page defines the hatch pattern for all cards. */
const UNUSED = `canvas, title, defs:has(#hatch), .visually-hidden, [class$="-hit-area"], path:not([d]), path[d=""]`;

function removeInvisible(stage) {
  // Sheets reflow, so a wider card shows more rows than this one.
  const { bottom, height } = stage.getBoundingClientRect();
  const invisible = (element) =>
    element.matches(UNUSED) ||
    getComputedStyle(element).display === "none" ||
    element.getBoundingClientRect().top > bottom + height / 2;
  for (const element of [...stage.querySelectorAll("*")].filter(invisible)) element.remove();
  for (const element of [...stage.querySelectorAll("svg, g, text")].reverse()) {
    if (!element.childElementCount && !element.textContent.trim()) element.remove();
  }
}

/** Drops behavioral attributes that no style depends on, and renames `style`, which the CSP blocks. */
function cleanAttributes(element, stylesheet) {
  const style = element.style.cssText.replace(/([:;,]) /g, "$1").replace(/;$/, "");
  for (const { name, value } of [...element.attributes]) {
    const behavioral = /^(aria-.*|data-.*|role|tabindex|title|href|style)$/.test(name);
    const styled = stylesheet.includes(`[${name}]`) || stylesheet.includes(`[${name}="${value}"]`);
    if ((behavioral && !styled) || (name === "class" && !value)) element.removeAttribute(name);
  }
  if (style) element.dataset.style = style;
}

async function capture(scenario, [width, height], card) {
  await wasmBindings.loadLabs();
  await wasmBindings.loadQuickJs();
  const parent = document.body.appendChild(document.createElement("div"));
  parent.style.cssText = `position: fixed; top: 0; width: ${width}px; height: ${height}px; --transition-duration: 0ms`;
  // Like `.hero-stage`, whose contents adapt to its width.
  if (!card) parent.style.containerType = "inline-size";
  const run = wasmBindings.mountPreview(parent, scenario, card);
  // Views measure themselves after mounting, so wait until the markup settles.
  for (let previous; previous !== parent.innerHTML; ) {
    previous = parent.innerHTML;
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
  }
  const result = { trace: run.trace(), verdict: run.verdict() ?? null };
  const stage = parent.querySelector(".stage, .hero-run").cloneNode(true);
  run.free();
  parent.replaceChildren(stage);

  const drawing = stage.querySelector(".stage-drawing");
  drawing?.setAttribute("viewBox", `0 0 ${width} ${height}`);
  for (const name of ["width", "height"]) drawing?.setAttribute(name, "100%");
  removeInvisible(stage);
  parent.remove();
  if (!stage.childElementCount) throw new Error("the stage is empty");
  const stylesheet = document.querySelector("style").textContent;
  for (const element of parent.querySelectorAll("*")) cleanAttributes(element, stylesheet);
  return { ...result, stage };
}

const serialize = (element) => element.outerHTML.replace(/<!--.*?-->/g, "").replace(/><\/(path|circle|rect|line)>/g, "/>");

async function captureCard(scenario) {
  const { stage, ...result } = await capture(scenario, CARD_SIZE, true);
  return { ...result, picture: serialize(stage) };
}

/** The hero's still must render without scripts, so its styles become rules in a style element. */
async function captureHero(scenario) {
  const result = { picture: "" };
  for (const [name, size] of Object.entries(HERO_SIZES)) {
    const { stage, trace } = await capture(scenario, size, false);
    stage.classList.add(name);
    const styles = new Set([...stage.querySelectorAll("[data-style]")].map((element) => element.dataset.style));
    const rules = [...styles].map((style) => `.hero-still [data-style="${style}"]{${style}}`).join("");
    result.picture += `${rules && `<style>${rules}</style>`}${serialize(stage)}\n`;
    result.trace = trace;
  }
  return result;
}
