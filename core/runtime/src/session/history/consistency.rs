//! Reports what the checks of the clients' results have found, whether or not an `expect` statement
//! asks for it.
//!
//! Every read is checked for staleness, and the history of a long interactive run is checked for
//! linearizability. A store that promises neither does not fail its scenario, but the user should
//! still see, for example, that a read with R = W = 1 missed a write at 4.5 s.

use super::{CheckedHistory, Finding};
use crate::client::metrics::StaleBurst;
use crate::session::Session;
use alloc::vec::Vec;
use shardlab_base::Time;

/// The consistency that the clients of one cluster have observed up to the frontier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsistencyView {
    pub cluster: usize,
    /// The number of reads that could have been stale.
    pub checked_reads: u64,
    pub stale_reads: u64,
    /// The first and the latest of the stale reads, oldest first.
    pub stale_bursts: Vec<StaleBurst>,
    pub linearizability: Linearizability,
}

/// The result of the linearizability check so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Linearizability {
    /// The check has not run, has given up, or has seen no read.
    Unknown,
    Confirmed {
        operations: u64,
    },
    /// No order of the operations explains the response in event `seq`.
    Violated {
        at: Time,
        seq: u32,
    },
}

impl CheckedHistory {
    fn linearizability(&self) -> Linearizability {
        if let Some(violation) = &self.search.violation {
            let culprit = violation.culprit as usize;
            let seq = self.history().operations[culprit].return_ref;
            Linearizability::Violated { at: self.search.records[culprit].end.at, seq }
        } else if self.finding == Finding::Linearizable && self.tally.has_answered_read {
            Linearizability::Confirmed { operations: self.tally.operations }
        } else {
            Linearizability::Unknown
        }
    }
}

impl Session {
    /// One view for each cluster, in the order of the scenario.
    #[must_use]
    pub fn consistency(&self) -> Vec<ConsistencyView> {
        let histories = self.checked_histories().unwrap_or_default();
        let mut views = Vec::new();
        for (cluster, metrics) in self.timeline.frontier().metrics.clusters().iter().enumerate() {
            let history = histories.iter().find(|history| history.cluster == cluster);
            views.push(ConsistencyView {
                cluster,
                checked_reads: metrics.client.staleness_checked_reads,
                stale_reads: metrics.client.stale_reads,
                stale_bursts: metrics.client.stale_bursts.clone(),
                linearizability: history
                    .map_or(Linearizability::Unknown, CheckedHistory::linearizability),
            });
        }
        views
    }
}
