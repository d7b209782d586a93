//! Rows in an order, or only the first of them.

use super::batch::joins;
use super::{Go, Run, See, Seen, Step};
use crate::base::order;
use crate::sql::problem::Outcome;
use crate::sql::value::{Row, Value};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Ordering;

/// A column by which rows are put in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    /// Its place in the row.
    pub at: usize,
    /// Whether the greatest comes first.
    pub descending: bool,
    /// Whether NULL comes before all others.
    pub nulls_first: bool,
}

fn compare(one: &[Value], other: &[Value], keys: &[Key]) -> Ordering {
    for key in keys {
        let (Some(one), Some(other)) = (one.get(key.at), other.get(key.at)) else { continue };
        let order = by_key(one, other, key.descending, key.nulls_first);
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}

/// The order of two values under one key.
pub(super) fn by_key(one: &Value, other: &Value, descending: bool, nulls_first: bool) -> Ordering {
    match (one.is_null(), other.is_null()) {
        (true, true) => Ordering::Equal,
        (true, false) if nulls_first => Ordering::Less,
        (true, false) => Ordering::Greater,
        (false, true) if nulls_first => Ordering::Greater,
        (false, true) => Ordering::Less,
        _ if descending => other.cmp(one),
        _ => one.cmp(other),
    }
}

/// Rows with their numbers, in order; those that are equal stay as they came.
fn put_in_order(rows: &mut [(u32, Row)], keys: &[Key]) {
    order::sort_by(rows, |one, other| {
        compare(&one.1, &other.1, keys).then(one.0.cmp(&other.0)).is_lt()
    });
}

/// The first rows in an order, or all.
pub(super) struct First<'k> {
    keys: &'k [Key],
    pub(super) limit: Option<usize>,
    rows: Vec<(u32, Row)>,
    /// The number of the next row.
    number: u32,
    /// The last one of those that are within the limit: what is not before it is not even kept.
    last: Option<Row>,
}

impl<'k> First<'k> {
    pub(super) fn new(keys: &'k [Key], limit: Option<usize>) -> Self {
        Self { keys, limit, rows: Vec::new(), number: 0, last: None }
    }

    /// The first value of the last row: rows behind it are not wanted.
    pub(super) fn bound(&self) -> Option<&Value> {
        self.last.as_ref()?.get(self.keys.first()?.at)
    }

    pub(super) fn take(&mut self, run: &Run<'_>, row: Seen<'_>) -> Outcome<()> {
        if self.last.as_ref().is_some_and(|last| compare(row.values, last, self.keys).is_ge()) {
            return Ok(());
        }
        // Of more rows than these, those behind the limit are forgotten now and then.
        let room = self.limit.map_or(usize::MAX, |limit| limit.saturating_mul(2).max(32));
        if self.rows.len() >= room {
            put_in_order(&mut self.rows, self.keys);
            self.rows.truncate(self.limit.unwrap_or(usize::MAX));
            self.last = self.rows.last().map(|(_, row)| Arc::clone(row));
        }
        if self.limit.is_none() {
            run.holds(row.values.len())?;
        }
        self.rows.push((self.number, row.keep()));
        self.number += 1;
        Ok(())
    }
}

impl Run<'_> {
    pub(super) fn in_order(
        &self,
        input: &Step,
        keys: &[Key],
        limit: Option<usize>,
        see: &mut See<'_>,
    ) -> Outcome<Go> {
        self.foresee(input)?;
        let mut found = First::new(keys, limit);
        let is_bulk = (limit.is_some() || joins(input)) && self.has_batches(input);
        if !is_bulk || !self.tried(&mut || self.first(input, keys.first(), &mut found)) {
            found = First::new(keys, limit);
            self.each(input, &mut |row| found.take(self, row).map(|()| Go::On))?;
        }
        put_in_order(&mut found.rows, keys);
        for (_, row) in found.rows.iter().take(limit.unwrap_or(usize::MAX)) {
            if see(Seen::kept(row))? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }
}
