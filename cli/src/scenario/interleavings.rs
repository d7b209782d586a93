//! `shardlab interleavings`: runs every interleaving of the sessions in a scenario.

use std::path::PathBuf;

use shardlab::LABS;
use shardlab::labs::transactions::Process;
use shardlab::labs::transactions::fact::database;
use shardlab::labs::transactions::outcome::{Outcome, Tally};
use shardlab::scenario::{Interleavings, link_of};
use shardlab::session::Session;

use super::ScenarioError;
use crate::fs;
use crate::scenario::report::aligned;

/// Arguments of `shardlab interleavings`.
#[derive(Debug, Clone, clap::Args)]
pub struct Orders {
    /// A scenario file with a database and at least two sessions.
    file: PathBuf,
    /// Maximum number of interleavings; if there are more, a random sample is run.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(1..))]
    most: u64,
    /// Print a link to one example of each outcome, using this playground URL.
    #[arg(long)]
    links: Option<String>,
}

pub struct Found {
    /// Outcome counts per database, labeled with its name and isolation level.
    pub databases: Vec<(String, Tally)>,
    pub run: u64,
    pub all: Interleavings,
}

impl Found {
    #[must_use]
    pub fn is_drawn(&self) -> bool {
        self.run < self.all.total()
    }
}

/// Runs all interleavings, or a random sample of `limit` if there are more.
pub fn find(text: &str, most: u64) -> Result<Found, ScenarioError> {
    let all = Interleavings::of(LABS, text).ok_or(ScenarioError::NoInterleavings)?;
    let run = all.total().min(most);
    let is_drawn = run < all.total();
    let mut databases: Vec<(String, Tally)> = Vec::new();
    for number in 0..run {
        let mut session = Session::open(LABS, &all.text(number, is_drawn));
        while !session.compute(10_000) {}
        session.seek(session.end());
        for (at, fact) in session.views::<Process>().filter_map(database).enumerate() {
            if databases.len() == at {
                let (book, level) = fact.rules;
                let name = [fact.name.as_str(), book, level].join(" ").trim().to_owned();
                databases.push((name, Tally::default()));
            }
            databases[at].1.add(Outcome::of(&fact), number);
        }
    }
    Ok(Found { databases, run, all })
}

pub fn interleavings(args: &Orders) -> Result<bool, ScenarioError> {
    let found = find(&fs::read(&args.file)?, args.most)?;
    let is_drawn = found.is_drawn();
    match found.all.total() {
        total if !is_drawn => println!("All {total} orders of the steps."),
        u64::MAX => println!("{} orders of the steps, drawn by chance.", found.run),
        total => println!("{} of {total} orders of the steps, drawn by chance.", found.run),
    }
    for (name, tally) in &found.databases {
        println!("\n{name}");
        let line = |(outcome, count, _): &(Outcome, u64, u64)| {
            Vec::from([outcome.text(), count.to_string()])
        };
        print!("{}", aligned(&tally.lines.iter().map(line).collect::<Vec<_>>()));
        for (outcome, _, first) in tally.lines.iter().filter(|_| args.links.is_some()) {
            let text = found.all.text(*first, is_drawn);
            let page = args.links.as_deref().unwrap_or_default();
            println!("  {}: {page}#{}", outcome.text(), link_of(&text));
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
    fn each_order_has_an_outcome() {
        let found = find(SKEW, 100).expect("two sessions");
        assert_eq!((found.run, found.is_drawn()), (20, false));
        let told = |at: usize| -> Vec<(String, u64)> {
            found.databases[at].1.lines.iter().map(|(it, count, _)| (it.text(), *count)).collect()
        };
        // Only the two serial schedules avoid write skew.
        let plain = "all committed, as if one after the other".to_owned();
        assert_eq!(told(0), [("write skew on x, y".to_owned(), 18), (plain.clone(), 2)]);
        let strict = told(1);
        assert!(strict.iter().all(|(text, _)| !text.contains("skew")), "{strict:?}");
        assert_eq!(strict.iter().map(|(_, count)| count).sum::<u64>(), 20);
        assert!(strict.contains(&(plain, 2)), "{strict:?}");
    }

    #[test]
    fn too_many_are_drawn() {
        let found = find(SKEW, 7).expect("two sessions");
        assert_eq!((found.run, found.is_drawn(), found.all.total()), (7, true, 20));
        assert!(find("database x = 1\nt1: read x\n", 7).is_err());
    }
}
