//! SQL values and types, with their operators, casts and text formats. This is the lowest layer of
//! the SQL engine, so it also holds the errors and resource limits that the other layers share.
//!
//! This file defines [`Value`] with its order and hash. The two must agree even across types,
//! because the hash of a shard key chooses the shard: a row that was stored under 5 has to be found
//! by `WHERE id = 5.0`.
//!
//! # Terms
//!
//! - The *dialect* selects the semantics of PostgreSQL or of SQLite.
//! - An *affinity* is SQLite's substitute for a column type. A column converts a value to its
//!   affinity if that loses nothing, and otherwise stores the value as it is.
//! - The *binder* is the later stage that resolves the names and types in a statement.
//! - A *composite* value is an array or a record. Its elements or fields are its *members*.
//!
//! The `datetime` and `decimal` modules define their own terms.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod affinity;
mod arithmetic;
pub mod array;
mod cast;
mod cast_context;
pub mod csv;
mod data_type;
pub mod datetime;
mod decimal;
pub mod dialect;
mod enumeration;
pub mod error;
mod float_text;
mod identity;
pub mod json;
mod like;
pub mod limits;
pub mod logical_time;
pub mod memory;
pub mod operator;
pub mod record;
mod round;
pub mod sqlstate;
mod string;

pub use affinity::{apply_numeric_affinity, coerce_to_number};
pub use arithmetic::{binary_op, check_float_overflow, negate};
pub use array::{Array, Dimension};
pub use cast::{cast, check_integer_range, decode_hex};
pub use cast_context::CastContext;
pub use data_type::{ElementType, EnumId, PrecisionAndScale, Type};
pub use datetime::calendar::{MICROS_PER_DAY, UNIX_EPOCH_DAY};
pub use datetime::{Interval, temporal_result_type};
pub use decimal::{Decimal, RoundingMode};
pub use dialect::Dialect;
pub use enumeration::EnumValue;
pub use error::{SqlError, SqlResult};
pub use float_text::format_real;
pub use json::Json;
pub use like::{SimplePattern, checked_like, like};
pub use record::{Record, RecordColumn};
pub use round::rounded;
pub use sqlstate::SqlState;
pub use string::{check_length, parse_boolean, valid_text};

use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use core::cmp::Ordering;
use core::hash::{Hash, Hasher};
use datetime::calendar::{self, midnight_micros};

/// One SQL value of any type. Cloning is cheap, because longer contents are reference-counted.
///
/// `==` compares by value across types, so 5 equals 5.0. [`Value::is_identical`] is stricter.
#[derive(Clone, Debug)]
pub enum Value {
    Null,
    /// Not used by the SQLite dialect.
    Boolean(bool),
    Integer(i64),
    /// A single-precision number, which PostgreSQL calls REAL.
    Float4(f32),
    /// A double-precision number, which SQLite calls REAL.
    Real(f64),
    Numeric(Decimal),
    Text(Rc<str>),
    /// A blank-padded string (PostgreSQL's BPCHAR) that ends in spaces. The spaces are printed, but
    /// comparisons and casts ignore them.
    Padded(Rc<str>),
    Bytes(Rc<[u8]>),
    /// A date: days since 2000-01-01.
    Date(i32),
    /// Microseconds since 2000-01-01, without a time zone.
    Timestamp(i64),
    /// TIMESTAMPTZ: microseconds since 2000-01-01 in UTC, the zone of every session.
    TimestampTz(i64),
    Interval(Interval),
    /// Microseconds since midnight.
    Time(i64),
    /// Valid JSON, as it was written.
    Json(Rc<str>),
    Jsonb(Rc<Json>),
    Enum(Rc<EnumValue>),
    Array(Rc<Array>),
    Record(Rc<Record>),
}

/// The values of one row, in column order.
pub type Row = Rc<[Value]>;

impl Value {
    #[must_use]
    pub fn text(text: &str) -> Self {
        Self::Text(text.into())
    }

    /// The text of a `Padded` value without its trailing spaces.
    pub fn unpadded(text: &str) -> Self {
        Self::text(text.trim_end_matches(' '))
    }

    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    #[must_use]
    pub fn is_number_or_null(&self) -> bool {
        matches!(
            self,
            Self::Null | Self::Integer(_) | Self::Float4(_) | Self::Real(_) | Self::Numeric(_)
        )
    }

    #[must_use]
    pub fn is_temporal(&self) -> bool {
        matches!(
            self,
            Self::Date(_)
                | Self::Timestamp(_)
                | Self::TimestampTz(_)
                | Self::Interval(_)
                | Self::Time(_)
        )
    }

    /// Orders values of types that are not comparable with each other.
    fn type_rank(&self) -> u8 {
        match self {
            Self::Null => 0,
            Self::Boolean(_) => 1,
            Self::Integer(_) | Self::Float4(_) | Self::Real(_) | Self::Numeric(_) => 2,
            Self::Text(_) | Self::Padded(_) | Self::Json(_) => 3,
            Self::Bytes(_) => 4,
            Self::Date(_) | Self::Timestamp(_) | Self::TimestampTz(_) => 5,
            Self::Interval(_) => 6,
            Self::Time(_) => 7,
            Self::Jsonb(_) => 8,
            Self::Enum(_) => 9,
            Self::Array(_) => 10,
            Self::Record(_) => 11,
        }
    }

    /// The text that a client sees. NULL is empty, as in psql and sqlite3.
    #[must_use]
    pub fn to_text(&self, dialect: Dialect) -> String {
        match self {
            Self::Null => String::new(),
            Self::Boolean(true) => "t".into(),
            Self::Boolean(false) => "f".into(),
            Self::Integer(number) => number.to_string(),
            Self::Float4(number) => float_text::format_float4(*number),
            Self::Real(number) => format_real(*number, dialect),
            Self::Numeric(number) => number.to_string(),
            Self::Text(text) | Self::Padded(text) | Self::Json(text) => text.to_string(),
            Self::Bytes(bytes) if dialect.is_sqlite() => String::from_utf8_lossy(bytes).into(),
            Self::Bytes(bytes) => {
                let digits = bytes.iter().map(|byte| format!("{byte:02x}"));
                format!("\\x{}", digits.collect::<String>())
            }
            Self::Date(day) => calendar::format_date(*day),
            Self::Timestamp(timestamp) => calendar::format_timestamp(*timestamp, ""),
            Self::TimestampTz(timestamp) => calendar::format_timestamp(*timestamp, "+00"),
            Self::Interval(interval) => interval.to_text(),
            Self::Time(micros) => calendar::format_time(*micros),
            Self::Jsonb(json) => json.to_string(),
            Self::Enum(value) => value.label.to_string(),
            Self::Array(array) => array.to_text(),
            Self::Record(record) => record.to_text(),
        }
    }

    /// The size that the simulator assumes for sending the value. Text and byte strings include a
    /// four-byte length.
    #[must_use]
    #[inline]
    pub fn size_bytes(&self) -> u64 {
        // The general case is recursive, and so cannot be inlined into the loop over a row.
        match self {
            Self::Integer(_) => 8,
            Self::Text(text) => text.len() as u64 + 4,
            _ => self.size_bytes_of_any_type(),
        }
    }

    fn size_bytes_of_any_type(&self) -> u64 {
        match self {
            Self::Null | Self::Boolean(_) => 1,
            Self::Date(_) | Self::Float4(_) | Self::Enum(_) => 4,
            Self::Integer(_)
            | Self::Real(_)
            | Self::Timestamp(_)
            | Self::TimestampTz(_)
            | Self::Time(_) => 8,
            Self::Interval(_) => 16,
            Self::Numeric(number) => number.size_bytes(),
            Self::Text(text) | Self::Padded(text) | Self::Json(text) => text.len() as u64 + 4,
            Self::Bytes(bytes) => bytes.len() as u64 + 4,
            Self::Jsonb(json) => json.size_bytes(),
            Self::Array(array) => array.size_bytes(),
            Self::Record(record) => record.size_bytes(),
        }
    }
}

/// Compares exactly, which converting the integer to a double would not do above 2^53. NaN sorts
/// last.
fn compare_int_real(integer: i64, real: f64) -> Ordering {
    const TWO_POW_63: f64 = 9_223_372_036_854_775_808.0;
    if real.is_nan() || real >= TWO_POW_63 {
        return Ordering::Less;
    }
    if real < -TWO_POW_63 {
        return Ordering::Greater;
    }
    // The integer parts decide, unless they are equal. Then only the double's fraction differs.
    let truncated = real as i64;
    integer
        .cmp(&truncated)
        .then_with(|| (truncated as f64).partial_cmp(&real).unwrap_or(Ordering::Equal))
}

/// Non-integral decimals compare as their nearest double.
fn compare_decimal_real(decimal: &Decimal, real: f64) -> Ordering {
    match decimal.to_i64_exact() {
        Some(integer) => compare_int_real(integer, real),
        None => compare_reals(decimal.to_f64(), real),
    }
}

/// As in PostgreSQL, NaN equals NaN and is greater than every number.
fn compare_reals(left: f64, right: f64) -> Ordering {
    left.partial_cmp(&right).unwrap_or_else(|| left.is_nan().cmp(&right.is_nan()))
}

impl Ord for Value {
    /// Sorts NULL first and text bytewise. NULL equals NULL, as in GROUP BY, so callers that
    /// implement SQL's `=` or `<` must handle NULL themselves.
    ///
    /// The order is total as long as the values do not include both decimals and floats. As in
    /// PostgreSQL, a decimal fraction is compared with a float as its nearest double, so two
    /// different decimals can equal the same float.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        if let (Self::Integer(left), Self::Integer(right)) = (self, other) {
            return left.cmp(right);
        }
        self.cmp_slow(other)
    }
}

impl Value {
    /// The slow path of `cmp`. Two integers must not be passed; `cmp` handles them inline.
    fn cmp_slow(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Text(left) | Self::Json(left), Self::Text(right) | Self::Json(right)) => {
                left.as_bytes().cmp(right.as_bytes())
            }
            (Self::Real(left), Self::Real(right)) => compare_reals(*left, *right),
            (Self::Bytes(left), Self::Bytes(right)) => left.cmp(right),
            (Self::Integer(left), Self::Real(right)) => compare_int_real(*left, *right),
            (Self::Real(left), Self::Integer(right)) => compare_int_real(*right, *left).reverse(),
            (Self::Boolean(left), Self::Boolean(right)) => left.cmp(right),
            (Self::Date(left), Self::Date(right)) => left.cmp(right),
            (
                Self::Timestamp(left) | Self::TimestampTz(left),
                Self::Timestamp(right) | Self::TimestampTz(right),
            ) => left.cmp(right),
            (Self::Date(left), Self::Timestamp(right) | Self::TimestampTz(right)) => {
                midnight_micros(*left).cmp(right)
            }
            (Self::Timestamp(left) | Self::TimestampTz(left), Self::Date(right)) => {
                left.cmp(&midnight_micros(*right))
            }
            (Self::Interval(left), Self::Interval(right)) => left.cmp(right),
            (Self::Numeric(left), Self::Numeric(right)) => left.cmp(right),
            (Self::Numeric(left), Self::Integer(right)) => left.cmp(&Decimal::from(*right)),
            (Self::Integer(left), Self::Numeric(right)) => Decimal::from(*left).cmp(right),
            (Self::Numeric(left), Self::Real(right)) => compare_decimal_real(left, *right),
            (Self::Real(left), Self::Numeric(right)) => {
                compare_decimal_real(right, *left).reverse()
            }
            (Self::Float4(left), _) => Self::Real(f64::from(*left)).cmp(other),
            (_, Self::Float4(right)) => self.cmp(&Self::Real(f64::from(*right))),
            (Self::Padded(text), _) => Self::unpadded(text).cmp(other),
            (_, Self::Padded(text)) => self.cmp(&Self::unpadded(text)),
            (Self::Time(left), Self::Time(right)) => left.cmp(right),
            (Self::Jsonb(left), Self::Jsonb(right)) => left.cmp(right),
            (Self::Enum(left), Self::Enum(right)) => left.cmp(right),
            (Self::Array(left), Self::Array(right)) => left.cmp(right),
            (Self::Record(left), Self::Record(right)) => left.cmp(right),
            _ => self.type_rank().cmp(&other.type_rank()),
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
        // The single bytes 0 to 3 are arbitrary tags for NULL, false, true and NaN.
        match self {
            Self::Null => state.write_u8(0),
            Self::Boolean(truth) => state.write_u8(1 + u8::from(*truth)),
            Self::Integer(number) => state.write_u64(*number as u64),
            Self::Numeric(number) => match number.to_i64_exact() {
                Some(integer) => state.write_u64(integer as u64),
                None => Self::Real(number.to_f64()).hash(state),
            },
            Self::Real(number) => {
                let integer = *number as i64;
                if compare_int_real(integer, *number).is_eq() {
                    state.write_u64(integer as u64);
                } else if number.is_nan() {
                    state.write_u8(3);
                } else {
                    state.write_u64(number.to_bits());
                }
            }
            Self::Text(text) | Self::Json(text) => state.write(text.as_bytes()),
            Self::Padded(text) => Self::unpadded(text).hash(state),
            Self::Bytes(bytes) => state.write(bytes),
            Self::Date(day) => state.write_u64(midnight_micros(*day) as u64),
            Self::Timestamp(timestamp) | Self::TimestampTz(timestamp) => {
                state.write_u64(*timestamp as u64);
            }
            Self::Interval(interval) => state.write_u64(interval.total_micros() as u64),
            Self::Float4(number) => Self::Real(f64::from(*number)).hash(state),
            Self::Time(micros) => state.write_u64(*micros as u64),
            Self::Jsonb(json) => json.hash(state),
            Self::Enum(value) => state.write(value.label.as_bytes()),
            Self::Array(array) => array.hash(state),
            Self::Record(record) => record.hash(state),
        }
    }
}
