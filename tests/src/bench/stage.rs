//! Script time per frame while the stage (the page's cluster drawing) renders a busy scenario.

use std::path::Path;

use serde_json::json;
use shardlab::session::encode_link;
use shardlab_bench_report::Measurement;

use super::{MIN_FRAME_RATE, numbers};
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

/// Fifty nodes with about a thousand messages in flight.
const BUSY_SCENARIO: &str = "\
title    A crowded stage
summary  Fifty nodes, a thousand messages in flight.
seed     7
end      60s
network  latency 80ms..120ms
ring     a: 50 nodes, 20 vnodes
load     5000 keys \"user:{n}\"
traffic  c: 5000/s, 80% get 20% put
";

/// The cluster picture with 768 shard replicas under traffic.
const SHARDED_SCENARIO: &str = "\
seed     7
end      12s
network  latency 5ms..10ms
sql      256 shards, 16 machines, 3 replicas
workload ycsb-a, 2000 records, 200/s, 16 clients
";

/// Records the start time of each frame and the total duration of its callbacks.
const INSTRUMENTATION: &str = "
    window.frameDurations = []; window.frameStarts = [];
    const requestFrame = window.requestAnimationFrame.bind(window);
    const record = (at, took) => {
        const last = window.frameStarts.length - 1;
        // Several callbacks of one frame count together.
        if (window.frameStarts[last] === at) window.frameDurations[last] += took;
        else { window.frameStarts.push(at); window.frameDurations.push(took); }
    };
    window.requestAnimationFrame = (call) => {
        let began;
        const id = requestFrame((at) => { began = performance.now(); call(at); });
        // Leptos renders in microtasks, which run between the two callbacks.
        requestFrame((at) => began && record(at, performance.now() - began));
        return id;
    };";

/// Samples six seconds after a two-second warm-up. Returns the frame rate, script time (median,
/// p99, max) and storage node count.
const FRAME_STATS: &str = "
    await new Promise(resolve => setTimeout(resolve, 2000));
    const from = window.frameDurations.length;
    await new Promise(resolve => setTimeout(resolve, 6000));
    const durations = window.frameDurations.slice(from).sort((one, other) => one - other);
    if (durations.length === 0) throw new Error('the page drew no frame');
    const quantile = (fraction) => durations[Math.floor(durations.length * fraction)];
    const nodes = document.querySelector('[data-role=machines]')?.ariaValueMax
        ?? document.querySelectorAll('[data-role=machine]').length;
    return [durations.length / 6, quantile(0.5), quantile(0.99), durations.at(-1), Number(nodes)];
";

pub(super) fn stage(dist: &Path) -> Result<(), String> {
    measure(dist, "50 nodes, 1000 messages", BUSY_SCENARIO, 50.0)?;
    measure(dist, "256 SQL shards", SHARDED_SCENARIO, 16.0)
}

fn measure(dist: &Path, name: &str, scenario: &str, expected_nodes: f64) -> Result<(), String> {
    let server = StaticServer::open(dist)?;
    let window = Window::open(Engine::Chromium)?;
    window.resize(1440, 900)?;
    window
        .devtools("Page.addScriptToEvaluateOnNewDocument", &json!({ "source": INSTRUMENTATION }))?;
    // `at` is the initial playback time in microseconds.
    window.navigate(&format!("{}#{}&at=2000000", server.address(), encode_link(scenario)))?;
    window.find("[data-role='play']")?;
    // Let the simulation finish first, so that only playback is measured. Until then, an overlay
    // covers the part of the timeline that has not been computed. If the page stops simulating
    // before the end, the wait times out, and playback can be measured all the same.
    window.wait_until("document.querySelector('.unknown')?.hidden").ok();
    window.click("[data-role='play']")?;
    let stats = window.run_async(FRAME_STATS, &[])?;
    let [rate, median_ms, p99_ms, max_ms, nodes] = numbers(&stats)?[..] else {
        return Err(format!("expected five numbers from the page, found {stats}"));
    };
    if nodes < expected_nodes {
        return Err(format!("{name}: expected {expected_nodes} nodes on the stage, found {nodes}"));
    }
    let row =
        |metric: &str, value, unit| Measurement::new(format!("{name}: {metric}"), value, unit);
    row("frame rate", rate, "frames/s").at_least(MIN_FRAME_RATE).report();
    row("script time of the median frame", median_ms, "ms").report();
    row("p99 of the script time", p99_ms, "ms").report();
    row("script time of the longest frame", max_ms, "ms").at_most(33.0).report();
    Ok(())
}
