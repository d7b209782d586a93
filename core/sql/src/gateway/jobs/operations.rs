//! Derives the operations with which each shard gets from the old table versions to the new ones.
//!
//! A shard stores a table and the backing table of each global index under their names. For every
//! changed table, the ones that go away are removed first, and the ones that remain are then
//! defined and filled. For example, `ALTER TABLE t DROP COLUMN email` drops the backing table of
//! the index on `email` and defines the next version of `t`. It touches no row of `t`.
//!
//! Only the shards that store a table, before or after the change, get operations for it. A split
//! or merge narrows this further, to the shards that give or receive keys.

use super::online::OnlineChange;
use super::plan::{Plan, TableChange};
use crate::gateway::resharding::plan::Movement;
use crate::gateway::state::{RoutedRequest, ShardRequests};
use crate::metadata::JobId;
use crate::shard::{KeyOrigin, Relocation, SchemaOp, ShardRequest};
use alloc::collections::BTreeSet;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_value::Row;

/// The operations of one step, in the order of their execution, for each shard.
#[derive(Clone, Debug)]
pub(super) struct Operations {
    by_shard: Vec<VecDeque<SchemaOp>>,
}

/// The operation that keeps old snapshots from reading the rows that `shard` receives.
fn expire_history(movement: &Movement, relocation: &Relocation, shard: usize) -> SchemaOp {
    let table = relocation.target.name.clone();
    if movement.rekeyed.contains(&relocation.source.created_at) {
        return SchemaOp::ExpireSnapshots(table);
    }
    let origin = KeyOrigin {
        rule: relocation.source.sharding.rule.clone(),
        shard_count: relocation.source_shards,
        sources: relocation.donors.iter().copied().filter(|source| *source != shard).collect(),
    };
    SchemaOp::ExpireArrivedKeys { table, origin: Rc::new(origin) }
}

impl Operations {
    pub(super) fn of(plan: &Plan, job: JobId) -> Self {
        let mut operations = Self { by_shard: vec![VecDeque::new(); plan.shard_count()] };
        if plan.online.as_ref().is_some_and(OnlineChange::abandons_job) {
            return operations;
        }
        plan.changes.iter().for_each(|change| operations.remove_old(plan, change));
        for change in &plan.changes {
            let Some(table) = &change.new else { continue };
            let shards = table.stored_on(plan.shard_count());
            operations.define(&shards, table);
            let rows = plan.edit.rewritten.get(&change.id);
            if let Some(rows) = rows {
                operations.load_with_indexes(table, rows);
            }
            if rows.is_some() || change.displaces_rows() || plan.attaches_to(table) {
                operations.push(&shards, &SchemaOp::ExpireSnapshots(table.name.clone()));
            }
        }
        if let Some(movement) = &plan.edit.movement {
            operations.cut_over(plan, movement, job);
        }
        operations
    }

    /// Takes the requests for one round, with at most one page of rows for each shard.
    pub(super) fn take_round(&mut self) -> ShardRequests {
        let mut requests = Vec::new();
        for (shard, ops) in self.by_shard.iter_mut().enumerate().filter(|(_, ops)| !ops.is_empty())
        {
            let count =
                ops.iter().position(|op| !op.rows().is_empty()).map_or(ops.len(), |load| load + 1);
            requests.push(RoutedRequest::new(
                shard,
                ShardRequest::StageSchema(ops.drain(..count).collect()),
            ));
        }
        requests
    }

    fn push(&mut self, shards: &BTreeSet<usize>, op: &SchemaOp) {
        shards.iter().for_each(|shard| self.by_shard[*shard].push_back(op.clone()));
    }

    fn define(&mut self, shards: &BTreeSet<usize>, table: &Rc<Table>) {
        for stored in [table].into_iter().chain(table.index_tables()) {
            self.push(shards, &SchemaOp::Define(Rc::clone(stored)));
        }
    }

    /// Removes or renames what the shards store for the old definition.
    fn remove_old(&mut self, plan: &Plan, change: &TableChange) {
        let Some(old) = &change.old else { return };
        let shards = old.stored_on(plan.base.layout.shard_count());
        let is_rekeyed = plan
            .edit
            .movement
            .as_ref()
            .is_some_and(|movement| movement.rekeyed.contains(&change.id));
        // The indexes of a rewritten table have new IDs, so none of them finds a successor here.
        for index in old.indexes.iter().filter(|index| index.backing_table.is_some()) {
            let mut new_indexes = change.new.iter().flat_map(|new| &new.indexes);
            let op = match new_indexes.find(|new| new.id == index.id && !is_rekeyed) {
                None => SchemaOp::Drop(index.name.clone()),
                Some(new) if new.name == index.name => continue,
                Some(new) => SchemaOp::Rename { old: index.name.clone(), new: new.name.clone() },
            };
            self.push(&shards, &op);
        }
        let Some(new) = &change.new else {
            return self.push(&shards, &SchemaOp::Drop(old.name.clone()));
        };
        if new.name != old.name {
            self.push(&shards, &SchemaOp::Rename { old: old.name.clone(), new: new.name.clone() });
        }
        // The table is unloaded from the shards that no longer store it. A rewrite unloads it
        // everywhere, to make room for the converted rows.
        let is_rewritten = plan.edit.rewritten.contains_key(&change.id);
        let kept_shards =
            if is_rewritten { BTreeSet::new() } else { new.stored_on(plan.shard_count()) };
        let vacated = &shards - &kept_shards;
        for stored in [new].into_iter().chain(new.index_tables()) {
            self.push(&vacated, &SchemaOp::Unload(stored.name.clone()));
        }
    }

    fn load_with_indexes(&mut self, table: &Table, rows: &[Row]) {
        self.load(table, rows);
        for index in &table.indexes {
            if let Some(backing) = &index.backing_table {
                let entries: Vec<Row> =
                    rows.iter().filter_map(|row| index.global_entry(table, row)).collect();
                self.load(backing, &entries);
            }
        }
    }

    fn load(&mut self, table: &Table, rows: &[Row]) {
        let shard_count = self.by_shard.len();
        let mut rows_by_shard = vec![Vec::new(); shard_count];
        for row in rows {
            table
                .shards_holding(row, shard_count)
                .for_each(|shard| rows_by_shard[shard].push(Rc::clone(row)));
        }
        for shard in table.stored_on(shard_count) {
            // An empty page tells the checkers that the table is rewritten, even if it has no rows.
            let pages = super::scan::paginate(core::mem::take(&mut rows_by_shard[shard]));
            let load = |rows| SchemaOp::Load { table: table.name.clone(), rows };
            self.by_shard[shard].extend(pages.into_iter().map(load));
        }
    }

    /// Has each shard delete the rows that it loses, and adopt the copies of those that it gains.
    fn cut_over(&mut self, plan: &Plan, movement: &Movement, job: JobId) {
        let shard_count = plan.shard_count();
        for relocation in &movement.relocations {
            let table = &relocation.target;
            let name = &table.name;
            for shard in table.stored_on(shard_count) {
                let ops = &mut self.by_shard[shard];
                ops.push_back(SchemaOp::Prune { table: name.clone(), shard, shard_count });
                // The target of a merge already has a copy of each reference table.
                let keeps_copy = table.is_reference()
                    && relocation.source.is_reference()
                    && shard < relocation.source_shards;
                if movement.destinations.contains(&shard) && !keeps_copy {
                    ops.extend([
                        SchemaOp::Receive { table: name.clone(), job },
                        expire_history(movement, relocation, shard),
                    ]);
                }
            }
        }
        // A shard that neither gives nor receives keys can keep its old definitions, since its rows
        // and columns stay the same. Sending it nothing lets the job finish while it is down.
        if movement.rekeyed.is_empty() {
            let participants = movement.participants();
            for shard in (0..shard_count).filter(|shard| !participants.contains(shard)) {
                self.by_shard[shard].clear();
            }
        }
    }
}
