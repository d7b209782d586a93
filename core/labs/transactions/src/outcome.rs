//! Summarizes interleavings so that they can be grouped by outcome.

use super::fact::DatabaseFact;
use super::history::Fate;
use super::step::Step;
use super::verdict::Finding;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outcome {
    /// For example, `write skew on x, y`.
    pub anomalies: Vec<String>,
    /// Transactions aborted by the database rather than by their session.
    pub refused: Vec<String>,
    pub open: Vec<String>,
}

impl Outcome {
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

    /// Whether there are no anomalies, forced aborts or open transactions.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        *self == Self::default()
    }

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

#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// Outcome, count and the first interleaving that produced it; most frequent first.
    pub lines: Vec<(Outcome, u64, u64)>,
}

impl Tally {
    pub fn add(&mut self, outcome: Outcome, number: u64) {
        match self.lines.iter_mut().find(|(known, ..)| *known == outcome) {
            Some((_, count, _)) => *count += 1,
            None => self.lines.push((outcome, 1, number)),
        }
        self.lines.sort_by_key(|(_, count, number)| (u64::MAX - count, *number));
    }
}
