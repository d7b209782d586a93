// Runs many seeds away from the page: loads the same engine and answers in small portions.
//
// In:  { load: { module, wasm, files } } once, then { job, text, from, to } or { cancel: job }.
// Out: { ready } once, then { job, seeds: [...], done, total } for each portion, { job, end } at last,
//      or { job, error } when something is wrong.

let engine = null;
const cancelled = new Set();
const pause = () => new Promise((go) => setTimeout(go, 0));

async function sweep({ job, text, from, to }) {
  const total = to - from;
  let seed = from;
  let step = 1;
  while (seed < to && !cancelled.has(job)) {
    const last = Math.min(to, seed + step);
    const began = performance.now();
    const seeds = engine.sweep_with_files(text, seed, last);
    const took = performance.now() - began;
    seed = last;
    // Portions grow until one takes about a fifth of a second: quick to cancel, cheap to report.
    if (took < 100) step = Math.min(step * 2, 256);
    if (took > 300) step = Math.max(1, step >> 1);
    postMessage({ job, seeds, done: seed - from, total });
    await pause();
  }
  postMessage({ job, end: true, cancelled: cancelled.delete(job) });
}

// { job, table: { text, at } } gives { job, prepared: [done, all, surveys], took } for each step of
// placing the keys, { job, total }, and { job, row, took } for each survey; times are in milliseconds.
async function table({ job, table: { text, at } }) {
  let began = performance.now();
  const took = () => {
    const span = performance.now() - began;
    began += span;
    return span;
  };
  const table = new engine.Table(text, at);
  for (let prepared; (prepared = table.step()); ) postMessage({ job, prepared, took: took() });
  const total = table.rows();
  postMessage({ job, total });
  for (let index = 0; index < total; index++) {
    postMessage({ job, row: table.row(index, () => performance.now()), took: took() });
  }
  postMessage({ job, end: true });
}

// { job, trial: { kind, bytes } } gives { job, progress } while a history is judged, then { job, story, took };
// or { job, wrong: [line, message] } if it is none. { job, look: { key, smallest } } gives another { job, story }.
let trial = null;

async function judge({ job, trial: { kind, bytes } }) {
  const began = performance.now();
  try {
    trial = new engine.Trial(kind, bytes);
  } catch (wrong) {
    postMessage({ job, wrong });
    return;
  }
  let step = 200_000;
  for (;;) {
    const from = performance.now();
    const done = trial.advance(step);
    const took = performance.now() - from;
    if (done) break;
    if (took < 50) step *= 2;
    if (took > 200) step /= 2;
    postMessage({ job, progress: trial.progress() });
    await pause();
  }
  postMessage({ job, story: trial.story(undefined, true), took: performance.now() - began });
}

// { job, shrink: { text, expectation } } gives { job, tried, left } while a failing text is made short, and
// { job, tried, left, text } at last.
async function shrink({ job, shrink: { text, expectation } }) {
  const run = new engine.Shrink(text, expectation);
  let told = performance.now();
  while (!run.step()) {
    if (performance.now() - told < 100) continue;
    postMessage({ job, tried: run.tried(), left: run.left() });
    told = performance.now();
    await pause();
  }
  postMessage({ job, tried: run.tried(), left: run.left(), text: run.text() });
}

// { job, family: { text, seeds } } gives { job, total }, then { job, member } for each text that differs in the value
// that varies, or in its seed, as it comes to its end.
async function family({ job, family: { text, seeds } }) {
  const texts = new engine.Family(text, seeds);
  postMessage({ job, total: texts.total() });
  while (!texts.is_done()) {
    const member = texts.step();
    if (!member) continue;
    postMessage({ job, member });
    await pause();
  }
  postMessage({ job, end: true });
}

// { job, rehearse: { text, at, person, sql } } gives { job, rows, took } when the statement begins and while it goes on, and
// { job, end, rows, took, answered, said } at last; nothing is said of one that could not be tried. Without `sql` the whole
// text is run, and the end has { said, held, all }: the first statement that ends from `at` on, and the expectations.
function rehearse({ job, rehearse: { text, at, person, sql } }) {
  let [rows, began, told] = [0, undefined, -Infinity];
  const tell = (more) => {
    const now = performance.now();
    began ??= now;
    rows += more;
    if (now - told < 100) return;
    told = now;
    postMessage({ job, rows, took: now - began });
  };
  if (sql === undefined) {
    const [said, held, all] = engine.run_through(text, at, tell);
    return postMessage({ job, end: true, rows, took: performance.now() - began, said, held, all });
  }
  const [answered, said] = engine.rehearse(text, at, person, sql, tell) ?? [];
  postMessage({ job, end: true, rows, took: performance.now() - began, answered, said });
}

onmessage = async ({ data }) => {
  try {
    if (data.load) {
      const { module, wasm, files } = data.load;
      engine = await import(module);
      await engine.default({ module_or_path: wasm });
      if (files) engine.give_files(files);
      postMessage({ ready: true });
    } else if (data.cancel !== undefined) {
      cancelled.add(data.cancel);
    } else if (data.table) {
      await table(data);
    } else if (data.trial) {
      await judge(data);
    } else if (data.look) {
      postMessage({ job: data.job, story: trial.story(data.look.key, data.look.smallest) });
    } else if (data.family) {
      await family(data);
    } else if (data.rehearse) {
      rehearse(data);
    } else if (data.shrink) {
      await shrink(data);
    } else {
      await sweep(data);
    }
  } catch (error) {
    postMessage({ job: data.job, error: String(error) });
  }
};
