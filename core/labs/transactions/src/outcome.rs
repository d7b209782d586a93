//! What became of an interleaving in a database, without how it came to that, so that many can be counted by it.

use super::fact::DatabaseFact;
use super::history::Fate;
use super::step::Step;
use super::verdict::Finding;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// What became of an interleaving.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outcome {
    /// What no order of the transactions explains: `write skew on x, y`.
    pub anomalies: Vec<String>,
    /// The transactions of which nothing was kept, though their sessions wanted to commit.
    pub refused: Vec<String>,
    /// The transactions that nobody has ended.
    pub open: Vec<String>,
}

impl Outcome {
    /// That of a database at the end of a run.
    #[must_use]
    pub fn of(fact: &DatabaseFact) -> Self {
        let gave_up = |at: usize| {
            fact.steps.iter().any(|it| it.transaction == Some(at) && it.step == Step::Abort)
        };
        let of = |fate: Fate| {
            let all = fact.transactions.iter().enumerate().filter(|(_, it)| it.fate == fate);
            let mut names: Vec<String> =
                all.filter(|(at, _)| !gave_up(*at)).map(|(_, it)| it.name.clone()).collect();
            names.sort();
            names
        };
        let anomalies = fact.findings.iter().map(Finding::text).collect();
        Self { anomalies, refused: of(Fate::Aborted), open: of(Fate::Open) }
    }

    /// True if all was committed, and an order of the transactions explains it.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        *self == Self::default()
    }

    /// In words.
    #[must_use]
    pub fn text(&self) -> String {
        if self.is_plain() {
            return String::from("all committed, as if one after the other");
        }
        let mut parts = self.anomalies.clone();
        for (names, what) in [(&self.refused, "refused"), (&self.open, "not ended")] {
            if !names.is_empty() {
                parts.push(format!("{} {what}", names.join(" and ")));
            }
        }
        parts.join("; ")
    }
}

/// How often each outcome came, and the number of the first interleaving that had it.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The most frequent first.
    pub lines: Vec<(Outcome, u64, u64)>,
}

impl Tally {
    /// Counts the outcome of an interleaving.
    pub fn add(&mut self, outcome: Outcome, number: u64) {
        match self.lines.iter_mut().find(|(known, ..)| *known == outcome) {
            Some((_, count, _)) => *count += 1,
            None => self.lines.push((outcome, 1, number)),
        }
        self.lines.sort_by_key(|(_, count, number)| (u64::MAX - count, *number));
    }
}
