//! Checks that every transaction of the worker has recorded the progress of its saga.
//!
//! If a step committed without its progress, a crash at that moment would make the worker repeat
//! it. The step's writes and the saga's row usually lie on different shards, though, and each shard
//! reports only its own share of the commit. The shares are therefore collected, and checked
//! together once the commit is settled.
//!
//! For example, s0 may report that a transaction has updated `drivers`, and s1 only later that the
//! same transaction has advanced the trip. Taken by itself, the first share would be a violation.
//!
//! The parent module explains a saga's progress. The crate root defines *share* and *settled*.

use alloc::collections::{BTreeMap, BTreeSet};
use shardlab_base::cow_log::CowLog;
use shardlab_sql::txn::{Timestamp, TxnId};

/// One shard's share of a worker's commit.
#[derive(Clone, Debug)]
pub(super) struct Share {
    pub txn: TxnId,
    pub timestamp: Timestamp,
    /// The trace event at which the shard applied the share.
    pub seq: u32,
    /// Whether the share changed the step or the state of a saga.
    pub has_progress: bool,
    /// Whether the share wrote to another table, as only a step or a compensation does.
    pub has_effects: bool,
    /// The number of sagas whose step the share changed.
    pub advances: usize,
}

/// The shares of all commits of the worker, in the order in which the shards applied them.
#[derive(Clone, Debug, Default)]
pub(super) struct WorkerCommits {
    shares: CowLog<Share>,
}

impl WorkerCommits {
    pub(super) fn push(&mut self, share: Share) {
        self.shares.push(share);
    }

    /// The trace event of the latest share, or `None` if the worker has committed nothing.
    pub(super) fn last_seq(&self) -> Option<u32> {
        self.shares.last().map(|share| share.seq)
    }

    /// Whether a step advanced another saga besides its own.
    pub(super) fn has_advanced_two_sagas(&self) -> bool {
        let mut advances = BTreeMap::<TxnId, usize>::new();
        for share in self.shares.iter_from(0) {
            *advances.entry(share.txn).or_default() += share.advances;
        }
        advances.values().any(|count| *count > 1)
    }

    /// The number of settled transactions, provided that each has recorded its progress. The error
    /// is the first share of one that has not.
    pub(super) fn count_transitions(&self, settled_before: Timestamp) -> Result<usize, &Share> {
        let settled =
            || self.shares.iter_from(0).filter(move |share| share.timestamp < settled_before);
        let with_progress: BTreeSet<TxnId> =
            settled().filter(|share| share.has_progress).map(|share| share.txn).collect();
        let with_advance: BTreeSet<TxnId> =
            settled().filter(|share| share.advances > 0).map(|share| share.txn).collect();
        for share in settled() {
            // A transaction with effects has run a step, so a change of the state alone is not
            // enough.
            let recorded = if share.has_effects { &with_advance } else { &with_progress };
            if !recorded.contains(&share.txn) {
                return Err(share);
            }
        }
        Ok(with_progress.len())
    }
}
