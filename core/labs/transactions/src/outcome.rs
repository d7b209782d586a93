//! Summarizes the result of each interleaving of transaction steps, to group equal outcomes.

use super::history::TransactionStatus;
use super::inspect::DatabaseView;
use super::step::SessionStep;
use super::verdict::AnomalyFinding;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct InterleavingOutcome {
    /// For example, `write skew on x, y`.
    pub anomalies: Vec<String>,
    /// Names of the aborted transactions, except those that their own session rolled back.
    pub aborted_by_database: Vec<String>,
    /// Transactions that have neither committed nor aborted.
    pub open: Vec<String>,
}

impl InterleavingOutcome {
    #[must_use]
    pub fn new(db: &DatabaseView) -> Self {
        let is_rolled_back_by_session = |index: usize| {
            db.steps.iter().any(|it| it.transaction == Some(index) && it.step == SessionStep::Abort)
        };
        let names_with_status = |status: TransactionStatus| {
            let txns = db.transactions.iter().enumerate().filter(|(_, it)| it.status == status);
            let mut names: Vec<String> = txns
                .filter(|(index, _)| !is_rolled_back_by_session(*index))
                .map(|(_, it)| it.name.clone())
                .collect();
            names.sort();
            names
        };
        let anomalies = db.findings.iter().map(AnomalyFinding::text).collect();
        Self {
            anomalies,
            aborted_by_database: names_with_status(TransactionStatus::Aborted),
            open: names_with_status(TransactionStatus::Open),
        }
    }

    /// Whether there are no anomalies, forced aborts or open transactions.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        *self == Self::default()
    }

    #[must_use]
    pub fn text(&self) -> String {
        if self.is_clean() {
            return String::from("all committed, serializable");
        }
        let mut parts = self.anomalies.clone();
        for (names, label) in [(&self.aborted_by_database, "aborted"), (&self.open, "still open")] {
            if !names.is_empty() {
                parts.push(format!("{} {label}", names.join(" and ")));
            }
        }
        parts.join("; ")
    }
}

#[derive(Clone, Debug, Default)]
pub struct OutcomeTally {
    /// Outcome, count and the number of the first interleaving with it; most frequent first.
    pub entries: Vec<(InterleavingOutcome, u64, u64)>,
}

impl OutcomeTally {
    pub fn add(&mut self, outcome: InterleavingOutcome, interleaving: u64) {
        match self.entries.iter_mut().find(|(existing, ..)| *existing == outcome) {
            Some((_, count, _)) => *count += 1,
            None => self.entries.push((outcome, 1, interleaving)),
        }
        self.entries.sort_by_key(|(_, count, interleaving)| (u64::MAX - count, *interleaving));
    }
}
