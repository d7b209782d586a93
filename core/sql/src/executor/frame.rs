//! Window frames and sliding aggregates.

use super::aggregate::Accumulator;
use super::window::KeyedRow;
use super::{Executor, KeyInterner, PhysicalAggregate};
use crate::error::SqlResult;
use crate::parse::ast::{FrameBound, FrameExclusion, FrameUnit};
use crate::plan::WindowFrame;
use crate::value::{Decimal, Row, Value};
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;

/// EXCLUDE splits a frame into up to three ranges; any may be empty.
pub(super) type FrameRanges = [Range<usize>; 3];

pub(super) struct WindowPartition<'p> {
    rows: &'p [KeyedRow],
    /// Number of PARTITION BY keys, which precede the ORDER BY keys.
    width: usize,
    /// Peer group of each row.
    groups: Vec<usize>,
    /// Start of each peer group, followed by the partition length.
    starts: Vec<usize>,
    /// Direction of the first ORDER BY key.
    descending: bool,
    /// The rows whose first key is not NULL.
    non_null: Range<usize>,
}

impl<'p> WindowPartition<'p> {
    pub(super) fn new(
        rows: &'p [KeyedRow],
        width: usize,
        descending: bool,
    ) -> Self {
        let (mut groups, mut starts) = (Vec::with_capacity(rows.len()), Vec::new());
        for (pos, KeyedRow { keys, .. }) in rows.iter().enumerate() {
            if pos == 0 || keys[width..] != rows[pos - 1].keys[width..] {
                starts.push(pos);
            }
            groups.push(starts.len() - 1);
        }
        starts.push(rows.len());
        let is_null = |it: &KeyedRow| it.keys.get(width).is_some_and(Value::is_null);
        let first = rows.iter().position(|it| !is_null(it)).unwrap_or(rows.len());
        let count = rows[first..].iter().take_while(|it| !is_null(it)).count();
        Self { rows, width, groups, starts, descending, non_null: first..first + count }
    }

    pub(super) fn group(&self, pos: usize) -> usize {
        self.groups[pos]
    }

    pub(super) fn peers(&self, pos: usize) -> Range<usize> {
        let group = self.groups[pos];
        self.starts[group]..self.starts[group + 1]
    }

    pub(super) fn frame(&self, pos: usize, frame: &WindowFrame) -> FrameRanges {
        let from = self.edge(pos, frame, &frame.from, false);
        let to = self.edge(pos, frame, &frame.to, true).max(from);
        let excluded = match frame.exclusion {
            FrameExclusion::NoOthers => return [from..to, 0..0, 0..0],
            FrameExclusion::CurrentRow => pos..pos + 1,
            FrameExclusion::Group | FrameExclusion::Ties => self.peers(pos),
        };
        let is_in = frame.exclusion == FrameExclusion::Ties && (from..to).contains(&pos);
        let current = if is_in { pos..pos + 1 } else { 0..0 };
        [from..to.min(excluded.start).max(from), current, from.max(excluded.end).min(to)..to]
    }

    /// Inclusive start or exclusive end of a frame.
    fn edge(
        &self,
        pos: usize,
        frame: &WindowFrame,
        edge: &FrameBound<Value>,
        is_end: bool,
    ) -> usize {
        let len = self.rows.len();
        let (offset, is_before) = match edge {
            FrameBound::UnboundedPreceding => return 0,
            FrameBound::UnboundedFollowing => return len,
            FrameBound::CurrentRow => (&Value::Integer(0), true),
            FrameBound::Preceding(offset) => (offset, true),
            FrameBound::Following(offset) => (offset, false),
        };
        let count = match offset {
            Value::Integer(offset) => usize::try_from(*offset).unwrap_or(usize::MAX),
            _ => 0,
        };
        let shift = |from: usize| {
            let from = from + usize::from(is_end);
            if is_before { from.saturating_sub(count) } else { from.saturating_add(count) }
        };
        match frame.unit {
            FrameUnit::Rows => shift(pos).min(len),
            FrameUnit::Groups => self.starts[shift(self.groups[pos]).min(self.starts.len() - 1)],
            FrameUnit::Range => {
                let peers = self.peers(pos);
                // The RANGE frame of a NULL key is its peer group.
                if *edge == FrameBound::CurrentRow || !self.non_null.contains(&pos) {
                    return if is_end { peers.end } else { peers.start };
                }
                self.range_boundary(pos, offset, is_before, is_end)
            }
        }
    }

    /// Binary search for the boundary of a RANGE frame with an offset.
    fn range_boundary(&self, pos: usize, offset: &Value, is_before: bool, is_end: bool) -> usize {
        let key = |it: &KeyedRow| it.keys[self.width].clone();
        let is_less = is_before != self.descending;
        let bound = Bound::new(&key(&self.rows[pos]), offset, is_less);
        let comes_before = |it: &KeyedRow| {
            let order = bound.order(&key(it));
            let order = if self.descending { order.reverse() } else { order };
            order == Ordering::Less || is_end && order == Ordering::Equal
        };
        self.non_null.start + self.rows[self.non_null.clone()].partition_point(comes_before)
    }
}

/// A key plus an offset, widened against overflow.
enum Bound {
    Integer(i128),
    Exact(Decimal),
    Real(f64),
}

impl Bound {
    fn new(key: &Value, offset: &Value, is_less: bool) -> Self {
        if let (Value::Integer(key), Value::Integer(offset)) = (key, offset) {
            let (key, offset) = (i128::from(*key), i128::from(*offset));
            return Self::Integer(if is_less { key - offset } else { key + offset });
        }
        let exact = |value: &Value| match value {
            Value::Integer(number) => Some(Decimal::from(*number)),
            Value::Numeric(number) => Some(number.clone()),
            _ => None,
        };
        if let (Some(key), Some(offset)) = (exact(key), exact(offset)) {
            let bound = key.try_add(&if is_less { offset.negated() } else { offset });
            // On overflow, the bound lies beyond every key.
            return bound
                .map_or(Self::Real(if is_less { f64::MIN } else { f64::MAX }), Self::Exact);
        }
        let real = |value: &Value| match value {
            Value::Integer(number) => *number as f64,
            Value::Real(number) => *number,
            Value::Numeric(number) => number.to_f64(),
            _ => 0.0,
        };
        Self::Real(if is_less { real(key) - real(offset) } else { real(key) + real(offset) })
    }

    fn order(&self, key: &Value) -> Ordering {
        match (self, key) {
            (Self::Integer(bound), Value::Integer(key)) => i128::from(*key).cmp(bound),
            (Self::Integer(bound), key) => key.cmp(&Value::Real(*bound as f64)),
            (Self::Exact(bound), key) => key.cmp(&Value::Numeric(bound.clone())),
            (Self::Real(bound), key) => key.cmp(&Value::Real(*bound)),
        }
    }
}

/// Updates incrementally if departing rows can be retracted; otherwise recomputes.
pub(super) struct SlidingAggregate<'c> {
    call: &'c PhysicalAggregate,
    state: Accumulator,
    seen: KeyInterner,
    ranges: FrameRanges,
    value: Option<Value>,
}

impl<'c> SlidingAggregate<'c> {
    pub(super) fn new(call: &'c PhysicalAggregate) -> Self {
        let state = Accumulator::new(call.function);
        Self { call, state, seen: KeyInterner::default(), ranges: [0..0, 0..0, 0..0], value: None }
    }

    pub(super) fn value<'r>(
        &mut self,
        executor: &Executor<'_>,
        ranges: &FrameRanges,
        row: &dyn Fn(usize) -> &'r Row,
    ) -> SqlResult<Value> {
        if let Some(value) = self.value.as_ref().filter(|_| self.ranges == *ranges) {
            return Ok(value.clone());
        }
        let (old, new) = (self.ranges[0].clone(), ranges[0].clone());
        let is_contiguous = |ranges: &FrameRanges| ranges[1].is_empty() && ranges[2].is_empty();
        let mut is_incremental = is_contiguous(&self.ranges)
            && is_contiguous(ranges)
            && old.start <= new.start
            && new.start <= old.end
            && old.end <= new.end;
        for pos in old.start..new.start {
            is_incremental =
                is_incremental && executor.retract(self.call, row(pos), &mut self.state)?;
            if !is_incremental {
                break;
            }
        }
        let rest = if is_incremental {
            [old.end..new.end, 0..0, 0..0]
        } else {
            (self.state, self.seen) =
                (Accumulator::new(self.call.function), KeyInterner::default());
            ranges.clone()
        };
        for pos in rest.into_iter().flatten() {
            executor.charge_rows(1)?;
            executor.accumulate(self.call, row(pos), 0, &mut self.state, &mut self.seen)?;
        }
        let value = self.state.result(self.call.function, executor.dialect)?;
        (self.ranges, self.value) = (ranges.clone(), Some(value.clone()));
        Ok(value)
    }
}
