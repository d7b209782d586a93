//! Benchmarks of the wasm build in headless Chromium.
//!
//! `dist` is the directory of the built page. Each benchmark returns whether it met its targets.
//! The kernel is the bare event simulator; a session runs a whole scenario on it.

use std::path::Path;

use serde_json::{Value, json};
use shardlab::base::Rng;
use shardlab::labs::placement::views::STRATEGIES;
use shardlab::session::benchmark::{RAFT_SCENARIO, RING_SCENARIO};

use super::report_target;
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

const KERNEL_EVENTS: u64 = 2_000_000;
const KERNEL_NODES: u32 = 5;
/// Events simulated before the first seek.
const SEEK_EVENTS: u64 = 1_000_000;
const SEEKS: u32 = 200;
const SESSION_EVENTS: u64 = 500_000;
const MIN_SESSION_EVENTS_PER_SECOND: f64 = 5e5;
/// The fastest round is reported.
const ROUNDS: u64 = 5;
const PLACEMENT_ROUNDS: u64 = 3;

/// Compares simulator throughput in wasm with a fresh native measurement.
pub(super) fn kernel(dist: &Path) -> Result<bool, String> {
    let native = measure_native("kernel-rate")?;
    let rate = wasm_event_rate(dist, "bench_kernel", &[KERNEL_NODES.into(), KERNEL_EVENTS.into()])?;
    let ratio = rate / native;
    let measured = format!("{:.2} M events/s", rate / 1e6);
    let target = format!("0.65 of native at least; it is {ratio:.2} of {:.2} M/s", native / 1e6);
    Ok(report_target("  5 nodes, wasm in Chromium", &measured, &target, ratio >= 0.65))
}

/// Measures a full Raft session in wasm and natively.
pub(super) fn raft_session(dist: &Path) -> Result<bool, String> {
    let native = measure_native("session-rate")?;
    let rate =
        wasm_event_rate(dist, "bench_session", &[RAFT_SCENARIO.into(), SESSION_EVENTS.into()])?;
    let (ratio, passed) = (rate / native, rate >= MIN_SESSION_EVENTS_PER_SECOND);
    let measured = format!("{:.2} M events/s", rate / 1e6);
    let target = format!(
        "{:.1} M/s at least; it is {ratio:.2} of {:.2} M/s natively",
        MIN_SESSION_EVENTS_PER_SECOND / 1e6,
        native / 1e6
    );
    Ok(report_target("  a session of five nodes, wasm in Chromium", &measured, &target, passed))
}

/// Compares the geometric mean time of four SQL queries in wasm with a fresh native measurement.
pub(super) fn sql(dist: &Path) -> Result<bool, String> {
    let native_mean_ms = measure_native("sql-time")?;
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    // Each query's best time of 15 rounds, in milliseconds.
    let times = window.run_async("return [...window.wasmBindings.bench_sql(15)];", &[])?;
    let times: Vec<f64> =
        times.as_array().into_iter().flatten().filter_map(Value::as_f64).collect();
    let ratio = times.iter().product::<f64>().powf(0.25) / native_mean_ms;
    let target = format!(
        "1.6x at most; the geometric mean of {times:.1?} ms against {native_mean_ms:.1} ms natively"
    );
    Ok(report_target(
        "four queries, wasm in Chromium vs native",
        &format!("{ratio:.2}x"),
        &target,
        ratio <= 1.6,
    ))
}

/// Events per second of a wasm export that returns its event count.
fn wasm_event_rate(dist: &Path, function: &str, arguments: &[Value]) -> Result<f64, String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    let script = "const [name, args, rounds] = arguments;
        let best = 0;
        for (let round = 0; round < rounds; round += 1) {
            const began = performance.now();
            const count = window.wasmBindings[name](...args);
            best = Math.max(best, count / (performance.now() - began) * 1000);
        }
        return best;";
    let rate = window.run_async(script, &[function.into(), arguments.into(), ROUNDS.into()])?;
    rate.as_f64().ok_or_else(|| format!("{function} did not return a number"))
}

/// Measures the latency of seeks (jumps to a random point of a run) and the memory use of a run of
/// a million events.
pub(super) fn seek(dist: &Path) -> Result<bool, String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    let mut rng = Rng::derive(7, 7);
    let seek_fractions: Vec<f64> = (0..SEEKS).map(|_| rng.below(1_000_000) as f64 / 1e6).collect();
    // Returns the event count, the wasm memory size in bytes, then each seek time in milliseconds.
    let script = "return [...window.wasmBindings.bench_seek(...arguments)];";
    let result = window
        .run_async(script, &[RING_SCENARIO.into(), SEEK_EVENTS.into(), json!(seek_fractions)])?;
    let mut numbers = result.as_array().into_iter().flatten().filter_map(Value::as_f64);
    let (Some(events), Some(bytes)) = (numbers.next(), numbers.next()) else {
        return Err("bench_seek returned no measurements".to_owned());
    };
    let mut times_ms: Vec<f64> = numbers.collect();
    times_ms.sort_by(f64::total_cmp);
    let (Some(max), Some(median)) = (times_ms.last(), times_ms.get(times_ms.len() / 2)) else {
        return Err("bench_seek performed no seeks".to_owned());
    };
    println!("seek in Chromium: {events} events of the ring scenario");
    let target = format!("100 ms at most; the median is {median:.2} ms");
    let label = "  slowest of 200 random seeks";
    let latency_ok = report_target(label, &format!("{max:.2} ms"), &target, *max <= 100.0);
    let megabytes = bytes / 1e6;
    let measured = format!("{megabytes:.0} MB");
    let memory_ok = report_target(
        "  all wasm memory of the page",
        &measured,
        "200 MB at most",
        megabytes <= 200.0,
    );
    // Wasm memory cannot shrink, so a second run must reuse the first run's memory.
    let second_run = window
        .run_async(script, &[RING_SCENARIO.into(), SEEK_EVENTS.into(), json!(seek_fractions)])?;
    let growth_mb = (second_run[1].as_f64().unwrap_or(f64::NAN) - bytes) / 1e6;
    let label = "  memory growth on a second run";
    Ok(latency_ok
        & memory_ok
        & report_target(label, &format!("{growth_mb:.0} MB"), "20 MB at most", growth_mb <= 20.0))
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
/// before the rows count as key generation. Each of the returned `rows` is
/// [strategy, milliseconds, share of keys moved by one more node].
const COMPARE_PLACEMENTS: &str = "
    const [text, rounds] = arguments;
    let best = null;
    for (let round = 1; round <= rounds; round += 1) {
        const began = performance.now();
        const responses = await run({ Compare: { scenario: text, at_micros: 0, files: [] } }, isDone);
        const totalMs = performance.now() - began;
        const rows = responses.filter(({ response }) => response.Row)
            .map(({ response: { Row }, took }) => [Row.strategy, took, Row.cells[2]]);
        let [keyGenerationMs, placed] = [0, 0];
        for (const { response, took } of responses) {
            const finished = response.Placing?.clusters_placed ?? response.RowCount;
            if (finished === undefined) break;
            if (finished > placed) rows[placed][1] += took; else keyGenerationMs += took;
            placed = finished;
        }
        if (!best || totalMs < best.totalMs)
            best = { totalMs, keyGenerationMs, rows, messages: responses.length };
    }
    worker.terminate();
    return best;";

/// Places a million keys by every strategy in the worker of the release page.
pub(super) fn placement(dist: &Path) -> Result<bool, String> {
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
    let number = |value: &Value| value.as_f64().unwrap_or(f64::NAN);
    println!("bulk placement in a Chromium worker, including lookup timing");
    println!(
        "  {:<42} {:>13.1} ms",
        "key generation and hashing",
        number(&result["keyGenerationMs"])
    );
    for row in result["rows"].as_array().into_iter().flatten() {
        let (strategy, moved) = (row[0].as_str().unwrap_or(""), row[2].as_str().unwrap_or(""));
        println!("  {strategy:<42} {:>13.1} ms   one more node moves {moved}", number(&row[1]));
    }
    let total_ms = number(&result["totalMs"]);
    let target = format!("2000 ms at most; {} worker messages", number(&result["messages"]));
    Ok(report_target(
        "  total, from request to response",
        &format!("{total_ms:.0} ms"),
        &target,
        total_ms <= 2_000.0,
    ))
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
pub(super) fn isolation_checker(dist: &Path) -> Result<bool, String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    let result = window.run_async(&format!("{WORKER}{CHECK_HISTORY}"), &[100_000.into()])?;
    let elapsed_ms = result["took"].as_f64().filter(|_| result["holds"] == true);
    let elapsed_ms = elapsed_ms
        .ok_or_else(|| format!("unexpected result for a serial history: {result:.300}"))?;
    let label = "  parse and check 100,000 transactions";
    Ok(report_target(
        label,
        &format!("{elapsed_ms:.0} ms"),
        "5000 ms at most",
        elapsed_ms <= 5_000.0,
    ))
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
    Ok(ReleasePage { server, window })
}

/// Runs the named native measurement from `tests/peers`.
fn measure_native(name: &str) -> Result<f64, String> {
    let output = xtask::shell::cargo("run --release --manifest-path tests/peers/Cargo.toml --")
        .arg(name)
        .output();
    let output = output.map_err(|error| format!("cargo run: {error}"))?;
    let measurement: Value =
        serde_json::from_slice(&output.stdout).map_err(|error| error.to_string())?;
    measurement.as_f64().ok_or_else(|| format!("{name} did not print a number"))
}
