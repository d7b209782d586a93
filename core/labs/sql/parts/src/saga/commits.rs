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

use crate::Tables;
use crate::pruning::{RecentMap, prune_log};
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

/// The recent commits of the worker, and the findings about the pruned ones.
#[derive(Clone, Debug, Default)]
pub(super) struct WorkerCommits {
    /// In the order in which the shards applied them.
    shares: CowLog<Share>,
    /// The transactions of `shares`.
    txns: RecentMap<TxnId>,
    last_seq: Option<u32>,
    pruned_transitions: usize,
    /// The first pruned share whose transaction did not record its progress.
    pruned_violation: Option<Share>,
    has_pruned_double_advance: bool,
}

impl WorkerCommits {
    pub(super) fn push(&mut self, share: Share) {
        self.last_seq = Some(share.seq);
        self.txns.insert(share.txn, ());
        self.shares.push(share);
    }

    /// Checks and forgets the old transactions that all shards have applied.
    pub(super) fn prune(&mut self, tables: Tables<'_>) {
        self.txns.prune(|txn, ()| tables.is_in_flight(*txn));
        let shares = prune_log(&mut self.shares, |share| self.txns.contains(&share.txn));
        let old = Self { shares, ..Self::default() };
        self.has_pruned_double_advance |= old.has_advanced_two_sagas();
        match old.count_transitions(Timestamp::MAX) {
            Ok(count) => self.pruned_transitions += count,
            Err(share) => {
                self.pruned_violation.get_or_insert_with(|| share.clone());
            }
        }
    }

    /// The trace event of the latest share, or `None` if the worker has committed nothing.
    pub(super) fn last_seq(&self) -> Option<u32> {
        self.last_seq
    }

    /// Whether a step advanced another saga besides its own.
    pub(super) fn has_advanced_two_sagas(&self) -> bool {
        let mut advances = BTreeMap::<TxnId, usize>::new();
        for share in self.shares.iter_from(0) {
            *advances.entry(share.txn).or_default() += share.advances;
        }
        self.has_pruned_double_advance || advances.values().any(|count| *count > 1)
    }

    /// The number of settled transactions, provided that each has recorded its progress. The error
    /// is the first share of one that has not.
    pub(super) fn count_transitions(&self, settled_before: Timestamp) -> Result<usize, &Share> {
        if let Some(share) = &self.pruned_violation {
            return Err(share);
        }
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
        Ok(self.pruned_transitions + with_progress.len())
    }
}
