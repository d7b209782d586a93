//! Sequence definitions and their arithmetic. The metadata service holds the current positions.

use crate::plan::{Expr, Function};
use alloc::format;
use alloc::string::String;
use shardlab_sql_syntax::schema::SequenceOptions;
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

#[derive(Clone, Debug, PartialEq)]
pub struct Sequence {
    pub id: SequenceId,
    data_type: Type,
    increment: i64,
    pub(crate) min: i64,
    pub(crate) max: i64,
    pub start: i64,
    /// The number of values that a gateway reserves at a time.
    pub cache: i64,
    cycle: bool,
    /// The position after CREATE or the latest RESTART.
    pub initial: Position,
    pub restart_count: u64,
    pub is_temporary: bool,
    /// `Table::created_at` and the name of the column with which the sequence is dropped.
    pub owner: Option<(Timestamp, String)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    pub value: i64,
    /// Whether `value` has been returned already.
    pub is_called: bool,
}

/// Visits the arguments of each sequence function call outside subqueries.
pub(crate) fn for_each_call<'e, C, Q>(
    expr: &'e Expr<C, Q>,
    visit: &mut dyn FnMut(&'e [Expr<C, Q>]),
) {
    if let Expr::Call(Function::Sequence(_), args) = expr {
        visit(args);
    }
    expr.for_each_child(&mut |child| for_each_call(child, visit));
}

pub fn has_call<C, Q>(expr: &Expr<C, Q>) -> bool {
    let mut found = false;
    for_each_call(expr, &mut |_| found = true);
    found
}

fn type_range(data_type: Type) -> (i64, i64) {
    match data_type {
        Type::SmallInt => (i16::MIN.into(), i16::MAX.into()),
        Type::Integer => (i32::MIN.into(), i32::MAX.into()),
        _ => (i64::MIN, i64::MAX),
    }
}

impl Sequence {
    pub fn new(id: SequenceId, options: &SequenceOptions) -> SqlResult<Self> {
        let mut new = Self {
            id,
            data_type: Type::BigInt,
            increment: 1,
            min: 1,
            max: 1,
            start: 1,
            cache: 1,
            cycle: false,
            initial: Position::default(),
            restart_count: 0,
            is_temporary: false,
            owner: None,
        };
        let [min, max, restart] =
            [options.min, options.max, options.restart].map(|it| Some(it.flatten()));
        let options = SequenceOptions { min, max, restart, ..options.clone() };
        new.set_range(&options);
        new.start = if new.increment > 0 { new.min } else { new.max };
        new.alter(&options).map(|()| new)
    }

    /// A bound that is at the limit of the old type moves to the limit of the new one.
    fn set_range(&mut self, options: &SequenceOptions) {
        let (old_min, old_max) = type_range(self.data_type);
        self.data_type = options.data_type.unwrap_or(self.data_type);
        self.increment = options.increment.unwrap_or(self.increment);
        let (min, max) = type_range(self.data_type);
        let (default_min, default_max) = if self.increment > 0 { (1, max) } else { (min, -1) };
        self.min = options.min.map_or(if self.min == old_min { min } else { self.min }, |it| {
            it.unwrap_or(default_min)
        });
        self.max = options.max.map_or(if self.max == old_max { max } else { self.max }, |it| {
            it.unwrap_or(default_max)
        });
    }

    pub fn alter(&mut self, options: &SequenceOptions) -> SqlResult<()> {
        self.set_range(options);
        self.start = options.start.unwrap_or(self.start);
        self.cache = options.cache.unwrap_or(self.cache);
        self.cycle = options.cycle.unwrap_or(self.cycle);
        if let Some(value) = options.restart {
            self.initial = Position { value: value.unwrap_or(self.start), is_called: false };
            self.restart_count += 1;
        }
        let (min, max) = type_range(self.data_type);
        let violations = [
            (!self.data_type.is_integer(), "sequence type must be smallint, integer, or bigint"),
            (self.increment == 0, "INCREMENT must not be zero"),
            (
                self.min < min || self.max > max,
                "MINVALUE or MAXVALUE is out of range for the sequence type",
            ),
            (self.min >= self.max, "MINVALUE must be less than MAXVALUE"),
            (self.cache < 1, "CACHE must be greater than zero"),
        ];
        if let Some((_, message)) = violations.into_iter().find(|(is_violated, _)| *is_violated) {
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        options
            .restart
            .flatten()
            .into_iter()
            .chain([self.start])
            .try_for_each(|it| self.check_bounds(it, SqlState::InvalidParameterValue))
    }

    pub fn check_bounds(&self, value: i64, state: SqlState) -> SqlResult<()> {
        let Self { min, max, .. } = *self;
        if (min..=max).contains(&value) {
            return Ok(());
        }
        Err(SqlError::new(
            state,
            format!("value {value} is out of bounds for the sequence ({min}..{max})"),
        ))
    }

    /// The position after `count` calls of `nextval`, or that at which the sequence is exhausted.
    pub fn skip(&self, from: Position, count: i64) -> Position {
        if count == 0 {
            return from;
        }
        let (first, last) =
            if self.increment > 0 { (self.min, self.max) } else { (self.max, self.min) };
        let [first, last, value, increment] =
            [first, last, from.value, self.increment].map(i128::from);
        let steps = i128::from(count) - i128::from(!from.is_called);
        let steps_left = ((last - value) / increment).max(0);
        let value = if steps > steps_left && self.cycle {
            first + (steps - steps_left - 1) % ((last - first) / increment + 1) * increment
        } else {
            value + steps.min(steps_left) * increment
        };
        Position { value: value as i64, is_called: true }
    }

    pub fn next(&self, from: Position) -> SqlResult<Position> {
        Some(self.skip(from, 1)).filter(|it| *it != from || self.cycle).ok_or_else(|| {
            let message = format!("nextval: reached the limit of sequence \"{}\"", self.id.1);
            SqlError::new(SqlState::SequenceGeneratorLimitExceeded, message)
        })
    }
}

/// A sequence's creation timestamp and original name.
pub type SequenceId = (Timestamp, String);
