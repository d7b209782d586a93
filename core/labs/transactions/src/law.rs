//! Isolation and durability invariants, checked against the observed history regardless of the
//! configured level.

use super::history::Fate;
use super::measure::Measures;
use super::words::{LAWS, RECOVERED, STRICT};
use crate::Process;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Known;
pub use shardlab_runtime::lab::Unwatched as Laws;

/// An index into `keywords::INVARIANTS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Law(usize);

type Of<'p> = Known<'p, Laws, Measures>;

impl Law {
    fn is_recovery(self) -> bool {
        LAWS[self.0].0 == RECOVERED
    }

    fn broken_at(self, of: Of<'_>) -> Option<u32> {
        let (word, _) = LAWS[self.0];
        of.measures.broken.iter().find(|(level, _)| *level == word).map(|(_, seq)| *seq)
    }
}

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        LAWS.iter().position(|(law, _)| *law == word).map(Self)
    }

    fn is_at_end(self) -> bool {
        false
    }

    fn holds(self, of: Of<'_>) -> bool {
        self.broken_at(of).is_none()
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        if self.is_recovery() {
            let why = match of.measures.is_down {
                true => Some("the database has not opened again since it was off"),
                false => (of.measures.history.opened < 2).then_some("the database was never off"),
            };
            return why.filter(|_| self.holds(of));
        }
        if of.measures.busy.committed > 0 {
            if LAWS[self.0].0 == STRICT && self.holds(of) {
                return Some(
                    "real time is judged of sessions, not of clients that work by themselves",
                );
            }
            let is_given_up = of.measures.watch.is_given_up() && self.holds(of);
            return is_given_up
                .then_some("more transactions met than the judge looks at: see drift");
        }
        let all = of.measures.history.transactions.iter();
        let committed = all.filter(|it| it.fate == Fate::Committed);
        let Some(first_end) = committed.clone().filter_map(|it| it.until).min() else {
            return Some("no transaction was committed");
        };
        let is_timeless =
            LAWS[self.0].0 == STRICT && committed.clone().all(|it| it.from <= first_end);
        (is_timeless && self.holds(of))
            .then_some("no transaction began after another had committed")
    }

    fn measured(self, each: &[Of<'_>], _: &NodeTable) -> String {
        if self.is_recovery() {
            let lost = each.iter().flat_map(|of| &of.measures.history.lost);
            let lost: Vec<&str> = lost.map(|row| &**row).collect();
            return match lost.as_slice() {
                [] => String::from("nothing lost"),
                rows => format!("lost: {}", rows.join(", ")),
            };
        }
        let findings = each.iter().flat_map(|of| &of.measures.verdict.findings);
        let mut told: Vec<String> = Vec::new();
        for finding in findings.map(super::verdict::Finding::text) {
            if !told.contains(&finding) {
                told.push(finding);
            }
        }
        if LAWS[self.0].0 == STRICT {
            told.extend(each.iter().find_map(|of| of.measures.verdict.late.clone()));
        }
        if told.is_empty() { String::from("no anomaly") } else { told.join("; ") }
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        each.iter().filter_map(|of| self.broken_at(*of)).collect()
    }
}
