//! Evaluates window functions, which give each row a value that depends on related rows.
//!
//! For each window, the rows are sorted by its PARTITION BY keys and then by its ORDER BY keys.
//! Each partition is then a run of rows, and most functions follow from positions in that run.
//! *Peers* are rows of a partition with equal ORDER BY keys. For the keys `[10, 20, 20, 35]`,
//! `row_number` gives 1, 2, 3, 4. `rank` uses the position of the first peer, and gives 1, 2, 2, 4.
//!
//! Aggregates and functions such as `first_value` see the row's *frame*, which `frame` computes.

use super::frame::{SlidingAggregate, WindowPartition};
use super::{Executor, PhysicalAggregate, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, RowSink};
use crate::plan::{OrderKey, WindowFrame, WindowFunction};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_sql_value::memory::value_bytes;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};

/// One compiled call of a window function, with its OVER clause.
#[derive(Clone, Debug, PartialEq)]
pub struct PhysicalWindow {
    pub function: WindowFunction,
    pub args: Vec<PhysicalExpr>,
    /// Set if `function` is `WindowFunction::Aggregate`.
    pub aggregate: Option<PhysicalAggregate>,
    pub partition_by: Vec<PhysicalExpr>,
    pub order_by: Vec<OrderKey<PhysicalExpr>>,
    pub frame: WindowFrame,
}

/// An input row with its evaluated sort keys.
pub(super) struct KeyedRow {
    /// The row's position in the input.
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
            let used_memory = self.buffer_bytes();
            let column = self.evaluate_window(&rows, window)?;
            self.restore_buffer_bytes(used_memory);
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

    /// The window's value for each of `rows`, in the same order.
    fn evaluate_window(&self, rows: &[Row], window: &PhysicalWindow) -> SqlResult<Vec<Value>> {
        let partition_key_count = window.partition_by.len();
        let mut keyed_rows: Vec<KeyedRow> = Vec::with_capacity(rows.len());
        for (pos, row) in rows.iter().enumerate() {
            let exprs =
                window.partition_by.iter().chain(window.order_by.iter().map(|key| &key.expr));
            let keys = exprs.map(|expr| self.evaluate(expr, row)).collect::<SqlResult<Vec<_>>>()?;
            self.charge_key(&keys)?;
            keyed_rows.push(KeyedRow { row_index: pos, keys });
        }
        keyed_rows.sort_by(|left, right| {
            let (left_partition, left_order) = left.keys.split_at(partition_key_count);
            let (right_partition, right_order) = right.keys.split_at(partition_key_count);
            left_partition
                .cmp(right_partition)
                .then_with(|| compare_keys(left_order, right_order, &window.order_by))
                .then(left.row_index.cmp(&right.row_index))
        });
        let mut values = vec![Value::Null; rows.len()];
        let mut remaining = &keyed_rows[..];
        while let Some(first) = remaining.first() {
            let partition_keys = &first.keys[..partition_key_count];
            let count =
                remaining.iter().take_while(|row| row.keys.starts_with(partition_keys)).count();
            let (partition, rest) = remaining.split_at(count);
            self.evaluate_partition(rows, partition, window, &mut values)?;
            remaining = rest;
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
        let descending = window.order_by.first().is_some_and(|key| key.descending);
        let partition = WindowPartition::new(keyed_rows, window.partition_by.len(), descending);
        let row = |pos: usize| &rows[keyed_rows[pos].row_index];
        // An argument is evaluated on a given row, and is NULL if the call omits it.
        let arg_at = |arg_index: usize, pos: usize| -> SqlResult<Value> {
            window.args.get(arg_index).map_or(Ok(Value::Null), |expr| self.evaluate(expr, row(pos)))
        };
        let first_arg_at = |pos: Option<usize>| pos.map_or(Ok(Value::Null), |pos| arg_at(0, pos));
        let mut sliding = window.aggregate.as_ref().map(SlidingAggregate::new);
        let (mut buckets, mut first_bucket_start) = (Value::Null, 0);
        for (pos, KeyedRow { row_index, .. }) in keyed_rows.iter().enumerate() {
            let peers = partition.peers(pos);
            let frame = || partition.frame(pos, &window.frame);
            values[*row_index] = match window.function {
                WindowFunction::Aggregate => match &mut sliding {
                    Some(sliding) => sliding.value(self, &frame(), &row)?,
                    None => Value::Null,
                },
                WindowFunction::RowNumber => Value::Integer(pos as i64 + 1),
                WindowFunction::Rank => Value::Integer(peers.start as i64 + 1),
                WindowFunction::DenseRank => Value::Integer(partition.peer_group(pos) as i64 + 1),
                WindowFunction::PercentRank => {
                    Value::Real(peers.start as f64 / (keyed_rows.len() - 1).max(1) as f64)
                }
                WindowFunction::CumeDist => Value::Real(peers.end as f64 / keyed_rows.len() as f64),
                WindowFunction::FirstValue => first_arg_at(frame().positions().next())?,
                WindowFunction::LastValue => first_arg_at(frame().positions().next_back())?,
                WindowFunction::NthValue => match arg_at(1, pos)? {
                    Value::Null => Value::Null,
                    Value::Integer(nth) if nth > 0 => {
                        let skip = usize::try_from(nth - 1).unwrap_or(usize::MAX);
                        first_arg_at(frame().positions().nth(skip))?
                    }
                    _ => return Err(invalid_nth_error()),
                },
                // The first row of the partition determines the bucket count. If that is NULL,
                // PostgreSQL starts over at the next row, whereas SQLite fails.
                WindowFunction::Ntile => {
                    if buckets.is_null() {
                        (buckets, first_bucket_start) = (arg_at(0, pos)?, pos);
                    }
                    if buckets.is_null() && !self.dialect.is_sqlite() {
                        continue;
                    }
                    ntile(&buckets, pos - first_bucket_start, keyed_rows.len())?
                }
                WindowFunction::Lag | WindowFunction::Lead => {
                    // The arguments are the value, the offset and the default.
                    let offset = match arg_at(1, pos)? {
                        _ if window.args.len() < 2 => 1,
                        // A NULL offset leaves the result NULL.
                        Value::Null => continue,
                        Value::Integer(offset) => offset,
                        _ => return Err(non_integer_offset_error()),
                    };
                    let is_lag = window.function == WindowFunction::Lag;
                    let offset = if is_lag { offset.saturating_neg() } else { offset };
                    // An offset too large for `isize`, of either sign, lies outside the partition.
                    let target =
                        pos.checked_add_signed(isize::try_from(offset).unwrap_or(isize::MAX));
                    match target.filter(|target| *target < keyed_rows.len()) {
                        Some(target) => arg_at(0, target)?,
                        None => arg_at(2, pos)?,
                    }
                }
            };
        }
        Ok(())
    }
}

fn non_integer_offset_error() -> SqlError {
    SqlError::new(SqlState::DatatypeMismatch, "offset of lag or lead must be an integer")
}

fn invalid_nth_error() -> SqlError {
    let message = "argument of nth_value must be greater than zero";
    SqlError::new(SqlState::InvalidArgumentForNthValueFunction, message)
}

/// Orders two rows by their evaluated ORDER BY keys, in the directions that `order_by` gives.
pub(super) fn compare_keys(
    left: &[Value],
    right: &[Value],
    order_by: &[OrderKey<PhysicalExpr>],
) -> Ordering {
    for ((left, right), key) in left.iter().zip(right).zip(order_by) {
        let order = super::sort::compare_values(left, right, key.descending, key.nulls_first);
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}

/// The bucket, counted from 1, of the row at `pos` when `count` rows are divided evenly. The
/// leading buckets take the remainder, so 7 rows in 3 buckets give the sizes 3, 2 and 2.
fn ntile(buckets: &Value, pos: usize, count: usize) -> SqlResult<Value> {
    let buckets = match buckets {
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
