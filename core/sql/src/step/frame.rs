//! Window frames and sliding aggregates.

use super::group::State;
use super::window::Placed;
use super::{Call, Code, Keys, Run};
use crate::parse::ast::{Edge, FrameUnit, Without};
use crate::plan::Frame;
use crate::problem::Outcome;
use crate::value::{Decimal, Row, Value};
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;

/// EXCLUDE splits a frame into up to three ranges; any may be empty.
pub(super) type Pieces = [Range<usize>; 3];

pub(super) struct Part<'p> {
    placed: &'p [Placed],
    /// Number of PARTITION BY keys, which precede the ORDER BY keys.
    width: usize,
    /// Peer group of each row.
    groups: Vec<usize>,
    /// Start of each peer group, followed by the partition length.
    starts: Vec<usize>,
    /// Direction of the first ORDER BY key.
    descending: bool,
    /// The rows whose first key is not NULL.
    known: Range<usize>,
}

impl<'p> Part<'p> {
    pub(super) fn new(
        placed: &'p [Placed],
        width: usize,
        key: Option<&(Code, bool, bool)>,
    ) -> Self {
        let (mut groups, mut starts) = (Vec::with_capacity(placed.len()), Vec::new());
        for (at, (_, keys)) in placed.iter().enumerate() {
            if at == 0 || keys[width..] != placed[at - 1].1[width..] {
                starts.push(at);
            }
            groups.push(starts.len() - 1);
        }
        starts.push(placed.len());
        let is_null = |it: &Placed| it.1.get(width).is_some_and(Value::is_null);
        let first = placed.iter().position(|it| !is_null(it)).unwrap_or(placed.len());
        let count = placed[first..].iter().take_while(|it| !is_null(it)).count();
        let descending = key.is_some_and(|it| it.1);
        Self { placed, width, groups, starts, descending, known: first..first + count }
    }

    pub(super) fn group(&self, at: usize) -> usize {
        self.groups[at]
    }

    pub(super) fn peers(&self, at: usize) -> Range<usize> {
        let group = self.groups[at];
        self.starts[group]..self.starts[group + 1]
    }

    pub(super) fn frame(&self, at: usize, frame: &Frame) -> Pieces {
        let from = self.edge(at, frame, &frame.from, false);
        let to = self.edge(at, frame, &frame.to, true).max(from);
        let out = match frame.without {
            Without::Nothing => return [from..to, 0..0, 0..0],
            Without::Row => at..at + 1,
            Without::Group | Without::Ties => self.peers(at),
        };
        let is_in = frame.without == Without::Ties && (from..to).contains(&at);
        let own = if is_in { at..at + 1 } else { 0..0 };
        [from..to.min(out.start).max(from), own, from.max(out.end).min(to)..to]
    }

    /// Inclusive start or exclusive end of a frame.
    fn edge(&self, at: usize, frame: &Frame, edge: &Edge<Value>, is_end: bool) -> usize {
        let all = self.placed.len();
        let (by, is_before) = match edge {
            Edge::First => return 0,
            Edge::Last => return all,
            Edge::Here => (&Value::Integer(0), true),
            Edge::Before(by) => (by, true),
            Edge::After(by) => (by, false),
        };
        let count = match by {
            Value::Integer(by) => usize::try_from(*by).unwrap_or(usize::MAX),
            _ => 0,
        };
        let far = |from: usize| {
            let from = from + usize::from(is_end);
            if is_before { from.saturating_sub(count) } else { from.saturating_add(count) }
        };
        match frame.unit {
            FrameUnit::Rows => far(at).min(all),
            FrameUnit::Groups => self.starts[far(self.groups[at]).min(self.starts.len() - 1)],
            FrameUnit::Range => {
                let peers = self.peers(at);
                // The RANGE frame of a NULL key is its peer group.
                if *edge == Edge::Here || !self.known.contains(&at) {
                    return if is_end { peers.end } else { peers.start };
                }
                self.reach(at, by, is_before, is_end)
            }
        }
    }

    /// Binary search for the boundary of a RANGE frame with an offset.
    fn reach(&self, at: usize, by: &Value, is_before: bool, is_end: bool) -> usize {
        let key = |it: &Placed| it.1[self.width].clone();
        let is_less = is_before != self.descending;
        let bound = Bound::new(&key(&self.placed[at]), by, is_less);
        let comes_before = |it: &Placed| {
            let order = bound.order(&key(it));
            let order = if self.descending { order.reverse() } else { order };
            order == Ordering::Less || is_end && order == Ordering::Equal
        };
        self.known.start + self.placed[self.known.clone()].partition_point(comes_before)
    }
}

/// A key plus an offset, widened against overflow.
enum Bound {
    Whole(i128),
    Exact(Decimal),
    Real(f64),
}

impl Bound {
    fn new(key: &Value, by: &Value, is_less: bool) -> Self {
        if let (Value::Integer(key), Value::Integer(by)) = (key, by) {
            let (key, by) = (i128::from(*key), i128::from(*by));
            return Self::Whole(if is_less { key - by } else { key + by });
        }
        let exact = |value: &Value| match value {
            Value::Integer(number) => Some(Decimal::from(*number)),
            Value::Numeric(number) => Some(number.clone()),
            _ => None,
        };
        if let (Some(key), Some(by)) = (exact(key), exact(by)) {
            let bound = key.plus(&if is_less { by.negated() } else { by });
            // On overflow, the bound lies beyond every key.
            return bound
                .map_or(Self::Real(if is_less { f64::MIN } else { f64::MAX }), Self::Exact);
        }
        let real = |value: &Value| match value {
            Value::Integer(number) => *number as f64,
            Value::Real(number) => *number,
            Value::Numeric(number) => number.real(),
            _ => 0.0,
        };
        Self::Real(if is_less { real(key) - real(by) } else { real(key) + real(by) })
    }

    fn order(&self, key: &Value) -> Ordering {
        match (self, key) {
            (Self::Whole(bound), Value::Integer(key)) => i128::from(*key).cmp(bound),
            (Self::Whole(bound), key) => key.cmp(&Value::Real(*bound as f64)),
            (Self::Exact(bound), key) => key.cmp(&Value::Numeric(bound.clone())),
            (Self::Real(bound), key) => key.cmp(&Value::Real(*bound)),
        }
    }
}

/// Updates incrementally if departing rows can be retracted; otherwise recomputes.
pub(super) struct Sliding<'c> {
    call: &'c Call,
    state: State,
    seen: Keys,
    pieces: Pieces,
    value: Option<Value>,
}

impl<'c> Sliding<'c> {
    pub(super) fn new(call: &'c Call) -> Self {
        let state = State::new(call.function);
        Self { call, state, seen: Keys::default(), pieces: [0..0, 0..0, 0..0], value: None }
    }

    pub(super) fn value<'r>(
        &mut self,
        run: &Run<'_>,
        pieces: &Pieces,
        row: &dyn Fn(usize) -> &'r Row,
    ) -> Outcome<Value> {
        if let Some(value) = self.value.as_ref().filter(|_| self.pieces == *pieces) {
            return Ok(value.clone());
        }
        let (old, new) = (self.pieces[0].clone(), pieces[0].clone());
        let is_one = |pieces: &Pieces| pieces[1].is_empty() && pieces[2].is_empty();
        let mut goes_on = is_one(&self.pieces)
            && is_one(pieces)
            && old.start <= new.start
            && new.start <= old.end
            && old.end <= new.end;
        for at in old.start..new.start {
            goes_on = goes_on && run.uncount(self.call, row(at), &mut self.state)?;
            if !goes_on {
                break;
            }
        }
        let rest = if goes_on {
            [old.end..new.end, 0..0, 0..0]
        } else {
            (self.state, self.seen) = (State::new(self.call.function), Keys::default());
            pieces.clone()
        };
        for at in rest.into_iter().flatten() {
            run.works(1)?;
            run.count(self.call, row(at), 0, &mut self.state, &mut self.seen)?;
        }
        let value = self.state.result(self.call.function, run.dialect)?;
        (self.pieces, self.value) = (pieces.clone(), Some(value.clone()));
        Ok(value)
    }
}
