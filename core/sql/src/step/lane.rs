//! Column vectors.

use super::Keys;
use crate::value::{Decimal, Value};
use alloc::borrow::Cow;
use alloc::vec::Vec;

/// Interpretation of a 64-bit word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Unit {
    #[default]
    Integer,
    /// A mantissa with this scale.
    Exact(u16),
    Date,
    Timestamp,
    Zoned,
    /// IEEE 754 bits. The only type whose words do not sort like its values.
    Real,
}

#[derive(Clone, Debug, Default)]
pub struct Words<'b> {
    pub(super) unit: Unit,
    /// Upper bound on magnitudes; rules out overflow once per vector.
    pub(super) most: u64,
    pub(super) values: Cow<'b, [i64]>,
    /// Empty if no value is NULL.
    pub(super) nulls: Cow<'b, [bool]>,
}

#[derive(Clone, Debug)]
pub enum Lane<'b> {
    Words(Words<'b>),
    /// Codes and a dictionary, which may contain duplicates.
    Coded(Cow<'b, [u32]>, Cow<'b, [Value]>),
}

impl Unit {
    pub(super) fn of(value: &Value) -> Option<(Self, i64)> {
        Some(match value {
            Value::Integer(number) => (Self::Integer, *number),
            Value::Numeric(Decimal::Short(parts, scale)) => (Self::Exact(*scale), *parts),
            Value::Date(day) => (Self::Date, (*day).into()),
            Value::Timestamp(moment) => (Self::Timestamp, *moment),
            Value::Zoned(moment) => (Self::Zoned, *moment),
            Value::Real(number) => (Self::Real, number.to_bits() as i64),
            _ => return None,
        })
    }

    pub(super) fn value(self, word: i64) -> Value {
        match self {
            Self::Integer => Value::Integer(word),
            Self::Exact(scale) => Value::Numeric(Decimal::Short(word, scale)),
            Self::Date => Value::Date(word as i32),
            Self::Timestamp => Value::Timestamp(word),
            Self::Zoned => Value::Zoned(word),
            Self::Real => Value::Real(f64::from_bits(word as u64)),
        }
    }
}

#[inline(always)]
pub(super) fn is_null(nulls: &[bool], at: usize) -> bool {
    at < nulls.len() && nulls[at]
}

/// Applies a selection vector. `None` selects everything; an empty input stays empty.
pub(super) fn picks<'b, T: Copy + Default>(all: &'b [T], picked: Option<&[u32]>) -> Cow<'b, [T]> {
    let Some(picked) = picked.filter(|_| !all.is_empty()) else { return Cow::Borrowed(all) };
    let mut found = alloc::vec![T::default(); picked.len()];
    let room = &mut found[..];
    for at in 0..picked.len() {
        room[at] = all[picked[at] as usize];
    }
    found.into()
}

impl Words<'static> {
    /// `None` unless all non-null values share a primitive type.
    pub(super) fn of(values: &[Value]) -> Option<Self> {
        let (mut unit, mut most) = (None, 0);
        let (mut words, mut nulls) = (Vec::with_capacity(values.len()), Vec::new());
        for value in values {
            let mut word = 0;
            if value.is_null() {
                nulls.resize(values.len(), false);
                nulls[words.len()] = true;
            } else {
                let kind;
                (kind, word) = Unit::of(value)?;
                if *unit.get_or_insert(kind) != kind {
                    return None;
                }
            }
            most = word.unsigned_abs().max(most);
            words.push(word);
        }
        let unit = unit.unwrap_or_default();
        Some(Self { unit, most, values: words.into(), nulls: nulls.into() })
    }
}

impl Default for Lane<'_> {
    fn default() -> Self {
        Self::Words(Words::default())
    }
}

impl Lane<'static> {
    pub(super) fn of(values: Vec<Value>) -> Self {
        Words::of(&values).map_or_else(|| Self::each(values), Self::Words)
    }

    fn each(values: Vec<Value>) -> Self {
        Self::Coded((0..values.len() as u32).collect(), values.into())
    }

    /// Deduplicates low-cardinality text and booleans, for repeated scans.
    #[must_use]
    pub fn packed(values: Vec<Value>) -> Self {
        let (mut keys, mut codes) = (Keys::default(), Vec::new());
        for value in &values {
            let is_plain = matches!(value, Value::Text(_) | Value::Boolean(_) | Value::Null);
            if !is_plain || keys.len() > 256 + codes.len() / 8 {
                return Self::of(values);
            }
            codes.push(keys.enter(core::slice::from_ref(value)).0 as u32);
        }
        let known = (0..keys.len()).map(|number| keys.key(number)[0].clone());
        Self::Coded(codes.into(), known.collect())
    }

    pub(super) fn append(&mut self, more: &Lane<'_>) {
        if let (Self::Words(own), Lane::Words(more)) = (&mut *self, more) {
            let had = own.values.len();
            if had == 0 {
                own.unit = more.unit;
            }
            if own.unit == more.unit || !more.nulls.is_empty() && !more.nulls.contains(&false) {
                own.most = own.most.max(more.most);
                own.values.to_mut().extend_from_slice(&more.values);
                if own.nulls.len() + more.nulls.len() > 0 {
                    let nulls = own.nulls.to_mut();
                    nulls.resize(had, false);
                    nulls.extend_from_slice(&more.nulls);
                    nulls.resize(own.values.len(), false);
                }
                return;
            }
        }
        if let Self::Words(own) = &*self {
            *self = Self::each((0..own.values.len()).map(|at| self.value(at)).collect());
        }
        let Self::Coded(codes, known) = self else { return };
        let (codes, known) = (codes.to_mut(), known.to_mut());
        if let Some((few, values)) = more.few() {
            let from = known.len() as u32;
            codes.extend(few.iter().map(|code| from + code));
            known.extend_from_slice(values);
            return;
        }
        for at in 0..more.len() {
            codes.push(known.len() as u32);
            known.push(more.value(at));
        }
    }
}

impl Lane<'_> {
    fn len(&self) -> usize {
        match self {
            Self::Words(words) => words.values.len(),
            Self::Coded(codes, _) => codes.len(),
        }
    }

    pub(super) fn value(&self, at: usize) -> Value {
        match self {
            Self::Words(words) if is_null(&words.nulls, at) => Value::Null,
            Self::Words(words) => words.unit.value(words.values[at]),
            Self::Coded(codes, known) => known[codes[at] as usize].clone(),
        }
    }

    pub(super) fn is_null(&self, at: usize) -> bool {
        match self {
            Self::Words(words) => is_null(&words.nulls, at),
            Self::Coded(codes, known) => known[codes[at] as usize].is_null(),
        }
    }

    /// Codes and dictionary, if evaluating per entry is cheaper than per row.
    pub(super) fn few(&self) -> Option<(&[u32], &[Value])> {
        match self {
            Self::Coded(codes, known) if known.len() < codes.len() => Some((codes, known)),
            _ => None,
        }
    }

    pub(super) fn those(&self, picked: Option<&[u32]>) -> Lane<'_> {
        match self {
            Self::Words(words) => Lane::Words(Words {
                unit: words.unit,
                most: words.most,
                values: picks(&words.values, picked),
                nulls: picks(&words.nulls, picked),
            }),
            Self::Coded(codes, known) => Lane::Coded(picks(codes, picked), Cow::Borrowed(known)),
        }
    }
}
