//! Transaction outcomes as the shards record them, including those of set-up and index refreshes.
//!
//! A commit is counted where it is decided: at the only shard of a one-phase commit, or at the
//! primary shard of a two-phase commit, which alone receives a `Commit` request.

use crate::system::service::AppliedCall;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use shardlab_base::number::Number;
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::{Outcome, TxnId};

/// The number of abandoned transactions that are remembered, so that each counts only once although
/// it ends on several shards. One crash can abandon a transaction of every client.
const MAX_REMEMBERED: usize = 1_024;

/// Adds `txn`, in place of the oldest transaction if the set is full. Returns whether it is new.
fn remember(txns: &mut Rc<BTreeSet<TxnId>>, txn: TxnId) -> bool {
    if txns.contains(&txn) {
        return false;
    }
    let txns = Rc::make_mut(txns);
    if txns.len() == MAX_REMEMBERED {
        txns.pop_first();
    }
    txns.insert(txn)
}

/// Counts of commits, deadlocks and resolved transactions.
#[derive(Clone, Debug, Default)]
pub(super) struct TransactionMetrics {
    pub(super) deadlocks: u64,
    /// Old row versions that garbage collection has removed.
    pub(super) collected_versions: u64,
    one_phase_commits: u64,
    two_phase_commits: u64,
    /// The transactions that a gateway has begun to resolve.
    abandoned: Rc<BTreeSet<TxnId>>,
    /// The abandoned transactions that have since ended on a shard.
    resolved: Rc<BTreeSet<TxnId>>,
    resolved_count: u64,
}

impl TransactionMetrics {
    pub(super) fn on_abandoned(&mut self, txn: TxnId) {
        remember(&mut self.abandoned, txn);
    }

    pub(super) fn on_call(&mut self, AppliedCall { call, effects, .. }: &AppliedCall) {
        let Some(outcome) = effects.ended else { return };
        let txn = call.context.txn.id;
        if self.abandoned.contains(&txn) {
            Rc::make_mut(&mut self.abandoned).remove(&txn);
            self.resolved_count += u64::from(remember(&mut self.resolved, txn));
        }
        if let Outcome::Committed(_) = outcome {
            self.one_phase_commits += u64::from(call.request.commits_in_one_phase());
            self.two_phase_commits +=
                u64::from(matches!(call.request, ShardRequest::Commit { one_phase: false, .. }));
        }
    }

    pub(super) fn get(&self, keyword: &str) -> Option<Number> {
        Some(Number::count(match keyword {
            "one-phase-commits" => self.one_phase_commits,
            "two-phase-commits" => self.two_phase_commits,
            "deadlocks" => self.deadlocks,
            "resolved-transactions" => self.resolved_count,
            "collected-versions" => self.collected_versions,
            _ => return None,
        }))
    }
}
