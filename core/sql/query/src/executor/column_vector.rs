//! Column vectors: fixed-width values stored as raw `i64`s, all others dictionary-encoded.

use super::KeyInterner;
use alloc::borrow::Cow;
use alloc::vec::Vec;
use shardlab_sql_value::{Decimal, Value};

/// Dictionary encoding is abandoned once the dictionary exceeds this size plus one entry for
/// every `ROWS_PER_DICTIONARY_ENTRY` rows.
const BASE_DICTIONARY_SIZE: usize = 256;
const ROWS_PER_DICTIONARY_ENTRY: usize = 8;

/// The SQL type that a raw `i64` represents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum PrimitiveType {
    #[default]
    Integer,
    /// A decimal with this many digits after the point; the raw value is its mantissa.
    Decimal(u16),
    Date,
    Timestamp,
    TimestampTz,
    /// IEEE 754 bits. The only type whose raw integers do not sort like its values.
    Real,
}

#[derive(Clone, Debug, Default)]
pub struct PrimitiveVector<'b> {
    pub(super) data_type: PrimitiveType,
    /// Upper bound on the absolute raw values, so that arithmetic can check for overflow once per
    /// vector instead of once per row.
    pub(super) max_abs: u64,
    pub(super) values: Cow<'b, [i64]>,
    /// Empty if no value is NULL.
    pub(super) nulls: Cow<'b, [bool]>,
}

#[derive(Clone, Debug)]
pub enum ColumnVector<'b> {
    Primitive(PrimitiveVector<'b>),
    /// Each row's index into the dictionary (its code), and the dictionary, which may repeat
    /// values.
    Dictionary(Cow<'b, [u32]>, Cow<'b, [Value]>),
}

impl PrimitiveType {
    pub(super) fn encode(value: &Value) -> Option<(Self, i64)> {
        Some(match value {
            Value::Integer(number) => (Self::Integer, *number),
            Value::Numeric(Decimal::Short { mantissa, scale }) => {
                (Self::Decimal(*scale), *mantissa)
            }
            Value::Date(day) => (Self::Date, (*day).into()),
            Value::Timestamp(micros) => (Self::Timestamp, *micros),
            Value::TimestampTz(micros) => (Self::TimestampTz, *micros),
            Value::Real(number) => (Self::Real, number.to_bits() as i64),
            _ => return None,
        })
    }

    pub(super) fn decode(self, raw: i64) -> Value {
        match self {
            Self::Integer => Value::Integer(raw),
            Self::Decimal(scale) => Value::Numeric(Decimal::Short { mantissa: raw, scale }),
            Self::Date => Value::Date(raw as i32),
            Self::Timestamp => Value::Timestamp(raw),
            Self::TimestampTz => Value::TimestampTz(raw),
            Self::Real => Value::Real(f64::from_bits(raw as u64)),
        }
    }
}

#[inline(always)]
pub(super) fn is_null(nulls: &[bool], pos: usize) -> bool {
    pos < nulls.len() && nulls[pos]
}

/// Picks the values at the positions in `selection`, or all of them if it is `None`. Empty `values`
/// stay empty, because an empty null mask stands for any number of non-NULL rows.
pub(super) fn gather<'b, T: Copy + Default>(
    values: &'b [T],
    selection: Option<&[u32]>,
) -> Cow<'b, [T]> {
    let Some(selection) = selection.filter(|_| !values.is_empty()) else {
        return Cow::Borrowed(values);
    };
    let mut selected = alloc::vec![T::default(); selection.len()];
    let out = &mut selected[..];
    for pos in 0..selection.len() {
        out[pos] = values[selection[pos] as usize];
    }
    selected.into()
}

impl PrimitiveVector<'static> {
    /// `None` unless all non-null values share a primitive type.
    pub(super) fn from_values(values: &[Value]) -> Option<Self> {
        let (mut data_type, mut max_abs) = (None, 0);
        let (mut raw_values, mut nulls) = (Vec::with_capacity(values.len()), Vec::new());
        for value in values {
            let mut raw = 0;
            if value.is_null() {
                nulls.resize(values.len(), false);
                nulls[raw_values.len()] = true;
            } else {
                let value_type;
                (value_type, raw) = PrimitiveType::encode(value)?;
                if *data_type.get_or_insert(value_type) != value_type {
                    return None;
                }
            }
            max_abs = raw.unsigned_abs().max(max_abs);
            raw_values.push(raw);
        }
        let data_type = data_type.unwrap_or_default();
        Some(Self { data_type, max_abs, values: raw_values.into(), nulls: nulls.into() })
    }
}

impl Default for ColumnVector<'_> {
    fn default() -> Self {
        Self::Primitive(PrimitiveVector::default())
    }
}

impl ColumnVector<'static> {
    pub(super) fn from_values(values: Vec<Value>) -> Self {
        PrimitiveVector::from_values(&values)
            .map_or_else(|| Self::identity_dictionary(values), Self::Primitive)
    }

    /// Gives each row its own dictionary entry, without deduplication.
    fn identity_dictionary(values: Vec<Value>) -> Self {
        Self::Dictionary((0..values.len() as u32).collect(), values.into())
    }

    /// Like `from_values`, but stores each distinct text or boolean once if there are few of them.
    /// The extra hashing pays off for a column that is scanned repeatedly.
    #[must_use]
    pub fn dictionary_encode(values: Vec<Value>) -> Self {
        let (mut keys, mut codes) = (KeyInterner::default(), Vec::new());
        for value in &values {
            let is_encodable = matches!(value, Value::Text(_) | Value::Boolean(_) | Value::Null);
            if !is_encodable
                || keys.len() > BASE_DICTIONARY_SIZE + codes.len() / ROWS_PER_DICTIONARY_ENTRY
            {
                return Self::from_values(values);
            }
            // The interner numbers distinct multi-column keys; here each key is a single value.
            let (code, _) = keys.intern(core::slice::from_ref(value));
            codes.push(code as u32);
        }
        let dictionary = (0..keys.len()).map(|id| keys.key(id)[0].clone());
        Self::Dictionary(codes.into(), dictionary.collect())
    }

    pub(super) fn append(&mut self, other: &ColumnVector<'_>) {
        if let (Self::Primitive(this), ColumnVector::Primitive(other)) = (&mut *self, other) {
            let old_len = this.values.len();
            if old_len == 0 {
                this.data_type = other.data_type;
            }
            // An all-NULL vector is compatible with any type.
            if this.data_type == other.data_type
                || !other.nulls.is_empty() && !other.nulls.contains(&false)
            {
                this.max_abs = this.max_abs.max(other.max_abs);
                this.values.to_mut().extend_from_slice(&other.values);
                if this.nulls.len() + other.nulls.len() > 0 {
                    let nulls = this.nulls.to_mut();
                    nulls.resize(old_len, false);
                    nulls.extend_from_slice(&other.nulls);
                    nulls.resize(this.values.len(), false);
                }
                return;
            }
        }
        // The vectors share no primitive type, so the result is a dictionary.
        if let Self::Primitive(this) = &*self {
            *self = Self::identity_dictionary(
                (0..this.values.len()).map(|pos| self.value(pos)).collect(),
            );
        }
        let Self::Dictionary(codes, dictionary) = self else { return };
        let (codes, dictionary) = (codes.to_mut(), dictionary.to_mut());
        if let Some((other_codes, values)) = other.small_dictionary() {
            let code_offset = dictionary.len() as u32;
            codes.extend(other_codes.iter().map(|code| code_offset + code));
            dictionary.extend_from_slice(values);
            return;
        }
        for pos in 0..other.len() {
            codes.push(dictionary.len() as u32);
            dictionary.push(other.value(pos));
        }
    }
}

impl ColumnVector<'_> {
    fn len(&self) -> usize {
        match self {
            Self::Primitive(vector) => vector.values.len(),
            Self::Dictionary(codes, _) => codes.len(),
        }
    }

    pub(super) fn value(&self, pos: usize) -> Value {
        match self {
            Self::Primitive(vector) if is_null(&vector.nulls, pos) => Value::Null,
            Self::Primitive(vector) => vector.data_type.decode(vector.values[pos]),
            Self::Dictionary(codes, dictionary) => dictionary[codes[pos] as usize].clone(),
        }
    }

    pub(super) fn is_null(&self, pos: usize) -> bool {
        match self {
            Self::Primitive(vector) => is_null(&vector.nulls, pos),
            Self::Dictionary(codes, dictionary) => dictionary[codes[pos] as usize].is_null(),
        }
    }

    /// The codes and the dictionary, if it has fewer entries than the vector has rows. Processing
    /// each entry once is then cheaper than processing each row.
    pub(super) fn small_dictionary(&self) -> Option<(&[u32], &[Value])> {
        match self {
            Self::Dictionary(codes, dictionary) if dictionary.len() < codes.len() => {
                Some((codes, dictionary))
            }
            _ => None,
        }
    }

    pub(super) fn select(&self, selection: Option<&[u32]>) -> ColumnVector<'_> {
        match self {
            Self::Primitive(vector) => ColumnVector::Primitive(PrimitiveVector {
                data_type: vector.data_type,
                max_abs: vector.max_abs,
                values: gather(&vector.values, selection),
                nulls: gather(&vector.nulls, selection),
            }),
            Self::Dictionary(codes, dictionary) => {
                ColumnVector::Dictionary(gather(codes, selection), Cow::Borrowed(dictionary))
            }
        }
    }
}
