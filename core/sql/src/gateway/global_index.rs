//! Global secondary indexes, stored as tables sharded by the first indexed column.
//!
//! An entry has its row's layout. It keeps the indexed, included and shard key columns, and the
//! row ID, which follows the last column; all other columns are NULL. Transactions, snapshots and
//! storage therefore treat it like any row. A synchronous index adds one round of shard requests to
//! each write. Changes to an ASYNC index wait in the gateway's outbox from commit until REFRESH
//! INDEX.

use super::Gateway;
use super::ddl::command_complete;
use super::dml::as_row_id;
use super::job::JobState;
use super::write::RowChanges;
use crate::SqlState;
use crate::catalog::{Index, Table};
use crate::error::{SqlError, SqlResult};
use crate::parse::ast::Ident;
use crate::parse::statement::IndexScope;
use crate::shard::{RecheckRows, ShardRequest, Sharding, ShardingRule};
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// Requests sent in parallel, each with its destination shard.
pub(super) type RequestRound = Vec<(usize, ShardRequest)>;

/// The old and new index entry for each row ID; `None` if the row had or has no entry.
pub(super) type IndexDelta = BTreeMap<i64, (Option<Row>, Option<Row>)>;

/// Pending changes by index name.
pub(super) type AsyncIndexDeltas = Vec<(String, IndexDelta)>;

/// One shard's part of a write.
#[derive(Clone, Debug, Default)]
pub(super) struct ShardWrite {
    /// IDs of the rows to delete.
    pub(super) deleted_row_ids: Vec<i64>,
    pub(super) inserted: Vec<Row>,
}

/// The index entry for `row`. `None` if the row fails a partial index's predicate, or if its first
/// indexed column is NULL, since no lookup could match it then.
fn index_entry(table: &Table, index: &Index, row: &Row) -> Option<Row> {
    let value = |(position, value): (usize, &Value)| {
        let is_stored =
            index.references_column(position) || table.sharding.columns.contains(&position);
        if is_stored || position == table.columns.len() { value.clone() } else { Value::Null }
    };
    (!row[*index.columns.first()?].is_null() && index.includes_row(row))
        .then(|| row.iter().enumerate().map(value).collect())
}

pub(super) fn index_delta(table: &Table, index: &Index, change: &RowChanges) -> IndexDelta {
    let mut delta = IndexDelta::new();
    // Old entries come from rows that were updated, deleted or displaced by REPLACE.
    for row in change.before_update.iter().chain(&change.deleted_rows).chain(&change.replaced) {
        // The row ID need not be last: DELETE ... USING appends the joined columns after it.
        let row_id = as_row_id(&row[table.columns.len()]);
        let (old_entry, _) = delta.entry(row_id).or_default();
        *old_entry = index_entry(table, index, row);
    }
    for row in &change.inserted {
        // `inserted` includes the new versions of updated rows. Here the row ID is always last.
        let (_, new_entry) = delta.entry(row.last().map_or(0, as_row_id)).or_default();
        *new_entry = index_entry(table, index, row);
    }
    delta
}

pub(super) fn write_round(table: &Table, per_shard: Vec<ShardWrite>) -> RequestRound {
    let per_shard = per_shard.into_iter().enumerate();
    let per_shard = per_shard.filter(|(_, ShardWrite { deleted_row_ids, inserted })| {
        !deleted_row_ids.is_empty() || !inserted.is_empty()
    });
    per_shard
        .map(|(shard, ShardWrite { deleted_row_ids, inserted })| {
            (shard, ShardRequest::Write { table: table.name.clone(), deleted_row_ids, inserted })
        })
        .collect()
}

/// Sends the rounds in sequence, then completes with `command_tag`. A shard accepts only one write
/// per round.
pub(super) fn send_rounds(rounds: Vec<RequestRound>, command_tag: &str) -> JobState {
    let rounds = rounds.into_iter().rev().filter(|it| !it.is_empty());
    // Each state holds its successor, so the chain is built from the last round backwards.
    rounds.fold(command_complete(command_tag), |next_state, round| JobState::Send {
        requests: round,
        next: next_state.into(),
    })
}

impl Gateway {
    /// Defines the backing table of a global index. `None` for an index declared local, or if one
    /// shard has all rows: there is only one, or the table is copied to each (`Reference`).
    pub(super) fn global_index_table(&self, table: &Table, index: &Index) -> Option<Rc<Table>> {
        let is_unsharded =
            self.settings.shards == 1 || table.sharding.rule == ShardingRule::Reference;
        if is_unsharded || index.scope == IndexScope::Local {
            return None;
        }
        // Each shard searches its part of the backing table through a local index.
        let local =
            Index { unique: false, scope: IndexScope::Local, backing_table: None, ..index.clone() };
        let sharding = Sharding::by_column(*index.columns.first()?, ShardingRule::Hash);
        Some(Rc::new(Table {
            name: index.name.clone(),
            indexes: vec![local],
            sharding,
            ..table.clone()
        }))
    }

    pub(super) fn index_write_round(
        &self,
        index_table: &Table,
        delta: &IndexDelta,
    ) -> RequestRound {
        let mut per_shard = vec![ShardWrite::default(); self.settings.shards];
        let shard = |entry: &Row| self.shard_of(index_table, entry);
        for (row_id, (old, new)) in delta.iter().filter(|(_, (old, new))| old != new) {
            old.iter().for_each(|it| per_shard[shard(it)].deleted_row_ids.push(*row_id));
            new.iter().for_each(|it| per_shard[shard(it)].inserted.push(Rc::clone(it)));
        }
        write_round(index_table, per_shard)
    }

    /// The rounds that build a global index from all rows of its table.
    pub(super) fn backfill_rounds(
        &self,
        table: &Table,
        index: &Index,
        rows: &[Row],
    ) -> Vec<RequestRound> {
        let Some(index_table) = &index.backing_table else { return Vec::new() };
        let delta = index_delta(
            table,
            index,
            &RowChanges { inserted: rows.to_vec(), ..RowChanges::default() },
        );
        vec![
            self.requests_for_all_shards(&ShardRequest::DefineTable(Rc::clone(index_table))),
            self.index_write_round(index_table, &delta),
        ]
    }

    pub(super) fn drop_global_index(&mut self, index: &Index) -> Option<RequestRound> {
        let name = &index.backing_table.as_ref()?.name;
        self.async_index_outbox.remove(name);
        Some(self.requests_for_all_shards(&ShardRequest::DropTable(name.clone())))
    }

    /// Under READ COMMITTED, a statement rereads concurrently changed rows at their latest version.
    /// `recheck_rows` lists their IDs by table. This adds the same IDs for each global index: a row
    /// may have moved to another shard, and only its latest index entry points there.
    pub(super) fn include_index_entries(&self, recheck_rows: RecheckRows) -> RecheckRows {
        let rows = recheck_rows?;
        let mut extended = rows.to_vec();
        for (name, row_ids) in rows.iter() {
            let table = self.catalog.tables.get(&String::from(&**name));
            for index in
                table.iter().flat_map(|it| &it.indexes).filter(|it| it.backing_table.is_some())
            {
                extended.push((index.name.as_str().into(), row_ids.clone()));
            }
        }
        Some(extended.into())
    }

    /// Puts committed changes into the outbox.
    pub(super) fn enqueue_index_deltas(&mut self, deltas: AsyncIndexDeltas) {
        for (index, delta) in deltas {
            let outbox = self.async_index_outbox.entry(index).or_default();
            for (row_id, (old, new)) in delta.iter() {
                // The index still holds the entry from before the row's first queued change.
                let old = outbox.get(row_id).map_or(old, |(oldest, _)| oldest).clone();
                outbox.insert(*row_id, (old, new.clone()));
            }
        }
    }

    /// REFRESH INDEX: applies the changes waiting in the index's outbox.
    pub(super) fn refresh_index(&mut self, name: &Ident) -> SqlResult<JobState> {
        let Some(index) = self.catalog.index(&name.text) else {
            return Err(SqlError::at(
                SqlState::UndefinedObject,
                name.span,
                format!("index \"{}\" does not exist", name.text),
            ));
        };
        let pending = index.backing_table.as_ref().zip(self.async_index_outbox.remove(&name.text));
        let round = pending.map(|(index_table, delta)| self.index_write_round(index_table, &delta));
        Ok(send_rounds(round.into_iter().collect(), "REFRESH INDEX"))
    }
}
