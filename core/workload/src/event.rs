//! The observations of workload clients, which the driver emits and the checker and metrics read.
//!
//! `lib.rs` defines requests, attempts, totals and versions. The macro `tagged!` implements `Hash`
//! with fixed tags, so that a new variant does not change the hashes of existing traces.

use crate::{Isolation, Workload};
use alloc::{format, rc::Rc, string::String, vec::Vec};
use core::hash::{Hash, Hasher};
use shardlab_base::{Duration, tagged};

/// A field that only checkers and metrics read. The rest of the trace determines its value, so it is left
/// out of the trace hash.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unhashed<T>(pub T);

impl<T> Hash for Unhashed<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A read or write of a row. A version or list element is the ID of the transaction that wrote it,
/// and version 0 is the initial one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    Read { key: u64, version: u64 },
    Write { key: u64 },
    ReadList { key: u64, elements: Rc<[u64]> },
    Append { key: u64 },
}

tagged!(Access {
    0 Read { key, version }, 1 Write { key }, 2 ReadList { key, elements }, 3 Append { key },
});

/// A quantity that audits read, such as the sum of all balances, with its value or a change to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Total {
    pub name: &'static str,
    pub amount: i64,
}

/// The reads and writes of one attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Effects {
    pub accesses: Vec<Access>,
    /// Changes to the totals that audits read.
    pub deltas: Vec<Total>,
    /// Whether the attempt is a follower read, which may miss the commits within the staleness
    /// bound.
    pub may_be_stale: bool,
    /// Describes a row of the set-up that a follower read did not find.
    pub missed_setup_row: Unhashed<Option<Rc<str>>>,
    /// Whether the attempt found all its rows, but with a wrong sum. Unlike a missing row, that can
    /// result from an anomaly that the isolation level allows.
    pub has_wrong_total: Unhashed<bool>,
}

/// The work that shards did for a statement or request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RequestCost {
    /// The distinct shards, in ascending order.
    pub shards: smallvec::SmallVec<u16, 8>,
    pub rows_read: u64,
    pub rows_written: u64,
    pub usage: Unhashed<Usage>,
}

/// The resources that a statement or request has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The CPU time of the gateway and of the shards' replicas.
    pub cpu_nanos: u64,
    /// The rows sent between the gateway and the shards, in both directions.
    pub rows_shipped: u64,
    /// Whether its commit has needed two phases.
    pub has_prepared: bool,
}

impl RequestCost {
    pub fn add_shard(&mut self, shard: u16) {
        if let Err(position) = self.shards.binary_search(&shard) {
            self.shards.insert(position, shard);
        }
    }

    pub(crate) fn add(&mut self, other: &Self) {
        other.shards.iter().for_each(|shard| self.add_shard(*shard));
        self.rows_read += other.rows_read;
        self.rows_written += other.rows_written;
        let (usage, other) = (&mut self.usage.0, other.usage.0);
        usage.cpu_nanos = usage.cpu_nanos.saturating_add(other.cpu_nanos);
        usage.rows_shipped += other.rows_shipped;
        usage.has_prepared |= other.has_prepared;
    }
}

/// The source of an attempt's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    New,
    /// The oldest queued request.
    Queue,
    Retry,
}

tagged!(Origin { 0 New, 1 Queue, 2 Retry });

/// The result of an attempt. A payload is the SQLSTATE and message of the error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Committed,
    /// The workload chose to roll back.
    RolledBack,
    /// Aborted by a conflict; the request stays open.
    Retrying(Rc<str>),
    Failed(Rc<str>),
    /// The attempt may or may not have committed.
    Unknown(Rc<str>),
}

tagged!(Outcome {
    0 Committed, 1 RolledBack, 2 Retrying(error), 3 Failed(error), 4 Unknown(error),
});

/// A step of the workload or of one of its clients. In every variant, `txn` identifies one attempt
/// at a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrafficEvent {
    SetupStarted,
    SetupFailed {
        error: Rc<str>,
    },
    /// Workloads with the same `dataset` share tables. Their history must satisfy `level`.
    Started {
        summary: Rc<str>,
        dataset: &'static str,
        level: Isolation,
        /// The staleness bound of follower reads, if the database has them.
        max_staleness: Unhashed<Option<Duration>>,
        workload: Unhashed<Rc<Workload>>,
    },
    /// A request arrived while all clients were busy.
    Queued {
        kind: Rc<str>,
    },
    /// A request arrived while the queue was full.
    Shed {
        kind: Rc<str>,
    },
    /// The oldest queued request has waited for too long, and is shed.
    Expired,
    Began {
        client: u32,
        txn: u64,
        kind: Rc<str>,
        origin: Origin,
    },
    /// The client is sending the statement that commits its writes.
    Committing {
        txn: u64,
        effects: Rc<Effects>,
    },
    Ended {
        client: u32,
        txn: u64,
        outcome: Outcome,
        /// The time since the request arrived.
        latency: Duration,
        /// The total of all attempts so far.
        cost: Rc<RequestCost>,
        effects: Rc<Effects>,
    },
    /// No more requests start, and the queued ones are abandoned.
    Stopped,
    /// The final audit follows the last request, and also checks the `final-audit` conditions.
    AuditStarted {
        is_final: Unhashed<bool>,
    },
    AuditFinished {
        totals: Rc<[Total]>,
    },
    AuditFailed {
        error: Rc<str>,
    },
    /// A statement returned a result that no correct database could.
    WrongResult {
        /// `None` if the statement belongs to an audit.
        txn: Unhashed<Option<u64>>,
        description: Rc<str>,
    },
}

tagged!(TrafficEvent {
    0 SetupStarted,
    1 SetupFailed { error },
    2 Started { summary, dataset, level, max_staleness, workload },
    3 Queued { kind },
    4 Shed { kind },
    5 Began { client, txn, kind, origin },
    6 Committing { txn, effects },
    7 Ended { client, txn, outcome, latency, cost, effects },
    8 Stopped,
    9 AuditStarted { is_final },
    10 AuditFinished { totals },
    11 AuditFailed { error },
    12 WrongResult { txn, description },
    13 Expired,
});

impl TrafficEvent {
    /// A one-line description.
    #[must_use]
    pub fn describe(&self) -> String {
        match self {
            Self::SetupStarted => "workload set-up started".into(),
            Self::SetupFailed { error } => format!("workload set-up statement failed: {error}"),
            Self::Started { summary, .. } => format!("workload started: {summary}"),
            Self::Queued { kind } => format!("{kind} request queued: all clients are busy"),
            Self::Expired => "a queued request shed: it has waited for too long".into(),
            Self::Shed { kind } => format!("{kind} request shed: the queue is full"),
            Self::Began { client, txn, kind, origin } => {
                let verb = if *origin == Origin::Retry { "retried" } else { "began" };
                format!("client {client} {verb} {kind} as T{txn}")
            }
            Self::Committing { txn, .. } => format!("T{txn} is committing"),
            Self::Ended { txn, outcome, .. } => match outcome {
                Outcome::Committed => format!("T{txn} committed"),
                Outcome::RolledBack => format!("T{txn} was rolled back by its client"),
                Outcome::Retrying(error) => format!("T{txn} will be retried: {error}"),
                Outcome::Failed(error) => format!("T{txn} failed: {error}"),
                Outcome::Unknown(error) => format!("T{txn} has an unknown outcome: {error}"),
            },
            Self::Stopped => "workload stopped".into(),
            Self::AuditStarted { .. } => "audit started".into(),
            Self::AuditFinished { totals } if totals.is_empty() => "audit finished".into(),
            Self::AuditFinished { totals } => {
                let totals: Vec<_> = totals
                    .iter()
                    .map(|Total { name, amount }| format!("{name} = {amount}"))
                    .collect();
                format!("audit found {}", totals.join(", "))
            }
            Self::AuditFailed { error } => format!("audit could not finish: {error}"),
            Self::WrongResult { description, .. } => format!("wrong result: {description}"),
        }
    }
}
