//! Sort-based evaluation of window functions.
//!
//! *Peers* are rows of a partition with equal ORDER BY keys. A frame is a list of position ranges,
//! since an EXCLUDE clause can cut a hole in it.

use super::frame::{SlidingAggregate, WindowPartition};
use super::{Executor, PhysicalAggregate, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, RowSink};
use crate::plan::{WindowFrame, WindowFunction};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;
use shardlab_sql_value::memory::value_bytes;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};

#[derive(Clone, Debug, PartialEq)]
pub struct PhysicalWindow {
    pub function: WindowFunction,
    pub args: Vec<PhysicalExpr>,
    /// Set if `function` is `WindowFunction::Aggregate`.
    pub aggregate: Option<PhysicalAggregate>,
    pub partition_by: Vec<PhysicalExpr>,
    /// ORDER BY: expression, descending, nulls first.
    pub order_by: Vec<(PhysicalExpr, bool, bool)>,
    pub frame: WindowFrame,
}

/// An input row with its evaluated sort keys.
pub(super) struct KeyedRow {
    row_index: usize,
    /// The PARTITION BY keys, followed by the ORDER BY keys.
    pub(super) keys: Vec<Value>,
}

impl Executor<'_> {
    /// Emits the input rows in their original order, each with one more column per window.
    pub(super) fn execute_windows(
        &self,
        input: &PhysicalPlan,
        windows: &[PhysicalWindow],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let rows = self.collect_rows(input)?;
        let mut columns = Vec::with_capacity(windows.len());
        for window in windows {
            // A window's sort keys and frames are dropped once its column is complete.
            let used_memory = self.meter.memory.used();
            let column = self.evaluate_window(&rows, window)?;
            self.meter.memory.restore(used_memory);
            column.iter().try_for_each(|value| self.charge_memory(value_bytes(value)))?;
            columns.push(column);
        }
        let mut output = Vec::new();
        for (pos, row) in rows.iter().enumerate() {
            output.clear();
            output.extend_from_slice(row);
            output.extend(columns.iter().map(|column| column[pos].clone()));
            // The row is transient because `output` is reused; the sink must copy it to keep it.
            if sink(RowRef::transient(&output))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    fn evaluate_window(&self, rows: &[Row], window: &PhysicalWindow) -> SqlResult<Vec<Value>> {
        let partition_key_count = window.partition_by.len();
        let mut keyed_rows: Vec<KeyedRow> = Vec::with_capacity(rows.len());
        for (pos, row) in rows.iter().enumerate() {
            let exprs =
                window.partition_by.iter().chain(window.order_by.iter().map(|(expr, ..)| expr));
            let keys = exprs.map(|expr| self.evaluate(expr, row)).collect::<SqlResult<Vec<_>>>()?;
            self.charge_key(&keys)?;
            keyed_rows.push(KeyedRow { row_index: pos, keys });
        }
        keyed_rows.sort_by(|left, right| {
            let partition =
                left.keys[..partition_key_count].cmp(&right.keys[..partition_key_count]);
            let order = || {
                compare_keys(
                    &left.keys[partition_key_count..],
                    &right.keys[partition_key_count..],
                    &window.order_by,
                )
            };
            partition.then_with(order).then(left.row_index.cmp(&right.row_index))
        });
        let mut values = vec![Value::Null; rows.len()];
        let mut start = 0;
        while start < keyed_rows.len() {
            let is_same_partition = |it: &&KeyedRow| {
                it.keys[..partition_key_count] == keyed_rows[start].keys[..partition_key_count]
            };
            let count = keyed_rows[start..].iter().take_while(is_same_partition).count();
            self.evaluate_partition(rows, &keyed_rows[start..start + count], window, &mut values)?;
            start += count;
        }
        Ok(values)
    }

    /// `keyed_rows` is one sorted partition, and `pos` below is a position in it. `rows` and the
    /// results in `values` cover all partitions and are indexed by `KeyedRow::row_index`.
    fn evaluate_partition(
        &self,
        rows: &[Row],
        keyed_rows: &[KeyedRow],
        window: &PhysicalWindow,
        values: &mut [Value],
    ) -> SqlResult<()> {
        let descending = window.order_by.first().is_some_and(|(_, descending, _)| *descending);
        let partition = WindowPartition::new(keyed_rows, window.partition_by.len(), descending);
        let row = |pos: usize| &rows[keyed_rows[pos].row_index];
        let arg_at = |arg_index: usize, pos: usize| -> SqlResult<Value> {
            window.args.get(arg_index).map_or(Ok(Value::Null), |expr| self.evaluate(expr, row(pos)))
        };
        let first_arg_at = |pos: Option<usize>| pos.map_or(Ok(Value::Null), |pos| arg_at(0, pos));
        let mut sliding = window.aggregate.as_ref().map(SlidingAggregate::new);
        for (pos, KeyedRow { row_index, .. }) in keyed_rows.iter().enumerate() {
            let peers = partition.peers(pos);
            values[*row_index] = match window.function {
                WindowFunction::Aggregate => match &mut sliding {
                    Some(sliding) => {
                        sliding.value(self, &partition.frame(pos, &window.frame), &row)?
                    }
                    None => Value::Null,
                },
                WindowFunction::RowNumber => Value::Integer(pos as i64 + 1),
                WindowFunction::Rank => Value::Integer(peers.start as i64 + 1),
                WindowFunction::DenseRank => Value::Integer(partition.peer_group(pos) as i64 + 1),
                WindowFunction::PercentRank => {
                    Value::Real(peers.start as f64 / (keyed_rows.len() - 1).max(1) as f64)
                }
                WindowFunction::CumeDist => Value::Real(peers.end as f64 / keyed_rows.len() as f64),
                WindowFunction::FirstValue => {
                    first_arg_at(partition.frame(pos, &window.frame).into_iter().flatten().next())?
                }
                WindowFunction::LastValue => first_arg_at(
                    partition.frame(pos, &window.frame).into_iter().flatten().next_back(),
                )?,
                WindowFunction::NthValue => match arg_at(1, pos)? {
                    Value::Null => Value::Null,
                    Value::Integer(nth) if nth > 0 => {
                        let skip = usize::try_from(nth - 1).unwrap_or(usize::MAX);
                        first_arg_at(nth_in_frame(&partition.frame(pos, &window.frame), skip))?
                    }
                    _ => {
                        return Err(SqlError::new(
                            SqlState::InvalidArgumentForNthValueFunction,
                            "argument of nth_value must be greater than zero",
                        ));
                    }
                },
                // The first row of the partition determines the bucket count.
                WindowFunction::Ntile => ntile(&arg_at(0, 0)?, pos, keyed_rows.len())?,
                WindowFunction::Lag | WindowFunction::Lead => {
                    // The arguments are the value, the offset and the default.
                    let offset = match arg_at(1, pos)? {
                        Value::Integer(offset) => offset,
                        _ if window.args.len() < 2 => 1,
                        // A NULL offset leaves the result NULL.
                        Value::Null => continue,
                        _ => {
                            return Err(SqlError::new(
                                SqlState::DatatypeMismatch,
                                "offset of lag or lead must be an integer",
                            ));
                        }
                    };
                    let is_lag = window.function == WindowFunction::Lag;
                    let offset = if is_lag { offset.saturating_neg() } else { offset };
                    let target =
                        pos.checked_add_signed(isize::try_from(offset).unwrap_or(isize::MAX));
                    match target.filter(|it| *it < keyed_rows.len()) {
                        Some(target) => arg_at(0, target)?,
                        None => arg_at(2, pos)?,
                    }
                }
            };
        }
        Ok(())
    }
}

fn nth_in_frame(ranges: &[Range<usize>], mut skip: usize) -> Option<usize> {
    for range in ranges {
        if skip < range.len() {
            return Some(range.start + skip);
        }
        skip -= range.len();
    }
    None
}

pub(super) fn compare_keys(
    left: &[Value],
    right: &[Value],
    order: &[(PhysicalExpr, bool, bool)],
) -> Ordering {
    for ((left, right), (_, descending, nulls_first)) in left.iter().zip(right).zip(order) {
        let order = super::sort::compare_values(left, right, *descending, *nulls_first);
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}

/// One-based bucket of a row; leading buckets take the remainder.
fn ntile(buckets: &Value, pos: usize, count: usize) -> SqlResult<Value> {
    let buckets = match buckets {
        Value::Null => return Ok(Value::Null),
        Value::Integer(buckets) if *buckets > 0 => usize::try_from(*buckets).unwrap_or(usize::MAX),
        _ => {
            return Err(SqlError::new(
                SqlState::InvalidArgumentForNtileFunction,
                "argument of ntile must be greater than zero",
            ));
        }
    };
    let (size, large_buckets) = (count / buckets, count % buckets);
    let rows_in_large_buckets = large_buckets * (size + 1);
    let bucket = if pos < rows_in_large_buckets {
        pos / (size + 1)
    } else {
        large_buckets + (pos - rows_in_large_buckets) / size.max(1)
    };
    Ok(Value::Integer(bucket as i64 + 1))
}
