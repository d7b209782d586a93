// Runs in the page: mounts a scenario's stage and reduces it to compact, static markup.

/** The stage's size in pixels. Drawings scale to other sizes. */
const [WIDTH, HEIGHT] = [392, 207];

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
    const styled = stylesheet.includes(`[${name}]`) || [value, `"${value}"`].some((text) => stylesheet.includes(`[${name}=${text}]`));
    if ((behavioral && !styled) || (name === "class" && !value)) element.removeAttribute(name);
  }
  if (style) element.dataset.style = style;
}

async function captureCard(scenario) {
  await wasmBindings.loadLabs();
  await wasmBindings.loadQuickJs();
  const parent = document.body.appendChild(document.createElement("div"));
  parent.style.cssText = `position: fixed; top: 0; width: ${WIDTH}px; height: ${HEIGHT}px; --transition-duration: 0ms`;
  const run = wasmBindings.mountPreview(parent, scenario);
  // Views measure themselves after mounting, so wait until the markup settles.
  for (let previous; previous !== parent.innerHTML; ) {
    previous = parent.innerHTML;
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
  }
  const result = { trace: run.trace(), verdict: run.verdict() ?? null };
  const stage = parent.querySelector(".stage").cloneNode(true);
  run.free();
  parent.replaceChildren(stage);

  const drawing = stage.querySelector(".stage-drawing");
  drawing?.setAttribute("viewBox", `0 0 ${WIDTH} ${HEIGHT}`);
  for (const name of ["width", "height"]) drawing?.setAttribute(name, "100%");
  removeInvisible(stage);
  parent.remove();
  if (!stage.childElementCount) throw new Error("the stage is empty");
  const stylesheet = await (await fetch(document.styleSheets[0].href)).text();
  for (const element of parent.querySelectorAll("*")) cleanAttributes(element, stylesheet);
  const picture = stage.outerHTML.replace(/<!--.*?-->/g, "").replace(/><\/(path|circle|rect|line)>/g, "/>");
  return { ...result, picture };
}
