//! Hash join on batches (see `batch`, and `join` for the row-at-a-time form).
//!
//! The right input is the build side. Only its required columns are copied, into one chunk, and a
//! [`JoinIndex`] is built on its keys. Each batch of the left input then probes the index with all
//! its keys at once.
//!
//! The output copies no values. It is a pair of selection vectors, one into the probe batch and one
//! into the build chunk. For example, with the build keys `[7, 9, 7]`, the probe keys `[9, 5, 7]`
//! give the left rows `[0, 2, 2]` and the right rows `[1, 0, 2]`.

use super::batch::{Batch, BatchSink, ChunkSelection, collect_columns, has_correlated_subquery};
use super::column_vector::ColumnVector;
use super::join_index::{JoinIndex, Matches};
use super::{Executor, HashJoin, JoinKey, JoinType, PhysicalPlan};
use crate::storage::Chunk;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

/// Bounds the memory of an output batch, since one probe row may have any number of matches.
const MAX_OUTPUT_BATCH: usize = 4096;

/// Column positions within each input of a join.
pub(super) struct SideColumns {
    pub(super) left: Vec<usize>,
    pub(super) right: Vec<usize>,
}

/// The materialized right input of a join.
struct BuildSide {
    /// One vector for each required column.
    columns: Vec<ColumnVector<'static>>,
    index: JoinIndex,
}

impl HashJoin {
    /// The input columns that `output_columns` or the residual (non-key) conditions need.
    pub(super) fn required_columns_by_side(&self, output_columns: &[usize]) -> SideColumns {
        let mut required = output_columns.to_vec();
        self.residual.iter().for_each(|condition| collect_columns(condition, &mut required));
        let right = required.iter().filter_map(|pos| pos.checked_sub(self.left_width)).collect();
        required.retain(|pos| *pos < self.left_width);
        SideColumns { left: required, right }
    }

    /// Residual conditions are applied as a filter on the output. In a left join, that would drop a
    /// row whose matches all fail, instead of padding it.
    pub(super) fn is_vectorizable(&self) -> bool {
        let is_supported_type = match self.join_type {
            JoinType::Inner => true,
            JoinType::Left => self.residual.is_empty(),
            JoinType::Full => false,
        };
        let has_subquery = |key: &JoinKey| {
            has_correlated_subquery(&key.probe) || has_correlated_subquery(&key.build)
        };
        is_supported_type && !self.keys.is_empty() && !self.keys.iter().any(has_subquery)
    }
}

impl Executor<'_> {
    /// Materializes `columns` of `source`, and indexes its rows by `keys`.
    fn build_side(
        &self,
        source: &PhysicalPlan,
        columns: &[usize],
        keys: &[JoinKey],
    ) -> SqlResult<BuildSide> {
        let mut required = columns.to_vec();
        keys.iter().for_each(|key| collect_columns(&key.build, &mut required));
        // One vector for each of `columns`, followed by one for each key.
        let mut collected = vec![ColumnVector::default(); columns.len() + keys.len()];
        let mut row_count = 0;
        self.for_each_batch(source, &required, &mut |batch| {
            self.charge_vectors(batch.len, collected.len())?;
            row_count += batch.len;
            let mut vectors: Vec<_> = columns.iter().map(|pos| batch.column(*pos)).collect();
            vectors.extend(self.evaluate_vectors(&mut keys.iter().map(|key| &key.build), batch)?);
            for (column, vector) in collected.iter_mut().zip(&vectors) {
                self.keep_vector(column, vector)?;
            }
            Ok(())
        })?;
        let key_columns = collected.split_off(columns.len());
        let index = JoinIndex::new(key_columns, row_count);
        Ok(BuildSide { columns: collected, index })
    }

    /// Emits the rows with equal keys as non-empty batches that have at least the `required`
    /// columns. The caller must still apply the residual conditions.
    pub(super) fn join_batches(
        &self,
        join: &HashJoin,
        required: &[usize],
        visit: &mut BatchSink<'_>,
    ) -> SqlResult<()> {
        let SideColumns { left: mut left_columns, right: right_columns } =
            join.required_columns_by_side(required);
        let BuildSide { columns, mut index } =
            self.build_side(&join.right, &right_columns, &join.keys)?;
        let is_outer = join.join_type == JoinType::Left;
        if !is_outer && index.row_count() == 0 {
            return Ok(());
        }
        let mut chunk = Chunk::from_rows(Vec::new());
        for (position, mut vector) in right_columns.iter().zip(columns) {
            // Unmatched rows of an outer join pair with an appended all-NULL row.
            if is_outer {
                vector.append(&ColumnVector::from_values(vec![Value::Null]));
            }
            chunk.set_column(*position, vector);
        }

        join.keys.iter().for_each(|key| collect_columns(&key.probe, &mut left_columns));
        self.for_each_batch(&join.left, &left_columns, &mut |batch| {
            if batch.width() != join.left_width {
                return Err(SqlError::new(
                    SqlState::InternalError,
                    "join input has an unexpected number of columns",
                ));
            }
            let mut emit = |left: Batch<'_>, right_rows: Vec<u32>| {
                let build_side = ChunkSelection {
                    chunk: &chunk,
                    selection: Some(right_rows),
                    width: join.right_width,
                };
                let Batch { mut inputs, len } = left;
                inputs.push(build_side);
                if len == 0 { Ok(()) } else { visit(&Batch { inputs, len }) }
            };
            self.probe_batch(join, &mut index, batch, &mut emit)
        })
    }

    /// Finds the matches of one probe batch. `emit` receives a selection of the batch's rows, and
    /// the build row that pairs with each of them.
    fn probe_batch(
        &self,
        join: &HashJoin,
        index: &mut JoinIndex,
        batch: &Batch<'_>,
        emit: &mut dyn FnMut(Batch<'_>, Vec<u32>) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let is_outer = join.join_type == JoinType::Left;
        let keys = self.evaluate_vectors(&mut join.keys.iter().map(|key| &key.probe), batch)?;
        let Matches { probe_rows, key_ids } = index.find(&keys, batch.len);
        self.charge_rows(probe_rows.len())?;

        // With unique build keys, the ID of a probe row's key is its only matching row.
        if index.is_unique() && probe_rows.len() == batch.len {
            return emit(batch.clone(), key_ids);
        }
        if index.is_unique() && !is_outer {
            return emit(batch.select(&probe_rows), key_ids);
        }

        // `join_batches` has appended an all-NULL row to the build side of an outer join, which
        // pairs with the rows that have no match.
        let null_row = [index.row_count() as u32];
        let emitted_rows =
            if is_outer { (0..batch.len as u32).collect() } else { probe_rows.clone() };
        let mut matches = probe_rows.iter().zip(&key_ids).peekable();
        let (mut left_rows, mut right_rows) = (Vec::new(), Vec::new());
        for row in emitted_rows {
            let build_rows = match matches.next_if(|(matched_row, _)| **matched_row == row) {
                Some((_, key_id)) => index.rows(key_id),
                None => &null_row,
            };
            // The first match was charged above.
            self.charge_rows(build_rows.len().saturating_sub(1))?;
            for build_row in build_rows {
                left_rows.push(row);
                right_rows.push(*build_row);
                if left_rows.len() == MAX_OUTPUT_BATCH {
                    emit(batch.select(&left_rows), core::mem::take(&mut right_rows))?;
                    left_rows.clear();
                }
            }
        }
        emit(batch.select(&left_rows), right_rows)
    }
}
