//! SQL values, their ordering and hashing.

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

#[derive(Clone, Debug)]
pub enum Value {
    Null,
    /// Not used by the SQLite dialect.
    Boolean(bool),
    Integer(i64),
    Real(f64),
    Numeric(Decimal),
    Text(Rc<str>),
    Bytes(Rc<[u8]>),
    /// A date: days since 2000.
    Date(i32),
    /// Microseconds since 2000, without a time zone.
    Timestamp(i64),
    /// TIMESTAMPTZ: microseconds since 2000 in UTC, the zone of every session.
    Zoned(i64),
    Interval(Interval),
}

pub type Row = Rc<[Value]>;

impl Value {
    #[must_use]
    pub fn text(text: &str) -> Self {
        Self::Text(text.into())
    }

    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Whether it is a number, or NULL.
    #[must_use]
    pub fn is_number(&self) -> bool {
        matches!(self, Self::Null | Self::Integer(_) | Self::Real(_) | Self::Numeric(_))
    }

    #[must_use]
    pub fn is_time(&self) -> bool {
        matches!(self, Self::Date(_) | Self::Timestamp(_) | Self::Zoned(_) | Self::Interval(_))
    }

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

    /// Output format. NULL is empty, as in psql and sqlite3.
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

    /// Size on the wire.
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

fn begins(day: i32) -> i64 {
    i64::from(day) * calendar::DAY
}

/// Compares without loss of precision. NaN sorts last.
fn compare_mixed(whole: i64, real: f64) -> Ordering {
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

/// Non-integral decimals compare as their nearest double.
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
    /// A total order: NULL first, text bytewise. NULL equals NULL, as in GROUP BY; SQL comparisons
    /// must check for it first.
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
    /// Equal values such as 5 and 5.0 hash alike, so they map to the same shard.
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
