//! Decides when a request must wait for another transaction.
//!
//! A read can normally ignore the intents of other transactions, because they will commit after its
//! snapshot. A prepared transaction is the exception. If it prepared here when the closed timestamp
//! was 8, it may already have committed at 9 on its primary shard, and a read at 10 must see that.
//! `must_wait` therefore holds back the reads that its writes could affect until the outcome
//! arrives. Some commands wait too, for the reasons given in `depends_on`.
//!
//! The crate root defines the terms.

use super::intents::{LatestWrite, ShardTxn};
use super::{LockTarget, ShardRequest, ShardStore};
use crate::txn::TxnContext;
use alloc::borrow::Cow;
use shardlab_sql_query::executor::{PhysicalPlan, may_satisfy};
use shardlab_sql_value::Row;

impl ShardStore {
    /// Whether the request depends on another transaction's next command. The caller must hold it
    /// back until this is false.
    #[must_use]
    pub fn must_wait(&self, context: &TxnContext, request: &ShardRequest) -> bool {
        if let ShardRequest::AwaitLock(blockers) = request {
            // The gateway must hear of any change of blockers, to update the deadlock detector.
            let current_blockers = self.state.locks.waits_for(context.txn.id);
            return current_blockers.iter().eq(blockers.iter().map(|blocker| &blocker.id));
        }
        if self.other_txns(context).any(|other| self.awaits_schema_of(other, context, request)) {
            return true;
        }
        // A plan for other columns cannot be evaluated on the intents, and will be rejected anyway.
        !self.has_outdated_plan(context)
            && self.other_txns(context).any(|other| self.depends_on(other, context, request))
    }

    pub(super) fn other_txns(&self, context: &TxnContext) -> impl Iterator<Item = &ShardTxn> {
        self.state.active.values().filter(|other| other.txn.id != context.txn.id)
    }

    /// Whether the result of the request depends on how the transaction `other` ends.
    fn depends_on(&self, other: &ShardTxn, context: &TxnContext, request: &ShardRequest) -> bool {
        // A prepared transaction may already have committed at its primary. Local transactions and
        // rechecks read the latest rows, so they would see that commit whatever its timestamp.
        let is_prepared = other.prepared_at.is_some();
        let reads_latest = context.txn.id.is_local() || !context.recheck_rows.is_empty();
        let may_be_visible = other
            .prepared_at
            .is_some_and(|prepared_at| prepared_at < context.snapshot || reads_latest)
            && !context.settings.bugs.read_past_prepared;
        match request {
            ShardRequest::Run { fragment, .. } => {
                may_be_visible && self.scans_writes_of(other, fragment, context)
            }
            ShardRequest::Modify(modification) => {
                may_be_visible && self.scans_writes_of(other, &modification.fragment, context)
            }
            ShardRequest::Changes { table, .. }
            | ShardRequest::LookUp { table, .. }
            | ShardRequest::Export { page: super::PageRange { table, .. }, .. } => {
                may_be_visible && other.writes(table).next().is_some()
            }
            ShardRequest::Verify { relocations, .. } => {
                may_be_visible
                    && relocations
                        .iter()
                        .any(|relocation| other.writes(&relocation.source.name).next().is_some())
            }
            // A probe reads the latest rows, so any prepared write to one of its keys matters.
            ShardRequest::Probe { table, index, keys } if is_prepared => {
                let Some(partition) = self.partition(table) else { return false };
                let Some(index) = partition.table().indexes.get(*index) else { return false };
                self.images(other, table).any(|row| keys.contains(&index.key(&row)[..].into()))
            }
            // An update of the shard key moves a row here, but locks it only on the shard that it
            // left. The lock table here would not block the request, so it waits for the outcome.
            ShardRequest::Lock { locks, .. } if is_prepared => locks.iter().any(|lock| {
                let LockTarget::Row { row_id, table } = &lock.target else { return false };
                other.has_written(table, *row_id)
                    && self.state.locks.holders(&lock.target).all(|holder| holder != other.txn.id)
            }),
            // An index entry or a copy of a reference row is protected by a lock on another shard.
            // The previous writer may have released that lock before its commit has arrived here.
            // The new write waits, so that the two are applied in the right order.
            ShardRequest::Write { writes, .. } | ShardRequest::Backfill(writes) if is_prepared => {
                writes.iter().any(|write| {
                    write.rows.iter().any(|written| other.has_written(&write.table, written.row_id))
                })
            }
            _ => false,
        }
    }

    /// The before and after images of a transaction's writes to a table.
    pub(super) fn images<'s>(
        &'s self,
        txn: &'s ShardTxn,
        table: &str,
    ) -> impl Iterator<Item = Cow<'s, Row>> {
        let partition = self.partition(table);
        txn.writes(table).flat_map(move |LatestWrite { row_id, write }| {
            partition
                .and_then(|partition| partition.row(row_id))
                .into_iter()
                .chain(write.row().map(Cow::Borrowed))
        })
    }

    /// Whether a row that `txn` has written may match a scan of `fragment`, before or after the
    /// write.
    fn scans_writes_of(
        &self,
        txn: &ShardTxn,
        fragment: &PhysicalPlan,
        context: &TxnContext,
    ) -> bool {
        let mut overlaps = false;
        fragment.for_each_scan(&mut |table, conditions| {
            overlaps = overlaps
                || self
                    .images(txn, table)
                    .any(|row| may_satisfy(&row, conditions, context.settings.dialect));
        });
        overlaps
    }
}
