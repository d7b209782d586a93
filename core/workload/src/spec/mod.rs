//! The description of a workload and its clients, as the `workload` command gives it.
//!
//! For example, `workload bank, 16 clients, 200/s, for 5s` becomes a [`TrafficSpec`] through
//! `parse`, and the driver runs it.

mod change;
mod parse;

pub use change::{Overrides, WorkloadChange};

use crate::Workload;
use alloc::{format, string::String, vec};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, Time, tagged};

/// PostgreSQL's isolation levels, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    ReadCommitted,
    /// Snapshot isolation.
    RepeatableRead,
    Serializable,
}

tagged!(Isolation { 0 ReadCommitted, 1 RepeatableRead, 2 Serializable });

impl Isolation {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadCommitted => "read committed",
            Self::RepeatableRead => "repeatable read",
            Self::Serializable => "serializable",
        }
    }
}

/// The transactions to run, their isolation level, and the amount and timing of the load.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TrafficSpec {
    pub workload: Workload,
    pub clients: u32,
    /// Poisson arrivals per second, in millionths; `None` for a closed loop.
    pub rate_millionths: Option<u64>,
    pub isolation: Isolation,
    /// Overrides the level that the history is checked against.
    pub check: Option<Isolation>,
    /// Arrivals begin at this time, and depend only on it and the seed.
    pub start: Option<Time>,
    /// Measured from `start`, or else from the end of the set-up.
    pub duration: Option<Duration>,
    /// The workload stops after this many arrivals.
    pub max_requests: Option<u64>,
    pub overrides: Overrides,
}

impl TrafficSpec {
    /// An endless closed loop at the weakest level that makes the workload correct.
    #[must_use]
    pub fn new(workload: Workload) -> Self {
        let isolation = match workload {
            Workload::SmallBank { .. } | Workload::Append { .. } => Isolation::Serializable,
            _ => Isolation::ReadCommitted,
        };
        Self {
            workload,
            clients: 8,
            rate_millionths: None,
            isolation,
            check: None,
            start: None,
            duration: None,
            max_requests: None,
            overrides: Overrides::default(),
        }
    }

    /// The isolation level that the history must satisfy.
    pub(crate) fn checked_level(&self) -> Isolation {
        self.check.unwrap_or(match self.workload {
            // These transactions are single queries or lock every row that they read, so READ
            // COMMITTED must not lose their updates or serve them stale rows either.
            Workload::Bank { .. } | Workload::Ycsb { .. } => {
                self.isolation.max(Isolation::RepeatableRead)
            }
            _ => self.isolation,
        })
    }

    /// For example `bank, 100 accounts, 16 clients, read committed`.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut parts = vec![self.workload.summary(), pluralize(self.clients, "client")];
        parts.extend(self.rate_millionths.map(|rate| Number::rate(rate.into()).format()));
        parts.extend(self.overrides.describe());
        parts.push(self.isolation.name().into());
        parts.extend(self.check.map(|level| format!("checked as {}", level.name())));
        parts.extend(self.max_requests.map(|count| pluralize(count, "transaction")));
        parts.extend(self.start.map(|start| format!("from {}", start.since(Time::ZERO))));
        parts.extend(self.duration.map(|duration| format!("for {duration}")));
        parts.join(", ")
    }
}
