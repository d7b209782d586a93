//! Encodes and decodes values in PostgreSQL's binary format, which a client of the extended
//! protocol can choose instead of text for each parameter and result column.
//!
//! Integers and floats are big-endian. Dates count days, and timestamps count microseconds, since
//! 2000-01-01. The more involved format of NUMERIC is in `numeric`.
//!
//! For example, the `integer` 258 is the bytes `00 00 01 02`, and the date 2000-01-03 is
//! `00 00 00 02`.

use crate::numeric;
use crate::response::unsupported;
use crate::types::{Format, decode_value, oid_of, put_value, utf8};
use bytes::{BufMut, BytesMut};
use shardlab_sql::value::{Array, Dimension, Interval, Type, cast, decode_hex};
use shardlab_sql::{Dialect, SqlError, SqlResult, SqlState, Value};
use std::ops::Range;

/// The binary format of JSONB is this byte followed by the JSON text.
const JSONB_VERSION: u8 = 1;
const MICROS_PER_DAY: i64 = 86_400_000_000;
/// The years 1 to 9999, in days since 2000-01-01.
const SUPPORTED_DAYS: Range<i64> = -730_119..2_921_940;

/// Appends a non-null value in the format of `data_type`, the type that was described to the
/// client. The caller writes the length prefix.
pub(crate) fn encode(output: &mut BytesMut, value: &Value, data_type: Type) -> SqlResult<()> {
    // Constant folding may have given a number or a time another type than the described one.
    let value = if data_type.is_number() || data_type.is_temporal() {
        &cast(value, data_type, Dialect::Postgres)?
    } else {
        value
    };
    let text = || value.to_text(Dialect::Postgres);
    match (data_type, value) {
        (Type::Json | Type::Enum(_), _) => output.put_slice(text().as_bytes()),
        _ if data_type.is_string() => output.put_slice(text().as_bytes()),
        (Type::Jsonb, _) => {
            output.put_u8(JSONB_VERSION);
            output.put_slice(text().as_bytes());
        }
        (Type::Uuid, _) => output.extend(decode_hex(&text().replace('-', "")).ok_or_else(invalid)?),
        (Type::Decimal(_), _) => numeric::encode(output, &text()),
        (Type::SmallInt, Value::Integer(number)) => output.put_i16(*number as i16),
        (Type::Integer | Type::Oid, Value::Integer(number)) => output.put_i32(*number as i32),
        (_, Value::Integer(number)) => output.put_i64(*number),
        (_, Value::Time(micros) | Value::Timestamp(micros) | Value::TimestampTz(micros)) => {
            output.put_i64(*micros);
        }
        (_, Value::Boolean(truth)) => output.put_u8((*truth).into()),
        (_, Value::Float4(number)) => output.put_f32(*number),
        (_, Value::Real(number)) => output.put_f64(*number),
        (_, Value::Bytes(bytes)) => output.put_slice(bytes),
        (_, Value::Date(day)) => output.put_i32(*day),
        (_, Value::Interval(interval)) => {
            output.put_i64(interval.micros);
            output.put_i32(interval.days);
            output.put_i32(interval.months);
        }
        (_, Value::Array(array)) if let Some(element) = data_type.element() => {
            encode_array(output, array, element)?;
        }
        _ => return Err(unsupported_type(data_type)),
    }
    Ok(())
}

/// Writes the number of dimensions, a flag for NULL elements and the element type's OID. The length
/// and lower bound of each dimension follow, and then the elements, each with a length prefix.
fn encode_array(output: &mut BytesMut, array: &Array, element: Type) -> SqlResult<()> {
    output.put_i32(array.dimensions.len() as i32);
    output.put_i32(array.elements.iter().any(Value::is_null).into());
    output.put_u32(oid_of(element));
    for dimension in &array.dimensions {
        output.put_i32(dimension.count() as i32);
        output.put_i32(dimension.lower as i32);
    }
    array.elements.iter().try_for_each(|value| put_value(output, value, element, Format::Binary))
}

/// Decodes a parameter, which must use all of `bytes`. Some types, such as NUMERIC, UUID and
/// arrays, are returned as text, which the engine later converts to `data_type`.
pub(crate) fn decode(mut bytes: &[u8], data_type: Type) -> SqlResult<Value> {
    let input = &mut bytes;
    let value = match data_type {
        Type::Boolean => Value::Boolean(take(input)? != [0]),
        Type::SmallInt => Value::Integer(i16::from_be_bytes(take(input)?).into()),
        Type::Integer => Value::Integer(i32::from_be_bytes(take(input)?).into()),
        Type::Oid => Value::Integer(u32::from_be_bytes(take(input)?).into()),
        Type::BigInt => Value::Integer(i64::from_be_bytes(take(input)?)),
        Type::Float4 => Value::Float4(f32::from_be_bytes(take(input)?)),
        Type::Real => Value::Real(f64::from_be_bytes(take(input)?)),
        Type::Decimal(_) => Value::text(&numeric::decode(input)?),
        Type::Uuid => Value::text(&format!("{:032x}", u128::from_be_bytes(take(input)?))),
        Type::Date => Value::Date(take_date(input)?),
        Type::Timestamp => Value::Timestamp(take_timestamp(input)?),
        Type::TimestampTz => Value::TimestampTz(take_timestamp(input)?),
        Type::Time => match i64::from_be_bytes(take(input)?) {
            micros @ 0..=MICROS_PER_DAY => Value::Time(micros),
            _ => return Err(invalid()),
        },
        Type::Interval => Value::Interval(Interval {
            micros: i64::from_be_bytes(take(input)?),
            days: i32::from_be_bytes(take(input)?),
            months: i32::from_be_bytes(take(input)?),
        }),
        Type::Bytes => Value::Bytes(std::mem::take(input).into()),
        Type::Jsonb if take(input)? != [JSONB_VERSION] => return Err(invalid()),
        Type::Record => return Err(unsupported_type(data_type)),
        _ if let Some(element) = data_type.element() => decode_array(input, element)?,
        _ => Value::text(utf8(std::mem::take(input))?),
    };
    if bytes.is_empty() { Ok(value) } else { Err(invalid()) }
}

/// Returns the text form, because some elements are decoded to text that is yet to be converted.
fn decode_array(input: &mut &[u8], element: Type) -> SqlResult<Value> {
    let dimension_count = u32::from_be_bytes(take(input)?);
    let _flags: [u8; 4] = take(input)?;
    if u32::from_be_bytes(take(input)?) != oid_of(element) {
        return Err(invalid());
    }
    let (mut dimensions, mut elements) = (Vec::new(), Vec::new());
    for _ in 0..dimension_count {
        let count = u32::from_be_bytes(take(input)?) as usize;
        dimensions.push(Dimension::new(i32::from_be_bytes(take(input)?).into(), count));
    }
    while !input.is_empty() {
        // A negative length marks a NULL element.
        let length = usize::try_from(i32::from_be_bytes(take(input)?)).ok();
        let bytes =
            length.map(|length| input.split_off(..length).ok_or_else(invalid)).transpose()?;
        elements.push(decode_value(bytes, element, Format::Binary)?);
    }
    Ok(Value::text(&Array::with_dimensions(element, dimensions, elements)?.to_text()))
}

/// Removes the first `N` bytes from `input`, or fails if it is too short.
pub(crate) fn take<const N: usize>(input: &mut &[u8]) -> SqlResult<[u8; N]> {
    input.split_off(..N).and_then(|bytes| bytes.try_into().ok()).ok_or_else(invalid)
}

fn take_date(input: &mut &[u8]) -> SqlResult<i32> {
    match i32::from_be_bytes(take(input)?) {
        infinity @ (i32::MIN | i32::MAX) => Ok(infinity),
        day => check_range(day, /* units_per_day */ 1),
    }
}

fn take_timestamp(input: &mut &[u8]) -> SqlResult<i64> {
    match i64::from_be_bytes(take(input)?) {
        infinity @ (i64::MIN | i64::MAX) => Ok(infinity),
        micros => check_range(micros, MICROS_PER_DAY),
    }
}

/// Refuses a date or timestamp outside `SUPPORTED_DAYS`. `units_per_day` is 1 for a date.
fn check_range<T: Copy + Into<i64>>(time: T, units_per_day: i64) -> SqlResult<T> {
    if SUPPORTED_DAYS.contains(&time.into().div_euclid(units_per_day)) {
        return Ok(time);
    }
    Err(unsupported("a binary date outside the years 1 to 9999"))
}

/// The error for a malformed binary value.
pub(crate) fn invalid() -> SqlError {
    SqlError::new(SqlState::InvalidBinaryRepresentation, "incorrect binary data format")
}

fn unsupported_type(data_type: Type) -> SqlError {
    unsupported(format_args!("the binary format of type {}", data_type.name()))
}
