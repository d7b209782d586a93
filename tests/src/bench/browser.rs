//! Benchmarks of the wasm build in headless Chromium.
//!
//! `dist` is the directory of the built page. The kernel is the bare event simulator; a session
//! runs a whole scenario on it.
//!
//! The measurements are taken on the start page, so the memory includes that of its running
//! cluster.

use std::path::Path;

use serde_json::{Value, json};
use shardlab::base::Rng;
use shardlab::labs::placement::view::views::STRATEGIES;
use shardlab::session::benchmark::{RAFT_SCENARIO, RING_SCENARIO};
use shardlab_bench_report::{Measurement, Peer, geometric_mean, median};

use super::{longest, number, numbers};
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

const KERNEL_EVENTS: u64 = 2_000_000;
const KERNEL_NODES: u32 = 5;
/// Events simulated before the first seek.
const SEEK_EVENTS: u64 = 1_000_000;
const SEEKS: u32 = 200;
const SESSION_EVENTS: u64 = 500_000;
/// The fastest round is reported.
const ROUNDS: u64 = 5;
const PLACEMENT_ROUNDS: u64 = 3;

pub(super) fn wasm(dist: &Path) -> Result<(), String> {
    kernel(dist)?;
    raft_session(dist)?;
    sql(dist)?;
    seek(dist)?;
    placement(dist)?;
    isolation_checker(dist)
}

fn kernel(dist: &Path) -> Result<(), String> {
    let arguments = [KERNEL_NODES.into(), KERNEL_EVENTS.into()];
    let nanos = nanos_per_event(dist, "bench_kernel", &arguments)?;
    let in_browser = Measurement::new("Event of the bare simulator", nanos, "ns");
    // The browser should reach 65 % of the native speed.
    against_native(in_browser, "kernel-nanos")?.ratio_at_most(1.0 / 0.65).report();
    Ok(())
}

fn raft_session(dist: &Path) -> Result<(), String> {
    let arguments = [RAFT_SCENARIO.into(), SESSION_EVENTS.into()];
    let nanos = nanos_per_event(dist, "bench_session", &arguments)?;
    let in_browser = Measurement::new("Event of a Raft session", nanos, "ns");
    against_native(in_browser, "session-nanos")?.at_most(2_000.0).report();
    Ok(())
}

fn sql(dist: &Path) -> Result<(), String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    // Each query's best time of 15 rounds, in milliseconds.
    let times = window.run_async("return [...await window.wasmBindings.bench_sql(15)];", &[])?;
    // The start page runs a cluster, which would compete with the native baseline for the caches.
    drop(window);
    let mean_ms = geometric_mean(numbers(&times)?);
    let in_browser = Measurement::new("The four SQL queries, geometric mean", mean_ms, "ms");
    against_native(in_browser, "query-millis")?.ratio_at_most(1.6).report();
    Ok(())
}

/// The best time per event of a wasm export that returns its event count.
fn nanos_per_event(dist: &Path, function: &str, arguments: &[Value]) -> Result<f64, String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    let script = "const [name, args, rounds] = arguments;
        let best = Infinity;
        for (let round = 0; round < rounds; round += 1) {
            const began = performance.now();
            const count = window.wasmBindings[name](...args);
            best = Math.min(best, (performance.now() - began) * 1e6 / count);
        }
        return best;";
    number(&window.run_async(script, &[function.into(), arguments.into(), ROUNDS.into()])?)
}

/// Measures the latency of seeks (jumps to a random point of a run) and the memory use of a run of
/// a million events.
fn seek(dist: &Path) -> Result<(), String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    let mut rng = Rng::derive(7, 7);
    let seek_fractions: Vec<f64> = (0..SEEKS).map(|_| rng.below(1_000_000) as f64 / 1e6).collect();
    // Returns the event count, the wasm memory size in bytes, then each seek time in milliseconds.
    let script = "return [...window.wasmBindings.bench_seek(...arguments)];";
    let arguments = [RING_SCENARIO.into(), SEEK_EVENTS.into(), json!(seek_fractions)];
    let first_run = numbers(&window.run_async(script, &arguments)?)?;
    let [_events, bytes, times_ms @ ..] = first_run.as_slice() else {
        return Err("bench_seek returned no measurements".to_owned());
    };
    Measurement::new(format!("Slowest of {SEEKS} seeks"), longest(times_ms), "ms")
        .at_most(100.0)
        .report();
    Measurement::new("Median seek", median(times_ms.iter().copied()), "ms").report();
    Measurement::new("Memory after a million events", bytes / 1e6, "MB").at_most(200.0).report();

    // Wasm memory cannot shrink, so a second run must reuse the first run's memory.
    let growth = number(&window.run_async(script, &arguments)?[1])? - bytes;
    Measurement::new("Growth of memory in a second run", growth / 1e6, "MB").at_most(20.0).report();
    Ok(())
}

/// Starts a web worker and defines `run`, which sends a request and collects the responses. Each
/// comes with `took`, the milliseconds since the previous one. The page's `link[rel=engine]` holds
/// the URLs of the worker's script and of the simulator's wasm module.
const WORKER: &str = "
    const engine = document.querySelector('link[rel=engine]');
    const { module, worker: script } = engine.dataset;
    const worker = new Worker(script, { type: 'module' });
    const run = (request, isLast) => new Promise((resolve, reject) => {
        const responses = [];
        let previous = performance.now();
        worker.onmessage = ({ data }) => {
            if (data.Err) return reject(new Error(data.Err));
            const now = performance.now();
            responses.push({ response: data.Ok, took: now - previous });
            previous = now;
            if (isLast(data.Ok)) resolve(responses);
        };
        worker.postMessage(request);
    });
    const isDone = (response) => response === 'Done';
    worker.postMessage({ module, wasm: engine.href });
    // An empty job keeps the module's load time out of the measurements.
    await run({ Sweep: { scenario: '', files: [], seeds: { start: 0, end: 0 } } }, isDone);";

/// Times each placement strategy from the worker's responses: `Placing` while it assigns the keys,
/// one cluster per strategy, then `RowCount` once all are placed, then a `Row` per strategy. The
/// wait for a response that completes a strategy is added to that strategy's time; other waits
/// before the rows count as key generation. The returned `rows` hold the milliseconds of each
/// strategy, in the scenario's order.
const COMPARE_PLACEMENTS: &str = "
    const [text, rounds] = arguments;
    let best = null;
    for (let round = 1; round <= rounds; round += 1) {
        const began = performance.now();
        const responses = await run({ Compare: { scenario: text, at_micros: 0, files: [] } }, isDone);
        const totalMs = performance.now() - began;
        const rows = responses.filter(({ response }) => response.Row).map(({ took }) => took);
        let [keyGenerationMs, placed] = [0, 0];
        for (const { response, took } of responses) {
            const finished = response.Placing?.clusters_placed ?? response.RowCount;
            if (finished === undefined) break;
            if (finished > placed) rows[placed] += took; else keyGenerationMs += took;
            placed = finished;
        }
        if (!best || totalMs < best.totalMs)
            best = { totalMs, keyGenerationMs, rows };
    }
    worker.terminate();
    return best;";

/// Places a million keys by every strategy in the worker of the release page.
fn placement(dist: &Path) -> Result<(), String> {
    let mut text = String::new();
    for strategy in STRATEGIES {
        let name = strategy.split(',').next().unwrap_or(strategy);
        text += &format!("place {name}: {strategy}, 10 nodes\n");
    }
    text += "load 1000000 keys \"{tenant}:{n}\"\n";
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    let result = window.run_async(
        &format!("{WORKER}{COMPARE_PLACEMENTS}"),
        &[text.into(), PLACEMENT_ROUNDS.into()],
    )?;
    let part = |name: &str, ms: &Value| {
        number(ms).map(|ms| Measurement::new(format!("A million keys: {name}"), ms, "ms"))
    };
    part("all strategies together", &result["totalMs"])?.at_most(2_000.0).report();
    part("generating and hashing", &result["keyGenerationMs"])?.report();
    for (index, strategy) in STRATEGIES.into_iter().enumerate() {
        part(strategy, &result["rows"][index])?.report();
    }
    Ok(())
}

/// Generates a serial list-append history and times parsing and checking in the worker.
///
/// The argument is the transaction count. Each transaction has four operations, on a window of 100
/// keys that slides by one key every eight transactions.
/// `below` draws from the MINSTD random number generator.
const CHECK_HISTORY: &str = "
    const lines = [], lists = new Map();
    let rngState = 7, lastValue = 0;
    const below = (bound) => (rngState = rngState * 48271 % 2147483647) % bound;
    for (let at = 0; at < arguments[0]; at += 1) {
        const value = [0, 1, 2, 3].map(() => {
            const key = (at >> 3) + below(100), list = lists.get(key) ?? [];
            if (below(2)) return ['r', key, list];
            lists.set(key, [...list, (lastValue += 1)]);
            return ['append', key, lastValue];
        });
        const invocation = value.map(([f, key, item]) => [f, key, f === 'r' ? null : item]);
        lines.push({ type: 'invoke', f: 'txn', process: at % 10, value: invocation }, { type: 'ok', f: 'txn', process: at % 10, value });
    }
    const bytes = new TextEncoder().encode(lines.map((line) => JSON.stringify(line)).join('\\n'));
    const responses = await run({ History: { format: 'elle-append', bytes } }, (reply) => !reply.Progress);
    const { Checked, Invalid } = responses.at(-1).response;
    return Invalid ?? { took: Checked.elapsed_ms, holds: Checked.report.holds, reason: Checked.report.reason };";

/// Checks 100,000 transactions in the worker.
fn isolation_checker(dist: &Path) -> Result<(), String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    let result = window.run_async(&format!("{WORKER}{CHECK_HISTORY}"), &[100_000.into()])?;
    let elapsed_ms = result["took"].as_f64().filter(|_| result["holds"] == true);
    let elapsed_ms = elapsed_ms
        .ok_or_else(|| format!("unexpected result for a serial history: {result:.300}"))?;
    Measurement::new("Parsing and checking 100,000 transactions", elapsed_ms, "ms")
        .at_most(5_000.0)
        .report();
    Ok(())
}

/// A window that shows the release build, and the server that it loads from.
pub(super) struct ReleasePage {
    pub(super) server: StaticServer,
    pub(super) window: Window,
}

/// Serves `dist` and opens it in Chromium. The server must be kept for as long as the window.
pub(super) fn open_release_page(dist: &Path) -> Result<ReleasePage, String> {
    let server = StaticServer::open(dist)?;
    let window = Window::open(Engine::Chromium)?;
    window.navigate(&server.address())?;
    window.wait_until("window.wasmBindings")?;
    window.run_async("await shardlab.loadLabs()", &[])?;
    Ok(ReleasePage { server, window })
}

/// Has `tests/peers` measure the same work natively, under the name `baseline`.
fn against_native(in_browser: Measurement, baseline: &str) -> Result<Measurement, String> {
    let mut peers = xtask::shell::cargo("run --release --manifest-path tests/peers/Cargo.toml --");
    let output = xtask::shell::stdout(peers.arg(baseline)).map_err(|error| format!("{error:#}"))?;
    let native = output.parse().map_err(|_| format!("{baseline} did not print a number"))?;
    Ok(in_browser.against(&Peer::baseline("Native build"), native))
}
