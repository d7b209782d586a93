//! Finds transactions that commit although a shard has refused one of their writes.
//!
//! A shard refuses a write that meets another transaction's lock or that fails. A gateway that
//! learns of this either sends the write again after the lock wait, or rolls it back. If it asks
//! the same shard to prepare or commit without having done either, it must have been told that the
//! write succeeded.
//!
//! For example, a shard that answers before it applies its log tells Bob `UPDATE 1`. An earlier
//! entry of Ann's then locks the row, so Bob's entry writes nothing. All shards agree that Bob has
//! committed, and the final state matches their commits, but half of his transfer is missing.

use super::Check;
use super::commits::CommitChecker;
use super::logs::ShardCommit;
use crate::system::message::ShardCall;
use crate::system::service::AppliedCall;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::txn::TxnId;

/// The writes that shards have refused, and the gateways' reactions.
#[derive(Clone, Debug, Default)]
pub(super) struct RefusedWrites {
    /// The refused writes of open transactions that have been neither repeated nor rolled back.
    unresolved: BTreeMap<ShardCommit, Vec<Rc<ShardCall>>>,
    /// The shards that were asked to prepare or commit in spite of such a write.
    ignored: BTreeSet<ShardCommit>,
}

impl RefusedWrites {
    pub(super) fn on_applied(&mut self, applied: &AppliedCall) {
        let call = &applied.call;
        let commit = ShardCommit { txn: call.context.txn.id, shard: call.shard.index() };
        let mut refused = self.unresolved.remove(&commit).unwrap_or_default();
        refused.retain(|write| {
            !call.context.rolled_back.contains(write.context.seq) && !repeats(call, write)
        });
        if is_refused(applied) {
            refused.push(Rc::clone(call));
        }
        if refused.is_empty() {
            return;
        }
        if matches!(call.request, ShardRequest::Prepare | ShardRequest::Commit { .. }) {
            self.ignored.insert(commit);
        }
        if applied.effects.ended.is_none() {
            self.unresolved.insert(commit, refused);
        }
    }

    /// Forgets the transactions that are over, except the violation that `check` reports.
    pub(super) fn expire(&mut self, is_over: &impl Fn(TxnId) -> bool, commits: &CommitChecker) {
        self.unresolved.retain(|commit, _| !is_over(commit.txn));
        let violation = self.first_violation(commits).copied();
        self.ignored.retain(|commit| !is_over(commit.txn) || Some(*commit) == violation);
    }

    fn first_violation(&self, commits: &CommitChecker) -> Option<&ShardCommit> {
        self.ignored.iter().find(|commit| commits.commit_timestamp(commit.txn).is_some())
    }

    /// The transactions whose records `check` needs.
    pub(super) fn needed_txns(&self) -> impl Iterator<Item = TxnId> {
        self.ignored.iter().map(|commit| commit.txn)
    }

    /// Checks that no transaction has committed after ignoring a refusal.
    pub(super) fn check(&self, commits: &CommitChecker) -> Check {
        match self.first_violation(commits) {
            Some(ShardCommit { txn, shard }) => {
                Err(format!("transaction {txn} committed without a write that s{shard} refused"))
            }
            None => Ok(()),
        }
    }
}

/// Whether the shard has refused a write in a way that the gateway must react to visibly.
fn is_refused(applied: &AppliedCall) -> bool {
    match (&applied.call.request, &applied.response) {
        (request, _) if !request.is_write() => false,
        // The gateway falls back to reading the rows, and may rightly find none to write.
        (ShardRequest::Modify(modification), ShardResponse::Conflict) => {
            !modification.is_single_shard
        }
        (_, ShardResponse::Blocked(_) | ShardResponse::Conflict) => true,
        // A delayed duplicate fails too, but before it has processed any row.
        (_, ShardResponse::Failed(_)) => applied.effects.rows_processed > 0,
        _ => false,
    }
}

/// Whether `call` is a retransmission of `write`, or its repetition after a lock wait.
fn repeats(call: &ShardCall, write: &ShardCall) -> bool {
    match (&call.request, &write.request) {
        (ShardRequest::Modify(repeated), ShardRequest::Modify(original)) => {
            Rc::ptr_eq(repeated, original) && call.context.seq >= write.context.seq
        }
        (request, _) => request.is_write() && call.context.seq == write.context.seq,
    }
}
