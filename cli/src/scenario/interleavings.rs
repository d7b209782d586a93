//! `shardlab interleavings`: runs every interleaving of the sessions in a scenario.

use std::path::PathBuf;

use shardlab::LABS;
use shardlab::labs::transactions::Process;
use shardlab::labs::transactions::fact::database;
use shardlab::labs::transactions::outcome::{InterleavingOutcome, OutcomeTally};
use shardlab::scenario::{Interleavings, encode_link};
use shardlab::session::Session;

use super::ScenarioError;
use crate::fs;
use crate::scenario::report::format_table;

/// Arguments of `shardlab interleavings`.
#[derive(Debug, Clone, clap::Args)]
pub struct InterleavingsArgs {
    /// A scenario file with a database and at least two sessions.
    file: PathBuf,
    /// Maximum number of interleavings; if there are more, a random sample is run.
    #[arg(long, alias = "most", default_value_t = 2_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    most: u64,
    /// Print a link to one example of each outcome, using this playground URL.
    #[arg(long)]
    links: Option<String>,
}

pub struct InterleavingReport {
    /// Outcome counts per database, labeled with its name and isolation level.
    pub databases: Vec<(String, OutcomeTally)>,
    pub run_count: u64,
    pub all: Interleavings,
}

impl InterleavingReport {
    #[must_use]
    pub fn is_sampled(&self) -> bool {
        self.run_count < self.all.total()
    }
}

/// Runs all interleavings, or a random sample of `limit` if there are more.
pub fn explore(text: &str, limit: u64) -> Result<InterleavingReport, ScenarioError> {
    let all = Interleavings::of(LABS, text).ok_or(ScenarioError::NoInterleavings)?;
    let run_count = all.total().min(limit);
    let is_sampled = run_count < all.total();
    let mut databases: Vec<(String, OutcomeTally)> = Vec::new();
    for number in 0..run_count {
        let mut session = Session::open(LABS, &all.text(number, is_sampled));
        while !session.compute(10_000) {}
        session.seek(session.end());
        for (at, view) in session.views::<Process>().filter_map(database).enumerate() {
            if databases.len() == at {
                let (dbms, level) = view.isolation;
                let name = [view.name.as_str(), dbms, level].join(" ").trim().to_owned();
                databases.push((name, OutcomeTally::default()));
            }
            databases[at].1.add(InterleavingOutcome::new(&view), number);
        }
    }
    Ok(InterleavingReport { databases, run_count, all })
}

pub fn interleavings(args: &InterleavingsArgs) -> Result<bool, ScenarioError> {
    let report = explore(&fs::read(&args.file)?, args.most)?;
    let is_sampled = report.is_sampled();
    match report.all.total() {
        total if !is_sampled => println!("Ran all {total} interleavings."),
        u64::MAX => println!("Ran a random sample of {} interleavings.", report.run_count),
        total => println!("Ran a random sample of {} of {total} interleavings.", report.run_count),
    }
    for (name, tally) in &report.databases {
        println!("\n{name}");
        let line = |(outcome, count, _): &(InterleavingOutcome, u64, u64)| {
            Vec::from([outcome.text(), count.to_string()])
        };
        print!("{}", format_table(&tally.entries.iter().map(line).collect::<Vec<_>>()));
        for (outcome, _, first) in tally.entries.iter().filter(|_| args.links.is_some()) {
            let text = report.all.text(*first, is_sampled);
            let page = args.links.as_deref().unwrap_or_default();
            println!("  {}: {page}#{}", outcome.text(), encode_link(&text));
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SKEW: &str = "database a: repeatable-read, x = 1, y = 1\ndatabase b: serializable, x = 1, y = 1\n\
        t1: read x y\nt1: write x = 0\nt1: commit\nt2: read x y\nt2: write y = 0\nt2: commit\nend 8s\n";

    #[test]
    fn counts_outcome_of_every_interleaving() {
        let report = explore(SKEW, 100).expect("two sessions");
        assert_eq!((report.run_count, report.is_sampled()), (20, false));
        let outcomes = |at: usize| -> Vec<(String, u64)> {
            report.databases[at]
                .1
                .entries
                .iter()
                .map(|(it, count, _)| (it.text(), *count))
                .collect()
        };
        // Only the two serial schedules avoid write skew.
        let serial = "all committed, serializable".to_owned();
        assert_eq!(outcomes(0), [("write skew on x, y".to_owned(), 18), (serial.clone(), 2)]);
        let strict = outcomes(1);
        assert!(strict.iter().all(|(text, _)| !text.contains("skew")), "{strict:?}");
        assert_eq!(strict.iter().map(|(_, count)| count).sum::<u64>(), 20);
        assert!(strict.contains(&(serial, 2)), "{strict:?}");
    }

    #[test]
    fn samples_above_limit() {
        let report = explore(SKEW, 7).expect("two sessions");
        assert_eq!((report.run_count, report.is_sampled(), report.all.total()), (7, true, 20));
        assert!(explore("database x = 1\nt1: read x\n", 7).is_err());
    }
}
