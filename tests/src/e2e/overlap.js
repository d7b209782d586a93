// Opens a scenario in a reusable iframe and returns the overlapping text pairs at each width.
const [address, name, at, widths] = arguments;
const TOLERANCE_PX = 1.5;
let frame = document.querySelector("iframe");
if (!frame) {
  document.body.style.margin = 0;
  frame = document.body.appendChild(document.createElement("iframe"));
  frame.style.border = 0;
  frame.src = address;
  await new Promise((resolve) => (frame.onload = resolve));
}
const page = frame.contentWindow;
const waitFrames = async (count) => {
  for (; count; count--) await new Promise((resolve) => (page.requestAnimationFrame(resolve), setTimeout(resolve, 200)));
};
const clock = () => page.document.querySelector(".lab [data-role=clock]");
const until = async (condition) => {
  const end = Date.now() + 60000;
  while (!condition() || page.document.querySelector(".preparing")) {
    if (Date.now() > end) throw new Error(`${name} did not reach time ${at}`);
    await waitFrames(1);
  }
};
const open = async (view) => {
  // Disable transitions.
  page.document.documentElement.style.setProperty("--transition-duration", "0ms");
  page.location.hash = `gallery=${name}&at=${at}${view}`;
  // Until the page has seen the new link, the clock is that of the previous scenario.
  await waitFrames(2);
  await until(() => clock()?.dataset.at === String(at));
  await waitFrames(2);
};

/** The element's clip rectangle and nearest sticky ancestor (`layer`), or null if it is invisible. */
const clipRect = (element, cache) => {
  if (!element) return { left: 0, top: 0, right: page.innerWidth, bottom: Infinity };
  if (cache.has(element)) return cache.get(element);
  const style = page.getComputedStyle(element);
  let clip = clipRect(element.parentElement, cache);
  // Elements skipped by `content-visibility` have no reliable position.
  if (!element.checkVisibility({ contentVisibilityAuto: true }) || style.display === "none" || style.opacity < 0.1 || style.clipPath !== "none") clip = null;
  if (clip) {
    clip = { ...clip, hidden: style.visibility === "hidden" };
    // On a phone, the opaque playback bar sticks to the screen's edge by fixed positioning.
    if (style.position === "sticky" || (style.position === "fixed" && element.matches(".playback"))) clip.layer = element;
    const canClip = !element.ownerSVGElement && !["BODY", "HTML"].includes(element.tagName);
    if (canClip && style.overflow !== "visible") {
      const box = element.getBoundingClientRect();
      clip.left = Math.max(clip.left, box.left);
      clip.top = Math.max(clip.top, box.top);
      clip.right = Math.min(clip.right, box.right);
      clip.bottom = Math.min(clip.bottom, box.bottom);
    }
  }
  cache.set(element, clip);
  return clip;
};

/** Bounding boxes of all visible text lines, without leading, sorted from top to bottom. */
const textLines = () => {
  const [cache, visible, range] = [new Map(), [], page.document.createRange()];
  const add = (text, node, box, above, below) => {
    const frame = clipRect(node.parentElement ?? node, cache);
    if (!frame || frame.hidden) return;
    const [left, right] = [Math.max(box.left, frame.left), Math.min(box.right, frame.right)];
    const top = Math.max(box.top + box.height * above, frame.top);
    const bottom = Math.min(box.bottom - box.height * below, frame.bottom);
    if (right - left > TOLERANCE_PX && bottom - top > TOLERANCE_PX) visible.push({ text, node, left, right, top, bottom, layer: frame.layer });
  };
  const walk = page.document.createTreeWalker(page.document.body, NodeFilter.SHOW_TEXT);
  while (walk.nextNode()) {
    const text = walk.currentNode;
    if (!text.data.trim() || text.parentElement.closest("script, style, title, option")) continue;
    range.selectNodeContents(text);
    for (const box of range.getClientRects()) add(text.data.trim(), text, box, 0.18, 0.1);
  }
  for (const field of page.document.querySelectorAll("input.field, select"))
    add(field.value, field, field.getBoundingClientRect(), 0, 0);
  return visible.sort((first, second) => first.top - second.top);
};

const findOverlaps = (view, width) => {
  const overlaps = [];
  const bar = page.document.querySelector(".playback");
  const reserved = parseFloat(page.getComputedStyle(bar.closest(".lab")).paddingBottom);
  if (page.getComputedStyle(bar).position === "fixed" && bar.offsetHeight > reserved + TOLERANCE_PX)
    overlaps.push(`${name}${view}, ${width} wide: the playback bar covers the end of the page`);
  const visible = textLines();
  visible.forEach((first, at) => {
    for (const second of visible.slice(at + 1)) {
      if (second.top > first.bottom - TOLERANCE_PX) break;
      const overlapX = Math.min(first.right, second.right) - Math.max(first.left, second.left);
      const overlapY = Math.min(first.bottom, second.bottom) - second.top;
      // Scrolled text may pass under a sticky layer. Identical, aligned text is not an overlap.
      const same = first.text === second.text && Math.abs(first.left - second.left) + Math.abs(first.top - second.top) < 2;
      if (overlapX > TOLERANCE_PX && overlapY > TOLERANCE_PX && first.node !== second.node && first.layer === second.layer && !same)
        overlaps.push(`${name}${view}, ${width} wide: “${first.text.slice(0, 40)}” and “${second.text.slice(0, 40)}”`);
    }
  });
  return overlaps;
};
const overlaps = [];
await open("");
// Comparison scenarios default to the results view, so check the nodes view too.
for (const view of page.document.querySelector(".results") ? ["", "&view=nodes"] : [""]) {
  if (view) await open(view);
  for (const width of widths) {
    frame.style.width = `${width}px`;
    frame.style.height = `${width < 600 ? 844 : Math.max(width * 0.625, 640)}px`;
    await waitFrames(2);
    await until(() => true);
    // Retry in case the layout has not settled.
    for (let tries = 3; tries && findOverlaps(view, width).length; tries--) await waitFrames(2);
    overlaps.push(...findOverlaps(view, width));
  }
}
return overlaps;
