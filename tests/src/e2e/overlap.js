// Opens a scenario in a frame of several widths, and lists the texts that lie over others. The frame stays for the next.
const [address, name, at, widths] = arguments;
// Two texts may touch by so many pixels.
const TOUCH = 1.5;
let frame = document.querySelector("iframe");
if (!frame) {
  document.body.style.margin = 0;
  frame = document.body.appendChild(document.createElement("iframe"));
  frame.style.border = 0;
  frame.src = address;
  await new Promise((go) => (frame.onload = go));
}
const page = frame.contentWindow;
const turns = async (count) => {
  for (; count; count--) await new Promise((go) => (page.requestAnimationFrame(go), setTimeout(go, 200)));
};
const clock = () => page.document.querySelector(".lab [data-role=clock]");
const until = async (holds) => {
  const end = Date.now() + 60000;
  while (!holds() || page.document.querySelector(".preparing")) {
    if (Date.now() > end) throw new Error(`${name} does not come to ${at}`);
    await turns(1);
  }
};
const open = async (view) => {
  // What moves to its place is there at once.
  page.document.documentElement.style.setProperty("--change", "0ms");
  page.location.hash = `gallery=${name}&at=${at}${view}`;
  await until(() => clock()?.dataset.at === String(at));
  await turns(2);
};

/// What an element lets be seen of what is in it, and on which layer of a scrolled box it stays.
const room = (element, known) => {
  if (!element) return { left: 0, top: 0, right: page.innerWidth, bottom: Infinity };
  if (known.has(element)) return known.get(element);
  const style = page.getComputedStyle(element);
  let it = room(element.parentElement, known);
  // What is not laid out, as it is out of sight, has no true place.
  if (!element.checkVisibility({ contentVisibilityAuto: true }) || style.display === "none" || style.opacity < 0.1 || style.clipPath !== "none") it = null;
  if (it) {
    it = { ...it, hidden: style.visibility === "hidden" };
    if (style.position === "sticky") it.layer = element;
    const cuts = !element.ownerSVGElement && !["BODY", "HTML"].includes(element.tagName);
    if (cuts && style.overflow !== "visible") {
      const box = element.getBoundingClientRect();
      it.left = Math.max(it.left, box.left);
      it.top = Math.max(it.top, box.top);
      it.right = Math.min(it.right, box.right);
      it.bottom = Math.min(it.bottom, box.bottom);
    }
  }
  known.set(element, it);
  return it;
};

/// The lines of all texts that one sees, from top to bottom; of each the letters, without the room above and below them.
const lines = () => {
  const [known, seen, range] = [new Map(), [], page.document.createRange()];
  const add = (text, of, box, above, below) => {
    const frame = room(of.parentElement ?? of, known);
    if (!frame || frame.hidden) return;
    const [left, right] = [Math.max(box.left, frame.left), Math.min(box.right, frame.right)];
    const top = Math.max(box.top + box.height * above, frame.top);
    const bottom = Math.min(box.bottom - box.height * below, frame.bottom);
    if (right - left > TOUCH && bottom - top > TOUCH) seen.push({ text, of, left, right, top, bottom, layer: frame.layer });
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
  return seen.sort((one, other) => one.top - other.top);
};

const covered = (view, width) => {
  const found = [];
  const seen = lines();
  seen.forEach((one, at) => {
    for (const other of seen.slice(at + 1)) {
      if (other.top > one.bottom - TOUCH) break;
      const across = Math.min(one.right, other.right) - Math.max(one.left, other.left);
      const down = Math.min(one.bottom, other.bottom) - other.top;
      // What is scrolled passes under what stays. The same sign in the same place is seen as one.
      const same = one.text === other.text && Math.abs(one.left - other.left) + Math.abs(one.top - other.top) < 2;
      if (across > TOUCH && down > TOUCH && one.of !== other.of && one.layer === other.layer && !same)
        found.push(`${name}${view}, ${width} wide: “${one.text.slice(0, 40)}” and “${other.text.slice(0, 40)}”`);
    }
  });
  return found;
};
const found = [];
await open("");
// Who compares opens as results; its nodes are looked at, too.
for (const view of page.document.querySelector(".results") ? ["", "&view=nodes"] : [""]) {
  if (view) await open(view);
  for (const width of widths) {
    frame.style.width = `${width}px`;
    frame.style.height = `${width < 600 ? 844 : Math.max(width * 0.625, 640)}px`;
    await turns(2);
    await until(() => true);
    // What still moves is looked at again.
    for (let tries = 3; tries && covered(view, width).length; tries--) await turns(2);
    found.push(...covered(view, width));
  }
}
return found;
