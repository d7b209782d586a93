//! Speed and responsiveness of endless runs at the live edge.
//!
//! The *live edge* is the latest moment of a run, where the page must simulate and draw at once.
//! Each scenario is opened at 20 s and played there in real time. Its frame rate is also measured
//! while paused, which is the most that this browser can do. A node is then crashed and restarted,
//! the playhead jumps back a few times, and finally the run plays as fast as it can. A latency ends
//! when the browser has painted the result.

use std::path::Path;

use shardlab::session::encode_link;
use shardlab_bench_report::Measurement;

use super::browser::{ReleasePage, open_release_page};
use super::{MIN_FRAME_RATE, SPEED_UNIT, longest, number, numbers, report_long_tasks, tpcc};
use crate::paths;

const START_MICROS: u64 = 20_000_000;
const MIN_TPCC_SPEED: f64 = 4.0;

/// Performs the steps above. The key `1` selects the first node, and `c` crashes or restarts it.
const MEASURE: &str = "
    const find = (role) => document.querySelector(`.lab [data-role=${role}]`);
    const simulatedMs = () => find('clock').dataset.at / 1000;
    const sleep = (ms) => new Promise(resolve => setTimeout(resolve, ms));
    const press = (key) => document.body.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }));
    const isNodeDown = () => document.querySelector(`.lab :is(.picture-node.down, .board-crashed)`) !== null;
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

pub(super) fn live(dist: &Path) -> Result<(), String> {
    let preset = |name| paths::read(&paths::root().join(format!("web/builder/presets/{name}.lab")));
    let (raft, sql) = (preset("raft")?, preset("sql")?);
    measure(dist, "Raft playground", &raft, /* min_speed */ 1.0)?;
    measure(dist, "SQL playground", &sql, /* min_speed */ 1.0)?;
    measure(dist, "256 SQL shards", &enlarged(&sql)?, /* min_speed */ 1.0)?;
    measure(dist, "TPC-C", &tpcc::SCENARIO.replace("60s", "never"), MIN_TPCC_SPEED)
}

/// The SQL playground with 16 machines and 256 shards.
fn enlarged(preset: &str) -> Result<String, String> {
    let (_, after_size) =
        preset.split_once(" machines,").ok_or("the preset declares no machines")?;
    Ok(format!("sql 256 shards, 3 replicas, 16 machines,{after_size}"))
}

fn measure(dist: &Path, label: &str, text: &str, min_speed: f64) -> Result<(), String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    window.resize(1440, 900)?;
    // Wait for the last section of the gallery, so that its rendering is not measured.
    window.find("#app:not([inert]) .card")?;
    let link = format!("{}&at={START_MICROS}&view=nodes", encode_link(text));
    window.run("location.hash = arguments[0]", &[link.into()])?;
    window.find(&format!(".lab [data-role=clock][data-at='{START_MICROS}']"))?;

    let figures = window.run_async(MEASURE, &[])?;
    let row = |name: &str, value, unit| Measurement::new(format!("{label}: {name}"), value, unit);
    let frame_rate = |state: &str| number(&figures[state]["rate"]);
    let slowest = |samples: &str| numbers(&figures[samples]).map(|times_ms| longest(&times_ms));
    row("frame rate while paused", frame_rate("paused")?, "frames/s").report();
    row("frame rate", frame_rate("playing")?, "frames/s").at_least(MIN_FRAME_RATE).report();
    row("speed during those frames", number(&figures["playing"]["speed"])?, SPEED_UNIT).report();
    row("top speed", number(&figures["speed"])?, SPEED_UNIT).at_least(min_speed).report();
    row("crash or restart, until painted", slowest("actions")?, "ms").at_most(100.0).report();
    row("seek back by 5 s", slowest("seeks")?, "ms").at_most(200.0).report();
    report_long_tasks(label, &numbers(&figures["tasks"])?, 50.0);
    Ok(())
}
