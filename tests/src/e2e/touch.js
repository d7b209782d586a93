// Returns the touch targets under 24 px (WCAG 2.5.8) on every tab of a scenario at phone width.
const [address, name, timeMicros] = arguments;
const MIN_SIZE_PX = 23.5;
const sleep = (millis) => new Promise((resolve) => setTimeout(resolve, millis));
const frame = document.body.appendChild(document.createElement("iframe"));
Object.assign(frame, { width: 390, height: 800, src: `${address}#${name && `gallery=${name}&at=${timeMicros}`}` });
const ready = name ? `.lab [data-role=clock][data-at="${timeMicros}"]` : "[data-scenario]";
for (let tries = 0; !frame.contentDocument?.querySelector(ready); tries++) {
  if (tries > 600) throw new Error(`${name} did not reach time ${timeMicros}`);
  await sleep(100);
}
const [page, style] = [frame.contentDocument, frame.contentWindow.getComputedStyle];
const targetSize = (control) => {
  let { width, height } = (control.closest("label") ?? control).getBoundingClientRect();
  // A stroked hit path or an `::after` element can enlarge the target.
  const line = control.querySelector("path[class$=-hit-area]");
  const strokeWidth = line ? parseFloat(style(line).strokeWidth) : 0;
  const after = style(control, "::after");
  const [afterWidth, afterHeight] = after.position === "absolute" ? [after.width, after.height].map(parseFloat) : [0, 0];
  return [Math.max(width + strokeWidth, afterWidth || 0), Math.max(height + strokeWidth, afterHeight || 0)];
};
const undersized = new Set();
let count = 0;
for (const tab of [null, ...page.querySelectorAll("[role=tab]")]) {
  tab?.click();
  await sleep(400);
  for (const control of page.querySelectorAll("button, a[href], input, select, summary, [role=button], [role=gridcell][tabindex]")) {
    const box = control.getBoundingClientRect();
    // WCAG exempts inline links.
    const isInline = control.matches("p a, li a") && style(control).display === "inline";
    if (box.width < 2 || box.height < 2 || isInline || style(control).visibility === "hidden") continue;
    count += 1;
    const size = targetSize(control);
    if (Math.min(...size) < MIN_SIZE_PX) undersized.add(`${name}: ${control.localName}.${control.getAttribute("class") ?? ""} ${control.dataset.role ?? ""} ${size.map(Math.round).join("×")}`);
  }
}
frame.remove();
return count < 10 ? [`${name}: only ${count} controls`] : [...undersized];
