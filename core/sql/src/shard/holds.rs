//! Keeps statements away from the rows that a job is about to replace or move.
//!
//! Most schema changes run beside transactions, but a rewrite and a cut-over need rows that stand
//! still. The job's step places a *hold* on the shards that have those rows, which lasts until the
//! step ends. The shard then rejects the requests that touch what is held, and their gateways try
//! them again later. Transactions that already have locks or intents there must be allowed to
//! finish, so the hold admits them and reports them to the job, which waits.
//!
//! For example, while the keys from 100 on move to a new shard, an UPDATE of key 150 is rejected,
//! but one of key 50 is not. Nor is a query for key 150: its snapshot precedes the cut-over, or
//! else its gateway would have sent it to the new shard. That argument relies on the oracle, which
//! sends the catalog with each snapshot. Local transactions and stale reads skip the oracle, so
//! their queries are rejected too if they may read a moving key.

use super::intents::ShardTxn;
use super::{LockTarget, Relocation, ShardRequest, ShardResponse, ShardStore, TableWrite};
use crate::txn::{Rejection, TxnContext, TxnId};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Index;
use shardlab_sql_query::distributed_planner::prune_shards;
use shardlab_sql_query::executor::ColumnSlot;
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_value::{SqlResult, Value};

/// The tables and keys that one step of a job needs for itself.
#[derive(Clone, Debug, Default)]
pub struct Hold {
    /// These tables are held as a whole, against reads too.
    pub tables: Vec<TableId>,
    /// The rows that these relocations copy can be neither locked nor written.
    pub moving: Vec<Rc<Relocation>>,
    /// The transactions that are exempt, because the job is waiting for them to end.
    pub admitted: BTreeSet<TxnId>,
}

impl Hold {
    fn relocation_of(&self, table: &str) -> Option<&Relocation> {
        self.moving.iter().map(Rc::as_ref).find(|relocation| relocation.source.name == table)
    }

    /// Whether one of the request's scans may read a key that moves. That is the case if the new
    /// sharding rule would send the scan to any shard other than those that give keys away.
    fn may_scan_moving_keys(&self, request: &ShardRequest) -> bool {
        let fragment = match request {
            ShardRequest::Run { fragment, .. } => &**fragment,
            ShardRequest::Modify(modification) => &modification.fragment,
            _ => return false,
        };
        let mut may_scan = false;
        fragment.for_each_scan(&mut |table, filter| {
            let Some(Relocation { target, target_shards, donors, .. }) = self.relocation_of(table)
            else {
                return;
            };
            let key: Vec<_> =
                target.sharding.columns.iter().copied().map(ColumnSlot::Local).collect();
            may_scan |= !target.is_reference()
                && prune_shards(&target.sharding.rule, &key, *target_shards, filter)
                    .is_none_or(|shards| shards.iter().any(|shard| !donors.contains(shard)));
        });
        may_scan
    }

    /// Whether the lock on a unique key will be kept on another shard after the cut-over. The lock
    /// lives with the key's entry in a global index, or with its row if the key determines the
    /// shard, and moves when that does. Any other key is locked on a shard chosen by its hash,
    /// which changes only if that shard is merged into another.
    fn moves_key_lock(&self, table: &str, index: &Index, key: &[Value]) -> bool {
        let keeper = if index.backing_table.is_some() { &index.name } else { table };
        self.relocation_of(keeper).is_some_and(|relocation| {
            let Relocation { source, source_shards, target, target_shards, .. } = relocation;
            match source.row_for_routing(index, key) {
                Some(row) => relocation.moves(&row),
                None => {
                    source.sharding.rule.lock_shard(key, *source_shards)
                        != target.sharding.rule.lock_shard(key, *target_shards)
                }
            }
        })
    }
}

impl ShardStore {
    /// Places the step's hold, and reports the transactions for which the job must wait.
    pub(super) fn place_hold(&mut self, context: &TxnContext, hold: &Rc<Hold>) -> ShardResponse {
        self.txn_mut(context).hold = Some(Rc::clone(hold));
        let blockers = self.other_txns(context).filter(|other| self.blocks(other, hold));
        let blockers: Vec<_> = blockers.map(|other| other.txn.clone()).collect();
        if blockers.is_empty() { ShardResponse::Done } else { ShardResponse::Blocked(blockers) }
    }

    /// Whether `txn` has locks or intents on what is held.
    fn blocks(&self, txn: &ShardTxn, hold: &Hold) -> bool {
        let locks = &self.state.locks;
        let mut own_locks =
            locks.keys().filter(|target| locks.holders(target).any(|holder| holder == txn.txn.id));
        txn.leases.iter().any(|lease| hold.tables.contains(&lease.table))
            || hold.moving.iter().any(|relocation| {
                let table = &relocation.source.name;
                txn.committable_rows(table).any(|row| relocation.moves(row))
                    || txn.writes(table).any(|latest| self.moves_row(hold, table, latest.row_id))
            })
            || own_locks.any(|target| self.moves_lock(hold, target))
    }

    /// Fails if `touches` is true of a hold that does not admit the transaction.
    fn check_holds(
        &self,
        context: &TxnContext,
        mut touches: impl FnMut(&Hold) -> bool,
    ) -> SqlResult<()> {
        let id = context.txn.id;
        let admits = |hold: &Hold| {
            hold.admitted.contains(&id)
                || self.state.active.get(&id).is_some_and(|txn| self.blocks(txn, hold))
        };
        let mut holds = self.other_txns(context).filter_map(|step| step.hold.as_deref());
        if holds.any(|hold| touches(hold) && !admits(hold)) {
            Err(Rejection::Held.error())
        } else {
            Ok(())
        }
    }

    pub(super) fn check_not_held(
        &self,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> SqlResult<()> {
        self.check_holds(context, |hold| {
            context.tables.iter().any(|used| hold.tables.contains(&used.table.created_at))
                || self.touches_moving_keys(hold, request)
                || (context.has_skipped_oracle() && hold.may_scan_moving_keys(request))
        })
    }

    /// Checks the target rows of an UPDATE or DELETE, which are known only once its query has run.
    pub(super) fn check_rows_not_held(
        &self,
        context: &TxnContext,
        table: &str,
        row_ids: impl Iterator<Item = i64> + Clone,
    ) -> SqlResult<()> {
        self.check_holds(context, move |hold| {
            row_ids.clone().any(|row_id| self.moves_row(hold, table, row_id))
        })
    }

    fn touches_moving_keys(&self, hold: &Hold, request: &ShardRequest) -> bool {
        match request {
            ShardRequest::Lock { locks, .. } => {
                locks.iter().any(|lock| self.moves_lock(hold, &lock.target))
            }
            ShardRequest::Write { writes, claim_keys, .. } => {
                writes.iter().any(|write| self.writes_moving_keys(hold, write, *claim_keys))
            }
            // A probe needs the latest rows, which may be on the new shard before this one knows.
            ShardRequest::Probe { table, index, keys } => {
                hold.relocation_of(table).is_some_and(|relocation| {
                    let source = &relocation.source;
                    let routed_row = |key| source.row_for_routing(source.indexes.get(*index)?, key);
                    keys.iter().any(|key| routed_row(key).is_none_or(|row| relocation.moves(&row)))
                })
            }
            _ => false,
        }
    }

    fn writes_moving_keys(&self, hold: &Hold, write: &TableWrite, claims_keys: bool) -> bool {
        let Some(relocation) = hold.relocation_of(&write.table) else { return false };
        // In a cluster with one shard, that shard checks all unique keys itself. If a key does not
        // determine its row's shard, a duplicate could be among the moving rows, so the write is
        // held even if its own row stays.
        let source = &relocation.source;
        let probes_all_rows = claims_keys
            && source.indexes.iter().any(|index| index.unique && !source.is_routed_by(index));
        probes_all_rows
            || write.rows.iter().any(|entry| {
                entry.write.row().is_some_and(|row| relocation.moves(row))
                    || self.moves_row(hold, &write.table, entry.row_id)
            })
    }

    fn moves_row(&self, hold: &Hold, table: &str, row_id: i64) -> bool {
        hold.relocation_of(table).is_some_and(|relocation| {
            self.partition(table)
                .and_then(|stored| stored.row(row_id))
                .is_some_and(|row| relocation.moves(&row))
        })
    }

    fn moves_lock(&self, hold: &Hold, target: &LockTarget) -> bool {
        match target {
            LockTarget::Row { row_id, table } => self.moves_row(hold, table, *row_id),
            LockTarget::Key { key, index_id, table } => {
                let mut indexes =
                    self.partition(table).into_iter().flat_map(|stored| &stored.table().indexes);
                indexes.any(|index| index.id == *index_id && hold.moves_key_lock(table, index, key))
            }
            LockTarget::Feed(_) => false,
        }
    }
}
