//! Script time per frame while the stage (the page's cluster drawing) renders a busy scenario.

use std::path::Path;

use serde_json::json;
use shardlab::session::encode_link;

use super::report_target;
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
/// p99, max), storage node count and playback speed.
const FRAME_STATS: &str = "
    await new Promise(resolve => setTimeout(resolve, 2000));
    const from = window.frameDurations.length;
    await new Promise(resolve => setTimeout(resolve, 6000));
    const durations = window.frameDurations.slice(from).sort((one, other) => one - other);
    return [durations.length / 6, durations[durations.length >> 1] ?? 0, durations[Math.floor(durations.length * .99)] ?? 0,
            durations[durations.length - 1] ?? 0,
            Number(document.querySelector('[data-role=load-chart]')?.dataset.count ?? document.querySelectorAll('[data-role=machine]').length),
            document.querySelector('.speed output').textContent];";

pub(super) fn stage(dist: &Path) -> Result<bool, String> {
    let ring_ok = measure(dist, "a busy ring", BUSY_SCENARIO, 50.0)?;
    Ok(ring_ok & measure(dist, "256 SQL shards", SHARDED_SCENARIO, 16.0)?)
}

fn measure(dist: &Path, name: &str, scenario: &str, node_target: f64) -> Result<bool, String> {
    let server = StaticServer::open(dist)?;
    let window = Window::open(Engine::Chromium)?;
    window.resize(1440, 900)?;
    window
        .devtools("Page.addScriptToEvaluateOnNewDocument", &json!({ "source": INSTRUMENTATION }))?;
    // `at` is the initial playback time in microseconds.
    window.navigate(&format!("{}#{}&at=2000000", server.address(), encode_link(scenario)))?;
    window.find("[data-role='play']")?;
    // Let the simulation finish first, so that only playback is measured. Until then, an overlay
    // covers the part of the timeline that has not been computed.
    window.wait_until("!document.querySelector('.unknown') || document.querySelector('.unknown').style.display === 'none'").ok();
    window.click("[data-role='play']")?;
    let stats = window.run_async(FRAME_STATS, &[])?;
    let stat = |index: usize| stats[index].as_f64().unwrap_or_default();
    let speed = stats[5].as_str().unwrap_or_default();
    println!("stage: six seconds of {name} at {speed} speed in Chromium");
    let (rate, median, p99, max) = (stat(0), stat(1), stat(2), stat(3));
    let nodes = stat(4);
    let nodes_ok = report_target(
        "  nodes on the stage",
        &format!("{nodes}"),
        &format!("{node_target}"),
        nodes >= node_target,
    );
    let rate_ok =
        report_target("  frames a second", &format!("{rate:.1}"), "58 at least", rate >= 58.0);
    let target = format!("33 ms at most; median {median:.1} ms, p99 {p99:.1} ms");
    let frame_time_ok = report_target(
        "  script time of the longest frame",
        &format!("{max:.1} ms"),
        &target,
        max <= 33.0,
    );
    Ok(nodes_ok & rate_ok & frame_time_ok)
}
