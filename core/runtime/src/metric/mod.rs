//! The data structures from which metrics are computed.
//!
//! A metric is a fold over the trace: a collector sees each event once and updates its state. The
//! collectors are in `client::metrics`, `lab::metrics` and the labs, and they share these parts:
//!
//! - [`ReplicaLedger`] knows which nodes hold each key, and so which keys are lost or unavailable.
//! - [`write_history`] remembers the acknowledged writes, to recognize stale reads.
//! - [`Histogram`], [`RequestLatency`] and [`Backlog`] measure latency.
//! - [`TimeBuckets`] and [`Series`] divide measurements into time buckets for charts.
//! - [`QueryResult`] holds a query's answer for exact comparison.
//!
//! All of them are cheap to clone, because every checkpoint (a copy of the simulation that is kept
//! for rewinding) carries its own.
//!
//! Invariant: metrics never influence a run, and every value is measured from the trace.

pub mod backlog;
pub(crate) mod bloom;
pub mod buckets;
pub mod histogram;
pub mod ledger;
pub mod query_result;
pub mod request_latency;
pub mod retention;
pub mod series;
pub mod write_history;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
pub use backlog::Backlog;
pub use buckets::{Merge, RecentBuckets, TimeBuckets};
pub use histogram::Histogram;
pub use ledger::ReplicaLedger;
pub use query_result::QueryResult;
pub use request_latency::RequestLatency;
pub use series::{OperationBar, Series, SeriesBucket, SeriesBuckets};
use shardlab_base::{NodeId, Time};

/// State shared by all metric collectors of a cluster.
#[derive(Clone, Debug, Default)]
pub struct CommonMetrics {
    /// Tracks the replicas of each key, to count lost and unavailable keys.
    pub ledger: ReplicaLedger,
    pub series: Series,
    /// For each node that joined or left after the start: whether it is a member now.
    pub membership: BTreeMap<NodeId, bool>,
    /// The weight, in hundredths, of each node that joined or was reweighted after the start.
    pub weights: BTreeMap<NodeId, u32>,
    /// The items that a replica stores in the trace event being processed. They are compared with
    /// the clients' writes, to notice a duplicate request that undoes a later write.
    pub stored_writes: Vec<shardlab_storage::Item>,
    /// The lab's latest finding of this kind, which it makes just before the read completes.
    pub missed_sibling: Option<MissedSibling>,
    /// Sequence number of the trace event for the latest rebalance.
    pub last_rebalance_seq: Option<u32>,
    /// Sequence number of the trace event at which a key was first lost.
    pub first_lost_seq: Option<u32>,
    /// Sequence number of the trace event at which a key first became unavailable.
    pub first_unavailable_seq: Option<u32>,
}

/// Reports that a read missed an acknowledged write which is concurrent with the newest one it saw.
///
/// A client's result shows only the newest of a key's concurrent values (its *siblings*), so only
/// the lab's checker can tell that one of the others is missing, or should have been deleted.
#[derive(Clone, Copy, Debug)]
pub struct MissedSibling {
    pub client: NodeId,
    /// The client's own number for the read.
    pub op: u32,
    /// When the missing write was acknowledged.
    pub acked_at: Time,
}
