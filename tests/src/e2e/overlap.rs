//! Checks gallery scenarios and lessons for overlapping or clipped text at several viewport sizes.

use std::path::Path;

use serde_json::json;
use shardlab::LABS;
use shardlab::base::Time;
use shardlab::scenario::parse;

use super::{TestContext, ensure};
use crate::paths;

const FIND_OVERLAPS: &str = concat!(include_str!("text_overlaps.js"), include_str!("overlap.js"));
const CHECK_LESSON: &str =
    concat!(include_str!("text_overlaps.js"), include_str!("lesson_pictures.js"));

/// Scenarios rotate through these widths.
const WIDTHS: [u32; 7] = [320, 1024, 390, 1280, 768, 1440, 2560];
const WIDTHS_PER_SCENARIO: usize = 3;
/// Ten seconds, assumed for a scenario without an `end` statement.
const DEFAULT_END: Time = Time(10_000_000);

/// A sample, since each scenario takes seconds. Listed by name so that new scenarios do not shift
/// the width rotation.
const SAMPLES: [&str; 26] = [
    "bad-weather",
    "commit-by-hand",
    "crash-three-copies",
    "ids-clock-back",
    "load-clients",
    "logical-shards",
    "paper-bounded",
    "paper-probes",
    "quorum-bug-no-tombstones",
    "quorum-siblings",
    "raft-bug-ack-unsynced",
    "raft-bug-amnesia",
    "raft-bug-long-lease",
    "raft-edited-message",
    "raft-nemesis",
    "raft-transfer",
    "reads-follower",
    "reads-lease-drift",
    "rendezvous-joins",
    "shards-large",
    "sql-deep-offset",
    "sql-wrong-key",
    "storage-bug-ack",
    "txn-bug-blind-refresh",
    "txn-crash",
    "txn-queue",
];

/// Set `ALL_WIDTHS` to check every scenario at every width.
pub(super) fn text_does_not_overlap(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let is_exhaustive = std::env::var_os("ALL_WIDTHS").is_some();
    let width_count = if is_exhaustive { WIDTHS.len() } else { WIDTHS_PER_SCENARIO };
    ctx.reset()?;
    let mut overlaps = Vec::new();
    let mut files = paths::files(&paths::root().join("static/scenarios"));
    let name = |file: &Path| file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    files.retain(|file| is_exhaustive || SAMPLES.contains(&&*name(file)));
    ensure(is_exhaustive || files.len() == SAMPLES.len(), "a sampled scenario no longer exists")?;
    for (index, file) in files.iter().enumerate() {
        let name = name(file);
        let scenario = parse(LABS, &paths::read(file)?).scenario;
        let midpoint_micros =
            scenario.end.filter(|end| *end != Time::NEVER).unwrap_or(DEFAULT_END).0 / 2;
        let widths: Vec<u32> = WIDTHS
            .into_iter()
            .cycle()
            .skip(index * WIDTHS_PER_SCENARIO % WIDTHS.len())
            .take(width_count)
            .collect();
        let args = [json!(ctx.address), json!(name), json!(midpoint_micros), json!(widths)];
        let pairs = ctx.window.run_async(FIND_OVERLAPS, &args)?;
        // Later failures are test failures, as opposed to a page that never loaded.
        ctx.page_started = true;
        overlaps.extend(pairs.as_array().into_iter().flatten().map(ToString::to_string));
    }
    ensure(
        overlaps.is_empty(),
        format!("{} overlapping text pairs:\n{}", overlaps.len(), overlaps.join("\n")),
    )
}

/// Visits every beat and task of every lesson, on a small laptop and on a phone. Set `LESSON` to a
/// part of a name to check fewer.
pub(super) fn lesson_pictures_fit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let wanted = std::env::var("LESSON").unwrap_or_default();
    ctx.reset()?;
    let mut defects = Vec::new();
    for file in paths::files(&paths::root().join("static/course/lessons")) {
        let lesson = format!("lessons/{}", file.file_stem().unwrap_or_default().display());
        for [width, height] in
            [[1366, 657], [390, 664]].into_iter().filter(|_| lesson.contains(&wanted))
        {
            let args = [json!(ctx.address), json!(lesson), json!(width), json!(height)];
            let found = ctx.window.run_async(CHECK_LESSON, &args)?;
            ctx.page_started = true;
            defects.extend(found.as_array().into_iter().flatten().map(ToString::to_string));
        }
    }
    ensure(defects.is_empty(), format!("{} defects:\n{}", defects.len(), defects.join("\n")))
}
