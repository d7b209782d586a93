// Follows `text_overlaps.js`. Visits every beat and task of a lesson, and returns what is clipped or overlaps.
const [, lesson, width, height] = arguments;
const MAX_OVERFLOW_PX = 16;
const find = (selector) => page.document.querySelector(selector);
const pause = (millis) => new Promise((resolve) => setTimeout(resolve, millis));
const visit = async (path, isReady) => {
  page.location.hash = path;
  await waitFrames(2);
  for (const end = Date.now() + 60000; !isReady(); await waitFrames(1))
    if (Date.now() > end) throw new Error(`${path} did not open`);
};

const defects = () => {
  // A chip may pass over others on its way to a new owner.
  for (const animation of page.document.getAnimations()) if (animation.effect.getTiming().iterations < Infinity) animation.finish();
  const found = [];
  for (const box of page.document.querySelectorAll(".learn-stage :is(.closeup, .load-picture), .story-text")) {
    const [across, down] = [box.scrollWidth - box.clientWidth, box.scrollHeight - box.clientHeight];
    if (Math.max(across, down) > MAX_OVERFLOW_PX) found.push(`.${box.className} overflows by ${across} × ${down} px`);
  }
  const stage = find(".learn-stage");
  if (stage?.clientHeight >= 1000) found.push("the picture has grown without limit");
  return stage ? found.concat(overlappingText(stage)) : found;
};
const failures = [];
const check = async (path) => {
  // A picture takes a moment to grow.
  for (let tries = 5; tries && defects().length; tries--) await pause(150);
  failures.push(...defects().map((defect) => `${path} at ${width} × ${height}: ${defect}`));
};

Object.assign(frame.style, { width: `${width}px`, height: `${height}px` });
page.document.documentElement.style.setProperty("--transition-duration", "0ms");
await visit(`learn/${lesson}`, () => find(`.learn-steps a[href*="${lesson}"]`));
const steps = [...page.document.querySelectorAll(".learn-steps a")].map((link) => link.hash.slice(1));
let pictures = 0;
for (const step of steps) {
  await visit(step, () => find(`.learn-steps a[aria-current][href$="${step}"]`) && !find(".story:not([data-beat])"));
  const beatCount = Number(find(".story-controls > span")?.textContent.match(/\d+$/) ?? 0);
  if (!beatCount) await check(step);
  for (let beat = 1; beat <= beatCount; beat++) {
    await visit(`${step}/${beat}`, () => find(`.story[data-beat="${beat}"]:not([data-playing])`));
    await check(`${step}/${beat}`);
  }
  pictures += beatCount;
}
if (!pictures) throw new Error(`${lesson} has no beats`);
return failures;
