//! Which isolation a history of transactions had: dependencies between them, and the cycles that no level allows.
//!
//! ```text
//! what was read and written ─▶ versions of each key in their order ─▶ dependencies ─▶ cycles ─▶ names ─▶ levels
//! ```
//!
//! | dependency | of two transactions |
//! | --- | --- |
//! | `ww` | the second one has replaced what the first one wrote |
//! | `wr` | the second one has read what the first one wrote |
//! | `rw` | the first one has read what the second one has replaced |
//! | search | the second one let a row fit that the first one had looked for, and not found |
//! | process, realtime | the second one began, of the same client or of any, when the first one had ended |
//!
//! The method is that of Elle (Kingsbury and Alvaro, 2020), the names are those of Adya. Lists tell most: whoever
//! reads one has seen all its versions. Of registers only those versions are in order whose writer has read the one
//! before. A cycle that is found is there; what the order of versions does not tell is not found.
//!
//! Who ran the transactions and knows all versions has them judged by these (`exact`); then searches count, too.
//!
//! Work is linear in the history as long as it has no cycles, and bounded where it has.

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

/// Something that some level of isolation does not allow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// Its name, such as `G-single-item`.
    pub name: &'static str,
    /// What was seen, in a sentence.
    pub words: String,
    /// The transactions of a cycle in their order, by their places, each with how the next one depends on it; the
    /// last one leads to the first. Empty where there is no cycle.
    pub cycle: Vec<Hop>,
    /// The dependencies of which the cycle is made, in its order, or the one that is not allowed; empty if nobody could
    /// tell.
    pub links: Vec<Link>,
}

/// One edge of a cycle, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// The place of the transaction that it leaves.
    pub from: u32,
    /// How the next one depends on that.
    pub words: String,
    /// What it follows from; empty if it was observed.
    pub because: Vec<String>,
}

/// How one transaction depends on another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub enum Dependence {
    /// It has replaced what the other one wrote.
    Replaced,
    /// It has read what the other one wrote.
    Read,
    /// It has replaced what the other one read.
    Outdated,
    /// It let a row fit that the other one had looked for, and not found.
    Appeared,
    /// It came later.
    Later,
}

/// One dependency: the second transaction comes after the first one.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Link {
    /// The place of the first one.
    pub from: u32,
    /// The place of the second one.
    pub to: u32,
    /// How the second one depends on it.
    pub how: Dependence,
    /// The key that shows it; empty if none does.
    pub key: String,
    /// The value that the key had: what was written, or what the first one had read.
    pub value: String,
    /// What it is derived from. Of an anti-dependency: the writer of the version that was read, unless that was there
    /// before all. Of an inferred `ww`: the transaction whose read shows the order.
    pub source: Option<u32>,
}

impl Link {
    /// The two dependencies that an anti-dependency follows from: a version was read, and a later one was written.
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

/// What is found of a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Isolation {
    /// What is not allowed everywhere, each kind once.
    pub anomalies: Vec<Anomaly>,
    /// How many transactions were committed.
    pub committed: usize,
    /// The search was given up: there may be more.
    pub exhausted: bool,
}

impl Isolation {
    /// The weakest levels that the history did not have, and the stronger ones that it therefore did not have.
    #[must_use]
    pub fn missed(&self) -> (Vec<Level>, Vec<Level>) {
        level::missed(self.anomalies.iter().map(|anomaly| anomaly.name))
    }

    /// True if nothing speaks against a level.
    #[must_use]
    pub fn allows(&self, level: Level) -> bool {
        let (weakest, stronger) = self.missed();
        !weakest.contains(&level) && !stronger.contains(&level)
    }
}

/// Looks for everything that some level does not allow.
#[must_use]
pub fn judge(history: &Transactions) -> Isolation {
    let found = versions::read(history);
    let mut anomalies = found.anomalies;
    let exhausted = cycle::find(history, &found.graph, &mut anomalies);
    Isolation { anomalies, committed: found.committed, exhausted }
}

#[cfg(test)]
mod tests;
