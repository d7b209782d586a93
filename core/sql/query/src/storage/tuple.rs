//! Tuples: rows that are encoded as bytes, as in the heap pages of PostgreSQL or SQLite.
//!
//! A [`Value`] takes 24 bytes even if it is the number 1, and each string is an allocation of its
//! own. That suits an executor, but makes a table several times as large as its data. A tuple holds
//! a whole row in one allocation instead. It begins with the number of values. Each value is then a
//! *tag* byte that gives its type, and a payload. Numbers in a payload are *varints*, as in
//! Protocol Buffers, which take fewer bytes the smaller they are. The most common values need even
//! less, because the tag itself can hold a small integer or the length of a short text.
//!
//! For example, the row `(7, 'Ann', NULL, 300)` takes 96 bytes as values, not counting the
//! allocation for its string, and 10 bytes as a tuple:
//!
//! ```text
//! 08          four values (a varint holds twice its number, to leave a bit for the sign)
//! 87          the integer 7
//! 03 41 6e 6e the text 'Ann'
//! c0          NULL
//! c3 d8 04    an integer, followed by the varint 300
//! ```
//!
//! The price is that a value can be found only by stepping over those before it, and that reading a
//! string copies it. Readers therefore say which columns they need.
//!
//! **Invariant:** decoding gives values that are identical to the encoded ones, not merely equal.

use super::ColumnMask;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::fmt;
use shardlab_sql_value::{Decimal, Interval, Value};
use triomphe::ThinArc;

/// Longer rows are not encoded. They would save little, and each read would copy their strings.
const MAX_TUPLE_BYTES: usize = 2048;

/// Enough for most rows, so that the buffer for encoding one rarely has to grow.
const TYPICAL_TUPLE_BYTES: usize = 256;

/// The first byte of each value. `Decoder::skip_value` relies on the order of the groups.
mod tag {
    /// The tags up to this one are the length of a text, whose bytes follow.
    pub(super) const MAX_SHORT_TEXT: u8 = 0x7f;
    /// The tags from `ZERO` to `MAX_SMALL_INTEGER` are the integers from 0 to 63.
    pub(super) const ZERO: u8 = 0x80;
    pub(super) const MAX_SMALL_INTEGER: u8 = 0xbf;

    // These have no payload.
    pub(super) const NULL: u8 = 0xc0;
    pub(super) const FALSE: u8 = 0xc1;
    pub(super) const TRUE: u8 = 0xc2;

    // One varint follows. That of a float is its bit pattern.
    pub(super) const INTEGER: u8 = 0xc3;
    pub(super) const FLOAT4: u8 = 0xc4;
    pub(super) const REAL: u8 = 0xc5;
    pub(super) const DATE: u8 = 0xc6;
    pub(super) const TIME: u8 = 0xc7;
    pub(super) const TIMESTAMP: u8 = 0xc8;
    pub(super) const TIMESTAMP_TZ: u8 = 0xc9;

    /// The mantissa and the scale follow.
    pub(super) const NUMERIC: u8 = 0xca;
    /// The months, days and microseconds follow.
    pub(super) const INTERVAL: u8 = 0xcb;

    // A length and that many bytes follow.
    pub(super) const TEXT: u8 = 0xcc;
    pub(super) const PADDED: u8 = 0xcd;
    pub(super) const JSON: u8 = 0xce;
    pub(super) const BYTES: u8 = 0xcf;
}

/// A varint has seven bits in each byte, lowest first. This bit says that another byte follows.
const VARINT_CONTINUES: u8 = 0x80;
const VARINT_BITS_PER_BYTE: u32 = 7;

/// An immutable, encoded row. Clones share the bytes.
///
/// Every index entry points to its tuple. Unlike `Rc<[u8]>`, `ThinArc` keeps the length beside the
/// bytes, which halves the size of those pointers.
#[derive(Clone)]
pub struct Tuple(ThinArc<(), u8>);

impl Tuple {
    /// Returns `None` if the row is too long, or if a value has a structure of its own: an array, a
    /// record, a JSONB document, an enum value or a decimal beyond 64 bits. Building those anew for
    /// each read would be too slow.
    pub(super) fn encode(values: &[Value]) -> Option<Self> {
        let mut encoder = Encoder { bytes: Vec::with_capacity(TYPICAL_TUPLE_BYTES) };
        encoder.varint(values.len() as i64);
        values.iter().try_for_each(|value| encoder.value(value))?;
        let fits = encoder.bytes.len() <= MAX_TUPLE_BYTES;
        fits.then(|| Self(ThinArc::from_header_and_slice((), &encoder.bytes)))
    }

    /// The number of values.
    pub(super) fn width(&self) -> usize {
        Decoder::new(self).width
    }

    /// The value at `position`, or NULL beyond the end of the row.
    pub(super) fn value(&self, position: usize) -> Value {
        let mut decoder = Decoder::new(self);
        if position >= decoder.width {
            return Value::Null;
        }
        (0..position).for_each(|_| decoder.skip_value());
        decoder.value()
    }

    /// All values, in column order.
    pub(super) fn values(&self) -> impl Iterator<Item = Value> {
        let mut decoder = Decoder::new(self);
        (0..decoder.width).map(move |_| decoder.value())
    }

    /// Replaces the contents of `row` with the values, but with NULL in the unneeded columns.
    pub(super) fn decode_into(&self, needed: ColumnMask, row: &mut Vec<Value>) {
        let mut decoder = Decoder::new(self);
        row.clear();
        row.extend((0..decoder.width).map(|position| {
            if needed.contains(position) {
                return decoder.value();
            }
            // Past the last needed column, the bytes do not even have to be stepped over.
            if needed.contains_any_after(position) {
                decoder.skip_value();
            }
            Value::Null
        }));
    }
}

impl fmt::Debug for Tuple {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.values()).finish()
    }
}

struct Encoder {
    bytes: Vec<u8>,
}

impl Encoder {
    /// Appends a value, or returns `None` if it cannot be part of a tuple.
    fn value(&mut self, value: &Value) -> Option<()> {
        const MAX_SMALL_INTEGER: i64 = (tag::MAX_SMALL_INTEGER - tag::ZERO) as i64;
        match value {
            Value::Null => self.bytes.push(tag::NULL),
            Value::Boolean(false) => self.bytes.push(tag::FALSE),
            Value::Boolean(true) => self.bytes.push(tag::TRUE),
            Value::Integer(number @ 0..=MAX_SMALL_INTEGER) => {
                self.bytes.push(tag::ZERO + *number as u8);
            }
            Value::Integer(number) => self.numbers(tag::INTEGER, &[*number]),
            Value::Float4(number) => self.numbers(tag::FLOAT4, &[number.to_bits().into()]),
            Value::Real(number) => self.numbers(tag::REAL, &[number.to_bits().cast_signed()]),
            Value::Date(day) => self.numbers(tag::DATE, &[(*day).into()]),
            Value::Time(micros) => self.numbers(tag::TIME, &[*micros]),
            Value::Timestamp(micros) => self.numbers(tag::TIMESTAMP, &[*micros]),
            Value::TimestampTz(micros) => self.numbers(tag::TIMESTAMP_TZ, &[*micros]),
            Value::Numeric(Decimal::Short { mantissa, scale }) => {
                self.numbers(tag::NUMERIC, &[*mantissa, (*scale).into()]);
            }
            Value::Interval(Interval { months, days, micros }) => {
                self.numbers(tag::INTERVAL, &[(*months).into(), (*days).into(), *micros]);
            }
            Value::Text(text) if text.len() <= tag::MAX_SHORT_TEXT.into() => {
                self.bytes.push(text.len() as u8);
                self.bytes.extend_from_slice(text.as_bytes());
            }
            Value::Text(text) => self.string(tag::TEXT, text.as_bytes())?,
            Value::Padded(text) => self.string(tag::PADDED, text.as_bytes())?,
            Value::Json(text) => self.string(tag::JSON, text.as_bytes())?,
            Value::Bytes(bytes) => self.string(tag::BYTES, bytes)?,
            Value::Numeric(Decimal::Long(_))
            | Value::Jsonb(_)
            | Value::Enum(_)
            | Value::Array(_)
            | Value::Record(_) => return None,
        }
        Some(())
    }

    fn numbers(&mut self, tag: u8, numbers: &[i64]) {
        self.bytes.push(tag);
        numbers.iter().for_each(|number| self.varint(*number));
    }

    /// Gives up before copying a string that would make the tuple too long.
    fn string(&mut self, tag: u8, bytes: &[u8]) -> Option<()> {
        (self.bytes.len() + bytes.len() <= MAX_TUPLE_BYTES).then(|| {
            self.numbers(tag, &[bytes.len() as i64]);
            self.bytes.extend_from_slice(bytes);
        })
    }

    fn varint(&mut self, number: i64) {
        // The zigzag encoding maps 0, -1, 1, -2 to 0, 1, 2, 3, so negative numbers are short too.
        let mut rest = ((number << 1) ^ (number >> 63)).cast_unsigned();
        while rest >= VARINT_CONTINUES.into() {
            self.bytes.push(rest as u8 | VARINT_CONTINUES);
            rest >>= VARINT_BITS_PER_BYTE;
        }
        self.bytes.push(rest as u8);
    }
}

/// Reads the values of a tuple in order. Only `Encoder` makes tuples, so they are never malformed.
struct Decoder<'t> {
    /// The number of values in the whole tuple.
    width: usize,
    unread: &'t [u8],
}

impl<'t> Decoder<'t> {
    fn new(tuple: &'t Tuple) -> Self {
        let mut decoder = Self { width: 0, unread: &tuple.0.slice };
        decoder.width = decoder.length();
        decoder
    }

    #[inline]
    fn value(&mut self) -> Value {
        match self.byte() {
            length @ ..=tag::MAX_SHORT_TEXT => Value::Text(text(self.bytes(length.into()))),
            small @ tag::ZERO..=tag::MAX_SMALL_INTEGER => {
                Value::Integer((small - tag::ZERO).into())
            }
            tag::FALSE => Value::Boolean(false),
            tag::TRUE => Value::Boolean(true),
            tag::INTEGER => Value::Integer(self.varint()),
            tag::FLOAT4 => Value::Float4(f32::from_bits(self.varint() as u32)),
            tag::REAL => Value::Real(f64::from_bits(self.varint().cast_unsigned())),
            tag::DATE => Value::Date(self.varint() as i32),
            tag::TIME => Value::Time(self.varint()),
            tag::TIMESTAMP => Value::Timestamp(self.varint()),
            tag::TIMESTAMP_TZ => Value::TimestampTz(self.varint()),
            tag::NUMERIC => Value::Numeric(Decimal::Short {
                mantissa: self.varint(),
                scale: self.varint() as u16,
            }),
            tag::INTERVAL => Value::Interval(Interval {
                months: self.varint() as i32,
                days: self.varint() as i32,
                micros: self.varint(),
            }),
            tag::TEXT => Value::Text(text(self.string())),
            tag::PADDED => Value::Padded(text(self.string())),
            tag::JSON => Value::Json(text(self.string())),
            tag::BYTES => Value::Bytes(self.string().into()),
            _ => Value::Null,
        }
    }

    /// Steps over a value without building it, which saves allocating its string.
    #[inline]
    fn skip_value(&mut self) {
        match self.byte() {
            length @ ..=tag::MAX_SHORT_TEXT => _ = self.bytes(length.into()),
            tag::ZERO..=tag::TRUE => {}
            tag::INTEGER..=tag::TIMESTAMP_TZ => self.skip_varints(1),
            tag::NUMERIC => self.skip_varints(2),
            tag::INTERVAL => self.skip_varints(3),
            tag::TEXT.. => _ = self.string(),
        }
    }

    #[inline]
    fn skip_varints(&mut self, count: usize) {
        for _ in 0..count {
            while self.byte() >= VARINT_CONTINUES {}
        }
    }

    #[inline]
    fn varint(&mut self) -> i64 {
        let (mut zigzag, mut shift) = (0, 0);
        loop {
            let byte = self.byte();
            zigzag |= u64::from(byte & !VARINT_CONTINUES) << shift;
            if byte < VARINT_CONTINUES {
                return (zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed();
            }
            shift += VARINT_BITS_PER_BYTE;
        }
    }

    #[inline]
    fn length(&mut self) -> usize {
        self.varint() as usize
    }

    fn string(&mut self) -> &'t [u8] {
        let length = self.length();
        self.bytes(length)
    }

    #[inline]
    fn byte(&mut self) -> u8 {
        self.unread.split_off_first().copied().unwrap_or_default()
    }

    #[inline]
    fn bytes(&mut self, count: usize) -> &'t [u8] {
        self.unread.split_off(..count).unwrap_or_default()
    }
}

fn text(bytes: &[u8]) -> Rc<str> {
    str::from_utf8(bytes).unwrap_or_default().into()
}

#[cfg(test)]
mod tests;
