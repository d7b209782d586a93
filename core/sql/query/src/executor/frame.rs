//! Window frames and sliding aggregates.

use super::aggregate::Accumulator;
use super::window::KeyedRow;
use super::{Executor, KeyInterner, PhysicalAggregate};
use crate::plan::WindowFrame;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;
use shardlab_sql_syntax::ast::{FrameBound, FrameExclusion, FrameUnit};
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{Decimal, Dialect, Interval, Row, SqlResult, Value, binary_op};

/// EXCLUDE splits a frame into the rows before the excluded ones, the current row if it is kept,
/// and the rows after them. Any range may be empty; without EXCLUDE only the first is used.
pub(super) type FrameRanges = [Range<usize>; 3];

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
        let is_null = |it: &KeyedRow| it.keys.get(partition_key_count).is_some_and(Value::is_null);
        let first = rows.iter().position(|it| !is_null(it)).unwrap_or(rows.len());
        let count = rows[first..].iter().take_while(|it| !is_null(it)).count();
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

    pub(super) fn peers(&self, pos: usize) -> Range<usize> {
        let group = self.peer_groups[pos];
        self.group_starts[group]..self.group_starts[group + 1]
    }

    pub(super) fn frame(&self, pos: usize, frame: &WindowFrame) -> FrameRanges {
        let start = self.bound_position(pos, frame, &frame.start, /* is_end */ false);
        let end = self.bound_position(pos, frame, &frame.end, /* is_end */ true).max(start);
        let excluded = match frame.exclusion {
            FrameExclusion::NoOthers => return [start..end, 0..0, 0..0],
            FrameExclusion::CurrentRow => pos..pos + 1,
            FrameExclusion::Group | FrameExclusion::Ties => self.peers(pos),
        };
        let keeps_current_row =
            frame.exclusion == FrameExclusion::Ties && (start..end).contains(&pos);
        let current = if keeps_current_row { pos..pos + 1 } else { 0..0 };
        [start..end.min(excluded.start).max(start), current, start.max(excluded.end).min(end)..end]
    }

    /// Inclusive start or exclusive end of a frame.
    fn bound_position(
        &self,
        pos: usize,
        frame: &WindowFrame,
        bound: &FrameBound<Value>,
        is_end: bool,
    ) -> usize {
        let len = self.rows.len();
        let (offset, is_preceding) = match bound {
            FrameBound::UnboundedPreceding => return 0,
            FrameBound::UnboundedFollowing => return len,
            FrameBound::CurrentRow => (&Value::Integer(0), true),
            FrameBound::Preceding(offset) => (offset, true),
            FrameBound::Following(offset) => (offset, false),
        };
        let offset_in_rows_or_groups = match offset {
            Value::Integer(offset) => usize::try_from(*offset).unwrap_or(usize::MAX),
            // Only RANGE frames have other offsets, and they do not use this count.
            _ => 0,
        };
        let shift = |start: usize| {
            let start = start + usize::from(is_end);
            if is_preceding {
                start.saturating_sub(offset_in_rows_or_groups)
            } else {
                start.saturating_add(offset_in_rows_or_groups)
            }
        };
        match frame.unit {
            FrameUnit::Rows => shift(pos).min(len),
            FrameUnit::Groups => {
                self.group_starts[shift(self.peer_groups[pos]).min(self.group_starts.len() - 1)]
            }
            FrameUnit::Range => {
                let peers = self.peers(pos);
                // The RANGE frame of a NULL key is its peer group.
                if *bound == FrameBound::CurrentRow || !self.non_null.contains(&pos) {
                    return if is_end { peers.end } else { peers.start };
                }
                self.range_boundary(pos, offset, is_preceding, is_end)
            }
        }
    }

    /// Binary search for the boundary of a RANGE frame with an offset.
    fn range_boundary(
        &self,
        pos: usize,
        offset: &Value,
        is_preceding: bool,
        is_end: bool,
    ) -> usize {
        let key = |it: &KeyedRow| it.keys[self.partition_key_count].clone();
        let subtract = is_preceding != self.descending;
        let current = key(&self.rows[pos]);
        let bound = match RangeBound::new(&current, offset, subtract) {
            // As in PostgreSQL, infinity minus infinity admits every number.
            RangeBound::Real(bound) if bound.is_nan() && current != Value::Real(f64::NAN) => {
                RangeBound::Real(if is_end == self.descending {
                    f64::NEG_INFINITY
                } else {
                    f64::INFINITY
                })
            }
            bound => bound,
        };
        let comes_before = |row: &KeyedRow| {
            let order = bound.compare_key(&key(row));
            let order = if self.descending { order.reverse() } else { order };
            order == Ordering::Less || is_end && order == Ordering::Equal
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
            // On overflow, the bound lies beyond every key.
            return bound
                .map_or(Self::Real(if subtract { f64::MIN } else { f64::MAX }), Self::Decimal);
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
        bound.map_or(Self::Overflow(0.cmp(&sign)), Self::Temporal)
    }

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
            state,
            distinct_values: KeyInterner::default(),
            ranges: [0..0, 0..0, 0..0],
            cached_result: None,
            charged_bytes: 0,
        }
    }

    pub(super) fn value<'r>(
        &mut self,
        executor: &Executor<'_>,
        ranges: &FrameRanges,
        row_at: &dyn Fn(usize) -> &'r Row,
    ) -> SqlResult<Value> {
        if let Some(value) = self.cached_result.as_ref().filter(|_| self.ranges == *ranges) {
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
                is_incremental && executor.retract(self.call, row_at(pos), &mut self.state)?;
            if !is_incremental {
                break;
            }
        }
        let ranges_to_add = if is_incremental {
            [old.end..new.end, 0..0, 0..0]
        } else {
            (self.state, self.distinct_values) =
                (Accumulator::new(self.call.function), KeyInterner::default());
            executor.meter.memory.release(core::mem::take(&mut self.charged_bytes));
            ranges.clone()
        };
        let used_memory = executor.meter.memory.used();
        // The whole frame is one aggregation group.
        let group_id = 0;
        for pos in ranges_to_add.into_iter().flatten() {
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
        self.charged_bytes += executor.meter.memory.used().saturating_sub(used_memory);
        if let Accumulator::Buffered(inputs) = &self.state {
            executor.charge_rows(inputs.len())?;
        }
        let value = executor.charge_value(self.state.result(self.call, executor.dialect)?)?;
        (self.ranges, self.cached_result) = (ranges.clone(), Some(value.clone()));
        Ok(value)
    }
}
