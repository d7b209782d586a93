//! Vectorized hash join. The right input is the build side, of which only required columns are
//! materialized; the left input probes it. Each join key is a (left, right) pair of expressions.
//!
//! A `Chunk` stores column vectors. A `Batch` places selections of rows from several chunks side by
//! side, so the output refers to its inputs without copying. `charge_rows` and `charge_memory`
//! count work against the statement's limits.

use super::batch::{
    Batch, ChunkSelection, collect_columns, has_correlated_subquery, positions_except,
};
use super::batch_interner::BatchInterner;
use super::column_vector::{ColumnVector, gather};
use super::join::NO_ENTRY;
use super::{Executor, HashJoin, JoinType, PhysicalExpr, PhysicalPlan};
use crate::storage::Chunk;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::memory::{ROW_BYTES, VALUE_BYTES};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

const MAX_OUTPUT_BATCH: usize = 4096;

#[derive(Clone, Debug)]
pub(super) struct JoinIndex {
    keys: Vec<ColumnVector<'static>>,
    /// Assigns consecutive IDs to distinct keys.
    interner: BatchInterner,
    /// First row per key ID. `next_in_chain` chains rows with equal keys, up to `NO_ENTRY`.
    chain_heads: Vec<u32>,
    pub(super) next_in_chain: Vec<u32>,
    /// Whether all keys are distinct and non-NULL, in which case a key's ID is its row index.
    is_unique: bool,
}

impl JoinIndex {
    /// With `untyped`, keys are compared as general values instead of as primitives of one type.
    pub(super) fn new(keys: Vec<ColumnVector<'static>>, len: usize, untyped: bool) -> Self {
        let mut interner = BatchInterner::new(&keys, untyped);
        let insert_missing = true;
        let ids = interner.key_ids(&keys, len, insert_missing);
        let (mut chain_heads, mut next_in_chain) =
            (vec![NO_ENTRY; interner.len()], vec![NO_ENTRY; len]);
        let mut is_unique = chain_heads.len() == len;
        let may_have_nulls = !keys
            .iter()
            .all(|it| matches!(it, ColumnVector::Primitive(vector) if vector.nulls.is_empty()));
        for pos in (0..len).rev() {
            // NULL keys never match.
            if may_have_nulls && keys.iter().any(|vector| vector.is_null(pos)) {
                is_unique = false;
            } else {
                next_in_chain[pos] =
                    core::mem::replace(&mut chain_heads[ids[pos] as usize], pos as u32);
            }
        }
        Self { keys, interner, chain_heads, next_in_chain, is_unique }
    }

    /// The first matching build row for each probe row, or `NO_ENTRY`.
    pub(super) fn first_matches(&mut self, vectors: &[ColumnVector<'_>], len: usize) -> Vec<u32> {
        if !self.interner.accepts(vectors) {
            // The probe keys have other types than the build keys, so rebuild the index untyped.
            *self = Self::new(
                core::mem::take(&mut self.keys),
                self.next_in_chain.len(),
                /* untyped */ true,
            );
        }
        let insert_missing = false;
        let mut ids = self.interner.key_ids(vectors, len, insert_missing);
        if !self.is_unique {
            for id in &mut ids {
                *id = self.chain_heads.get(*id as usize).copied().unwrap_or(NO_ENTRY);
            }
        }
        ids
    }
}

impl HashJoin {
    /// The columns that the output or the residual (non-key) predicates need, as [left, right]
    /// positions within each input.
    pub(super) fn required_columns_by_side(&self, output_columns: &[usize]) -> [Vec<usize>; 2] {
        let mut required = output_columns.to_vec();
        self.residual.iter().for_each(|it| collect_columns(it, &mut required));
        let right = required.iter().filter_map(|pos| pos.checked_sub(self.left_width)).collect();
        required.retain(|pos| *pos < self.left_width);
        [required, right]
    }

    pub(super) fn is_vectorizable(&self) -> bool {
        let is_supported_type = self.join_type == JoinType::Inner
            || self.join_type == JoinType::Left && self.residual.is_empty();
        is_supported_type
            && !self.keys.is_empty()
            && !self
                .keys
                .iter()
                .any(|it| has_correlated_subquery(&it.0) || has_correlated_subquery(&it.1))
    }
}

impl Executor<'_> {
    /// Materializes `columns` and indexes the rows on the right expression of each key.
    fn build_join_index(
        &self,
        source: &PhysicalPlan,
        columns: &[usize],
        keys: &[(PhysicalExpr, PhysicalExpr)],
    ) -> SqlResult<(Vec<ColumnVector<'static>>, JoinIndex)> {
        let mut required = columns.to_vec();
        keys.iter().for_each(|(_, key)| collect_columns(key, &mut required));
        let (mut build_columns, mut len) =
            (vec![ColumnVector::default(); columns.len() + keys.len()], 0);
        self.for_each_batch(source, &required, &mut |batch| {
            let values_per_row = build_columns.len() as u64;
            self.charge_memory(batch.len as u64 * (ROW_BYTES + values_per_row * VALUE_BYTES))?;
            len += batch.len;
            let mut vectors: Vec<_> = columns.iter().map(|pos| batch.column(*pos)).collect();
            vectors.append(&mut self.evaluate_vectors(&mut keys.iter().map(|it| &it.1), batch)?);
            build_columns
                .iter_mut()
                .zip(&vectors)
                .for_each(|(column, vector)| column.append(vector));
            Ok(())
        })?;
        let untyped = false;
        let index = JoinIndex::new(build_columns.split_off(columns.len()), len, untyped);
        Ok((build_columns, index))
    }

    pub(super) fn join_batches(
        &self,
        join: &HashJoin,
        required: &[usize],
        visit: &mut dyn FnMut(&Batch<'_>) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let [mut left_columns, right_columns] = join.required_columns_by_side(required);
        let (mut build_columns, mut index) =
            self.build_join_index(&join.right, &right_columns, &join.keys)?;
        // Unmatched rows of an outer join pair with an appended all-NULL row.
        let (null_row, is_outer) =
            (index.next_in_chain.len() as u32, join.join_type == JoinType::Left);
        if is_outer {
            build_columns
                .iter_mut()
                .for_each(|vector| vector.append(&ColumnVector::from_values(vec![Value::Null])));
        } else if null_row == 0 {
            // The build side is empty.
            return Ok(());
        }
        let mut chunk = Chunk::from_rows(Vec::new());
        right_columns
            .iter()
            .zip(build_columns)
            .for_each(|(pos, vector)| chunk.set_column(*pos, vector));
        join.keys.iter().for_each(|(key, _)| collect_columns(key, &mut left_columns));
        self.for_each_batch(&join.left, &left_columns, &mut |batch| {
            if batch.width() != join.left_width {
                return Err(SqlError::new(
                    SqlState::InternalError,
                    "join input has an unexpected number of columns",
                ));
            }
            let mut emit = |mut joined: Batch<'_>, right_rows: Vec<u32>| {
                let build_side = ChunkSelection {
                    chunk: &chunk,
                    selection: Some(right_rows),
                    width: join.right_width,
                };
                let (mut inputs, len) = (core::mem::take(&mut joined.inputs), joined.len);
                inputs.push(build_side);
                let joined = self.filter_batch(&join.residual, Batch { inputs, len })?;
                if joined.len == 0 { Ok(()) } else { visit(&joined) }
            };
            let vectors = self.evaluate_vectors(&mut join.keys.iter().map(|it| &it.0), batch)?;
            let first_matches = index.first_matches(&vectors, batch.len);
            let matched = positions_except(&first_matches, NO_ENTRY);
            // `matched` lists the probe rows that have a match.
            self.charge_rows(matched.len())?;
            // With unique build keys, a probe row has at most one match and no chain to follow.
            if index.is_unique && matched.len() == batch.len {
                return emit(batch.clone(), first_matches);
            } else if index.is_unique && !is_outer {
                return emit(
                    batch.select(&matched),
                    gather(&first_matches, Some(&matched)).into_owned(),
                );
            }
            let (mut left_rows, mut right_rows) = (Vec::new(), Vec::new());
            for row in if is_outer { (0..batch.len as u32).collect() } else { matched } {
                // `NO_ENTRY` exceeds every row index, so `min` maps it to the all-NULL row.
                let mut pos = first_matches[row as usize].min(null_row);
                loop {
                    left_rows.push(row);
                    right_rows.push(pos);
                    if left_rows.len() == MAX_OUTPUT_BATCH {
                        emit(batch.select(&left_rows), core::mem::take(&mut right_rows))?;
                        left_rows.clear();
                    }
                    pos = index.next_in_chain.get(pos as usize).copied().unwrap_or(NO_ENTRY);
                    if pos == NO_ENTRY {
                        break;
                    }
                    self.charge_rows(1)?;
                }
            }
            emit(batch.select(&left_rows), right_rows)
        })
    }
}
