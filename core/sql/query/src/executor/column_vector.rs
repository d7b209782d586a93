//! Column vectors: the values of one column for many rows, in a form that loops can process
//! quickly.
//!
//! A *primitive* vector holds values of one fixed-width type as *raw* `i64`s, so that arithmetic
//! and comparisons need no dispatch on the type. For example, the decimals 1.50 and 2.25 are stored
//! as 150 and 225, with the scale 2.
//!
//! Any other column is a *dictionary* vector. It holds a list of values, and for each row a *code*,
//! which is an index into that list. The column `['no', 'se', 'no']` becomes the dictionary
//! `['no', 'se']` and the codes `[0, 1, 0]`, so a condition is evaluated only once per country.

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

/// One value in the form in which a primitive vector stores it.
#[derive(Clone, Copy)]
pub(super) struct Primitive {
    pub(super) data_type: PrimitiveType,
    pub(super) raw: i64,
}

/// Values of one fixed-width type. A NULL has an arbitrary raw value, and is flagged in `nulls`.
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

/// The values of one column for a sequence of rows. It may borrow them from a chunk.
#[derive(Clone, Debug)]
pub enum ColumnVector<'b> {
    Primitive(PrimitiveVector<'b>),
    /// Each row's index into the dictionary (its code), and the dictionary, which may repeat
    /// values.
    Dictionary(Cow<'b, [u32]>, Cow<'b, [Value]>),
}

/// The borrowed parts of a dictionary vector.
#[derive(Clone, Copy)]
pub(super) struct DictionaryRef<'v> {
    /// Each row's index into `entries`.
    pub(super) codes: &'v [u32],
    pub(super) entries: &'v [Value],
}

impl PrimitiveType {
    /// `None` for NULL and for values that have no raw form.
    #[inline]
    pub(super) fn encode(value: &Value) -> Option<Primitive> {
        let (data_type, raw) = match value {
            Value::Integer(number) => (Self::Integer, *number),
            Value::Numeric(Decimal::Short { mantissa, scale }) => {
                (Self::Decimal(*scale), *mantissa)
            }
            Value::Date(day) => (Self::Date, (*day).into()),
            Value::Timestamp(micros) => (Self::Timestamp, *micros),
            Value::TimestampTz(micros) => (Self::TimestampTz, *micros),
            Value::Real(number) => (Self::Real, number.to_bits() as i64),
            _ => return None,
        };
        Some(Primitive { data_type, raw })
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

/// Reads a null mask, which may be empty if no row is NULL.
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
    let selection = match selection {
        Some(selection) if !values.is_empty() => selection,
        _ => return Cow::Borrowed(values),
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
                let primitive = PrimitiveType::encode(value)?;
                if *data_type.get_or_insert(primitive.data_type) != primitive.data_type {
                    return None;
                }
                raw = primitive.raw;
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
    /// A primitive vector if the values allow it, and otherwise a dictionary vector.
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
            codes.push(keys.intern(core::slice::from_ref(value)).id as u32);
        }
        let dictionary = (0..keys.len()).map(|id| keys.key(id)[0].clone());
        Self::Dictionary(codes.into(), dictionary.collect())
    }

    /// Copies the rows of `other` to the end of this vector.
    pub(super) fn append(&mut self, other: &ColumnVector<'_>) {
        if let (Self::Primitive(this), ColumnVector::Primitive(other)) = (&mut *self, other) {
            let old_len = this.values.len();
            if old_len == 0 {
                this.data_type = other.data_type;
            }
            // An all-NULL vector is compatible with any type.
            let is_all_null = || !other.nulls.is_empty() && !other.nulls.contains(&false);
            if this.data_type == other.data_type || is_all_null() {
                this.max_abs = this.max_abs.max(other.max_abs);
                this.values.to_mut().extend_from_slice(&other.values);
                // If either side has a null mask, the result needs one for all rows.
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
        if let Some(other) = other.small_dictionary() {
            let code_offset = dictionary.len() as u32;
            codes.extend(other.codes.iter().map(|code| code_offset + code));
            dictionary.extend_from_slice(other.entries);
            return;
        }
        for pos in 0..other.len() {
            codes.push(dictionary.len() as u32);
            dictionary.push(other.value(pos));
        }
    }
}

impl ColumnVector<'_> {
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Primitive(vector) => vector.values.len(),
            Self::Dictionary(codes, _) => codes.len(),
        }
    }

    #[inline]
    pub(super) fn value(&self, pos: usize) -> Value {
        match self {
            Self::Primitive(vector) if is_null(&vector.nulls, pos) => Value::Null,
            Self::Primitive(vector) => vector.data_type.decode(vector.values[pos]),
            Self::Dictionary(codes, dictionary) => dictionary[codes[pos] as usize].clone(),
        }
    }

    /// Like `value`, but borrows from a dictionary. Cloning a string writes to its reference count,
    /// which is often a cache miss.
    pub(super) fn borrow_value(&self, pos: usize) -> Cow<'_, Value> {
        match self {
            Self::Primitive(_) => Cow::Owned(self.value(pos)),
            Self::Dictionary(codes, dictionary) => Cow::Borrowed(&dictionary[codes[pos] as usize]),
        }
    }

    /// False only if no row is NULL.
    pub(super) fn may_have_nulls(&self) -> bool {
        !matches!(self, Self::Primitive(vector) if vector.nulls.is_empty())
    }

    pub(super) fn is_null(&self, pos: usize) -> bool {
        match self {
            Self::Primitive(vector) => is_null(&vector.nulls, pos),
            Self::Dictionary(codes, dictionary) => dictionary[codes[pos] as usize].is_null(),
        }
    }

    /// The codes and the dictionary, if it has fewer entries than the vector has rows. Processing
    /// each entry once is then cheaper than processing each row.
    pub(super) fn small_dictionary(&self) -> Option<DictionaryRef<'_>> {
        match self {
            Self::Dictionary(codes, entries) if entries.len() < codes.len() => {
                Some(DictionaryRef { codes, entries })
            }
            _ => None,
        }
    }

    /// The rows at the positions in `selection`, or all rows if it is `None`.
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
