//! Finds the commit records that no participant needs any more, without help from their gateways.
//!
//! One participant of a two-phase commit, the *primary*, stores the outcome in a commit record. It
//! *pins* the record, which exempts it from garbage collection, because another participant may
//! still ask for the outcome. The gateway unpins it once it has told them all. If the gateway
//! crashes or gives up first, no timeout can take its place, since a participant may be down for
//! arbitrarily long.
//!
//! Each shard therefore has a *resolved timestamp*, below which it has applied every two-phase
//! commit that it took part in. Commits below the minimum over all shards are *settled*, and their
//! records can go. The resolved timestamp is the lower of the shard's closed timestamp and the ID
//! of its oldest active transaction. IDs are timestamps too, and precede their commits.
//!
//! For example, transaction 10 commits at 12 on s0, and its gateway crashes. While it is still
//! prepared on s1, that shard's resolved timestamp is at most 10. Once s1 has learned the outcome
//! and both shards have closed timestamp 20, the minimum is 20, and s0 unpins the record.
//!
//! **Invariant:** a resolved timestamp stays true for ever, so it may be delayed or duplicated.

use super::ShardStore;
use crate::txn::{Outcome, Timestamp};
use alloc::collections::BTreeMap;

/// The highest resolved timestamp that a node has heard of, by shard.
#[derive(Clone, Debug, Default)]
pub struct ResolvedTimestamps(BTreeMap<usize, Timestamp>);

impl ResolvedTimestamps {
    pub fn advance(&mut self, shard: usize, resolved: Timestamp) {
        let known = self.0.entry(shard).or_default();
        *known = resolved.max(*known);
    }

    pub fn merge(&mut self, other: &Self) {
        for (shard, resolved) in &other.0 {
            self.advance(*shard, *resolved);
        }
    }

    /// The minimum over all shards, which is zero until each has reported.
    pub(crate) fn settled_below(&self, shard_count: usize) -> Timestamp {
        let resolved =
            (0..shard_count).map(|shard| self.0.get(&shard).copied().unwrap_or_default());
        resolved.min().unwrap_or_default()
    }
}

impl ShardStore {
    /// The timestamp below which this shard has applied all of its two-phase commits.
    ///
    /// A commit timestamp is issued after all participants have prepared. Even a lagging replica
    /// has therefore applied the prepare of every commit below its closed timestamp. Such a
    /// transaction has either ended, or is active with an ID below its commit timestamp.
    #[must_use]
    pub fn resolved_timestamp(&self) -> Timestamp {
        let closed = self.state.closed;
        self.state.active.keys().next().map_or(closed, |oldest| closed.min(*oldest))
    }

    /// Leaves the records of the commits below `settled_below` to garbage collection.
    pub fn unpin_settled_records(&mut self, settled_below: Timestamp) {
        let state = &mut self.state;
        for (id, record) in &mut state.records {
            if record.is_pinned
                && let Some(Outcome::Committed(timestamp)) = record.receipt.outcome
                && timestamp < settled_below
            {
                record.is_pinned = false;
                state.last_settled_txn = state.last_settled_txn.max(Some(*id));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shard::{ShardRequest, ShardResponse};
    use crate::txn::{GcHorizon, TxnContext, TxnRef};
    use alloc::vec::Vec;
    use shardlab_sql_value::SqlState;

    fn at(tick: u32) -> Timestamp {
        Timestamp { term: 1, tick, logical: 0 }
    }

    fn apply(store: &mut ShardStore, seq: u32, request: &ShardRequest) -> ShardResponse {
        let txn = TxnRef { id: at(10), ..TxnRef::default() };
        store.apply(&TxnContext { txn, seq, ..TxnContext::default() }, request).response
    }

    #[test]
    fn a_record_outlives_its_participants_and_is_never_mistaken_for_an_abort() {
        let (mut primary, mut secondary) = (ShardStore::default(), ShardStore::default());
        let committed = Outcome::Committed(at(12));
        let commit = ShardRequest::Commit {
            timestamp: at(12),
            one_phase: false,
            deadline: None,
            forget: Vec::new(),
        };
        apply(&mut primary, 1, &ShardRequest::Prepare);
        apply(&mut secondary, 1, &ShardRequest::Prepare);
        apply(&mut primary, 2, &commit);
        primary.close(at(20));
        secondary.close(at(20));
        let collect = |primary: &mut ShardStore, secondary: &ShardStore| {
            let mut resolved = ResolvedTimestamps::default();
            resolved.advance(0, primary.resolved_timestamp());
            assert_eq!(resolved.settled_below(2), Timestamp::ZERO);
            resolved.advance(1, secondary.resolved_timestamp());
            primary.unpin_settled_records(resolved.settled_below(2));
            primary.collect_garbage(&GcHorizon { oldest_snapshot: at(20), ..GcHorizon::default() });
        };

        collect(&mut primary, &secondary);
        assert_eq!(apply(&mut primary, 2, &commit).outcome(), Some(committed));

        apply(&mut secondary, 3, &ShardRequest::Finish(committed));
        collect(&mut primary, &secondary);
        assert!(primary.state.records.is_empty());

        // Late copies of a resolver's request and of the commit arrive.
        apply(&mut primary, 3, &ShardRequest::Finish(Outcome::Aborted));
        let ShardResponse::Failed(error) = apply(&mut primary, 2, &commit) else {
            panic!("the commit should be refused");
        };
        assert_eq!(error.state, SqlState::StatementCompletionUnknown);
    }
}
