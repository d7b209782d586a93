//! The black-box checker. One instance must observe all workloads that run on a cluster.

mod history;
mod ledger;

use crate::TrafficEvent;
use alloc::{string::String, vec::Vec};
use history::Histories;
use ledger::Ledger;
use shardlab_base::Time;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficInvariant {
    ConsistentTables,
    IsolatedTransactions,
}

impl TrafficInvariant {
    /// In the order of [`crate::keywords::INVARIANTS`].
    pub const ALL: [Self; 2] = [Self::ConsistentTables, Self::IsolatedTransactions];

    #[must_use]
    pub fn from_keyword(name: &str) -> Option<Self> {
        let index = crate::keywords::INVARIANTS.iter().position(|(keyword, _)| *keyword == name)?;
        Some(Self::ALL[index])
    }

    #[must_use]
    pub fn is_checked_at_end(self) -> bool {
        self == Self::IsolatedTransactions
    }
}

#[derive(Clone, Debug)]
struct Violation {
    description: String,
    evidence: Vec<u32>,
}

#[derive(Clone, Debug, Default)]
pub struct TrafficChecker {
    ledger: Ledger,
    histories: Histories,
}

impl TrafficChecker {
    /// `seq` must increase from one event to the next.
    pub fn observe(&mut self, seq: u32, time: Time, event: &TrafficEvent) {
        self.ledger.observe(seq, time, event);
        self.histories.observe(seq, event);
    }

    fn violation(&self, invariant: TrafficInvariant) -> Option<&Violation> {
        match invariant {
            TrafficInvariant::ConsistentTables => self.ledger.violation.as_ref(),
            TrafficInvariant::IsolatedTransactions => self.histories.verdict().violation.as_ref(),
        }
    }

    #[must_use]
    pub fn holds(&self, invariant: TrafficInvariant) -> bool {
        self.violation(invariant).is_none()
    }

    /// The reason why the absence of a violation proves nothing, if there is one.
    #[must_use]
    pub fn vacuous_reason(&self, invariant: TrafficInvariant) -> Option<&'static str> {
        match invariant {
            _ if !self.holds(invariant) => None,
            TrafficInvariant::ConsistentTables => self.ledger.vacuous_reason(),
            TrafficInvariant::IsolatedTransactions => self.histories.vacuous_reason(),
        }
    }

    #[must_use]
    pub fn describe(&self, invariant: TrafficInvariant) -> String {
        match (self.violation(invariant), self.vacuous_reason(invariant), invariant) {
            (Some(violation), ..) => violation.description.clone(),
            (_, Some(reason), _) => reason.into(),
            (.., TrafficInvariant::ConsistentTables) => self.ledger.summary(),
            (.., TrafficInvariant::IsolatedTransactions) => self.histories.summary(),
        }
    }

    /// Sequence numbers of the events that show the violation.
    #[must_use]
    pub fn evidence(&self, invariant: TrafficInvariant) -> Vec<u32> {
        self.violation(invariant).map(|it| it.evidence.clone()).unwrap_or_default()
    }
}
