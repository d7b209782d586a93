//! Evaluates IN and LIKE for a whole batch (see `vectorized_expr`).
//!
//! Both operators test many values against one set or pattern, which is worth preparing only once.
//! For example, `size IN (3, 9, 14)` indexes the three numbers as the build side of a join would,
//! and probes that index with all sizes together.
//!
//! Each method returns `None` if it does not apply, and the row-at-a-time evaluator then takes
//! over. The methods also decline a column with a small dictionary, because that evaluator has to
//! test only the dictionary's few entries.

use super::batch::Batch;
use super::batch_interner::max_direct_bytes;
use super::column_vector::ColumnVector;
use super::evaluate::LONG_STRING_BYTES;
use super::join_index::JoinIndex;
use super::vectorized_expr::{FALSE, TRUE, UNKNOWN, encode_truth};
use super::{ColumnSlot, Executor, PhysicalExpr};
use crate::plan::Expr;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{SimplePattern, SqlResult, Value};

/// The truth of `value IN set` for each of `values`. The set must not be empty or contain NULL.
fn test_membership(values: ColumnVector<'_>, set: &mut JoinIndex) -> Vec<u8> {
    let len = values.len();
    let mut truths = vec![FALSE; len];
    if values.may_have_nulls() {
        for pos in (0..len).filter(|pos| values.is_null(*pos)) {
            truths[pos] = UNKNOWN;
        }
    }
    for pos in set.find(&[values], len).probe_rows {
        truths[pos as usize] = TRUE;
    }
    truths
}

impl Executor<'_> {
    /// The truth of `operand IN (list)`, for a list of literals without NULL.
    pub(super) fn in_literal_list(
        &self,
        operand: &PhysicalExpr,
        list: &[PhysicalExpr],
        batch: &Batch<'_>,
    ) -> SqlResult<Option<Vec<u8>>> {
        // Indexing the list pays off only if there are more rows to test than items.
        if list.is_empty() || batch.len <= list.len() || batch.reads_small_dictionary(operand) {
            return Ok(None);
        }
        let items = list.iter().map(|item| item.literal().filter(|item| !item.is_null()).cloned());
        let Some(items) = items.collect() else { return Ok(None) };
        let mut set = JoinIndex::new(vec![ColumnVector::from_values(items)], list.len());
        Ok(Some(test_membership(self.evaluate_vector(operand, batch)?, &mut set)))
    }

    /// The truth of `operand IN (the output of stage)`.
    pub(super) fn in_stage_output(
        &self,
        operand: &PhysicalExpr,
        stage: usize,
        batch: &Batch<'_>,
    ) -> SqlResult<Option<Vec<u8>>> {
        let output = self.stage_output(stage)?;
        if !output.has_indexable_set() || batch.reads_small_dictionary(operand) {
            return Ok(None);
        }
        if !output.has_set_index() {
            // The index lives as long as the stage's output. Its direct-address table can be large
            // even if the set has a single value.
            let earlier_bytes = self.buffer_bytes();
            self.charge_memory(max_direct_bytes(output.rows().len()))?;
            self.keep_buffers_since(earlier_bytes);
        }
        let values = self.evaluate_vector(operand, batch)?;
        Ok(output.set_index().map(|mut set| test_membership(values, &mut set)))
    }

    /// The truth of a case-sensitive `text LIKE pattern`, for a column of short strings and a
    /// constant pattern.
    pub(super) fn like_constant(
        &self,
        text: &PhysicalExpr,
        pattern: &PhysicalExpr,
        batch: &Batch<'_>,
    ) -> Option<Vec<u8>> {
        let (Expr::Column(ColumnSlot::Local(column)), Expr::Literal(Value::Text(pattern))) =
            (text, pattern)
        else {
            return None;
        };
        if batch.reads_small_dictionary(text) {
            return None;
        }
        let pattern = SimplePattern::new(pattern, self.default_like_escape())?;
        let vector = batch.column(*column);
        let truth = |pos| match &*vector.borrow_value(pos) {
            Value::Null => Some(UNKNOWN),
            Value::Text(text) if text.len() < LONG_STRING_BYTES => {
                Some(encode_truth(Some(pattern.matches(text))))
            }
            _ => None,
        };
        (0..batch.len).map(truth).collect()
    }
}
