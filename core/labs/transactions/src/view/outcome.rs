//! Groups the interleavings of a scenario by their outcome.
//!
//! The CLI and the page can run a scenario's sessions in every possible order. Each run is reduced
//! to its anomalies and to the transactions that did not commit, and equal outcomes are counted.
//! For the classic write skew under snapshot isolation, for example, 18 of the 20 interleavings
//! show the anomaly and the two serial ones are clean.

use super::inspect::DatabaseView;
use crate::check::history::TransactionStatus;
use crate::check::verdict::AnomalyFinding;
use crate::system::step::SessionStep;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

/// The result of one run, without the details that differ between similar runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct InterleavingOutcome {
    /// For example, `write skew on x, y`.
    pub anomalies: Vec<String>,
    /// Names of the aborted transactions, except those that their own session rolled back.
    pub aborted_by_database: Vec<String>,
    pub rolled_back_by_session: Vec<String>,
    /// Transactions that have neither committed nor aborted.
    pub open: Vec<String>,
}

impl InterleavingOutcome {
    #[must_use]
    pub fn new(db: &DatabaseView) -> Self {
        let is_rolled_back_by_session = |index: usize| {
            db.steps
                .iter()
                .any(|step| step.transaction == Some(index) && step.step == SessionStep::Abort)
        };
        let anomalies = db.findings.iter().map(AnomalyFinding::text).collect();
        let mut outcome = Self { anomalies, ..Self::default() };
        for (index, txn) in db.transactions.iter().enumerate() {
            let names = match txn.status {
                TransactionStatus::Committed => continue,
                TransactionStatus::Aborted if is_rolled_back_by_session(index) => {
                    &mut outcome.rolled_back_by_session
                }
                TransactionStatus::Aborted => &mut outcome.aborted_by_database,
                TransactionStatus::Open => &mut outcome.open,
            };
            names.push(txn.name.clone());
            names.sort();
        }
        outcome
    }

    /// Whether every transaction has committed, without any anomaly.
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
        for (names, label) in [
            (&self.aborted_by_database, "aborted"),
            (&self.rolled_back_by_session, "rolled back"),
            (&self.open, "still open"),
        ] {
            if !names.is_empty() {
                parts.push(format!("{} {label}", names.join(" and ")));
            }
        }
        parts.join("; ")
    }
}

/// One outcome, and the interleavings that had it.
#[derive(Clone, Debug)]
pub struct TallyEntry {
    pub outcome: InterleavingOutcome,
    pub count: u64,
    /// The number of the first such interleaving, which serves as an example.
    pub first_interleaving: u64,
}

/// How often each outcome has occurred in one database.
#[derive(Clone, Debug, Default)]
pub struct OutcomeTally {
    /// Most frequent first.
    pub entries: Vec<TallyEntry>,
}

impl OutcomeTally {
    /// Counts the outcome of the interleaving with the given number.
    pub fn add(&mut self, outcome: InterleavingOutcome, interleaving: u64) {
        match self.entries.iter_mut().find(|entry| entry.outcome == outcome) {
            Some(entry) => entry.count += 1,
            None => self.entries.push(TallyEntry {
                outcome,
                count: 1,
                first_interleaving: interleaving,
            }),
        }
        self.entries.sort_by_key(|entry| (Reverse(entry.count), entry.first_interleaving));
    }
}
