// Follows `text_overlaps.js`. Opens a scenario and returns the overlapping text pairs at each width.
const [, name, at, widths] = arguments;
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

const findOverlaps = (view, width) => {
  const overlaps = [];
  const bar = page.document.querySelector(".playback");
  const reserved = parseFloat(page.getComputedStyle(bar.closest(".lab")).paddingBottom);
  if (page.getComputedStyle(bar).position === "fixed" && bar.offsetHeight > reserved + TOLERANCE_PX)
    overlaps.push(`${name}${view}, ${width} wide: the playback bar covers the end of the page`);
  overlaps.push(...overlappingText(page.document.body).map((pair) => `${name}${view}, ${width} wide: ${pair}`));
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
