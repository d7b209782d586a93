//! Installs the versions of tables on a shard, and checks each request against them.
//!
//! A job *stages* its operations on the shards, publishes the new catalog, and then tells the
//! shards to carry the operations out. A request can therefore be ahead of a shard, in which case
//! it waits for that last message, or behind it, in which case it may have to be planned again. Any
//! gateway that leases the table also sends that message, in case the job's gateway has crashed.
//!
//! The gateways' leases are not enough to keep old versions out. A gateway that is cut off from the
//! controllers loses its leases without knowing it, and there are no synchronized clocks to stop
//! it. Before a job relies on an old version being gone, it therefore *fences* the shards.
//!
//! For example, a gateway writes a row under version 1, which has no index, and then pauses. The
//! fence for version 2 waits until that transaction has been rolled back as abandoned. If the
//! gateway later sends another write under version 1, the shard refuses it.

use super::arrivals::{Arrival, KeyOrigin};
use super::intents::ShardTxn;
use super::{Change, Effects, ShardRequest, ShardResponse, ShardStore, TablePartition};
use crate::metadata::{JobId, Lease};
use crate::txn::{Rejection, TableUse, Timestamp, TxnContext};
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_value::{Row, SqlResult};

/// One operation of a schema change on a table, or on the backing table of a global index.
#[derive(Clone, Debug)]
pub enum SchemaOp {
    /// Creates a table or installs its next definition.
    Define(Rc<Table>),
    /// Removes a table with its version history.
    Drop(String),
    /// Removes a table but keeps its history, which change feeds may have yet to read.
    Unload(String),
    Rename {
        old: String,
        new: String,
    },
    Load {
        table: String,
        rows: Vec<Row>,
    },
    /// Adds the rows that a job has imported for the table.
    Receive {
        table: String,
        job: JobId,
    },
    /// Deletes the rows that do not belong on `shard`.
    Prune {
        table: String,
        shard: usize,
        shard_count: usize,
    },
    /// Refuses all earlier snapshots of the table, which its history can no longer reconstruct.
    ExpireSnapshots(String),
    /// Refuses earlier snapshots only for the keys that come from `origin`.
    ExpireArrivedKeys {
        table: String,
        origin: Rc<KeyOrigin>,
    },
}

impl SchemaOp {
    pub(crate) fn rows(&self) -> &[Row] {
        if let Self::Load { rows, .. } = self { rows } else { &[] }
    }

    /// The name that the table has before the operation.
    fn table(&self) -> &str {
        match self {
            Self::Define(table) => &table.name,
            Self::Drop(table)
            | Self::Unload(table)
            | Self::ExpireSnapshots(table)
            | Self::Rename { old: table, .. }
            | Self::ExpireArrivedKeys { table, .. }
            | Self::Load { table, .. }
            | Self::Receive { table, .. }
            | Self::Prune { table, .. } => table,
        }
    }
}

/// The limits that past schema changes have put on the use of one table and its indexes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TableLimits {
    /// The fence: transactions that lease a lower version are refused.
    oldest_lease: u32,
    oldest_snapshot: Timestamp,
    /// This shard's place in the cluster when it last gave rows away. The old versions of those
    /// rows remain in its history, and `before_image` needs the place to recognize and hide them.
    pruned_as: Option<ShardPosition>,
}

#[derive(Clone, Copy, Debug)]
struct ShardPosition {
    shard: usize,
    shard_count: usize,
}

/// Whether a plan for the definition `planned` can run on a shard that has `stored`.
///
/// Both must describe the same table, with no change between them that invalidates plans, and the
/// shard must have every index that the plan may use. The plan must also know of the last split or
/// merge in which this shard took part. It may know of later ones, of which the shard was not told.
fn can_serve(stored: &Table, planned: &Table) -> bool {
    stored.created_at == planned.created_at
        && stored.version.oldest_plan == planned.version.oldest_plan
        && stored.version.oldest_route <= planned.version.oldest_route
        && stored.indexes.len() >= planned.indexes.len()
}

impl ShardStore {
    fn serves(&self, planned: &Table) -> bool {
        self.partition(&planned.name).is_some_and(|stored| can_serve(stored.table(), planned))
    }

    fn limits(&self, table: &Table) -> TableLimits {
        self.state.table_limits.get(&table.created_at).copied().unwrap_or_default()
    }

    /// Whether the request must wait for the outcome of the operations that `step` has staged.
    pub(super) fn awaits_schema_of(
        &self,
        step: &ShardTxn,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> bool {
        step.staged_ops.iter().any(|staged| match (request, staged) {
            // The changes to one table must take effect in the order of their steps.
            (ShardRequest::StageSchema(ops), _) => {
                ops.iter().any(|op| op.table() == staged.table())
            }
            // A plan that fits only the staged definition shows that it has been published. After a
            // split or merge, a new plan fits the stored definition too, but must still wait,
            // because this shard has yet to add or remove the rows that move.
            (_, SchemaOp::Define(next)) => {
                context.tables.iter().any(|TableUse { table, .. }| {
                    let moves_keys = next.version.oldest_route == next.version.number;
                    can_serve(next, table) && (moves_keys || !self.serves(table))
                })
            }
            _ => false,
        })
    }

    /// Whether the shard has one of the round's tables with a definition that the plan does not
    /// fit.
    pub(super) fn has_outdated_plan(&self, context: &TxnContext) -> bool {
        context.tables.iter().any(|TableUse { table, .. }| {
            self.partition(&table.name).is_some_and(|stored| !can_serve(stored.table(), table))
        })
    }

    /// Fails with a `Rejection` if a schema change keeps the request from running.
    pub(super) fn check_tables(
        &self,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> SqlResult<()> {
        for TableUse { table, leased_version } in &context.tables {
            let Some(stored) = self.partition(&table.name) else {
                self.check_stores_tables_of(request)?;
                continue;
            };
            let limits = self.limits(table);
            if !can_serve(stored.table(), table) || *leased_version < limits.oldest_lease {
                return Err(Rejection::OutdatedPlan.error());
            }
            if context.conflict_snapshot < limits.oldest_snapshot {
                return Err(Rejection::SnapshotTooOld.error());
            }
        }
        // A staged removal of a global index may already have been published, in which case writers
        // no longer maintain the index. A transaction that has not asked the oracle would not know
        // that, and could read outdated entries.
        if context.has_skipped_oracle() && self.uses_dropped_table(context, request) {
            return Err(Rejection::OutdatedPlan.error());
        }
        if self.lacks_history_for(context, request) {
            return Err(Rejection::SnapshotTooOld.error());
        }
        self.check_not_held(context, request)
    }

    /// Whether the request names a table or global index whose removal a job has staged here.
    fn uses_dropped_table(&self, context: &TxnContext, request: &ShardRequest) -> bool {
        let mut is_used = false;
        for op in self.other_txns(context).flat_map(|step| &step.staged_ops) {
            if let SchemaOp::Drop(dropped) = op {
                request.for_each_table(&mut |table| is_used |= table == dropped);
            }
        }
        is_used
    }

    /// Fails if the request names a table that this shard lacks. The context lists the tables of
    /// all requests in the round, so a missing one may concern only other shards. Change feeds are
    /// exempt, since they also ask the shards that stored the table in the past.
    fn check_stores_tables_of(&self, request: &ShardRequest) -> SqlResult<()> {
        let mut has_all = true;
        request.for_each_table(&mut |table| has_all &= self.partitions.contains_key(table));
        if has_all || matches!(request, ShardRequest::Changes { .. }) {
            Ok(())
        } else {
            Err(Rejection::OutdatedPlan.error())
        }
    }

    /// Remembers the versions on which a command's locks and intents depend.
    pub(super) fn record_leases(&mut self, context: &TxnContext) {
        let leases = &mut self.txn_mut(context).leases;
        for TableUse { table, leased_version } in &context.tables {
            if leases.iter().all(|lease| lease.table != table.created_at) {
                leases.push(Lease { table: table.created_at, version: *leased_version });
            }
        }
    }

    /// Refuses the versions below `current` from now on, unless an active transaction uses one.
    pub(super) fn fence(&mut self, context: &TxnContext, current: &[Lease]) -> ShardResponse {
        let stragglers = self
            .other_txns(context)
            .filter(|other| other.leases.iter().any(|lease| lease.precedes_any(current)));
        let stragglers: Vec<_> = stragglers.map(|other| other.txn.clone()).collect();
        if !stragglers.is_empty() {
            return ShardResponse::Blocked(stragglers);
        }
        for Lease { table, version } in current {
            if self.partitions.values().all(|stored| stored.table().created_at != *table) {
                continue;
            }
            let limits = self.state.table_limits.entry(*table).or_default();
            limits.oldest_lease = limits.oldest_lease.max(*version);
        }
        ShardResponse::Done
    }

    /// The row that a snapshot from before `change` sees on this shard, with the current columns.
    /// A row that resharding has since assigned to another shard does not count.
    pub(super) fn before_image<'c>(
        &self,
        table: &Table,
        change: &'c Change,
    ) -> Option<Cow<'c, Row>> {
        let row = table.version.upgrade(change.before.as_ref()?, change.table_version);
        let has_left = change.table_version < table.version.number
            && self.limits(table).pruned_as.is_some_and(|ShardPosition { shard, shard_count }| {
                !table.shards_holding(&row, shard_count).contains(&shard)
            });
        (!has_left).then_some(row)
    }

    /// Carries out the operations of a step that has published its catalog at `timestamp`.
    pub(super) fn commit_schema(
        &mut self,
        ops: &[SchemaOp],
        timestamp: Timestamp,
        effects: &mut Effects,
    ) {
        if ops.is_empty() {
            return;
        }
        self.state.schema_changes += 1;
        for op in ops {
            if let Some(table) = self.table_replaced_by(op) {
                self.state.generations.insert(table.into(), self.state.schema_changes);
            }
            effects.rows_processed += self.apply_schema_op(op, timestamp) as u64;
        }
        self.state.generations.retain(|name, _| {
            self.partitions.contains_key(name) || self.history.contains_key(name)
        });
    }

    /// The table that a moving shard must copy afresh after `op`, because its definition and its
    /// changes are not enough to bring an earlier copy up to date.
    fn table_replaced_by<'o>(&self, op: &'o SchemaOp) -> Option<&'o str> {
        match op {
            SchemaOp::Define(table) => self.partition(&table.name).is_none().then_some(op.table()),
            SchemaOp::Rename { new, .. } => Some(new),
            SchemaOp::Drop(_)
            | SchemaOp::Unload(_)
            | SchemaOp::Load { .. }
            | SchemaOp::Receive { .. }
            | SchemaOp::Prune { .. } => Some(op.table()),
            SchemaOp::ExpireSnapshots(_) | SchemaOp::ExpireArrivedKeys { .. } => None,
        }
    }

    /// Creates a table or installs its definition, and returns the number of rows processed.
    pub(crate) fn define_table(&mut self, table: &Rc<Table>) -> usize {
        // A shard keeps a table's history after the table has moved away, and is not told if it is
        // later dropped. A new table with the same name must not inherit that history.
        if table.version.number == 1 {
            self.history.remove(table.name.as_str());
        }
        let empty = || Rc::new(TablePartition::empty(Rc::clone(table), self.row_storage));
        let partition = self.partitions.entry(table.name.as_str().into()).or_insert_with(empty);
        for txn in self.state.active.values_mut() {
            txn.follow_definition(table, partition.table().version.number);
        }
        Rc::make_mut(partition).set_schema(Rc::clone(table))
    }

    /// Returns the number of rows processed.
    fn apply_schema_op(&mut self, op: &SchemaOp, timestamp: Timestamp) -> usize {
        let name = op.table();
        if let SchemaOp::Drop(_) | SchemaOp::Rename { .. } = op {
            self.history.remove(name);
        }
        if let SchemaOp::Drop(_)
        | SchemaOp::Unload(_)
        | SchemaOp::Rename { .. }
        | SchemaOp::ExpireSnapshots(_) = op
        {
            self.state.arrivals.remove(name);
        }
        match op {
            SchemaOp::Define(table) => return self.define_table(table),
            SchemaOp::Drop(_) | SchemaOp::Unload(_) => self.unload(name),
            SchemaOp::Rename { new, .. } => {
                if let Some(partition) = self.partitions.remove(name) {
                    self.partitions.insert(new.as_str().into(), partition);
                }
            }
            SchemaOp::Load { rows, .. } => {
                return self.partition_mut(name).map_or(0, |stored| stored.load(rows));
            }
            SchemaOp::Receive { job, .. } => {
                let imports = self.state.imports.get_mut(job);
                let rows =
                    imports.and_then(|imports| imports.rows.remove(name)).unwrap_or_default();
                return self.partition_mut(name).map_or(0, |stored| stored.load(rows.values()));
            }
            &SchemaOp::Prune { shard, shard_count, .. } => {
                self.update_limits(name, |limits| {
                    limits.pruned_as = Some(ShardPosition { shard, shard_count });
                });
                return self
                    .partition_mut(name)
                    .map_or(0, |stored| stored.prune(shard, shard_count));
            }
            SchemaOp::ExpireArrivedKeys { origin, .. } => {
                let arrival = Arrival { timestamp, origin: Rc::clone(origin) };
                // The shard remembers only the latest arrival of keys. It can no longer tell which
                // keys came with the previous one, so it refuses all snapshots from before that.
                if let Some(earlier) = self.state.arrivals.insert(name.into(), arrival) {
                    self.update_limits(name, |limits| {
                        limits.oldest_snapshot = limits.oldest_snapshot.max(earlier.timestamp);
                    });
                }
            }
            SchemaOp::ExpireSnapshots(_) => {
                self.update_limits(name, |limits| limits.oldest_snapshot = timestamp);
            }
        }
        0
    }

    fn unload(&mut self, name: &str) {
        self.state.active.values_mut().for_each(|txn| txn.forget_table(name));
        let Some(removed) = self.partitions.remove(name) else { return };
        // A table shares its ID, and thus its limits, with its global indexes.
        let id = removed.table().created_at;
        if self.partitions.values().all(|stored| stored.table().created_at != id) {
            self.state.table_limits.remove(&id);
        }
    }

    fn update_limits(&mut self, table: &str, update: impl FnOnce(&mut TableLimits)) {
        if let Some(stored) = self.partitions.get(table) {
            update(self.state.table_limits.entry(stored.table().created_at).or_default());
        }
    }
}
