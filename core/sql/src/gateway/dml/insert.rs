//! Builds the rows of an INSERT, with defaults and row IDs.
//!
//! Row IDs must be unique across gateways, but asking the metadata service for each one would cost
//! every INSERT a round trip. A gateway therefore reserves them in blocks. An INSERT of 3 rows that
//! finds no block reserves 1,003 IDs, and later statements use the remaining 1,000.

use super::sequence_calls::{CallStep, SequenceRequest};
use super::write::{RowChanges, WriteCommand, WriteExecution, WriteOptions};
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, Responses, SessionContext};
use crate::metadata::{MetadataRequest, MetadataResponse};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_syntax::statement::CopyData;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::memory::{value_bytes, values_bytes};
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value, apply_numeric_affinity, csv};

/// The number of row IDs reserved beyond those that the current statement needs.
const BLOCK_SIZE: i64 = 1_000;

/// The values that a statement supplies: the rows of a query, or the data of a COPY.
#[derive(Clone, Debug)]
pub(crate) enum InsertSource {
    Rows(Vec<Row>),
    Csv(CopyData),
}

/// An INSERT that has its source values, but may still need row IDs or sequence values from the
/// metadata service.
#[derive(Clone, Debug)]
pub(crate) struct PendingInsert {
    table: Rc<Table>,
    /// The target column of each source value, or `None` if OVERRIDING USER VALUE discards it.
    positions: Vec<Option<usize>>,
    source: InsertSource,
    pub(crate) options: WriteOptions,
}

impl PendingInsert {
    pub(crate) fn start(
        table: Rc<Table>,
        positions: Vec<Option<usize>>,
        source: InsertSource,
        options: WriteOptions,
    ) -> JobState {
        JobState::Insert(Box::new(Self { table, positions, source, options }))
    }

    /// Requests any row IDs or sequence values that are missing, and is called again with the
    /// answer. Once it has them all, builds the rows and starts the write.
    pub(crate) fn advance(
        self: Box<Self>,
        cx: &mut SessionContext<'_>,
        input: &Responses,
    ) -> SqlResult<JobState> {
        let block = cx.gateway.row_ids.entry(self.table.created_at).or_default();
        if let Some(MetadataResponse::Block(new)) = input.answer()
            && new.end > block.end
        {
            // A block that adjoins the current one extends it. Any other replaces it.
            let start = if new.start == block.end { block.start } else { new.start };
            *block = start..new.end;
        }
        let mut next_id = block.start.max(self.table.min_row_id);
        let end = block.end;
        // For CSV, the number of lines is an upper bound on the number of rows.
        let count = match &self.source {
            InsertSource::Rows(rows) => rows.len(),
            InsertSource::Csv(data) => data.text.split(['\n', '\r']).count(),
        } as i64;
        if next_id.saturating_add(count) > end {
            return Ok(self.allocate(next_id, count));
        }
        if let Some(request) = self.missing_reservation(cx.gateway, count) {
            return Ok(request.send(JobState::Insert(self)));
        }
        let used_memory = cx.session.memory.used();
        // An error is raised only below, so that the IDs are used up even by a failed statement.
        let rows = self.build_rows(&mut next_id, cx);
        // An explicit row ID moves the counter past it, possibly out of the block. Later rows may
        // then have IDs of another gateway, so all are discarded and built again with a new block.
        if next_id > end {
            cx.session.memory.restore(used_memory);
            return Ok(self.allocate(next_id, count));
        }
        cx.gateway.row_ids.insert(self.table.created_at, next_id..end);
        let changes =
            RowChanges { inserted: rows?, writes_unique_keys: true, ..RowChanges::default() };
        Ok(JobState::Write(
            WriteExecution::new(self.table, changes, self.options, WriteCommand::Insert).into(),
        ))
    }

    /// Requests a block that has room for `count` rows from the ID `min_start` on.
    fn allocate(self: Box<Self>, min_start: i64, count: i64) -> JobState {
        let request = MetadataRequest::Allocate {
            table: self.table.created_at,
            min_start,
            count: count + BLOCK_SIZE,
        };
        JobState::ask(request, JobState::Insert(self))
    }

    /// The positions of the omitted columns whose defaults differ in each row.
    fn volatile_columns(&self) -> impl Iterator<Item = usize> {
        (0..self.table.columns.len()).filter(|position| {
            self.table.columns[*position].has_volatile_default
                && !self.positions.contains(&Some(*position))
        })
    }

    /// The request for the first sequence of which the gateway has too few values for the defaults
    /// of `row_count` rows.
    fn missing_reservation(&self, gateway: &Gateway, row_count: i64) -> Option<SequenceRequest> {
        // A sequence appears here once for each time that a row's defaults name it.
        let names: Vec<_> = self
            .volatile_columns()
            .flat_map(|position| self.table.columns[position].sequences())
            .collect();
        names.iter().find_map(|name| {
            let calls = names.iter().filter(|other| *other == name).count() as i64;
            gateway.reserve_values(gateway.catalog.sequences.get(name)?, row_count * calls)
        })
    }

    /// Builds a stored row from each source row, with row IDs from `next_id` on.
    fn build_rows(&self, next_id: &mut i64, cx: &mut SessionContext<'_>) -> SqlResult<Vec<Row>> {
        let defaults = self.table.default_values(&cx.settings(), &cx.session.memory)?;
        let data = match &self.source {
            InsertSource::Rows(rows) => {
                return rows
                    .iter()
                    .map(|row| self.build_row(row, &defaults, next_id, cx))
                    .collect();
            }
            InsertSource::Csv(data) => data,
        };
        let (mut rows, mut skip_header) = (Vec::new(), data.has_header);
        csv::read(&data.text, &mut |cells| {
            if cells.len() != self.positions.len() {
                let message =
                    format!("expected {} fields, found {}", self.positions.len(), cells.len());
                return Err(SqlError::new(SqlState::BadCopyFileFormat, message));
            }
            if !core::mem::take(&mut skip_header) {
                rows.push(self.build_row(cells, &defaults, next_id, cx)?);
            }
            Ok(())
        })?;
        Ok(rows)
    }

    /// Fills in defaults, generated values and the row ID.
    fn build_row(
        &self,
        values: &[Value],
        defaults: &[Value],
        next_id: &mut i64,
        cx: &mut SessionContext<'_>,
    ) -> SqlResult<Row> {
        let table = &*self.table;
        let mut row = Vec::with_capacity(table.columns.len() + 1);
        row.extend_from_slice(defaults);
        for (position, value) in self.positions.iter().zip(values) {
            if let Some(position) = *position {
                row[position] = value.clone();
            }
        }
        self.fill_volatile_defaults(&mut row, cx)?;
        self.append_row_id(&mut row, next_id)?;
        table.coerce_and_validate(row, &cx.settings(), &cx.session.memory)
    }

    /// Evaluates the defaults that differ in each row. As in PostgreSQL, a supplied value that does
    /// not fit its column fails before any sequence advances.
    fn fill_volatile_defaults(
        &self,
        row: &mut [Value],
        cx: &mut SessionContext<'_>,
    ) -> SqlResult<()> {
        let table = &*self.table;
        if self.volatile_columns().next().is_some() {
            for &position in self.positions.iter().flatten() {
                let value = &row[position];
                if !value.is_null() {
                    table.coerce_value(
                        position,
                        value,
                        cx.gateway.settings.dialect,
                        &cx.meter(),
                    )?;
                }
            }
        }
        for position in self.volatile_columns() {
            let default = table.columns[position].default.resolve(&cx.settings())?;
            let seed = cx.gateway.next_random_seed();
            // `missing_reservation` has made sure that `nextval` needs no request.
            let step = cx.eval_with_sequences(
                &default,
                /* row */ &[],
                &mut Vec::new(),
                /* demand */ 1,
                seed,
            )?;
            let CallStep::Done(value) = step else {
                return Err(unsupported(
                    "a default that calls setval() or computes a sequence name",
                ));
            };
            cx.session.memory.require(values_bytes(row) + value_bytes(&value))?;
            row[position] = value;
        }
        Ok(())
    }

    /// Appends the ID `next_id`, or the one that the row has chosen, and advances `next_id` past it.
    fn append_row_id(&self, row: &mut Vec<Value>, next_id: &mut i64) -> SqlResult<()> {
        let table = &*self.table;
        let mut row_id = *next_id;
        // As in SQLite, an INTEGER PRIMARY KEY column may be an alias for the row ID.
        if let Some(position) = table.rowid_alias {
            match apply_numeric_affinity(&row[position]) {
                Value::Null => row[position] = Value::Integer(row_id),
                Value::Integer(explicit_id) => row_id = explicit_id,
                _ => return Err(table.invalid_row_id(position)),
            }
        }
        *next_id = row_id.saturating_add(1).max(*next_id);
        row.push(Value::Integer(row_id));
        Ok(())
    }
}
