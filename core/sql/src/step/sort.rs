//! Stable sort, top-k and k-way merge.

use super::batch::joins;
use super::{Go, Run, See, Seen, Step};
use crate::problem::Outcome;
use crate::value::{Row, Value};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    pub at: usize,
    pub descending: bool,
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

fn put_in_order(rows: &mut [(u32, Row)], keys: &[Key]) {
    rows.sort_by(|one, other| compare(&one.1, &other.1, keys).then(one.0.cmp(&other.0)));
}

/// Input with more runs was not presorted by shards.
const RUNS: usize = 64;

/// Splits rows into sorted runs: at most one per presorted shard.
fn runs<'r>(rows: &'r [Row], keys: &[Key]) -> Option<Vec<&'r [Row]>> {
    let (mut runs, mut from) = (Vec::new(), 0);
    for at in 1..=rows.len() {
        if at == rows.len() || compare(&rows[at], &rows[at - 1], keys).is_lt() {
            if runs.len() == RUNS {
                return None;
            }
            runs.push(&rows[from..at]);
            from = at;
        }
    }
    Some(runs)
}

/// K-way merge; ties go to the earlier run.
fn merge(mut runs: Vec<&[Row]>, keys: &[Key], limit: usize, see: &mut See<'_>) -> Outcome<Go> {
    for _ in 0..limit {
        let mut first: Option<(usize, &Row)> = None;
        for (at, run) in runs.iter().enumerate() {
            if let Some(row) = run.first()
                && first.is_none_or(|(_, best)| compare(row, best, keys).is_lt())
            {
                first = Some((at, row));
            }
        }
        let Some((at, row)) = first else { break };
        runs[at] = &runs[at][1..];
        if see(Seen::kept(row))? == Go::Stop {
            return Ok(Go::Stop);
        }
    }
    Ok(Go::On)
}

/// Buffers the first `limit` rows in sort order, or all rows without a limit.
pub(super) struct First<'k> {
    keys: &'k [Key],
    pub(super) limit: Option<usize>,
    rows: Vec<(u32, Row)>,
    number: u32,
    /// Rows that do not sort before this one are discarded.
    last: Option<Row>,
}

impl<'k> First<'k> {
    pub(super) fn new(keys: &'k [Key], limit: Option<usize>) -> Self {
        Self { keys, limit, rows: Vec::new(), number: 0, last: None }
    }

    /// First sort key of the cutoff row.
    pub(super) fn bound(&self) -> Option<&Value> {
        self.last.as_ref()?.get(self.keys.first()?.at)
    }

    pub(super) fn take(&mut self, run: &Run<'_>, row: Seen<'_>) -> Outcome<()> {
        if self.last.as_ref().is_some_and(|last| compare(row.values, last, self.keys).is_ge()) {
            return Ok(());
        }
        // Amortize sorting by letting the buffer reach twice the limit.
        let room = self.limit.map_or(usize::MAX, |limit| limit.saturating_mul(2).max(32));
        if self.rows.len() >= room {
            put_in_order(&mut self.rows, self.keys);
            self.rows.truncate(self.limit.unwrap_or(usize::MAX));
            self.last = self.rows.last().map(|(_, row)| Rc::clone(row));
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
        if let (Step::Given(stage), Some(limit)) = (input, limit) {
            let rows = self.given(*stage)?.rows();
            if let Some(runs) = runs(rows, keys) {
                self.works(rows.len())?;
                return merge(runs, keys, limit, see);
            }
        }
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
