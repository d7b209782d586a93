//! A shard's in-memory row store and B-tree indexes.
//!
//! The store holds the latest committed rows. `Overlays` adjust them to what one transaction sees.
//! Requests come from the *gateway*, the node that plans queries. A *fragment* is the part of a
//! query plan that runs on a shard.

use super::chunk::{Chunk, ChunkCache};
use super::mvcc::MvccState;
use super::read_view::{Overlays, ReadView};
use super::{ShardRequest, ShardResponse};
use crate::SqlState;
use crate::catalog::{Index, Table};
use crate::dialect::Dialect;
use crate::error::{SqlError, SqlResult};
use crate::executor::{
    AggregateMode, Executor, PhysicalPlan, ResourceMeter, RowFlow, StageOutput, report_progress,
    visit_scanned_columns,
};
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::BudgetRef;
use smallvec::SmallVec;

/// Indexed values followed by the row ID. Single-column keys are stored inline, which saves cache
/// misses.
pub(super) type IndexKey = SmallVec<[Value; 2]>;

/// The tables and transaction state of one shard.
#[derive(Clone, Debug, Default)]
pub struct ShardStore {
    dialect: Dialect,
    /// Maximum number of rows processed per request.
    work_limit: u64,
    partitions: BTreeMap<String, TablePartition>,
    pub(super) transactions: MvccState,
    /// Disables vectorized execution, for differential tests.
    pub row_at_a_time: bool,
    /// A wall-clock limit, checked as rows are processed, that cancels a long-running request.
    pub budget: BudgetRef,
}

/// The rows of one table on one shard.
#[derive(Clone, Debug)]
pub struct TablePartition {
    table: Rc<Table>,
    /// Rows by ID. The ID is also each row's last value.
    rows: BTreeMap<i64, Row>,
    /// Parallel to `table.indexes`.
    indexes: Vec<BTreeMap<IndexKey, Row>>,
    /// Columnar copies of the rows, for vectorized scans.
    chunks: ChunkCache,
    /// Total size of the rows' values.
    pub bytes: u64,
}

impl ShardStore {
    #[must_use]
    pub fn new(dialect: Dialect, work_limit: u64) -> Self {
        Self { dialect, work_limit, ..Self::default() }
    }

    #[must_use]
    pub fn partition(&self, table: &str) -> Option<&TablePartition> {
        self.partitions
            .iter()
            .find(|(name, _)| name.as_str() == table)
            .map(|(_, partition)| partition)
    }

    pub fn handle(&mut self, request: &ShardRequest) -> ShardResponse {
        self.handle_metered(request).0
    }

    /// Handles a request and also returns the number of rows processed.
    pub fn handle_metered(&mut self, request: &ShardRequest) -> (ShardResponse, u64) {
        let (mut rows_processed, budget) = (request.row_count(), self.budget);
        let result = match request {
            ShardRequest::DefineTable(table) => {
                let partition = self
                    .partitions
                    .entry(table.name.clone())
                    .or_insert_with(|| TablePartition::new(Rc::clone(table)));
                partition.set_schema(Rc::clone(table));
                Ok(ShardResponse::Done)
            }
            ShardRequest::DropTable(table) => {
                self.partitions.remove(table);
                Ok(ShardResponse::Done)
            }
            ShardRequest::Run { fragment, inputs } => {
                self.materialize_chunks(fragment);
                let overlays = None;
                let (response, rows_scanned) = self.run(fragment, inputs, overlays);
                rows_processed = rows_scanned;
                response
            }
            ShardRequest::Probe { table, index, keys } => {
                self.probe_index(table, (*index, keys), /* overlays */ None)
                    .map(ShardResponse::Rows)
            }
            ShardRequest::Write { table, deleted_row_ids, inserted } => self
                .require_partition_mut(table)
                .and_then(|partition| partition.apply_write(deleted_row_ids, inserted, budget))
                .map(|()| ShardResponse::Done),
            ShardRequest::InTransaction(context, request) => {
                return self.handle_in_transaction(context, request);
            }
            ShardRequest::Prepare { txn_id, write_ids } => {
                self.prepare(*txn_id, write_ids).map(|()| ShardResponse::Done)
            }
            // `watermark` bounds the old row versions that MVCC snapshots may still need.
            ShardRequest::Commit { txn_id, commit_seq, watermark } => {
                self.commit(*txn_id, *commit_seq, *watermark).map(|()| ShardResponse::Done)
            }
        };
        (result.unwrap_or_else(ShardResponse::Failed), rows_processed)
    }

    pub fn partitions(&self) -> impl Iterator<Item = (&str, &TablePartition)> {
        self.partitions.iter().map(|(name, partition)| (name.as_str(), partition))
    }

    /// Builds the column vectors that a plan fragment scans.
    pub(super) fn materialize_chunks(&mut self, fragment: &PhysicalPlan) {
        if self.row_at_a_time {
            return;
        }
        // The fragment's root has no parent operator that reads column vectors from it.
        let parent_columns = None;
        visit_scanned_columns(fragment, parent_columns, &mut |table, columns| {
            if let Ok(partition) = self.require_partition_mut(table) {
                partition.chunks.materialize(&partition.rows, columns);
            }
        });
    }

    /// Executes a plan fragment and also returns the number of rows processed. `inputs` holds the
    /// outputs of earlier stages of the query, each with its stage index.
    pub(super) fn run(
        &self,
        fragment: &PhysicalPlan,
        inputs: &[(usize, Rc<StageOutput>)],
        overlays: Option<&Overlays>,
    ) -> (SqlResult<ShardResponse>, u64) {
        let stage_count = inputs.iter().map(|(stage, _)| stage + 1).max().unwrap_or(0);
        let mut stages = vec![None; stage_count];
        for (stage, rows) in inputs {
            stages[*stage] = Some(Rc::clone(rows));
        }
        let meter = ResourceMeter::new(self.work_limit).with_budget(self.budget);
        let executor = Executor {
            dialect: self.dialect,
            store: Some(ReadView { store: self, overlays }),
            stage_outputs: &stages,
            // Only a correlated subquery has an outer row.
            outer: None,
            meter: &meter,
        };
        let response = match fragment {
            // Partial aggregate states go to the gateway in one block instead of row by row.
            PhysicalPlan::Aggregate(aggregate) if aggregate.mode == AggregateMode::PartialBlock => {
                executor.aggregate_to_block(aggregate).map(ShardResponse::PartialAggregates)
            }
            _ => executor.collect_rows(fragment).map(ShardResponse::Rows),
        };
        (response, meter.rows_processed())
    }

    /// Looks up each key in an index.
    pub(super) fn probe_index(
        &self,
        table: &str,
        (index, keys): (usize, &[Row]),
        overlays: Option<&Overlays>,
    ) -> SqlResult<Vec<Row>> {
        let Some(partition) = (ReadView { store: self, overlays }).table_partition(table) else {
            return Err(unknown_table(table));
        };
        let mut found = Vec::new();
        for key in keys {
            partition.scan_index(
                index,
                key,
                /* low */ None,
                /* high */ None,
                &mut |row| {
                    found.push(Rc::clone(row));
                    Ok(RowFlow::Continue)
                },
            )?;
        }
        Ok(found)
    }

    /// Visits the latest committed rows whose first index column equals `value`.
    pub fn look_up_in_index(
        &self,
        table: &str,
        index: usize,
        value: &Value,
        visit: &mut dyn FnMut(&Row),
    ) -> SqlResult<()> {
        let found = self.require_partition(table)?.index_range(
            index,
            core::slice::from_ref(value),
            /* low */ None,
            /* high */ None,
        )?;
        found.for_each(|(_, row)| visit(row));
        Ok(())
    }

    pub(super) fn require_partition(&self, table: &str) -> SqlResult<&TablePartition> {
        self.partition(table).ok_or_else(|| unknown_table(table))
    }

    pub(super) fn require_partition_mut(&mut self, table: &str) -> SqlResult<&mut TablePartition> {
        let partition = self.partitions.iter_mut().find(|(name, _)| name.as_str() == table);
        partition.map(|(_, partition)| partition).ok_or_else(|| unknown_table(table))
    }
}

/// Charges `budget` after each full batch of written rows, and fails if it is exhausted. `position`
/// is the current row's index within the write.
pub(super) fn report_write_progress(budget: BudgetRef, position: usize) -> SqlResult<()> {
    const BATCH_ROWS: usize = 256;
    /// The cost of writing a row, in rows read.
    const WRITE_COST: usize = 16;
    if (position + 1).is_multiple_of(BATCH_ROWS) {
        report_progress(budget, (BATCH_ROWS * WRITE_COST) as u64)
    } else {
        Ok(())
    }
}

fn unknown_table(table: &str) -> SqlError {
    SqlError::new(
        SqlState::UndefinedTable,
        format!("relation \"{table}\" does not exist on this shard"),
    )
}

fn index_key(index: &Index, row: &Row) -> IndexKey {
    let mut key = IndexKey::with_capacity(index.columns.len() + 1);
    key.extend(index.columns.iter().map(|position| row[*position].clone()));
    key.extend(row.last().cloned());
    key
}

/// The size of a row without its ID.
fn row_bytes(row: &Row) -> u64 {
    row.iter().rev().skip(1).map(Value::size_bytes).sum()
}

pub(super) fn row_id(row: &Row) -> i64 {
    if let Some(Value::Integer(row_id)) = row.last() { *row_id } else { 0 }
}

impl TablePartition {
    fn new(table: Rc<Table>) -> Self {
        Self {
            table,
            rows: BTreeMap::new(),
            indexes: Vec::new(),
            chunks: ChunkCache::default(),
            bytes: 0,
        }
    }

    /// This shard's part of `table`, with no rows and one empty B-tree per index.
    pub(super) fn empty(table: Rc<Table>) -> Self {
        let indexes = table.indexes.iter().map(|_| BTreeMap::new()).collect();
        Self { table, rows: BTreeMap::new(), indexes, chunks: ChunkCache::default(), bytes: 0 }
    }

    /// Returns the columnar chunks if they cover every row.
    pub(super) fn chunks(&self) -> Option<&[Rc<Chunk>]> {
        self.chunks.complete_chunks()
    }

    pub(super) fn table(&self) -> &Rc<Table> {
        &self.table
    }

    pub(super) fn rows_with_ids(&self) -> impl Iterator<Item = (&i64, &Row)> {
        self.rows.iter()
    }

    /// Iterates in row ID order.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Installs a table definition, building new indexes and reusing unchanged ones.
    fn set_schema(&mut self, table: Rc<Table>) {
        let indexes = table.indexes.iter().map(|index| {
            let old = self.table.indexes.iter().position(|it| it == index);
            if let Some(old) = old.and_then(|position| self.indexes.get_mut(position)) {
                return core::mem::take(old);
            }
            let mut rows = BTreeMap::new();
            for row in self.rows.values().filter(|row| index.includes_row(row)) {
                rows.insert(index_key(index, row), Rc::clone(row));
            }
            rows
        });
        self.indexes = indexes.collect();
        self.table = table;
    }

    /// Returns the index entries with this `prefix` whose next column is within the inclusive
    /// bounds.
    pub(super) fn index_range<'p>(
        &'p self,
        index: usize,
        prefix: &'p [Value],
        low: Option<&Value>,
        high: Option<&'p Value>,
    ) -> SqlResult<impl Iterator<Item = (&'p IndexKey, &'p Row)> + use<'p>> {
        let Some(rows) = self.indexes.get(index) else {
            return Err(SqlError::new(
                SqlState::InternalError,
                format!("table \"{}\" has no index at position {index}", self.table.name),
            ));
        };
        let start_key: IndexKey = prefix.iter().chain(low).cloned().collect();
        Ok(rows.range(start_key..).take_while(move |(key, _)| {
            key.starts_with(prefix)
                && high.is_none_or(|high| key.get(prefix.len()).is_some_and(|it| it <= high))
        }))
    }

    /// Deletes and inserts rows atomically.
    fn apply_write(
        &mut self,
        deleted: &[i64],
        inserted: &[Row],
        budget: BudgetRef,
    ) -> SqlResult<()> {
        let old: Vec<Row> = deleted.iter().filter_map(|it| self.rows.get(it).cloned()).collect();
        old.iter().for_each(|row| self.remove(row));
        for (position, row) in inserted.iter().enumerate() {
            if let Err(error) =
                report_write_progress(budget, position).and_then(|()| self.insert(row))
            {
                inserted[..position].iter().for_each(|row| self.remove(row));
                for row in &old {
                    self.insert(row)?;
                }
                return Err(error);
            }
        }
        Ok(())
    }

    fn remove(&mut self, row: &Row) {
        self.chunks.invalidate(row_id(row));
        self.bytes -= self.rows.remove(&row_id(row)).as_ref().map_or(0, row_bytes);
        for (index, rows) in self.table.indexes.iter().zip(&mut self.indexes) {
            rows.remove(&index_key(index, row));
        }
    }

    pub(super) fn take(&mut self, row_id: i64) -> Option<Row> {
        let row = self.rows.get(&row_id).cloned();
        row.iter().for_each(|row| self.remove(row));
        row
    }

    /// Inserts without checking uniqueness.
    pub(super) fn insert_unchecked(&mut self, row: &Row) {
        self.chunks.invalidate(row_id(row));
        self.bytes += row_bytes(row);
        self.bytes -= self.rows.insert(row_id(row), Rc::clone(row)).as_ref().map_or(0, row_bytes);
        for (index, rows) in self.table.indexes.iter().zip(&mut self.indexes) {
            if index.includes_row(row) {
                rows.insert(index_key(index, row), Rc::clone(row));
            }
        }
    }

    fn insert(&mut self, row: &Row) -> SqlResult<()> {
        if self.rows.contains_key(&row_id(row)) {
            let message = format!(
                "duplicate key value: row ID {} already exists in table \"{}\"",
                row_id(row),
                self.table.name
            );
            return Err(SqlError::new(SqlState::UniqueViolation, message));
        }
        // Check the unique indexes, except global ones, which are stored in tables of their own.
        for (position, index) in
            self.table.indexes.iter().enumerate().filter(|(_, it)| it.enforces_uniqueness_locally())
        {
            let mut key = index_key(index, row);
            key.pop(); // Removes the row ID.
            // Rows outside a partial index and NULL keys never conflict.
            let can_conflict = index.includes_row(row) && !key.iter().any(Value::is_null);
            if can_conflict && self.index_range(position, &key, None, None)?.next().is_some() {
                return Err(self.table.unique_violation(index, &key));
            }
        }
        self.insert_unchecked(row);
        Ok(())
    }
}
