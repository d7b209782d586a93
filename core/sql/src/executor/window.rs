//! Sort-based evaluation of window functions.

use super::frame::{SlidingAggregate, WindowPartition};
use super::{Executor, PhysicalAggregate, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, RowSink};
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::plan::{WindowFrame, WindowFunction};
use crate::value::{Row, Value};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;

#[derive(Clone, Debug, PartialEq)]
pub struct PhysicalWindow {
    pub function: WindowFunction,
    pub args: Vec<PhysicalExpr>,
    pub call: Option<PhysicalAggregate>,
    pub partition: Vec<PhysicalExpr>,
    /// ORDER BY: expression, descending, nulls first.
    pub order: Vec<(PhysicalExpr, bool, bool)>,
    pub frame: WindowFrame,
}

/// An input row with its evaluated sort keys.
pub(super) struct KeyedRow {
    row_index: usize,
    /// The PARTITION BY keys, followed by the ORDER BY keys.
    pub(super) keys: Vec<Value>,
}

impl Executor<'_> {
    pub(super) fn windows(
        &self,
        input: &PhysicalPlan,
        windows: &[PhysicalWindow],
        visit: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let rows = self.collect_rows(input)?;
        let mut columns = Vec::with_capacity(windows.len());
        for window in windows {
            self.charge_memory(rows.len())?;
            columns.push(self.window(&rows, window)?);
        }
        let mut output = Vec::new();
        for (pos, row) in rows.iter().enumerate() {
            output.clear();
            output.extend_from_slice(row);
            output.extend(columns.iter().map(|column| column[pos].clone()));
            if visit(RowRef::transient(&output))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    fn window(&self, rows: &[Row], window: &PhysicalWindow) -> SqlResult<Vec<Value>> {
        let width = window.partition.len();
        let mut keyed: Vec<KeyedRow> = Vec::with_capacity(rows.len());
        for (pos, row) in rows.iter().enumerate() {
            let exprs = window.partition.iter().chain(window.order.iter().map(|it| &it.0));
            let keys = exprs.map(|expr| self.evaluate(expr, row)).collect::<SqlResult<_>>()?;
            keyed.push(KeyedRow { row_index: pos, keys });
        }
        keyed.sort_by(|one, other| {
            let partition = one.keys[..width].cmp(&other.keys[..width]);
            let order = || compare_keys(&one.keys[width..], &other.keys[width..], &window.order);
            partition.then_with(order).then(one.row_index.cmp(&other.row_index))
        });
        let mut values = vec![Value::Null; rows.len()];
        let mut from = 0;
        while from < keyed.len() {
            let same = |it: &&KeyedRow| it.keys[..width] == keyed[from].keys[..width];
            let count = keyed[from..].iter().take_while(same).count();
            self.evaluate_partition(rows, &keyed[from..from + count], window, &mut values)?;
            from += count;
        }
        Ok(values)
    }

    fn evaluate_partition(
        &self,
        rows: &[Row],
        keyed: &[KeyedRow],
        window: &PhysicalWindow,
        values: &mut [Value],
    ) -> SqlResult<()> {
    let descending = window.order.first().is_some_and(|(_, descending, _)| *descending);
        let part = WindowPartition::new(keyed, window.partition.len(), descending);
        let row = |pos: usize| &rows[keyed[pos].row_index];
        let arg = |which: usize, pos: usize| -> SqlResult<Value> {
            window.args.get(which).map_or(Ok(Value::Null), |expr| self.evaluate(expr, row(pos)))
        };
        let value_at = |pos: Option<usize>| pos.map_or(Ok(Value::Null), |pos| arg(0, pos));
        let mut sliding = window.call.as_ref().map(SlidingAggregate::new);
        for (pos, KeyedRow { row_index, .. }) in keyed.iter().enumerate() {
            let peers = part.peers(pos);
            values[*row_index] = match window.function {
                WindowFunction::Aggregate => match &mut sliding {
                    Some(sliding) => sliding.value(self, &part.frame(pos, &window.frame), &row)?,
                    None => Value::Null,
                },
                WindowFunction::RowNumber => Value::Integer(pos as i64 + 1),
                WindowFunction::Rank => Value::Integer(peers.start as i64 + 1),
                WindowFunction::DenseRank => Value::Integer(part.group(pos) as i64 + 1),
                WindowFunction::PercentRank => {
                    Value::Real(peers.start as f64 / (keyed.len() - 1).max(1) as f64)
                }
                WindowFunction::CumeDist => Value::Real(peers.end as f64 / keyed.len() as f64),
                WindowFunction::FirstValue => {
                    value_at(part.frame(pos, &window.frame).into_iter().flatten().next())?
                }
                WindowFunction::LastValue => {
                    value_at(part.frame(pos, &window.frame).into_iter().flatten().next_back())?
                }
                WindowFunction::NthValue => match arg(1, pos)? {
                    Value::Null => Value::Null,
                    Value::Integer(nth) if nth > 0 => {
                        let skip = usize::try_from(nth - 1).unwrap_or(usize::MAX);
                        value_at(nth_of(&part.frame(pos, &window.frame), skip))?
                    }
                    _ => {
                        return Err(SqlError::new(
                            SqlState::InvalidArgumentForNthValueFunction, "argument of nth_value must be greater than zero",
                        ));
                    }
                },
                // The first row of the partition determines the bucket count.
                WindowFunction::Ntile => ntile(&arg(0, 0)?, pos, keyed.len())?,
                WindowFunction::Lag | WindowFunction::Lead => {
                    let offset = match arg(1, pos)? {
                        Value::Integer(offset) => offset,
                        _ if window.args.len() < 2 => 1,
                        Value::Null => continue,
                        _ => return Err(SqlError::new(SqlState::DatatypeMismatch, "offset of lag or lead must be an integer")),
                    };
                    let is_back = window.function == WindowFunction::Lag;
                    let offset = if is_back { offset.saturating_neg() } else { offset };
                    let target =
                        pos.checked_add_signed(isize::try_from(offset).unwrap_or(isize::MAX));
                    match target.filter(|it| *it < keyed.len()) {
                        Some(target) => arg(0, target)?,
                        None => arg(2, pos)?,
                    }
                }
            };
        }
        Ok(())
    }
}

fn nth_of(ranges: &[Range<usize>], mut skip: usize) -> Option<usize> {
    for range in ranges {
        if skip < range.len() {
            return Some(range.start + skip);
        }
        skip -= range.len();
    }
    None
}

fn compare_keys(one: &[Value], other: &[Value], order: &[(PhysicalExpr, bool, bool)]) -> Ordering {
    for ((one, other), (_, descending, nulls_first)) in one.iter().zip(other).zip(order) {
        let order = super::sort::compare_values(one, other, *descending, *nulls_first);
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
        _ => return Err(SqlError::new(SqlState::InvalidArgumentForNtileFunction, "argument of ntile must be greater than zero")),
    };
    let (size, longer) = (count / buckets, count % buckets);
    let in_longer = longer * (size + 1);
    let part =
        if pos < in_longer { pos / (size + 1) } else { longer + (pos - in_longer) / size.max(1) };
    Ok(Value::Integer(part as i64 + 1))
}
