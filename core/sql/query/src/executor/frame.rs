//! Finds the *frame* of each row of a window partition, and computes aggregates over those frames.
//!
//! A frame is the run of rows around the current one that a window function sees. Its bounds are
//! measured in one of three units. With the sorted keys `[10, 20, 20, 35]` and the last row as the
//! current one, a frame from `1 PRECEDING` to the current row holds:
//!
//! - with ROWS, one earlier row: `[20, 35]`;
//! - with GROUPS, one earlier group of *peers*, which are rows with equal keys: `[20, 20, 35]`;
//! - with RANGE, the rows whose key is at least 35 - 1, found by binary search: `[35]`.
//!
//! Aggregating each frame from scratch would take quadratic time. Frames usually move forward by a
//! little, so [`SlidingAggregate`] adds the rows that enter and subtracts those that leave.

use super::accumulator::Accumulator;
use super::scans::is_volatile;
use super::window::KeyedRow;
use super::{Executor, KeyInterner, PhysicalAggregate};
use crate::plan::WindowFrame;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;
use shardlab_sql_syntax::ast::{FrameBound, FrameExclusion, FrameUnit};
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{Decimal, Dialect, Interval, Row, SqlResult, Value, binary_op};

/// The rows of a frame, as positions in the partition. An EXCLUDE clause can cut a hole into a
/// frame, and may then put the current row back. Any of the ranges may be empty.
#[derive(Clone, Default, PartialEq)]
pub(super) struct FrameRanges {
    /// The rows before the hole, which is the whole frame if there is none.
    before: Range<usize>,
    current: Range<usize>,
    after: Range<usize>,
}

impl FrameRanges {
    fn contiguous(rows: Range<usize>) -> Self {
        Self { before: rows, ..Self::default() }
    }

    fn is_contiguous(&self) -> bool {
        self.current.is_empty() && self.after.is_empty()
    }

    /// The positions of the frame's rows, in order. `nth` skips to a position in constant time.
    pub(super) fn positions(self) -> impl DoubleEndedIterator<Item = usize> {
        self.before.chain(self.current).chain(self.after)
    }
}

/// One end of a frame. The start is inclusive, and the end exclusive.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Edge {
    Start,
    End,
}

/// The side of the current row on which a bound lies, in sort order.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Preceding,
    Following,
}

/// The sorted rows of one window partition, indexed for finding frames.
pub(super) struct WindowPartition<'p> {
    rows: &'p [KeyedRow],
    /// Number of PARTITION BY keys, which precede the ORDER BY keys.
    partition_key_count: usize,
    /// Peer group of each row. Peers are rows with equal ORDER BY keys.
    peer_groups: Vec<usize>,
    /// Start of each peer group, followed by the partition length.
    group_starts: Vec<usize>,
    /// Direction of the first ORDER BY key.
    descending: bool,
    /// The rows whose first ORDER BY key is not NULL.
    non_null: Range<usize>,
}

impl<'p> WindowPartition<'p> {
    pub(super) fn new(rows: &'p [KeyedRow], partition_key_count: usize, descending: bool) -> Self {
        let (mut peer_groups, mut group_starts) = (Vec::with_capacity(rows.len()), Vec::new());
        for (pos, KeyedRow { keys, .. }) in rows.iter().enumerate() {
            if pos == 0 || keys[partition_key_count..] != rows[pos - 1].keys[partition_key_count..]
            {
                group_starts.push(pos);
            }
            peer_groups.push(group_starts.len() - 1);
        }
        group_starts.push(rows.len());
        // Sorting has put the NULL keys at one end, so the other rows are contiguous.
        let is_null =
            |row: &KeyedRow| row.keys.get(partition_key_count).is_some_and(Value::is_null);
        let first = rows.iter().position(|row| !is_null(row)).unwrap_or(rows.len());
        let count = rows[first..].iter().take_while(|row| !is_null(row)).count();
        Self {
            rows,
            partition_key_count,
            peer_groups,
            group_starts,
            descending,
            non_null: first..first + count,
        }
    }

    pub(super) fn peer_group(&self, pos: usize) -> usize {
        self.peer_groups[pos]
    }

    /// The row at `pos` and all rows with the same ORDER BY keys.
    pub(super) fn peers(&self, pos: usize) -> Range<usize> {
        let group = self.peer_groups[pos];
        self.group_starts[group]..self.group_starts[group + 1]
    }

    pub(super) fn frame(&self, pos: usize, frame: &WindowFrame) -> FrameRanges {
        let start = self.bound_position(pos, frame.unit, &frame.start, Edge::Start);
        let end = self.bound_position(pos, frame.unit, &frame.end, Edge::End).max(start);
        let excluded = match frame.exclusion {
            FrameExclusion::NoOthers => return FrameRanges::contiguous(start..end),
            FrameExclusion::CurrentRow => pos..pos + 1,
            FrameExclusion::Group | FrameExclusion::Ties => self.peers(pos),
        };
        let keeps_current_row =
            frame.exclusion == FrameExclusion::Ties && (start..end).contains(&pos);
        FrameRanges {
            before: start..excluded.start.clamp(start, end),
            current: if keeps_current_row { pos..pos + 1 } else { 0..0 },
            after: excluded.end.clamp(start, end)..end,
        }
    }

    /// The position of one edge of the frame of the row at `pos`.
    fn bound_position(
        &self,
        pos: usize,
        unit: FrameUnit,
        bound: &FrameBound<Value>,
        edge: Edge,
    ) -> usize {
        let is_end = edge == Edge::End;
        let len = self.rows.len();
        let (offset, direction) = match bound {
            FrameBound::UnboundedPreceding => return 0,
            FrameBound::UnboundedFollowing => return len,
            FrameBound::CurrentRow => (&Value::Integer(0), Direction::Preceding),
            FrameBound::Preceding(offset) => (offset, Direction::Preceding),
            FrameBound::Following(offset) => (offset, Direction::Following),
        };
        let offset_in_rows_or_groups = match offset {
            Value::Integer(offset) => usize::try_from(*offset).unwrap_or(usize::MAX),
            // Only RANGE frames have other offsets, and they do not use this count.
            _ => 0,
        };
        // Moves a row's or group's number by the offset. An end lies one further, being exclusive.
        let shift = |start: usize| {
            let start = start + usize::from(is_end);
            match direction {
                Direction::Preceding => start.saturating_sub(offset_in_rows_or_groups),
                Direction::Following => start.saturating_add(offset_in_rows_or_groups),
            }
        };
        match unit {
            FrameUnit::Rows => shift(pos).min(len),
            FrameUnit::Groups => {
                self.group_starts[shift(self.peer_groups[pos]).min(self.group_starts.len() - 1)]
            }
            FrameUnit::Range => {
                let peers = self.peers(pos);
                // No offset applies to NULL, or to the strings and blobs that SQLite allows as
                // keys, so their bounds are those of the peer group.
                let key = self.rows[pos].keys.get(self.partition_key_count);
                let ignores_offset =
                    matches!(key, Some(Value::Null | Value::Text(_) | Value::Bytes(_)));
                if *bound == FrameBound::CurrentRow || ignores_offset {
                    return if is_end { peers.end } else { peers.start };
                }
                self.range_boundary(pos, offset, direction, edge)
            }
        }
    }

    /// Binary search for the boundary of a RANGE frame with an offset.
    fn range_boundary(
        &self,
        pos: usize,
        offset: &Value,
        direction: Direction,
        edge: Edge,
    ) -> usize {
        let is_end = edge == Edge::End;
        let key = |row: &KeyedRow| row.keys[self.partition_key_count].clone();
        // In descending order, the preceding rows have the larger keys.
        let subtract = match direction {
            Direction::Preceding => !self.descending,
            Direction::Following => self.descending,
        };
        let current = key(&self.rows[pos]);
        let bound = match RangeBound::new(&current, offset, subtract) {
            // As in PostgreSQL, infinity minus infinity admits every number.
            RangeBound::Real(bound) if bound.is_nan() && current != Value::Real(f64::NAN) => {
                let is_lower_bound = match edge {
                    Edge::Start => !self.descending,
                    Edge::End => self.descending,
                };
                RangeBound::Real(if is_lower_bound { f64::NEG_INFINITY } else { f64::INFINITY })
            }
            bound => bound,
        };
        // Rows that equal the bound are in the frame: after its start, but before its end.
        let comes_before = |row: &KeyedRow| {
            let order = bound.compare_key(&key(row));
            let order = if self.descending { order.reverse() } else { order };
            order == Ordering::Less || (is_end && order == Ordering::Equal)
        };
        self.non_null.start + self.rows[self.non_null.clone()].partition_point(comes_before)
    }
}

/// The edge of a RANGE frame: an ORDER BY value plus or minus an offset, widened against overflow.
enum RangeBound {
    Integer(i128),
    Decimal(Decimal),
    Real(f64),
    Temporal(Value),
    /// Out of range, so that every key compares with the bound in this way.
    Overflow(Ordering),
}

impl RangeBound {
    /// Computes `key + offset` or `key - offset`, exactly if both are exact.
    fn new(key: &Value, offset: &Value, subtract: bool) -> Self {
        if let Value::Interval(interval) = offset {
            return Self::temporal(key, *interval, subtract);
        }
        if let (Value::Integer(key), Value::Integer(offset)) = (key, offset) {
            let (key, offset) = (i128::from(*key), i128::from(*offset));
            return Self::Integer(if subtract { key - offset } else { key + offset });
        }
        let to_decimal = |value: &Value| match value {
            Value::Integer(number) => Some(Decimal::from(*number)),
            Value::Numeric(number) => Some(number.clone()),
            _ => None,
        };
        if let (Some(key), Some(offset)) = (to_decimal(key), to_decimal(offset)) {
            let bound = key.try_add(&if subtract { offset.negated() } else { offset });
            return bound.map_or(Self::overflow(subtract), Self::Decimal);
        }
        let to_float = |value: &Value| match value {
            Value::Integer(number) => *number as f64,
            Value::Real(number) => *number,
            Value::Float4(number) => f64::from(*number),
            Value::Numeric(number) => number.to_f64(),
            _ => 0.0,
        };
        Self::Real(if subtract {
            to_float(key) - to_float(offset)
        } else {
            to_float(key) + to_float(offset)
        })
    }

    fn temporal(key: &Value, offset: Interval, subtract: bool) -> Self {
        let (op, sign) = if subtract { (BinaryOp::Subtract, -1_i64) } else { (BinaryOp::Add, 1) };
        // Unlike ordinary arithmetic on times, a frame does not wrap around at midnight.
        if let Value::Time(micros) = key {
            return Self::Temporal(Value::Time(
                micros.saturating_add(sign.saturating_mul(offset.micros)),
            ));
        }
        let bound = binary_op(op, key, &Value::Interval(offset), Dialect::Postgres);
        bound.map_or(Self::overflow(subtract), Self::Temporal)
    }

    /// A bound below every key if a subtraction has overflowed, and otherwise above every key.
    fn overflow(subtract: bool) -> Self {
        Self::Overflow(if subtract { Ordering::Greater } else { Ordering::Less })
    }

    /// How `key` compares with this bound.
    fn compare_key(&self, key: &Value) -> Ordering {
        match (self, key) {
            (Self::Integer(bound), Value::Integer(key)) => i128::from(*key).cmp(bound),
            (Self::Integer(bound), key) => key.cmp(&Value::Real(*bound as f64)),
            (Self::Temporal(bound), key) => key.cmp(bound),
            (Self::Overflow(order), _) => *order,
            (Self::Decimal(bound), key) => key.cmp(&Value::Numeric(bound.clone())),
            (Self::Real(bound), key) => key.cmp(&Value::Real(*bound)),
        }
    }
}

/// An aggregate over a moving frame. It updates incrementally if the rows that leave the frame can
/// be retracted (subtracted from the state), and recomputes otherwise.
pub(super) struct SlidingAggregate<'c> {
    call: &'c PhysicalAggregate,
    /// Retracting a row evaluates the call's expressions again. Volatile ones would then subtract
    /// a value other than the one that was added.
    is_volatile: bool,
    state: Accumulator,
    distinct_values: KeyInterner,
    /// The frame that `state` and `cached_result` currently cover.
    ranges: FrameRanges,
    cached_result: Option<Value>,
    /// The memory that `state` and `distinct_values` have been charged.
    charged_bytes: u64,
}

impl<'c> SlidingAggregate<'c> {
    pub(super) fn new(call: &'c PhysicalAggregate) -> Self {
        let state = Accumulator::new(call.function);
        Self {
            call,
            is_volatile: call.exprs().any(is_volatile),
            state,
            distinct_values: KeyInterner::default(),
            ranges: FrameRanges::default(),
            cached_result: None,
            charged_bytes: 0,
        }
    }

    /// The aggregate over the frame `ranges`. `row_at` returns the row at a position.
    pub(super) fn value<'r>(
        &mut self,
        executor: &Executor<'_>,
        ranges: &FrameRanges,
        row_at: &dyn Fn(usize) -> &'r Row,
    ) -> SqlResult<Value> {
        if self.ranges == *ranges
            && let Some(value) = &self.cached_result
        {
            return Ok(value.clone());
        }
        let is_state_reusable = self.retract_to(executor, ranges, row_at)?;
        if !is_state_reusable {
            self.state = Accumulator::new(self.call.function);
            self.distinct_values = KeyInterner::default();
            executor.meter.memory.release(core::mem::take(&mut self.charged_bytes));
        }
        let ranges_to_add = if is_state_reusable {
            FrameRanges::contiguous(self.ranges.before.end..ranges.before.end)
        } else {
            ranges.clone()
        };
        let used_memory = executor.buffer_bytes();
        // The whole frame is one aggregation group.
        let group_id = 0;
        for pos in ranges_to_add.positions() {
            // Count the row against the statement's work limit.
            executor.charge_rows(1)?;
            executor.accumulate(
                self.call,
                row_at(pos),
                group_id,
                &mut self.state,
                &mut self.distinct_values,
            )?;
        }
        self.charged_bytes += executor.buffer_bytes().saturating_sub(used_memory);
        // A buffered aggregate goes through all its inputs again for each result.
        if let Accumulator::Buffered(inputs) = &self.state {
            executor.charge_rows(inputs.len())?;
        }
        let value = executor.charge_value(self.state.result(self.call, executor.dialect)?)?;
        self.ranges = ranges.clone();
        self.cached_result = Some(value.clone());
        Ok(value)
    }

    /// Subtracts the rows that precede the new frame. Returns false if the frame did not simply
    /// slide forward, or a row cannot be subtracted. The state must then be rebuilt.
    fn retract_to<'r>(
        &mut self,
        executor: &Executor<'_>,
        ranges: &FrameRanges,
        row_at: &dyn Fn(usize) -> &'r Row,
    ) -> SqlResult<bool> {
        let (old, new) = (&self.ranges.before, &ranges.before);
        // The state can be reused if neither frame has a hole, the new one starts within the old
        // one or at its end, and no row leaves at the back. From 2..5 to 3..6, for example, row 2
        // is subtracted here, and the caller adds row 5.
        let slides_forward = self.ranges.is_contiguous()
            && ranges.is_contiguous()
            && (old.start..=old.end).contains(&new.start)
            && old.end <= new.end;
        let has_leaving_rows = old.start < new.start;
        if !slides_forward || (self.is_volatile && has_leaving_rows) {
            return Ok(false);
        }
        for pos in old.start..new.start {
            if !executor.retract(self.call, row_at(pos), &mut self.state)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
