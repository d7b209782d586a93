//! Isolation checker after Elle (Kingsbury and Alvaro, 2020), with the anomaly names of Adya
//! (1999).
//!
//! Infers each key's version order from reads, builds a dependency graph (`ww`, `wr`, `rw`, session
//! and real-time edges), classifies its cycles and maps them to violated levels.
//!
//! A list read reveals the order of all earlier appends; register versions are ordered only where a
//! writer read the previous one. The checker is therefore sound but incomplete. `check_exact` takes
//! a known version order instead and also handles predicate reads.
//!
//! Work is linear for acyclic histories and bounded otherwise.

mod class;
mod cycle;
mod exact;
mod graph;
mod history;
mod level;
mod tell;
mod versions;

pub use exact::{Look, Version, judge_exact};
pub use history::{Access, Fate, Transaction, Transactions};
pub use level::{LEVELS, Level, implied, weakest};

use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// For example `G-single-item`.
    pub name: &'static str,
    pub words: String,
    /// The last step leads back to the first. Empty if the anomaly is not a cycle.
    pub cycle: Vec<Hop>,
    /// The cycle's edges in order, or the single forbidden dependency. Empty if unknown.
    pub links: Vec<Link>,
}

/// A human-readable edge of a cycle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// Index of the source transaction.
    pub from: u32,
    pub words: String,
    /// Premises of an inferred edge; empty if observed directly.
    pub because: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub enum Dependence {
    /// Write dependency (`ww`).
    Replaced,
    /// Read dependency (`wr`).
    Read,
    /// Item anti-dependency (`rw`).
    Outdated,
    /// Predicate anti-dependency (a phantom).
    Appeared,
    /// Session or real-time order.
    Later,
}

/// Transaction `to` must be serialized after `from`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Link {
    /// Transaction index.
    pub from: u32,
    /// Transaction index.
    pub to: u32,
    pub how: Dependence,
    /// Empty for session and real-time edges.
    pub key: String,
    /// The value written, or the value that `from` read.
    pub value: String,
    /// For `rw`, the writer of the version read, unless it is the initial one. For an inferred
    /// `ww`, the transaction whose read reveals the order.
    pub source: Option<u32>,
}

impl Link {
    /// The `wr` and `ww` edges from which an anti-dependency is derived.
    #[must_use]
    pub fn premises(&self) -> Option<[Self; 2]> {
        let from = self
            .source
            .filter(|_| matches!(self.how, Dependence::Outdated | Dependence::Appeared))?;
        let link = |to, how| Self {
            from,
            to,
            how,
            key: self.key.clone(),
            value: String::new(),
            source: None,
        };
        Some([link(self.from, Dependence::Read), link(self.to, Dependence::Replaced)])
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Isolation {
    /// At most one of each kind.
    pub anomalies: Vec<Anomaly>,
    /// Number of committed transactions.
    pub committed: usize,
    /// The search hit its work limit, so `anomalies` may be incomplete.
    pub exhausted: bool,
}

impl Isolation {
    /// Returns the weakest violated levels, and the stronger levels that imply them.
    #[must_use]
    pub fn missed(&self) -> (Vec<Level>, Vec<Level>) {
        level::missed(self.anomalies.iter().map(|anomaly| anomaly.name))
    }

    /// Whether no anomaly found violates `level`.
    #[must_use]
    pub fn allows(&self, level: Level) -> bool {
        let (weakest, stronger) = self.missed();
        !weakest.contains(&level) && !stronger.contains(&level)
    }
}

/// Finds isolation anomalies, inferring version orders from reads.
#[must_use]
pub fn judge(history: &Transactions) -> Isolation {
    let found = versions::read(history);
    let mut anomalies = found.anomalies;
    let exhausted = cycle::find(history, &found.graph, &mut anomalies);
    Isolation { anomalies, committed: found.committed, exhausted }
}

#[cfg(test)]
mod tests;
