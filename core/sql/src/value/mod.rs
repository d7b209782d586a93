//! Values: what stands in a cell, how two of them compare, and what types there are.

mod arithmetic;
mod calendar;
mod cast;
mod decimal;
mod interval;
mod kind;
mod like;
mod round;
mod time;

pub use arithmetic::{negate, operate};
pub use cast::{bytes_of, cast, fitted, number_of, prefer_number, real_text};
pub use decimal::{Decimal, Toward};
pub use interval::Interval;
pub use kind::Type;
pub use like::like;
pub use round::rounded;
pub use time::{cut, part_of, time_kind};

use super::dialect::Dialect;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use core::cmp::Ordering;
use core::hash::{Hash, Hasher};

/// What stands in a cell.
#[derive(Clone, Debug)]
pub enum Value {
    /// Nothing is known.
    Null,
    /// True or false, where the rules have such a type.
    Boolean(bool),
    /// A whole number.
    Integer(i64),
    /// A number with a fraction.
    Real(f64),
    /// An exact number: PostgreSQL's NUMERIC.
    Numeric(Decimal),
    /// A text.
    Text(Rc<str>),
    /// Bytes that are no text.
    Bytes(Rc<[u8]>),
    /// A date: days since 2000.
    Date(i32),
    /// A moment without a zone: microseconds since 2000.
    Timestamp(i64),
    /// A TIMESTAMPTZ: the same in UTC, which is the zone of every session.
    Zoned(i64),
    /// A span of time.
    Interval(Interval),
}

/// A row: shared between those who hold it.
pub type Row = Rc<[Value]>;

impl Value {
    /// A text as a value.
    #[must_use]
    pub fn text(text: &str) -> Self {
        Self::Text(text.into())
    }

    /// Whether it is NULL.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Whether it is a number, or NULL.
    #[must_use]
    pub fn is_number(&self) -> bool {
        matches!(self, Self::Null | Self::Integer(_) | Self::Real(_) | Self::Numeric(_))
    }

    /// Whether it is a date, a moment or a span of time.
    #[must_use]
    pub fn is_time(&self) -> bool {
        matches!(self, Self::Date(_) | Self::Timestamp(_) | Self::Zoned(_) | Self::Interval(_))
    }

    /// Where the type of a value stands among all types.
    fn rank(&self) -> u8 {
        match self {
            Self::Null => 0,
            Self::Boolean(_) => 1,
            Self::Integer(_) | Self::Real(_) | Self::Numeric(_) => 2,
            Self::Text(_) => 3,
            Self::Bytes(_) => 4,
            Self::Date(_) | Self::Timestamp(_) | Self::Zoned(_) => 5,
            Self::Interval(_) => 6,
        }
    }

    /// What a result shows: NULL is empty, as in the products' own tools.
    #[must_use]
    pub fn shown(&self, dialect: Dialect) -> String {
        match self {
            Self::Null => String::new(),
            Self::Boolean(true) => "t".into(),
            Self::Boolean(false) => "f".into(),
            Self::Integer(number) => number.to_string(),
            Self::Real(number) => real_text(*number, dialect),
            Self::Numeric(number) => number.to_string(),
            Self::Text(text) => text.to_string(),
            Self::Bytes(bytes) if dialect.is_sqlite() => String::from_utf8_lossy(bytes).into(),
            Self::Bytes(bytes) => {
                let digits = bytes.iter().map(|byte| format!("{byte:02x}"));
                format!("\\x{}", digits.collect::<String>())
            }
            Self::Date(day) => calendar::date_text(*day),
            Self::Timestamp(moment) => calendar::moment_text(*moment),
            Self::Zoned(moment) => calendar::moment_text(*moment) + "+00",
            Self::Interval(span) => span.text(),
        }
    }

    /// How many bytes it takes on the way between two nodes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Null | Self::Boolean(_) => 1,
            Self::Date(_) => 4,
            Self::Integer(_) | Self::Real(_) | Self::Timestamp(_) | Self::Zoned(_) => 8,
            Self::Interval(_) => 16,
            Self::Numeric(number) => number.bytes(),
            Self::Text(text) => text.len() as u64 + 4,
            Self::Bytes(bytes) => bytes.len() as u64 + 4,
        }
    }
}

/// A date as the moment with which it begins.
fn begins(day: i32) -> i64 {
    i64::from(day) * calendar::DAY
}

/// The order of a whole number and one with a fraction, without loss. What is no number is the greatest.
fn compare_mixed(whole: i64, real: f64) -> Ordering {
    // The first number with a fraction that no whole number reaches.
    const BEYOND: f64 = 9_223_372_036_854_775_808.0;
    if real.is_nan() || real >= BEYOND {
        return Ordering::Less;
    }
    if real < -BEYOND {
        return Ordering::Greater;
    }
    let cut = real as i64;
    whole.cmp(&cut).then_with(|| (cut as f64).partial_cmp(&real).unwrap_or(Ordering::Equal))
}

/// The order of an exact number and one of eight bytes, which stands for the nearest one.
fn compare_exact(exact: &Decimal, real: f64) -> Ordering {
    match exact.as_whole() {
        Some(whole) => compare_mixed(whole, real),
        None => compare_reals(exact.real(), real),
    }
}

fn compare_reals(one: f64, other: f64) -> Ordering {
    one.partial_cmp(&other).unwrap_or_else(|| one.is_nan().cmp(&other.is_nan()))
}

impl Ord for Value {
    /// One order of all values: NULL, truth, numbers, texts by their bytes. NULL is equal to itself here, as in
    /// GROUP BY; a comparison in SQL asks for NULL first.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        if let (Self::Integer(one), Self::Integer(other)) = (self, other) {
            return one.cmp(other);
        }
        self.compare(other)
    }
}

impl Value {
    fn compare(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Text(one), Self::Text(other)) => one.as_bytes().cmp(other.as_bytes()),
            (Self::Real(one), Self::Real(other)) => compare_reals(*one, *other),
            (Self::Bytes(one), Self::Bytes(other)) => one.cmp(other),
            (Self::Integer(one), Self::Real(other)) => compare_mixed(*one, *other),
            (Self::Real(one), Self::Integer(other)) => compare_mixed(*other, *one).reverse(),
            (Self::Boolean(one), Self::Boolean(other)) => one.cmp(other),
            (Self::Date(one), Self::Date(other)) => one.cmp(other),
            (
                Self::Timestamp(one) | Self::Zoned(one),
                Self::Timestamp(other) | Self::Zoned(other),
            ) => one.cmp(other),
            (Self::Date(one), Self::Timestamp(other) | Self::Zoned(other)) => {
                begins(*one).cmp(other)
            }
            (Self::Timestamp(one) | Self::Zoned(one), Self::Date(other)) => {
                one.cmp(&begins(*other))
            }
            (Self::Interval(one), Self::Interval(other)) => one.cmp(other),
            (Self::Numeric(one), Self::Numeric(other)) => one.cmp(other),
            (Self::Numeric(one), Self::Integer(other)) => one.cmp(&Decimal::from(*other)),
            (Self::Integer(one), Self::Numeric(other)) => Decimal::from(*one).cmp(other),
            (Self::Numeric(one), Self::Real(other)) => compare_exact(one, *other),
            (Self::Real(one), Self::Numeric(other)) => compare_exact(other, *one).reverse(),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Value {}

impl Hash for Value {
    /// Equal values have one digest: 5 and 5.0 too, so that they lie on one shard.
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Null => state.write_u8(0),
            Self::Boolean(truth) => state.write_u8(1 + u8::from(*truth)),
            Self::Integer(number) => state.write_u64(*number as u64),
            Self::Numeric(number) => match number.as_whole() {
                Some(whole) => state.write_u64(whole as u64),
                None => Self::Real(number.real()).hash(state),
            },
            Self::Real(number) => {
                let whole = *number as i64;
                if compare_mixed(whole, *number).is_eq() {
                    state.write_u64(whole as u64);
                } else if number.is_nan() {
                    state.write_u8(3);
                } else {
                    state.write_u64(number.to_bits());
                }
            }
            Self::Text(text) => state.write(text.as_bytes()),
            Self::Bytes(bytes) => state.write(bytes),
            Self::Date(day) => state.write_u64(begins(*day) as u64),
            Self::Timestamp(moment) | Self::Zoned(moment) => state.write_u64(*moment as u64),
            Self::Interval(span) => state.write_u64(span.all() as u64),
        }
    }
}
