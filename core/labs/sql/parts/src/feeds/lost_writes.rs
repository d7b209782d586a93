//! Counts the acknowledged transactions whose writes to a standby's source the copy lacks.
//!
//! Most of them are commits that the source has applied and the cursor has not passed. A two-phase
//! commit, however, is acknowledged as soon as its primary shard has applied it. For example, a
//! transaction writes to `log` on s1 and to `orders` on s0, and s0 crashes just after s1 has
//! committed. No change to `orders` is ever reported, yet the client has lost an order. The write
//! intents that transactions leave on the source therefore count too.
//!
//! The parent module defines *source* and *cursor*.

use super::progress::{Progress, ShareId};
use crate::{AppliedRequest, Tables};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql::gateway::{CommitInfo, TxnTrace};
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::txn::TxnId;

/// The number of entries in `LostWrites::intents` beyond which the oldest count as abandoned.
const MAX_INTENTS: usize = 4096;

/// The transactions that a promotion of the standby would lose.
#[derive(Clone, Debug, Default)]
pub(super) struct LostWrites {
    /// The acknowledged commits beyond the cursor that may have written to the source.
    acknowledged: Rc<BTreeMap<TxnId, CommitInfo>>,
    /// The writes that have left intents on the source, by transaction and shard. Each is the
    /// sequence number that the write has within its transaction.
    intents: BTreeMap<(TxnId, usize), Vec<u32>>,
}

/// Whether a request has written at least one row of `table`.
fn writes_rows(applied: AppliedRequest<'_>, table: &str) -> bool {
    let ShardResponse::Receipt(receipt) = applied.response else { return false };
    match applied.request {
        ShardRequest::Write { writes, .. } => {
            writes.iter().any(|write| *write.table == *table && !write.rows.is_empty())
        }
        ShardRequest::Modify(modification) => {
            modification.table.name == table && receipt.modified_rows > 0
        }
        _ => false,
    }
}

impl LostWrites {
    /// Updates the intents that a transaction has on one shard. A rollback to a savepoint removes
    /// some, and the end of the transaction removes all.
    pub(super) fn on_applied(&mut self, applied: AppliedRequest<'_>, source: &str) {
        let context = applied.context;
        let key = (context.txn.id, applied.shard);
        let mut seqs = self.intents.remove(&key).unwrap_or_default();
        if writes_rows(applied, source) {
            seqs.push(context.seq);
        }
        seqs.retain(|seq| !context.rolled_back.contains(*seq));
        let has_ended = applied.response.outcome().is_some();
        if !has_ended && !seqs.is_empty() {
            self.intents.insert(key, seqs);
        }
    }

    /// Remembers a commit that its client was told about, if the copy lacks it so far.
    pub(super) fn on_acknowledged(&mut self, trace: &TxnTrace, progress: &Progress) {
        let (Some(txn), Some(commit)) = (trace.txn, &trace.commit) else { return };
        // A shard that acknowledges early has yet to show whether it wrote to the source.
        let may_be_missing =
            progress.promotion.is_none() && commit.timestamp > progress.cursor.position;
        if may_be_missing || self.is_missing(txn, commit, progress) {
            Rc::make_mut(&mut self.acknowledged).insert(txn, commit.clone());
        }
    }

    /// Forgets the commits that the cursor has passed.
    pub(super) fn prune(&mut self, progress: &Progress) {
        let is_copied = |commit: &CommitInfo| commit.timestamp <= progress.cursor.position;
        // Checkpoints share the map, so it is written only once its oldest transaction is copied.
        if self.acknowledged.values().next().is_some_and(is_copied) {
            Rc::make_mut(&mut self.acknowledged).retain(|_, commit| !is_copied(commit));
        }
    }

    /// Forgets the oldest transactions that have neither prepared nor been acknowledged. A shard
    /// may have aborted them without a request of theirs.
    pub(super) fn prune_intents(&mut self, tables: Tables<'_>) {
        let Some(&(cutoff, _)) = self.intents.keys().nth_back(MAX_INTENTS) else { return };
        self.intents.retain(|(txn, _), _| {
            *txn > cutoff || tables.is_in_flight(*txn) || self.acknowledged.contains_key(txn)
        });
    }

    /// Whether a committed transaction has a write to the source that the cursor has not passed.
    fn is_missing(&self, txn: TxnId, commit: &CommitInfo, progress: &Progress) -> bool {
        // A shard has either applied its write, which is then pending, or still holds the intent.
        let has_write = |shard: &usize| {
            progress.pending.contains_key(&ShareId { timestamp: commit.timestamp, shard: *shard })
                || self.intents.contains_key(&(txn, *shard))
        };
        commit.timestamp > progress.cursor.position && commit.shards.iter().any(has_write)
    }

    pub(super) fn count(&self, progress: &Progress) -> u64 {
        let commits = self.acknowledged.iter();
        commits.filter(|(txn, commit)| self.is_missing(**txn, commit, progress)).count() as u64
    }
}
