//! Speed and responsiveness of endless runs at the live edge.
//!
//! Each scenario is opened at 20 s and played in real time. Its frame rate is compared with that of
//! the same page while paused, which is the most that this browser can do. A node is then crashed
//! and restarted.
//! The playhead then jumps back a few times, and finally the run plays as fast as it can. A latency
//! ends when the browser has painted the result. The figures depend on the machine, so a missed
//! target is printed but does not fail the benchmark.

use std::path::Path;

use serde_json::Value;
use shardlab::session::encode_link;

use super::browser::{ReleasePage, open_release_page};
use super::{report_target, tpcc};
use crate::paths;

const START_MICROS: u64 = 20_000_000;
const MIN_TPCC_SPEED: f64 = 4.0;
/// The target of 60 frames a second, with an allowance for the browser's own jitter.
const MIN_FRAME_RATE: f64 = 58.0;

const MEASURE: &str = "
    const find = (role) => document.querySelector(`.lab [data-role=${role}]`);
    const simulatedMs = () => find('clock').dataset.at / 1000;
    const sleep = (ms) => new Promise(resolve => setTimeout(resolve, ms));
    const press = (key) => document.body.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }));
    const isNodeDown = () => document.querySelector(`.lab .picture-node.down`) !== null;
    const latency = async (act, isVisible) => {
        const began = performance.now();
        act();
        do {
            if (performance.now() - began > 60000) throw new Error(`no effect: ${act}`);
            await new Promise(requestAnimationFrame);
        } while (!isVisible());
        // A timer that is set during a frame fires after that frame has been painted.
        await sleep(0);
        return performance.now() - began;
    };

    const frameRate = async (durationMs) => {
        const began = await new Promise(requestAnimationFrame), from = simulatedMs();
        let frames = 0, now = began;
        for (; now - began < durationMs; frames += 1) now = await new Promise(requestAnimationFrame);
        return { rate: frames * 1000 / (now - began), speed: (simulatedMs() - from) / (now - began) };
    };

    const paused = await frameRate(2000);
    press('1');
    find('live').click();
    await sleep(1000);
    const playing = await frameRate(5000);
    const tasks = [], actions = [], seeks = [];
    const observer = new PerformanceObserver(list => tasks.push(...list.getEntries().map(task => task.duration)));
    observer.observe({ type: 'longtask' });
    for (let round = 0; round < 6; round += 1) {
        const wasDown = isNodeDown();
        actions.push(await latency(() => press('c'), () => isNodeDown() !== wasDown));
        await sleep(1000);
    }
    observer.disconnect();

    for (let round = 0; round < 3; round += 1) {
        find('play').click();
        await sleep(200);
        const edge = simulatedMs(), { width } = find('scrubber').getBoundingClientRect();
        const playhead = find('playhead').getBoundingClientRect();
        // Go back by 5 s of the 30 s that the timeline shows.
        const clientX = playhead.left + playhead.width / 2 - width / 6;
        const clickTimeline = () => ['pointerdown', 'pointerup'].forEach(type =>
            find('scrubber').dispatchEvent(new PointerEvent(type, { clientX, bubbles: true })));
        seeks.push(await latency(clickTimeline, () => simulatedMs() < edge && !find('preparing')));
        find('live').click();
        await sleep(1500);
    }

    find('speed').value = find('speed').max;
    find('speed').dispatchEvent(new Event('input', { bubbles: true }));
    const from = simulatedMs(), began = performance.now();
    await sleep(6000);
    return { paused, playing, actions, tasks, seeks, speed: (simulatedMs() - from) / (performance.now() - began) };";

pub(super) fn live(dist: &Path) -> Result<bool, String> {
    for name in ["raft", "sql"] {
        println!("the {name} playground, live in Chromium");
        let text = paths::read(&paths::root().join(format!("web/builder/presets/{name}.lab")))?;
        measure(dist, &text, /* min_speed */ 1.0)?;
        if name == "sql" {
            println!("the same with 16 machines and 256 shards");
            measure(dist, &enlarged(&text)?, /* min_speed */ 1.0)?;
        }
    }
    println!("TPC-C at 200/s on 4 shards of 3 replicas, live in Chromium");
    measure(dist, &tpcc::SCENARIO.replace("60s", "never"), MIN_TPCC_SPEED)?;
    Ok(true)
}

/// The SQL playground with 16 machines and 256 shards.
fn enlarged(preset: &str) -> Result<String, String> {
    let (_, after_size) =
        preset.split_once(" machines,").ok_or("the preset declares no machines")?;
    Ok(format!("sql 256 shards, 3 replicas, 16 machines,{after_size}"))
}

fn report_frame_rate(figures: &Value) {
    let figure = |state: &str, name: &str| figures[state][name].as_f64().unwrap_or(f64::NAN);
    let (rate, speed) = (figure("playing", "rate"), figure("playing", "speed"));
    let target = format!(
        "{MIN_FRAME_RATE} at least; at {speed:.2} times real time; {:.1} while paused",
        figure("paused", "rate")
    );
    report_target("  frames a second", &format!("{rate:.1}"), &target, rate >= MIN_FRAME_RATE);
}

fn measure(dist: &Path, text: &str, min_speed: f64) -> Result<(), String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    window.resize(1440, 900)?;
    // Wait for the last section of the gallery, so that its rendering is not measured.
    window.find(".topic:last-child .card")?;
    let link = format!("{}&at={START_MICROS}&view=nodes", encode_link(text));
    window.run("location.hash = arguments[0]", &[link.into()])?;
    window.find(&format!(".lab [data-role=clock][data-at='{START_MICROS}']"))?;

    let figures = window.run_async(MEASURE, &[])?;
    report_frame_rate(&figures);
    report_slowest("  crash or restart, until it is painted", &figures["actions"], 100.0);
    // Browsers report only the tasks that exceed 50 ms.
    report_slowest("  main-thread tasks over 50 ms", &figures["tasks"], 50.0);
    report_slowest("  seek back by 5 s", &figures["seeks"], 200.0);
    let speed = figures["speed"].as_f64().ok_or("the page reported no speed")?;
    let (measured, target) = (format!("{speed:.1}"), format!("{min_speed} at least"));
    report_target("  simulated seconds per real second", &measured, &target, speed >= min_speed);
    Ok(())
}

fn report_slowest(label: &str, samples: &Value, limit_ms: f64) {
    let mut times_ms: Vec<f64> =
        samples.as_array().into_iter().flatten().filter_map(Value::as_f64).collect();
    times_ms.sort_by(f64::total_cmp);
    let Some(&slowest) = times_ms.last() else {
        report_target(label, "none", &format!("{limit_ms} ms at most"), true);
        return;
    };
    let (count, median) = (times_ms.len(), times_ms[times_ms.len() / 2]);
    let target = format!("{limit_ms} ms at most; the median of {count} is {median:.0} ms");
    report_target(label, &format!("{slowest:.0} ms"), &target, slowest <= limit_ms);
}
