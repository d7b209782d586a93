//! `shardlab compare`: runs both sides of a what-if, and states the difference as the page does.

use std::fmt::Write as _;
use std::path::PathBuf;

use shardlab::LABS;
use shardlab::session::comparison::{Comparison, RunSummary, Trial};
use shardlab::session::{Limits, WhatIf};

use super::{ScenarioError, load};
use crate::fs;
use crate::sweep::parallel_for_each;
use crate::terminal::{format_table, printable, printable_json, progress_bar};

/// Arguments of `shardlab compare`.
#[derive(Debug, Clone, clap::Args)]
pub struct CompareArgs {
    /// A scenario in which `before` marks the statements of the earlier run, and `what-if` those of
    /// the changed run.
    file: PathBuf,
    /// Repeat both runs with this many seeds. A difference within their spread is not reported.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    seeds: u64,
    /// Print the comparison as JSON.
    #[arg(long)]
    json: bool,
}

/// Always returns true, since a comparison has no expected outcome.
pub fn compare(args: &CompareArgs) -> Result<bool, ScenarioError> {
    let file = args.file.display().to_string();
    let incomparable = |reason: String| ScenarioError::Incomparable { file: file.clone(), reason };
    let what_if = WhatIf::read(LABS, &fs::read(&args.file)?).ok_or_else(|| {
        incomparable("Expected a statement that begins with `before` or `what-if`.".to_owned())
    })?;
    if let Some(reason) = what_if.obstacle(LABS) {
        return Err(incomparable(reason));
    }
    let run_trial = |trial: u64| -> Result<Trial, ScenarioError> {
        let [before, changed] = what_if.runs(LABS, trial);
        Ok([summarize(&file, &before)?, summarize(&file, &changed)?])
    };
    let (progress, mut trials) = (progress_bar(&file, args.seeds), Vec::new());
    parallel_for_each(&Vec::from_iter(0..args.seeds), run_trial, |trial| {
        progress.inc(1);
        trial.map(|trial| trials.push(trial))
    })?;
    progress.finish_and_clear();
    let comparison = Comparison::new(LABS, &what_if, &trials).map_err(incomparable)?;
    if args.json {
        println!("{}", printable_json(&serde_json::json!(comparison).to_string()));
    } else {
        print!("{}", printable(&render(&comparison, &what_if)));
    }
    Ok(true)
}

fn summarize(file: &str, text: &str) -> Result<RunSummary, ScenarioError> {
    let mut session = load::open(file, text)?.with_limits(Limits::LONG_BATCH);
    session.run_to_end();
    Ok(session.run_summary())
}

fn render(comparison: &Comparison, what_if: &WhatIf) -> String {
    let mut text = String::new();
    let notes = [&comparison.sentence, &comparison.fairness].into_iter().chain(&comparison.caveats);
    for note in notes.filter(|note| !note.is_empty()) {
        let _ = writeln!(text, "{note}");
    }
    let _ = writeln!(text, "{}\n", comparison.period(what_if));
    let mut rows = vec![["", "before", "what if", ""].map(String::from).to_vec()];
    for figure in &comparison.figures {
        let (before, changed) = (figure.before.format(), figure.changed.format());
        rows.push(vec![figure.name.clone(), before, changed, figure.effect.label().to_owned()]);
    }
    text + &format_table(&rows)
}
