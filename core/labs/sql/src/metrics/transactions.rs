//! Transaction outcomes as the shards record them, including those of set-up and index refreshes.
//!
//! A commit is counted where it is decided: at the only shard of a one-phase commit, or at the
//! primary shard of a two-phase commit, which alone receives a `Commit` request.

use crate::service::AppliedCall;
use alloc::collections::BTreeSet;
use shardlab_base::number::Number;
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::{Outcome, TxnId};

/// Counts of commits, deadlocks and resolved transactions.
#[derive(Clone, Debug, Default)]
pub(super) struct TransactionMetrics {
    pub(super) deadlocks: u64,
    /// Old row versions that garbage collection has removed.
    pub(super) collected_versions: u64,
    one_phase_commits: u64,
    two_phase_commits: u64,
    /// The transactions that a gateway has begun to resolve.
    abandoned: BTreeSet<TxnId>,
    /// The abandoned transactions that have since ended on a shard.
    resolved: BTreeSet<TxnId>,
}

impl TransactionMetrics {
    pub(super) fn on_abandoned(&mut self, txn: TxnId) {
        self.abandoned.insert(txn);
    }

    pub(super) fn on_call(&mut self, AppliedCall { call, effects, .. }: &AppliedCall) {
        let Some(outcome) = effects.ended else { return };
        let txn = call.context.txn.id;
        if self.abandoned.remove(&txn) {
            self.resolved.insert(txn);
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
            "resolved-transactions" => self.resolved.len() as u64,
            "collected-versions" => self.collected_versions,
            _ => return None,
        }))
    }
}
