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
//!
//! A table that is *rekeyed*, which means that it gets other shard key columns, moves more than
//! rows. Its unique keys will be checked on other shards and its global indexes are replaced, so
//! writes to those are rejected too. Afterwards, no shard can tell from a query whether it needs
//! the old versions of a row that has moved. Transactions that keep one snapshot for several
//! statements would all fail, so the hold makes them wait instead.

use super::intents::ShardTxn;
use super::{LockTarget, Relocation, ShardRequest, ShardResponse, ShardStore, TableWrite};
use crate::txn::{Rejection, TxnContext, TxnId};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Index;
use shardlab_sql_query::distributed_planner::prune_shards;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr};
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_value::{Row, SqlResult, Value};

/// The tables and keys that one step of a job needs for itself.
#[derive(Clone, Debug, Default)]
pub struct Hold {
    /// These tables are held as a whole, against reads too.
    pub tables: Vec<TableId>,
    pub rekeyed: Vec<TableId>,
    /// The rows that these relocations move can be neither locked nor written.
    pub moving: Vec<Rc<Relocation>>,
    /// The transactions that are exempt, because the job is waiting for them to end.
    pub admitted: BTreeSet<TxnId>,
}

impl Relocation {
    /// Whether a row that satisfies `filter` may leave one of the shards that have it now.
    fn may_move_match(&self, filter: &[PhysicalExpr]) -> bool {
        let (old, new) = (&self.source.sharding.rule, &self.target.sharding.rule);
        if new.is_reference() {
            return old != new;
        }
        let key: Vec<_> =
            self.target.sharding.columns.iter().copied().map(ColumnSlot::Local).collect();
        let Some(new_shards) = prune_shards(new, &key, self.target_shards, filter) else {
            return true;
        };
        if old.declared() == new.declared() {
            // In a split or merge, donors receive nothing. A key that the new rule assigns to a
            // donor has therefore not moved.
            new_shards.iter().any(|shard| !self.donors.contains(shard))
        } else {
            new_shards.len() > 1
                || prune_shards(old, &key, self.source_shards, filter) != Some(new_shards)
        }
    }
}

impl Hold {
    fn relocation_of(&self, table: &str) -> Option<&Relocation> {
        self.moving.iter().map(Rc::as_ref).find(|relocation| relocation.source.name == table)
    }

    /// Whether one of the request's scans may read a key that moves.
    fn may_scan_moving_keys(&self, request: &ShardRequest) -> bool {
        let fragment = match request {
            ShardRequest::Run { fragment, .. } => &**fragment,
            ShardRequest::Modify(modification) => &modification.fragment,
            _ => return false,
        };
        let mut may_scan = false;
        fragment.for_each_scan(&mut |table, filter| {
            may_scan |= self
                .relocation_of(table)
                .is_some_and(|relocation| relocation.may_move_match(filter));
        });
        may_scan
    }

    /// Whether the lock on a unique key will be kept on another shard after the cut-over. The lock
    /// lives with the key's entry in a global index, or with its row if the key determines the
    /// shard, and moves when that does. Any other key is locked on a shard chosen by its hash,
    /// which changes only with a merge or a new rule.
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
            || txn.tables().any(|table| {
                txn.committable_rows(table).any(|row| self.moves(hold, table, row))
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
        let uses_any = |tables: &[TableId]| {
            context.tables.iter().any(|used| tables.contains(&used.table.created_at))
        };
        self.check_holds(context, |hold| {
            uses_any(&hold.tables)
                || (uses_any(&hold.rekeyed)
                    && (context.keeps_snapshot || context.has_skipped_oracle()))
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

    /// Checks the rows that an UPDATE has computed. It may assign to a column of the new shard key,
    /// and so turn a row that stays into one that moves.
    pub(super) fn check_write_not_held(
        &self,
        context: &TxnContext,
        write: &TableWrite,
    ) -> SqlResult<()> {
        self.check_holds(context, |hold| {
            self.writes_moving_keys(hold, write, /* claims_keys */ false)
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
                self.is_rekeyed(hold, table)
                    || hold.relocation_of(table).is_some_and(|relocation| {
                        let source = &relocation.source;
                        let routed_row =
                            |key| source.row_for_routing(source.indexes.get(*index)?, key);
                        keys.iter()
                            .any(|key| routed_row(key).is_none_or(|row| relocation.moves(&row)))
                    })
            }
            _ => false,
        }
    }

    fn writes_moving_keys(&self, hold: &Hold, write: &TableWrite, claims_keys: bool) -> bool {
        let Some(stored) = self.partition(&write.table) else { return false };
        // In a cluster with one shard, that shard checks all unique keys itself. If a key does not
        // determine its row's shard, a duplicate could be among the moving rows, so the write is
        // held even if its own row stays.
        let may_move_key = |index: &Index| {
            self.is_rekeyed(hold, &write.table)
                || (hold.relocation_of(&write.table).is_some()
                    && !stored.table().is_routed_by(index))
        };
        let mut unique_indexes = stored.table().indexes.iter().filter(|index| index.unique);
        (claims_keys && unique_indexes.any(may_move_key))
            || write.rows.iter().any(|entry| {
                entry.write.row().is_some_and(|row| self.moves(hold, &write.table, row))
                    || self.moves_row(hold, &write.table, entry.row_id)
            })
    }

    /// Whether `table` is a rekeyed table, or the backing table of one of its global indexes.
    fn is_rekeyed(&self, hold: &Hold, table: &str) -> bool {
        self.partition(table)
            .is_some_and(|stored| hold.rekeyed.contains(&stored.table().created_at))
    }

    /// Whether the row, or one of its global index entries, gets a new place.
    fn moves(&self, hold: &Hold, table: &str, row: &Row) -> bool {
        // New global indexes are derived from the table, so the old ones have no relocation.
        let is_replaced_index = self.is_rekeyed(hold, table) && hold.relocation_of(table).is_none();
        let mut relocations =
            hold.moving.iter().filter(|relocation| relocation.source.name == table);
        is_replaced_index || relocations.any(|relocation| relocation.moves(row))
    }

    fn moves_row(&self, hold: &Hold, table: &str, row_id: i64) -> bool {
        let row = self.partition(table).and_then(|stored| stored.row(row_id));
        row.is_some_and(|row| self.moves(hold, table, &row))
    }

    fn moves_lock(&self, hold: &Hold, target: &LockTarget) -> bool {
        match target {
            LockTarget::Row { row_id, table } => self.moves_row(hold, table, *row_id),
            LockTarget::Key { table, .. } if self.is_rekeyed(hold, table) => true,
            LockTarget::Key { key, index_id, table } => {
                let mut indexes =
                    self.partition(table).into_iter().flat_map(|stored| &stored.table().indexes);
                let key = key.to_vec();
                indexes
                    .any(|index| index.id == *index_id && hold.moves_key_lock(table, index, &key))
            }
            LockTarget::Feed(_) => false,
        }
    }
}
