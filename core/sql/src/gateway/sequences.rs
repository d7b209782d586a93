//! Builds the rows of an INSERT, with row IDs and identity values from this gateway's blocks.
//!
//! Gateways reserve blocks from the metadata service, so generated values are unique but not
//! ordered across gateways, as with `CACHE` on a PostgreSQL sequence.

use super::state::JobState;
use super::write::{RowChanges, WriteExecution, WriteOptions};
use super::{Gateway, Responses, Settings};
use crate::catalog::Table;
use crate::metadata::{MetadataRequest, MetadataResponse, SequenceId};
use crate::parse::statement::CopyData;
use crate::value::{Row, Type, Value, apply_numeric_affinity, cast};
use crate::{Dialect, SqlError, SqlResult, SqlState, csv};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::Rng;
use shardlab_base::hash::StableHasher;

/// Values reserved beyond those that the current statement needs.
const BLOCK_SIZE: i64 = 1_000;

#[derive(Clone, Debug)]
pub(super) enum InsertSource {
    Rows(Vec<Row>),
    Csv(CopyData),
}

#[derive(Clone, Debug)]
pub(super) struct PendingInsert {
    table: Rc<Table>,
    /// The target column of each source value.
    positions: Vec<usize>,
    source: InsertSource,
    pub(super) options: WriteOptions,
    /// The sequence for which a block has been requested.
    awaited: Option<SequenceId>,
}

impl PendingInsert {
    pub(super) fn start(
        table: Rc<Table>,
        positions: Vec<usize>,
        source: InsertSource,
        options: WriteOptions,
    ) -> JobState {
        JobState::Insert(Box::new(Self { table, positions, source, options, awaited: None }))
    }

    pub(super) fn advance(
        mut self: Box<Self>,
        gateway: &mut Gateway,
        input: &Responses,
    ) -> SqlResult<JobState> {
        if let (Some(sequence), Some(MetadataResponse::Block(new))) =
            (self.awaited.take(), input.answer())
        {
            let block = gateway.sequences.entry(sequence).or_default();
            if new.end > block.end {
                *block = (if new.start == block.end { block.start } else { new.start })..new.end;
            }
        }
        let sequences = self.sequences();
        let mut blocks: Vec<Range<i64>> = sequences
            .iter()
            .map(|it| gateway.sequences.get(it).cloned().unwrap_or_default())
            .collect();
        blocks[0].start = blocks[0].start.max(self.table.min_row_id);
        let count = match &self.source {
            InsertSource::Rows(rows) => rows.len(),
            InsertSource::Csv(data) => data.text.split(['\n', '\r']).count(),
        } as i64;
        if let Some(short) =
            blocks.iter().position(|block| block.start.saturating_add(count) > block.end)
        {
            return Ok(self.allocate(&sequences[short], blocks[short].start, count));
        }
        let rows = self.build_rows(&mut blocks, &gateway.settings);
        // An explicit row ID moves the sequence past it, possibly out of the block.
        if blocks[0].start > blocks[0].end {
            return Ok(self.allocate(&sequences[0], blocks[0].start, count));
        }
        gateway.sequences.extend(sequences.into_iter().zip(blocks));
        let changes =
            RowChanges { inserted: rows?, writes_unique_keys: true, ..RowChanges::default() };
        Ok(JobState::Write(WriteExecution::new(self.table, changes, self.options, "INSERT").into()))
    }

    fn allocate(mut self: Box<Self>, sequence: &SequenceId, min_end: i64, count: i64) -> JobState {
        self.awaited = Some(sequence.clone());
        let request = MetadataRequest::Allocate {
            sequence: sequence.clone(),
            min_end,
            count: count + BLOCK_SIZE,
        };
        JobState::ask(request, JobState::Insert(self))
    }

    /// The positions of the columns that have a sequence of their own.
    fn identity_columns(&self) -> impl Iterator<Item = usize> {
        let Table { columns, rowid_alias, .. } = &*self.table;
        (0..columns.len())
            .filter(|position| columns[*position].is_identity && *rowid_alias != Some(*position))
    }

    /// The sequence of row IDs, followed by those of the identity columns.
    fn sequences(&self) -> Vec<SequenceId> {
        let columns =
            self.identity_columns().map(|position| self.table.columns[position].name.clone());
        [String::new()]
            .into_iter()
            .chain(columns)
            .map(|name| (self.table.created_at, name))
            .collect()
    }

    fn build_rows(&self, blocks: &mut [Range<i64>], settings: &Settings) -> SqlResult<Vec<Row>> {
        let defaults = self.table.default_values(settings)?;
        let data = match &self.source {
            InsertSource::Rows(rows) => {
                return rows
                    .iter()
                    .map(|row| self.build_row(row, &defaults, blocks, settings))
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
                rows.push(self.build_row(cells, &defaults, blocks, settings)?);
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
        blocks: &mut [Range<i64>],
        settings: &Settings,
    ) -> SqlResult<Row> {
        let table = &*self.table;
        let mut row = Vec::with_capacity(table.columns.len() + 1);
        row.extend_from_slice(defaults);
        for (position, value) in self.positions.iter().zip(values) {
            row[*position] = value.clone();
        }
        for (position, block) in self.identity_columns().zip(&mut blocks[1..]) {
            if row[position].is_null() {
                let (column, next) = (&table.columns[position], block.next().unwrap_or(block.end));
                row[position] = match column.data_type.is_integer() {
                    true => Value::Integer(next),
                    false => uuid(&format!("{}\0{}", table.name, column.name), next)?,
                };
            }
        }
        let mut row_id = blocks[0].start;
        // As in SQLite, an INTEGER PRIMARY KEY column may be an alias for the row ID.
        if let Some(position) = table.rowid_alias {
            match apply_numeric_affinity(&row[position]) {
                Value::Null => row[position] = Value::Integer(row_id),
                Value::Integer(explicit_id) => row_id = explicit_id,
                _ => return Err(table.invalid_row_id(position)),
            }
        }
        blocks[0].start = blocks[0].start.max(row_id.saturating_add(1));
        row.push(Value::Integer(row_id));
        table.coerce_and_validate(row, settings)
    }
}

/// Generates a deterministic version 4 UUID.
fn uuid(sequence_name: &str, sequence_value: i64) -> SqlResult<Value> {
    let mut rng = Rng::derive(StableHasher::of(&Value::text(sequence_name)), sequence_value as u64);
    // Set the version and variant bits (RFC 9562).
    let (high, low) = (rng.next_u64() & !0xf000 | 0x4000, rng.next_u64() >> 2 | 1 << 63);
    cast(&Value::text(&format!("{high:016x}{low:016x}")), Type::Uuid, Dialect::Postgres)
}
