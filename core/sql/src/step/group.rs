//! Hash aggregation, in one phase or as partial and final phases.

use super::sketch::{self, Sketch};
use super::variance::Moments;
use super::{Block, Code, Go, Keys, Run, See, Seen, Step};
use crate::dialect::Dialect;
use crate::operator::Infix;
use crate::plan::Aggregate;
use crate::problem::{Outcome, Problem};
use crate::value::{Decimal, Interval, Type, Value, cast, number_of};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    pub input: Step,
    pub keys: Vec<Code>,
    pub calls: Vec<Call>,
    pub phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Whole,
    /// Emits partial states.
    Partial,
    /// `Partial` at the root of a shard's plan, feeding the merge directly; sent as a `RowBlock`.
    Sent,
    /// Merges rows of keys followed by partial states.
    Final,
}

impl Phase {
    #[must_use]
    pub fn is_part(self) -> bool {
        matches!(self, Self::Partial | Self::Sent)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    pub function: Aggregate,
    /// `None` for `count(*)`.
    pub argument: Option<Code>,
    pub separator: Option<Code>,
    pub distinct: bool,
    pub filter: Option<Code>,
}

#[derive(Clone, Debug)]
pub(super) enum State {
    Count(i64),
    /// Count, sum of integers, sum of doubles.
    Sum(i64, i128, Option<f64>),
    /// Count and sum.
    Exact(i64, Decimal),
    /// Count and sum.
    Span(i64, Interval),
    /// The minimum, maximum or first value so far.
    One(Option<Value>),
    Text(Option<String>),
    Sketch(Box<Sketch>),
    Moments(Box<Moments>),
}

pub(super) struct Groups {
    /// Concatenated keys of all groups.
    pub(super) keys: Vec<Value>,
    count: usize,
    /// One accumulator per group and call, group-major.
    pub(super) states: Vec<State>,
    /// Per call, the (group, value) pairs seen by DISTINCT.
    pub(super) seen: Vec<Keys>,
}

impl Groups {
    pub(super) fn new(group: &Group) -> Self {
        let seen = group.calls.iter().map(|_| Keys::default()).collect();
        let mut groups = Self { keys: Vec::new(), count: 0, states: Vec::new(), seen };
        if group.keys.is_empty() {
            groups.begin(group, 1);
        }
        groups
    }

    fn begin(&mut self, group: &Group, more: usize) {
        self.count += more;
        self.states.reserve(more * group.calls.len());
        for _ in 0..more {
            for call in &group.calls {
                self.states.push(State::new(call.function));
            }
        }
    }

    /// Adds groups, charging them against the memory limit.
    pub(super) fn grow(&mut self, run: &Run<'_>, group: &Group, more: usize) -> Outcome<()> {
        let sketches = group.calls.iter().filter(|it| it.function == Aggregate::ApproxDistinct);
        run.holds(more * (group.keys.len() + group.calls.len() + sketches.count() * sketch::HELD))?;
        self.begin(group, more);
        Ok(())
    }
}

impl Run<'_> {
    pub(super) fn group(&self, group: &Group, see: &mut See<'_>) -> Outcome<Go> {
        let (groups, mut row) = (self.groups(group)?, Vec::new());
        for number in 0..groups.count {
            row.clear();
            self.write(group, &groups, number, &mut row)?;
            if see(Seen::passing(&row))? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }

    pub fn block(&self, group: &Group) -> Outcome<Block> {
        let groups = self.groups(group)?;
        let width = group.calls.iter().fold(group.keys.len(), |sum, it| sum + it.function.width());
        self.holds(groups.count * width)?;
        let mut values = Vec::with_capacity(groups.count * width);
        for number in 0..groups.count {
            self.write(group, &groups, number, &mut values)?;
        }
        Ok(Block { len: groups.count, width, values })
    }

    fn groups(&self, group: &Group) -> Outcome<Groups> {
        self.foresee(&group.input)?;
        let mut groups = Groups::new(group);
        if self.is_bulk(group) && self.tried(&mut || self.bulk(group, &mut groups)) {
            return Ok(groups);
        }
        self.by_rows(group)
    }

    fn write(
        &self,
        group: &Group,
        groups: &Groups,
        number: usize,
        row: &mut Vec<Value>,
    ) -> Outcome<()> {
        for value in &groups.keys[number * group.keys.len()..][..group.keys.len()] {
            row.push(value.clone());
        }
        for (call, state) in group.calls.iter().zip(&groups.states[number * group.calls.len()..]) {
            if group.phase.is_part() {
                state.part(call.function, row);
            } else {
                row.push(state.result(call.function, self.dialect)?);
            }
        }
        Ok(())
    }

    fn by_rows(&self, group: &Group) -> Outcome<Groups> {
        let (mut groups, mut keys) = (Groups::new(group), Keys::default());
        let mut key = Vec::with_capacity(group.keys.len());
        self.each(&group.input, &mut |row| {
            let mut first = 0;
            if !group.keys.is_empty() {
                let (number, is_new) = if group.phase == Phase::Final {
                    keys.enter(row.values.get(..group.keys.len()).ok_or_else(too_little)?)
                } else {
                    key.clear();
                    for code in &group.keys {
                        key.push(self.evaluate(code, row.values)?);
                    }
                    keys.enter(&key)
                };
                if is_new {
                    groups.grow(self, group, 1)?;
                }
                first = number * group.calls.len();
            }
            let states = &mut groups.states[first..];
            if group.phase == Phase::Final {
                let mut at = group.keys.len();
                for (call, state) in group.calls.iter().zip(states) {
                    let width = call.function.width();
                    state
                        .merge(call.function, row.values.get(at..at + width).unwrap_or_default())?;
                    at += width;
                }
                return Ok(Go::On);
            }
            for ((call, state), seen) in group.calls.iter().zip(states).zip(&mut groups.seen) {
                self.count(call, row.values, first, state, seen)?;
            }
            Ok(Go::On)
        })?;
        groups.keys = keys.into_values();
        Ok(groups)
    }

    pub(super) fn count(
        &self,
        call: &Call,
        row: &[Value],
        group: usize,
        state: &mut State,
        seen: &mut Keys,
    ) -> Outcome<()> {
        if let Some(filter) = &call.filter
            && self.truth(filter, row)? != Some(true)
        {
            return Ok(());
        }
        let Some(argument) = &call.argument else {
            if let State::Count(count) = state {
                *count += 1;
            }
            return Ok(());
        };
        let value = self.evaluate(argument, row)?;
        if value.is_null() && call.function != Aggregate::First {
            return Ok(());
        }
        if call.distinct && !seen.enter(&[Value::Integer(group as i64), value.clone()]).1 {
            return Ok(());
        }
        if let State::Text(text) = state {
            let value = value.shown(self.dialect);
            let Some(text) = text else {
                *text = Some(value);
                return Ok(());
            };
            match &call.separator {
                Some(separator) => *text += &self.evaluate(separator, row)?.shown(self.dialect),
                None => text.push(','),
            }
            *text += &value;
            return self.holds(1 + value.len() / 16);
        }
        state.add(call.function, value, self.dialect)
    }

    /// Undoes `accumulate`; returns false if there is no exact inverse.
    pub(super) fn uncount(&self, call: &Call, row: &[Value], state: &mut State) -> Outcome<bool> {
        if let Some(filter) = &call.filter
            && self.truth(filter, row)? != Some(true)
        {
            return Ok(true);
        }
        let value = match &call.argument {
            Some(argument) => self.evaluate(argument, row)?,
            None => Value::Integer(1),
        };
        Ok(match (state, value) {
            (_, Value::Null) => true,
            (State::Count(count), _) => {
                *count -= 1;
                true
            }
            (State::Sum(count, whole, None), Value::Integer(number)) => {
                *count -= 1;
                *whole -= i128::from(number);
                true
            }
            _ => false,
        })
    }
}

impl State {
    pub(super) fn new(function: Aggregate) -> Self {
        match function {
            Aggregate::Count => Self::Count(0),
            Aggregate::Sum | Aggregate::LongSum | Aggregate::Total | Aggregate::Avg => {
                Self::Sum(0, 0, None)
            }
            Aggregate::Join => Self::Text(None),
            Aggregate::ApproxDistinct => Self::Sketch(Sketch::new().into()),
            Aggregate::Variance { .. } => Self::Moments(Moments::new().into()),
            _ => Self::One(None),
        }
    }

    pub(super) fn add(
        &mut self,
        function: Aggregate,
        value: Value,
        dialect: Dialect,
    ) -> Outcome<()> {
        if let Self::Sum(count, whole, None) = self {
            match &value {
                Value::Interval(_) if *count == 0 => *self = Self::Span(0, Interval::default()),
                Value::Numeric(_) => *self = Self::Exact(*count, Decimal::new(*whole, 0)?),
                _ => {}
            }
        }
        match self {
            Self::Count(count) => *count += 1,
            Self::Sketch(sketch) => sketch.add(&value),
            Self::Moments(moments) => moments.add(value)?,
            Self::Exact(count, all) => {
                let exact = cast(&value, Type::Decimal(None), dialect)?;
                let Value::Numeric(number) = exact else { return Ok(()) };
                *count += 1;
                *all = all.plus(&number)?;
            }
            Self::Span(count, all) => {
                let Value::Interval(span) = value else { return Ok(()) };
                *count += 1;
                *all = all.plus(span).ok_or_else(|| Problem::new("this sum is out of range"))?;
            }
            Self::Sum(count, whole, real) => {
                let number = match value {
                    Value::Text(_) | Value::Boolean(_) if !dialect.is_sqlite() => {
                        let message = format!(
                            "{} takes numbers, not {}",
                            function.word(),
                            value.shown(dialect)
                        );
                        return Err(Problem::new(message));
                    }
                    value => number_of(&value),
                };
                *count += 1;
                match number {
                    Value::Integer(number) => *whole += i128::from(number),
                    Value::Real(number) => *real = Some(real.unwrap_or(0.0) + number),
                    _ => {}
                }
            }
            Self::One(one) => {
                let is_better = match (function, one.as_ref()) {
                    (_, None) => true,
                    (Aggregate::Min | Aggregate::Every, Some(one)) => value < *one,
                    (Aggregate::Max | Aggregate::Some, Some(one)) => value > *one,
                    _ => false,
                };
                if is_better {
                    *one = Some(value);
                }
            }
            Self::Text(_) => {}
        }
        Ok(())
    }

    fn part(&self, function: Aggregate, row: &mut Vec<Value>) {
        match self {
            Self::Count(count) => row.push(Value::Integer(*count)),
            Self::Sum(count, whole, real) => {
                if function.width() == 2 {
                    row.push(Value::Integer(*count));
                }
                row.push(match (real, i64::try_from(*whole)) {
                    _ if *count == 0 => Value::Null,
                    (Some(real), _) => Value::Real(real + *whole as f64),
                    (None, Ok(whole)) => Value::Integer(whole),
                    // Sums beyond 64 bits are sent as text.
                    (None, Err(_)) => Value::Text(whole.to_string().into()),
                });
            }
            Self::Exact(count, all) => {
                if function.width() == 2 {
                    row.push(Value::Integer(*count));
                }
                row.push(Value::Numeric(all.clone()));
            }
            Self::Span(count, all) => {
                if function.width() == 2 {
                    row.push(Value::Integer(*count));
                }
                row.push(Value::Interval(*all));
            }
            Self::One(one) => {
                if function.width() == 2 {
                    row.push(Value::Integer(one.is_some().into()));
                }
                row.push(one.clone().unwrap_or(Value::Null));
            }
            Self::Text(_) => row.push(Value::Null),
            Self::Sketch(sketch) => row.push(sketch.part()),
            Self::Moments(moments) => row.extend(moments.part()),
        }
    }

    fn merge(&mut self, function: Aggregate, part: &[Value]) -> Outcome<()> {
        let (Some(first), Some(last)) = (part.first(), part.last()) else {
            return Err(too_little());
        };
        let is_sum = matches!(self, Self::Sum(..) | Self::Span(..) | Self::Exact(..));
        if is_sum && matches!(last, Value::Interval(_) | Value::Numeric(_)) {
            self.add(function, last.clone(), Dialect::Postgres)?;
            if let (Self::Span(count, _) | Self::Exact(count, _), Value::Integer(more), 2) =
                (self, first, part.len())
            {
                *count += more - 1;
            }
            return Ok(());
        }
        match self {
            // A shard without rows sends NULL.
            Self::Span(..) | Self::Exact(..) => {}
            Self::Sketch(sketch) => sketch.merge(last),
            Self::Moments(moments) => moments.merge(part)?,
            Self::Count(count) => {
                if let Value::Integer(more) = first {
                    *count += more;
                }
            }
            Self::Sum(count, whole, real) => {
                if let (Value::Integer(more), 2) = (first, part.len()) {
                    *count += more;
                } else {
                    *count += i64::from(!last.is_null());
                }
                match last {
                    Value::Integer(number) => *whole += i128::from(*number),
                    Value::Real(number) => *real = Some(real.unwrap_or(0.0) + number),
                    Value::Text(number) => *whole += number.parse::<i128>().unwrap_or(0),
                    _ => {}
                }
            }
            Self::One(_) => {
                let is_there = part.len() == 2 && *first == Value::Integer(1);
                if is_there || part.len() == 1 && !last.is_null() {
                    return self.add(function, last.clone(), Dialect::Sqlite);
                }
            }
            Self::Text(_) => {}
        }
        Ok(())
    }

    pub(super) fn result(&self, function: Aggregate, dialect: Dialect) -> Outcome<Value> {
        Ok(match self {
            Self::Count(count) => Value::Integer(*count),
            Self::Sketch(sketch) => sketch.result(),
            Self::Moments(moments) => match function {
                Aggregate::Variance { sample, root } => moments.result(sample, root)?,
                _ => Value::Null,
            },
            Self::Sum(count, whole, real) => {
                let all = real.unwrap_or(0.0) + *whole as f64;
                match function {
                    Aggregate::Total => Value::Real(all),
                    _ if *count == 0 => Value::Null,
                    Aggregate::Avg if real.is_none() && !dialect.is_sqlite() => {
                        mean(&Decimal::new(*whole, 0)?, *count)?
                    }
                    Aggregate::LongSum => Value::Numeric(Decimal::new(*whole, 0)?),
                    Aggregate::Avg => Value::Real(all / *count as f64),
                    _ if real.is_some() => Value::Real(all),
                    _ => match i64::try_from(*whole) {
                        Ok(whole) => Value::Integer(whole),
                        Err(_) => {
                            return Err(Problem::new(format!("the sum {whole} is out of range")));
                        }
                    },
                }
            }
            Self::Exact(count, all) if function == Aggregate::Avg => mean(all, *count)?,
            Self::Exact(_, all) => Value::Numeric(all.clone()),
            Self::Span(count, all) if function == Aggregate::Avg => {
                let mean = all.scaled(&|it| it / *count as f64);
                mean.map_or(Value::Null, Value::Interval)
            }
            Self::Span(_, all) => Value::Interval(*all),
            Self::One(one) => one.clone().unwrap_or(Value::Null),
            Self::Text(text) => {
                text.as_ref().map_or(Value::Null, |it| Value::Text(it.as_str().into()))
            }
        })
    }
}

fn too_little() -> Problem {
    Problem::new("a shard sent less than was asked for")
}

fn mean(all: &Decimal, count: i64) -> Outcome<Value> {
    Decimal::operate(Infix::Divide, all, &Decimal::from(count)).map(Value::Numeric)
}
