//! `shardlab interleavings`: runs every interleaving of the sessions in a scenario.
//!
//! One run shows that an anomaly can happen, but not that it cannot. A few short transactions have
//! few enough orders to try them all: two sessions of three steps each have 20. The engine writes a
//! scenario for each order, and this module runs them and counts the outcomes. For the classic
//! write skew, 18 of the 20 show the anomaly at REPEATABLE READ, and none does at SERIALIZABLE.
//!
//! These sessions are scripted database connections, such as `t1`. The `Session` type is unrelated:
//! it is one simulation run.

use std::path::PathBuf;

use shardlab::LABS;
use shardlab::labs::transactions::Process;
use shardlab::labs::transactions::view::inspect::database;
use shardlab::labs::transactions::view::outcome::{InterleavingOutcome, OutcomeTally, TallyEntry};
use shardlab::scenario::{Interleavings, encode_link};
use shardlab::session::{Limits, Session};

use super::ScenarioError;
use super::diagnostic::Severity;
use super::load::ensure_plain_text;
use super::report::{open_validated, render_diagnostics};
use crate::fs;
use crate::terminal::format_table;

/// Arguments of `shardlab interleavings`.
#[derive(Debug, Clone, clap::Args)]
pub struct InterleavingsArgs {
    /// A scenario file with a database and at least two sessions.
    file: PathBuf,
    /// Maximum number of interleavings; if there are more, a random sample is run.
    #[arg(long, alias = "most", default_value_t = 2_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Print a link to one example of each outcome, using this playground URL.
    #[arg(long)]
    links: Option<String>,
}

/// How often each outcome occurred in one of the scenario's databases.
pub struct DatabaseOutcomes {
    /// The database's name, product and isolation level.
    pub label: String,
    pub tally: OutcomeTally,
}

/// The outcomes of the interleavings that were run.
pub struct InterleavingReport {
    pub databases: Vec<DatabaseOutcomes>,
    pub run_count: u64,
    /// Generates the scenario of each interleaving from its index.
    pub interleavings: Interleavings,
}

impl InterleavingReport {
    /// Whether only some of the interleavings were run.
    #[must_use]
    pub fn is_sampled(&self) -> bool {
        self.run_count < self.interleavings.total()
    }
}

/// Runs one interleaving, and fails if a limit stops it before its outcome is known.
fn run_interleaving(text: &str, limits: Limits) -> Result<Session, ScenarioError> {
    let mut session = Session::open(LABS, text).with_limits(limits);
    while !session.compute(/* max_events */ 10_000) {}
    if let Some(truncation) = session.truncation() {
        return Err(ScenarioError::TruncatedInterleaving { truncation });
    }
    session.seek(session.end());
    Ok(session)
}

/// Runs all interleavings, or a random sample of `limit` if there are more. The sample is
/// drawn with replacement, from fixed seeds.
pub fn explore(text: &str, limit: u64) -> Result<InterleavingReport, ScenarioError> {
    let interleavings =
        Interleavings::from_source(LABS, text).ok_or(ScenarioError::NoInterleavings)?;
    let run_count = interleavings.total().min(limit);
    let is_sampled = run_count < interleavings.total();
    let mut databases: Vec<DatabaseOutcomes> = Vec::new();
    for run_index in 0..run_count {
        let session = run_interleaving(&interleavings.text(run_index, is_sampled), Limits::BATCH)?;
        for (index, view) in session.lab_views::<Process>().filter_map(database).enumerate() {
            // The first run discovers the databases.
            if databases.len() == index {
                let words = [view.name.as_str(), view.isolation.product, view.isolation.level];
                let label = words.join(" ").trim().to_owned();
                databases.push(DatabaseOutcomes { label, tally: OutcomeTally::default() });
            }
            databases[index].tally.add(InterleavingOutcome::new(&view), run_index);
        }
        if databases.is_empty() {
            return Err(ScenarioError::NoDatabase);
        }
    }
    Ok(InterleavingReport { databases, run_count, interleavings })
}

/// Prints the outcome counts. Returns `Ok(true)`, meaning success, even if there are anomalies.
pub fn interleavings(args: &InterleavingsArgs) -> Result<bool, ScenarioError> {
    let (file, source) = (args.file.display().to_string(), fs::read(&args.file)?);
    ensure_plain_text(&file, &source)?;
    let report = explore(&source, args.limit).map_err(|error| {
        // A mistake in the scenario is better explained by its diagnostics, which name the line.
        match open_validated(&file, &source) {
            Err(invalid @ ScenarioError::Invalid { .. }) => invalid,
            Ok(session)
                if matches!(error, ScenarioError::NoInterleavings)
                    && !session.diagnostics().is_empty() =>
            {
                let warnings = render_diagnostics(&file, &source, &session, Severity::Warning);
                let diagnostics = format!("{warnings}expected a scenario without warnings");
                ScenarioError::Invalid { diagnostics }
            }
            _ => error,
        }
    })?;
    let is_sampled = report.is_sampled();
    match report.interleavings.total() {
        total if !is_sampled => println!("Ran all {total} interleavings."),
        // The total saturated, so it is not printed.
        u64::MAX => println!("Ran a random sample of {} interleavings.", report.run_count),
        total => println!("Ran a random sample of {} of {total} interleavings.", report.run_count),
    }
    if is_sampled {
        println!("The sample may contain an interleaving more than once.");
    }
    for DatabaseOutcomes { label, tally } in &report.databases {
        println!("\n{label}");
        let rows =
            tally.entries.iter().map(|entry| vec![entry.outcome.text(), entry.count.to_string()]);
        print!("{}", format_table(&rows.collect::<Vec<_>>()));
        let Some(base_url) = &args.links else { continue };
        for TallyEntry { outcome, first_interleaving, .. } in &tally.entries {
            let text = report.interleavings.text(*first_interleaving, is_sampled);
            println!("  {}: {base_url}#{}", outcome.text(), encode_link(&text));
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITE_SKEW: &str = "database a: repeatable-read, x = 1, y = 1\ndatabase b: serializable, x = 1, y = 1\n\
        t1: read x y\nt1: write x = 0\nt1: commit\nt2: read x y\nt2: write y = 0\nt2: commit\nend 8s\n";

    #[test]
    fn counts_outcome_of_every_interleaving() {
        let report = explore(WRITE_SKEW, 100).expect("two sessions");
        assert_eq!((report.run_count, report.is_sampled()), (20, false));
        let outcomes = |index: usize| -> Vec<(String, u64)> {
            let tally = &report.databases[index].tally;
            tally.entries.iter().map(|entry| (entry.outcome.text(), entry.count)).collect()
        };
        // Only the two serial schedules avoid write skew.
        let serial = "all committed, serializable".to_owned();
        assert_eq!(outcomes(0), [("write skew on x, y".to_owned(), 18), (serial.clone(), 2)]);
        let serializable_outcomes = outcomes(1);
        assert!(
            serializable_outcomes.iter().all(|(text, _)| !text.contains("skew")),
            "{serializable_outcomes:?}"
        );
        assert_eq!(serializable_outcomes.iter().map(|(_, count)| count).sum::<u64>(), 20);
        assert!(serializable_outcomes.contains(&(serial, 2)), "{serializable_outcomes:?}");
    }

    #[test]
    fn rollback_is_not_reported_as_a_commit() {
        let text = "database x = 1\nt1: write x = 2\nt1: abort\nt2: read x\nt2: commit\n";
        let report = explore(text, 100).expect("two sessions");
        assert_eq!(report.databases[0].tally.entries[0].outcome.text(), "t1 rolled back");
    }

    #[test]
    fn a_typo_is_reported_with_its_line() {
        let file = std::env::temp_dir().join(format!("shardlab-typo-{}.lab", std::process::id()));
        std::fs::write(&file, WRITE_SKEW.replace("t1: commit", "t1: comit")).unwrap();
        let args = InterleavingsArgs { file, limit: 1, links: None };
        let result = interleavings(&args);
        std::fs::remove_file(&args.file).unwrap();
        assert!(result.unwrap_err().to_string().contains("t1: comit"));
    }

    #[test]
    fn samples_above_limit() {
        let report = explore(WRITE_SKEW, 7).expect("two sessions");
        assert_eq!(
            (report.run_count, report.is_sampled(), report.interleavings.total()),
            (7, true, 20)
        );
        assert!(explore("database x = 1\nt1: read x\n", 7).is_err());
    }

    #[test]
    fn a_truncated_run_is_not_counted() {
        let result = run_interleaving(WRITE_SKEW, Limits { max_events: 10, ..Limits::BATCH });
        assert!(matches!(result, Err(ScenarioError::TruncatedInterleaving { .. })));
    }
}
