//! No text lies over another: every scenario of the gallery, in windows from a phone's to a large screen's.

use std::path::Path;

use serde_json::json;
use shardlab::LABS;
use shardlab::base::Time;
use shardlab::scenario::parse;

use super::{Visit, ensure};
use crate::place;
use crate::webdriver::Engine;

const LOOK: &str = include_str!("overlap.js");

/// All widths; a scenario is seen in some of them, the next in others.
const WIDTHS: [u32; 7] = [320, 1024, 390, 1280, 768, 1440, 2560];
/// So many widths a scenario is seen in.
const SOME: usize = 3;

/// What is looked at each time, as a scenario takes seconds: by name, so that a new one does not change with which widths
/// the others are seen.
const SAMPLES: [&str; 22] = [
    "bad-weather",
    "commit-by-hand",
    "crash-three-copies",
    "ids-clock-back",
    "load-clients",
    "paper-bounded",
    "paper-probes",
    "quorum-bug-no-tombstones",
    "quorum-siblings",
    "raft-bug-amnesia",
    "raft-bug-long-lease",
    "raft-edited-message",
    "raft-nemesis",
    "raft-transfer",
    "reads-lease-drift",
    "rendezvous-joins",
    "shards-large",
    "sql-deep-offset",
    "storage-bug-ack",
    "txn-bug-blind-refresh",
    "txn-crash",
    "txn-queue",
];
/// The same for the engines that only lay out texts a little otherwise.
const FEWER: [&str; 5] =
    ["bad-weather", "logical-shards", "raft-bug-ack-unsynced", "reads-follower", "sql-wrong-key"];

/// One loaded page has the scenarios: samples, or all of them in all widths if `ALL_WIDTHS` is set.
pub(super) fn no_text_covers_another(visit: &mut Visit<'_>) -> Result<(), String> {
    let all = std::env::var_os("ALL_WIDTHS").is_some();
    let some = if all { WIDTHS.len() } else { SOME };
    let samples: &[&str] = match visit.window.engine {
        Engine::Chromium => &SAMPLES,
        Engine::Firefox | Engine::WebKit => &FEWER,
    };
    visit.leave()?;
    let mut found = Vec::new();
    let mut files = place::files(&place::root().join("static/scenarios"));
    let name = |file: &Path| file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    files.retain(|file| all || samples.contains(&&*name(file)));
    ensure(all || files.len() == samples.len(), "a sample is no scenario any more")?;
    for (at, file) in files.iter().enumerate() {
        let name = name(file);
        let end = parse(LABS, &place::read(file)?).0.end.unwrap_or(Time(10_000_000));
        let widths: Vec<u32> = WIDTHS.into_iter().cycle().skip(at * SOME % 7).take(some).collect();
        let wish = [json!(visit.address), json!(name), json!(end.0 / 2), json!(widths)];
        let pairs = visit.window.run_async(LOOK, &wish)?;
        visit.alive = true;
        found.extend(pairs.as_array().into_iter().flatten().map(ToString::to_string));
    }
    ensure(
        found.is_empty(),
        format!("{} texts lie over others:\n{}", found.len(), found.join("\n")),
    )
}
