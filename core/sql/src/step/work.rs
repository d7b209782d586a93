//! Vectorized expression evaluation, with a row-at-a-time fallback.

use super::batch::{Batch, named, runs};
use super::lane::{Lane, Unit, Words, is_null, picks};
use super::{Code, Run, Slot};
use crate::operator::{Comparison, Infix};
use crate::plan::Expr;
use crate::problem::Outcome;
use crate::value::{Type, Value};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;

/// Three-valued logic, ordered so that AND is the minimum and OR the maximum.
const FALSE: u8 = 0;
const UNKNOWN: u8 = 1;
pub(super) const TRUE: u8 = 2;

fn truth(truth: Option<bool>) -> u8 {
    truth.map_or(UNKNOWN, |it| if it { TRUE } else { FALSE })
}

impl Words<'_> {
    /// The values and an index mask, which broadcasts a single value to all rows.
    fn masked(&self) -> (&[i64], usize) {
        (&self.values, if self.values.len() == 1 { 0 } else { usize::MAX })
    }

    fn scale(&self) -> Option<u16> {
        match self.unit {
            Unit::Integer => Some(0),
            Unit::Exact(scale) => Some(scale),
            _ => None,
        }
    }

    /// Raises the scale to that of `other`. `None` on overflow or unsupported types.
    fn level(&mut self, other: &Words<'_>) -> Option<()> {
        if self.unit == other.unit {
            return (self.unit != Unit::Real).then_some(());
        }
        let (own, other) = (self.scale()?, other.scale()?);
        if own <= other {
            let times = 10_i64.checked_pow((other - own).into())?;
            self.most = self.most.checked_mul(times as u64).filter(|it| *it <= i64::MAX as u64)?;
            self.values.to_mut().iter_mut().for_each(|it| *it = it.wrapping_mul(times));
            self.unit = Unit::Exact(other);
        }
        Some(())
    }

    /// Adds, subtracts or multiplies; `None` if overflow is possible.
    fn operate(mut self, infix: Infix, mut other: Words<'_>) -> Option<Words<'static>> {
        let scale = self.scale()? + other.scale()?;
        let (unit, most) = match infix {
            Infix::Multiply if scale < 100 => {
                let is_whole = (self.unit, other.unit) == (Unit::Integer, Unit::Integer);
                (
                    if is_whole { self.unit } else { Unit::Exact(scale) },
                    self.most.checked_mul(other.most)?,
                )
            }
            Infix::Add | Infix::Subtract => {
                self.level(&other)?;
                other.level(&self)?;
                (self.unit, self.most.checked_add(other.most)?)
            }
            _ => return None,
        };
        i64::try_from(most).ok()?;
        let ((ones, one), (others, next)) = (self.masked(), other.masked());
        let len = ones.len().max(others.len());
        let mut values = vec![0; len];
        let room = &mut values[..];
        if infix == Infix::Multiply {
            for at in 0..len {
                room[at] = ones[at & one].wrapping_mul(others[at & next]);
            }
        } else {
            let sign = if infix == Infix::Add { 1 } else { -1 };
            for at in 0..len {
                room[at] = ones[at & one].wrapping_add(others[at & next].wrapping_mul(sign));
            }
        }
        let len = self.nulls.len().max(other.nulls.len());
        let nulls = (0..len).map(|at| is_null(&self.nulls, at) || is_null(&other.nulls, at));
        Some(Words { unit, most, values: values.into(), nulls: nulls.collect() })
    }

    fn compare(mut self, how: Comparison, mut other: Words<'_>, len: usize) -> Option<Vec<u8>> {
        other.level(&self)?;
        self.level(&other)?;
        let holds = |order| truth(Some(how.holds(order)));
        let table = [holds(Ordering::Less), holds(Ordering::Equal), holds(Ordering::Greater)];
        let ((ones, one), (others, next)) = (self.masked(), other.masked());
        let mut truths = vec![UNKNOWN; len];
        let room = &mut truths[..];
        if next == 0 && ones.len() == len {
            let other = others[0];
            for at in 0..len {
                room[at] = table[usize::from(ones[at] >= other) + usize::from(ones[at] > other)];
            }
        } else {
            for at in 0..len {
                let (one, other) = (ones[at & one], others[at & next]);
                room[at] = table[usize::from(one >= other) + usize::from(one > other)];
            }
        }
        for nulls in [&self.nulls, &other.nulls] {
            for (truth, _) in room.iter_mut().zip(nulls.iter()).filter(|it| *it.1) {
                *truth = UNKNOWN;
            }
        }
        Some(truths)
    }
}

fn combine(truths: &mut [u8], more: &[u8], is_all: bool) {
    for (truth, more) in truths.iter_mut().zip(more) {
        *truth = if is_all == (*more < *truth) { *more } else { *truth };
    }
}

impl Run<'_> {
    pub(super) fn lane<'b>(&self, code: &Code, batch: &'b Batch<'_>) -> Outcome<Lane<'b>> {
        if let Expr::Column(Slot::Here(at)) = code {
            return Ok(batch.column(*at));
        }
        if let Some(words) = self.words(code, batch).filter(|it| it.values.len() == batch.len) {
            return Ok(Lane::Words(words));
        }
        let mut values = Vec::new();
        let codes = self.by_values(code, batch, &mut |row| {
            values.push(self.evaluate(code, row)?);
            Ok(())
        })?;
        let (lane, mut own) = (Lane::of(values), Lane::default());
        let Some(codes) = codes else { return Ok(lane) };
        own.append(&lane.those(Some(&codes)));
        Ok(own)
    }

    pub(super) fn lanes<'b>(
        &self,
        codes: &mut dyn Iterator<Item = &Code>,
        batch: &'b Batch<'_>,
    ) -> Outcome<Vec<Lane<'b>>> {
        let mut lanes = Vec::new();
        for code in codes {
            lanes.push(self.lane(code, batch)?);
        }
        Ok(lanes)
    }

    /// Visits each row. If `expr` is constant or reads one dictionary column, visits each entry
    /// instead and returns the rows' codes.
    fn by_values(
        &self,
        code: &Code,
        batch: &Batch<'_>,
        see: &mut dyn FnMut(&[Value]) -> Outcome<()>,
    ) -> Outcome<Option<Vec<u32>>> {
        let mut columns = Vec::new();
        named(code, &mut columns);
        let lanes: Vec<Lane<'_>> = columns.iter().map(|at| batch.column(*at)).collect();
        let mut row = vec![Value::Null; batch.width()];
        match &lanes[..] {
            _ if runs(code) => {}
            [] => return see(&row).map(|()| Some(vec![0; batch.len])),
            [lane] => {
                if let Some((codes, known)) = lane.few() {
                    for value in known {
                        row[columns[0]] = value.clone();
                        see(&row)?;
                    }
                    return Ok(Some(codes.to_vec()));
                }
            }
            _ => {}
        }
        for at in 0..batch.len {
            for (column, lane) in columns.iter().zip(&lanes) {
                row[*column] = lane.value(at);
            }
            see(&row)?;
        }
        Ok(None)
    }

    /// The fast path: never raises an error or charges the meter.
    fn words<'b>(&self, code: &Code, batch: &'b Batch<'_>) -> Option<Words<'b>> {
        let (first, rest, most) = match code {
            Expr::Column(Slot::Here(at)) => return batch.words(*at),
            Expr::Literal(_) | Expr::Column(_) => {
                let value = self.evaluate(code, &[]).ok().filter(|it| !it.is_null())?;
                return Words::of(&[value]);
            }
            Expr::Chain(first, rest) => (first, rest, u64::MAX),
            // Each step must fit into the type.
            Expr::Prefer(it, kind) if !self.dialect.is_sqlite() => match (&**it, kind) {
                (Expr::Chain(first, rest), Type::SmallInt) => (first, rest, i16::MAX as u64),
                (Expr::Chain(first, rest), Type::Integer) => (first, rest, i32::MAX as u64),
                _ => return None,
            },
            _ => return None,
        };
        let mut words = self.words(first, batch)?;
        for (infix, next) in rest {
            words = words.operate(*infix, self.words(next, batch)?).filter(|it| it.most <= most)?;
        }
        Some(words)
    }

    fn compared(
        &self,
        one: &Code,
        how: Comparison,
        other: &Code,
        batch: &Batch<'_>,
    ) -> Option<Vec<u8>> {
        let other = self.words(other, batch)?;
        self.words(one, batch)?.compare(how, other, batch.len)
    }

    pub(super) fn truths(&self, code: &Code, batch: &Batch<'_>) -> Outcome<Vec<u8>> {
        let not = |truths: Vec<u8>| truths.into_iter().map(|it| TRUE - it).collect();
        let found = match code {
            // Correlated subqueries require short-circuit evaluation.
            Expr::All(parts) | Expr::Any(parts) if !runs(code) => {
                let is_all = matches!(code, Expr::All(_));
                let mut truths = vec![truth(Some(is_all)); batch.len];
                for part in parts {
                    combine(&mut truths, &self.truths(part, batch)?, is_all);
                }
                Some(truths)
            }
            Expr::Not(it) => Some(not(self.truths(it, batch)?)),
            Expr::Compare(how, both) => self.compared(&both.0, *how, &both.1, batch),
            Expr::Between(all, negated) => {
                let low = self.compared(&all.0, Comparison::GreaterEqual, &all.1, batch);
                let high = self.compared(&all.0, Comparison::LessEqual, &all.2, batch);
                low.zip(high).map(|(mut low, high)| {
                    combine(&mut low, &high, true);
                    if *negated { not(low) } else { low }
                })
            }
            _ => None,
        };
        if let Some(truths) = found {
            return Ok(truths);
        }
        let mut truths = Vec::new();
        let codes = self.by_values(code, batch, &mut |row| {
            truths.push(truth(self.truth(code, row)?));
            Ok(())
        })?;
        Ok(picks(&truths, codes.as_deref()).into_owned())
    }
}
