// The controls of a scenario that a finger could miss, in a frame of a phone's width, tab by tab.
const [address, name, at] = arguments;
const LEAST = 23.5;
const rest = (millis) => new Promise((go) => setTimeout(go, millis));
const frame = document.body.appendChild(document.createElement("iframe"));
Object.assign(frame, { width: 390, height: 800, src: `${address}#${name && `gallery=${name}&at=${at}`}` });
const ready = name ? `.lab [data-role=clock][data-at="${at}"]` : "[data-scenario]";
for (let tries = 0; !frame.contentDocument?.querySelector(ready); tries++) {
  if (tries > 600) throw new Error(`${name} does not come to ${at}`);
  await rest(100);
}
const [page, style] = [frame.contentDocument, frame.contentWindow.getComputedStyle];
const reach = (control) => {
  let { width, height } = (control.closest("label") ?? control).getBoundingClientRect();
  // A line is as thick as it is stroked, and what stands behind a control may be wider than it.
  const line = control.querySelector("path[class$=-reach]");
  const thick = line ? parseFloat(style(line).strokeWidth) : 0;
  const after = style(control, "::after");
  const [wide, high] = after.position === "absolute" ? [after.width, after.height].map(parseFloat) : [0, 0];
  return [Math.max(width + thick, wide || 0), Math.max(height + thick, high || 0)];
};
const small = new Set();
let count = 0;
for (const tab of [null, ...page.querySelectorAll("[role=tab]")]) {
  tab?.click();
  await rest(400);
  for (const control of page.querySelectorAll("button, a[href], input, select, summary, [role=button], [role=gridcell][tabindex]")) {
    const box = control.getBoundingClientRect();
    // A link within a sentence has the height of its line.
    const isInline = control.matches("p a, li a") && style(control).display === "inline";
    if (box.width < 2 || box.height < 2 || isInline || style(control).visibility === "hidden") continue;
    count += 1;
    const size = reach(control);
    if (Math.min(...size) < LEAST) small.add(`${name}: ${control.localName}.${control.getAttribute("class") ?? ""} ${control.dataset.role ?? ""} ${size.map(Math.round).join("×")}`);
  }
}
frame.remove();
return count < 10 ? [`${name}: only ${count} controls`] : [...small];
