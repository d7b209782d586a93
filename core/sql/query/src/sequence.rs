//! Sequence definitions and their arithmetic.
//!
//! The catalog holds only the definition of a sequence. Its current [`Position`] is kept by the
//! metadata service, the node that also issues timestamps, and a gateway reserves `cache` values
//! from there at a time. [`Sequence::skip`] therefore advances by any number of values in one step.
//! For example, with `MAXVALUE 5 CYCLE`, the third value after 4 is 2.

use crate::plan::{Expr, Function};
use alloc::format;
use alloc::string::String;
use core::ops::RangeInclusive;
use shardlab_sql_syntax::schema::SequenceOptions;
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

/// Identifies a sequence across renames, and tells it from a dropped one of the same name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SequenceId {
    /// The timestamp of the transaction that created the sequence.
    pub created_at: Timestamp,
    pub original_name: String,
}

/// The column with which a sequence is dropped (OWNED BY).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SequenceOwner {
    /// The table's `created_at`, which identifies it across renames.
    pub table_created_at: Timestamp,
    pub column: String,
}

/// The definition of a sequence, with the options of CREATE SEQUENCE.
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
    /// Counts the RESTARTs, so that a position from before the latest one can be recognized.
    pub restart_count: u64,
    pub is_temporary: bool,
    pub owner: Option<SequenceOwner>,
}

/// How far a sequence has advanced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    pub value: i64,
    /// Whether `value` has been returned already. If not, the next `nextval` returns it.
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

/// Whether `expr` calls a sequence function outside its subqueries.
pub fn has_call<C, Q>(expr: &Expr<C, Q>) -> bool {
    let mut found = false;
    for_each_call(expr, &mut |_| found = true);
    found
}

fn type_range(data_type: Type) -> RangeInclusive<i64> {
    match data_type {
        Type::SmallInt => i16::MIN.into()..=i16::MAX.into(),
        Type::Integer => i32::MIN.into()..=i32::MAX.into(),
        _ => i64::MIN..=i64::MAX,
    }
}

impl Sequence {
    /// Applies the options of CREATE SEQUENCE to the defaults.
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
        // On creation, an omitted option means the same as NO MINVALUE, NO MAXVALUE or RESTART
        // without a value, all of which are `Some(None)`.
        let [min, max, restart] =
            [options.min, options.max, options.restart].map(|option| Some(option.flatten()));
        let options = SequenceOptions { min, max, restart, ..options.clone() };
        // The default of START depends on the bounds, so those are set before the other options.
        new.set_range(&options);
        new.start = if new.increment > 0 { new.min } else { new.max };
        new.alter(&options)?;
        Ok(new)
    }

    /// Applies the options for the type, the increment and the bounds. A bound that is not given
    /// stays, unless it is at the limit of the old type, in which case it moves to that of the new.
    fn set_range(&mut self, options: &SequenceOptions) {
        let (old_min, old_max) = type_range(self.data_type).into_inner();
        self.data_type = options.data_type.unwrap_or(self.data_type);
        self.increment = options.increment.unwrap_or(self.increment);
        let (min, max) = type_range(self.data_type).into_inner();
        let (default_min, default_max) = if self.increment > 0 { (1, max) } else { (min, -1) };
        self.min = match options.min {
            Some(given) => given.unwrap_or(default_min),
            None if self.min == old_min => min,
            None => self.min,
        };
        self.max = match options.max {
            Some(given) => given.unwrap_or(default_max),
            None if self.max == old_max => max,
            None => self.max,
        };
    }

    /// Applies `options` and validates the result. After an error, the caller must discard `self`.
    pub fn alter(&mut self, options: &SequenceOptions) -> SqlResult<()> {
        self.set_range(options);
        self.start = options.start.unwrap_or(self.start);
        self.cache = options.cache.unwrap_or(self.cache);
        self.cycle = options.cycle.unwrap_or(self.cycle);
        if let Some(value) = options.restart {
            self.initial = Position { value: value.unwrap_or(self.start), is_called: false };
            self.restart_count += 1;
        }
        let (min, max) = type_range(self.data_type).into_inner();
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
        if let Some(Some(restart)) = options.restart {
            self.check_bounds(restart, SqlState::InvalidParameterValue)?;
        }
        self.check_bounds(self.start, SqlState::InvalidParameterValue)
    }

    /// Fails with `state` unless `value` lies between MINVALUE and MAXVALUE.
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
        // The distance between two bounds can exceed 64 bits.
        let [first, last, value, increment] =
            [first, last, from.value, self.increment].map(i128::from);
        // If `from.value` has not been returned yet, the first call returns it without a step.
        let steps = i128::from(count) - i128::from(!from.is_called);
        let steps_left = ((last - value) / increment).max(0);
        let value = if steps > steps_left && self.cycle {
            // The step after the last value leads to `first`.
            let steps_from_first = steps - steps_left - 1;
            let cycle_length = (last - first) / increment + 1;
            first + steps_from_first % cycle_length * increment
        } else {
            value + steps.min(steps_left) * increment
        };
        Position { value: value as i64, is_called: true }
    }

    /// The position after one call of `nextval`. Fails if the sequence is exhausted. The error
    /// mentions `name`, which the caller supplies because only the catalog has the current name.
    pub fn next(&self, from: Position, name: &str) -> SqlResult<Position> {
        let next = self.skip(from, 1);
        // `skip` stands still at the limit. So does a cycle of a single value, which is no error.
        if next != from || self.cycle {
            // ALTER SEQUENCE sees only its own gateway's reservation, so it may have moved a bound
            // past the position.
            self.check_bounds(next.value, SqlState::SequenceGeneratorLimitExceeded)
                .map_err(|error| error.hint("use ALTER SEQUENCE with RESTART"))?;
            return Ok(next);
        }
        let message = format!("nextval: reached the limit of sequence \"{name}\"");
        Err(SqlError::new(SqlState::SequenceGeneratorLimitExceeded, message))
    }
}
