//! Frame rate and longest main-thread task under heavy scenarios.

use std::path::Path;

use serde_json::json;
use shardlab::session::encode_link;
use shardlab_bench_report::Measurement;

use super::browser::{ReleasePage, open_release_page};
use super::{MIN_FRAME_RATE, number, numbers, report_long_tasks};
use crate::webdriver::Window;

const THOUSAND_NODES_SCENARIO: &str = "\
title    A thousand nodes
end      20s
ring     999 nodes, 10 vnodes
load     10000 keys \"user:{n}\"
traffic  c: 1000/s
at 3s    join n1000
";

/// Navigates to a URL fragment and starts recording long tasks.
const OPEN: &str = "
    window.tasks = [];
    new PerformanceObserver(list => tasks.push(...list.getEntries().map(entry => entry.duration)))
        .observe({ type: 'longtask' });
    location.hash = arguments[0];";

/// Waits four seconds for the page to settle, then plays for six. Returns frame rate, p95 frame
/// interval and simulated seconds elapsed.
const PLAY: &str = "
    await new Promise(resolve => setTimeout(resolve, 4000));
    const simTime = () => document.querySelector('[data-role=clock]').dataset.at;
    const [from, times] = [simTime(), []];
    document.querySelector('[data-role=play]').click();
    while (times.length < 2 || times.at(-1) - times[0] < 6000) times.push(await new Promise(requestAnimationFrame));
    const gaps = times.slice(1).map((time, index) => time - times[index]).sort((one, other) => one - other);
    return [gaps.length * 1000 / (times.at(-1) - times[0]), gaps[Math.floor(gaps.length * .95)], (simTime() - from) / 1e6];";

/// Milliseconds from clicking Pause to the next paint.
const PAUSE: &str = "
    const [button, began] = [document.querySelector('[data-role=play]'), performance.now()];
    if (button.ariaLabel !== 'Pause') return null;
    button.click();
    await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)));
    return performance.now() - began;";

pub(super) fn frames(dist: &Path) -> Result<(), String> {
    // The gallery scenario below compares eight clusters. Each view has a button that selects it.
    for (view, role) in [("results", "show-results"), ("nodes", "show-ring")] {
        with_page(dist, "gallery=reads-laboratory", |window| {
            window.click(&format!("[data-role='{role}']"))?;
            measure_frame_rate(window, &format!("Eight clusters, {view} view"))
        })?;
    }
    // A `place` cluster only computes which node owns each key; its nodes are not simulated.
    let placements: String =
        (1..=16).map(|number| format!("place p{number}: ring, 100 nodes, 20 vnodes\n")).collect();
    let placements =
        format!("end 20s\n{placements}load 10000 keys \"user:{{n}}\"\nat 3s join n101\n");
    for (label, text) in [("1000 nodes", THOUSAND_NODES_SCENARIO), ("16 placements", &placements)] {
        with_page(dist, &format!("{}&view=nodes", encode_link(text)), |window| {
            measure_responsiveness(window, label)
        })?;
    }
    Ok(())
}

fn measure_responsiveness(window: &Window, label: &str) -> Result<(), String> {
    window.run_async(PLAY, &[])?;
    let pause_ms = number(&window.run_async(PAUSE, &[])?)?;
    let label = format!("{label}, one node joins");
    report_long_tasks(&label, &numbers(&window.run("return tasks", &[])?)?, 100.0);
    Measurement::new(format!("{label}: time to pause"), pause_ms, "ms").at_most(100.0).report();
    Ok(())
}

/// Opens a link in a new window, paused after its first second, and measures.
fn with_page(
    dist: &Path,
    link: &str,
    measure: impl Fn(&Window) -> Result<(), String>,
) -> Result<(), String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    window.resize(1440, 900)?;
    // Wait for the last section of the gallery, so that its rendering is not measured.
    window.find("#app:not([inert]) .card")?;
    window.run(OPEN, &[json!(format!("{link}&at=1000000"))])?;
    window.find("[data-role='play']")?;
    measure(&window)
}

fn measure_frame_rate(window: &Window, label: &str) -> Result<(), String> {
    let played = window.run_async(PLAY, &[])?;
    let (rate, p95_ms, simulated_seconds) =
        (number(&played[0])?, number(&played[1])?, number(&played[2])?);
    if simulated_seconds <= 0.0 {
        return Err(format!("{label}: the run did not play"));
    }
    Measurement::new(format!("{label}: frame rate"), rate, "frames/s")
        .at_least(MIN_FRAME_RATE)
        .report();
    Measurement::new(format!("{label}: p95 of the frame interval"), p95_ms, "ms").report();
    Ok(())
}
