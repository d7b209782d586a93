// Opens the page in a reusable iframe, and defines `overlappingText`. A script that follows drives the page.
const [address] = arguments;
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
    // A row in flight is opaque, and passes over the rows on its way.
    if (element.matches('[data-look="flying"]')) clip.layer = element;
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
const textLines = (root) => {
  const [cache, visible, range] = [new Map(), [], page.document.createRange()];
  const add = (text, node, box, above, below) => {
    const frame = clipRect(node.parentElement ?? node, cache);
    if (!frame || frame.hidden) return;
    const [left, right] = [Math.max(box.left, frame.left), Math.min(box.right, frame.right)];
    const top = Math.max(box.top + box.height * above, frame.top);
    const bottom = Math.min(box.bottom - box.height * below, frame.bottom);
    if (right - left > TOLERANCE_PX && bottom - top > TOLERANCE_PX) visible.push({ text, node, left, right, top, bottom, layer: frame.layer });
  };
  const walk = page.document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (walk.nextNode()) {
    const text = walk.currentNode;
    if (!text.data.trim() || text.parentElement.closest("script, style, title, option")) continue;
    range.selectNodeContents(text);
    for (const box of range.getClientRects()) add(text.data.trim(), text, box, 0.18, 0.1);
  }
  for (const field of root.querySelectorAll("input.field, select"))
    add(field.value, field, field.getBoundingClientRect(), 0, 0);
  return visible.sort((first, second) => first.top - second.top);
};

/** The pairs of texts within `root` that are drawn over each other. */
const overlappingText = (root) => {
  const overlaps = [];
  const visible = textLines(root);
  visible.forEach((first, at) => {
    for (const second of visible.slice(at + 1)) {
      if (second.top > first.bottom - TOLERANCE_PX) break;
      const overlapX = Math.min(first.right, second.right) - Math.max(first.left, second.left);
      const overlapY = Math.min(first.bottom, second.bottom) - second.top;
      // Scrolled text may pass under a sticky layer. Identical, aligned text is not an overlap.
      const same = first.text === second.text && Math.abs(first.left - second.left) + Math.abs(first.top - second.top) < 2;
      if (overlapX > TOLERANCE_PX && overlapY > TOLERANCE_PX && first.node !== second.node && first.layer === second.layer && !same)
        overlaps.push(`“${first.text.slice(0, 40)}” and “${second.text.slice(0, 40)}”`);
    }
  });
  return overlaps;
};
