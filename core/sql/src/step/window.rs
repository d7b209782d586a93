//! Sort-based evaluation of window functions.

use super::frame::{Part, Sliding};
use super::{Call, Code, Go, Run, See, Seen, Step};
use crate::plan::{Frame, WindowFunction};
use crate::problem::{Outcome, Problem};
use crate::value::{Row, Value};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;

#[derive(Clone, Debug, PartialEq)]
pub struct Window {
    pub function: WindowFunction,
    pub given: Vec<Code>,
    pub call: Option<Call>,
    pub partition: Vec<Code>,
    /// ORDER BY: expression, descending, nulls first.
    pub order: Vec<(Code, bool, bool)>,
    pub frame: Frame,
}

/// A row index with its PARTITION BY keys, then its ORDER BY keys.
pub(super) type Placed = (usize, Vec<Value>);

impl Run<'_> {
    pub(super) fn windows(
        &self,
        input: &Step,
        windows: &[Window],
        see: &mut See<'_>,
    ) -> Outcome<Go> {
        let rows = self.all(input)?;
        let mut columns = Vec::with_capacity(windows.len());
        for window in windows {
            self.holds(rows.len())?;
            columns.push(self.window(&rows, window)?);
        }
        let mut wide = Vec::new();
        for (at, row) in rows.iter().enumerate() {
            wide.clear();
            wide.extend_from_slice(row);
            wide.extend(columns.iter().map(|column| column[at].clone()));
            if see(Seen::passing(&wide))? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }

    fn window(&self, rows: &[Row], window: &Window) -> Outcome<Vec<Value>> {
        let width = window.partition.len();
        let mut placed: Vec<Placed> = Vec::with_capacity(rows.len());
        for (at, row) in rows.iter().enumerate() {
            let codes = window.partition.iter().chain(window.order.iter().map(|it| &it.0));
            let keys = codes.map(|code| self.evaluate(code, row)).collect::<Outcome<_>>()?;
            placed.push((at, keys));
        }
        placed.sort_by(|one, other| {
            let partition = one.1[..width].cmp(&other.1[..width]);
            let order = || in_order(&one.1[width..], &other.1[width..], &window.order);
            partition.then_with(order).then(one.0.cmp(&other.0))
        });
        let mut values = vec![Value::Null; rows.len()];
        let mut from = 0;
        while from < placed.len() {
            let same = |it: &&Placed| it.1[..width] == placed[from].1[..width];
            let count = placed[from..].iter().take_while(same).count();
            self.partition(rows, &placed[from..from + count], window, &mut values)?;
            from += count;
        }
        Ok(values)
    }

    fn partition(
        &self,
        rows: &[Row],
        placed: &[Placed],
        window: &Window,
        values: &mut [Value],
    ) -> Outcome<()> {
        let part = Part::new(placed, window.partition.len(), window.order.first());
        let row = |at: usize| &rows[placed[at].0];
        let given = |which: usize, at: usize| -> Outcome<Value> {
            window.given.get(which).map_or(Ok(Value::Null), |code| self.evaluate(code, row(at)))
        };
        let of = |at: Option<usize>| at.map_or(Ok(Value::Null), |at| given(0, at));
        let mut sliding = window.call.as_ref().map(Sliding::new);
        for (at, (place, _)) in placed.iter().enumerate() {
            let peers = part.peers(at);
            values[*place] = match window.function {
                WindowFunction::Aggregate => match &mut sliding {
                    Some(sliding) => sliding.value(self, &part.frame(at, &window.frame), &row)?,
                    None => Value::Null,
                },
                WindowFunction::RowNumber => Value::Integer(at as i64 + 1),
                WindowFunction::Rank => Value::Integer(peers.start as i64 + 1),
                WindowFunction::DenseRank => Value::Integer(part.group(at) as i64 + 1),
                WindowFunction::PercentRank => {
                    Value::Real(peers.start as f64 / (placed.len() - 1).max(1) as f64)
                }
                WindowFunction::CumeDist => Value::Real(peers.end as f64 / placed.len() as f64),
                WindowFunction::FirstValue => {
                    of(part.frame(at, &window.frame).into_iter().flatten().next())?
                }
                WindowFunction::LastValue => {
                    of(part.frame(at, &window.frame).into_iter().flatten().next_back())?
                }
                WindowFunction::NthValue => match given(1, at)? {
                    Value::Null => Value::Null,
                    Value::Integer(nth) if nth > 0 => {
                        let skip = usize::try_from(nth - 1).unwrap_or(usize::MAX);
                        of(nth_of(&part.frame(at, &window.frame), skip))?
                    }
                    _ => {
                        return Err(Problem::new("nth_value takes the number of a row, 1 or more"));
                    }
                },
                // The first row of the partition determines the bucket count.
                WindowFunction::Ntile => ntile(&given(0, 0)?, at, placed.len())?,
                WindowFunction::Lag | WindowFunction::Lead => {
                    let by = match given(1, at)? {
                        Value::Integer(by) => by,
                        _ if window.given.len() < 2 => 1,
                        Value::Null => continue,
                        _ => return Err(Problem::new("lag and lead go a whole number of rows")),
                    };
                    let is_back = window.function == WindowFunction::Lag;
                    let by = if is_back { by.saturating_neg() } else { by };
                    let other = at.checked_add_signed(isize::try_from(by).unwrap_or(isize::MAX));
                    match other.filter(|it| *it < placed.len()) {
                        Some(other) => given(0, other)?,
                        None => given(2, at)?,
                    }
                }
            };
        }
        Ok(())
    }
}

fn nth_of(pieces: &[Range<usize>], mut skip: usize) -> Option<usize> {
    for piece in pieces {
        if skip < piece.len() {
            return Some(piece.start + skip);
        }
        skip -= piece.len();
    }
    None
}

fn in_order(one: &[Value], other: &[Value], order: &[(Code, bool, bool)]) -> Ordering {
    for ((one, other), (_, descending, nulls_first)) in one.iter().zip(other).zip(order) {
        let order = super::sort::by_key(one, other, *descending, *nulls_first);
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}

/// One-based bucket of a row; leading buckets take the remainder.
fn ntile(parts: &Value, at: usize, count: usize) -> Outcome<Value> {
    let parts = match parts {
        Value::Null => return Ok(Value::Null),
        Value::Integer(parts) if *parts > 0 => usize::try_from(*parts).unwrap_or(usize::MAX),
        _ => return Err(Problem::new("ntile takes a number of parts, 1 or more")),
    };
    let (size, longer) = (count / parts, count % parts);
    let in_longer = longer * (size + 1);
    let part =
        if at < in_longer { at / (size + 1) } else { longer + (at - in_longer) / size.max(1) };
    Ok(Value::Integer(part as i64 + 1))
}
