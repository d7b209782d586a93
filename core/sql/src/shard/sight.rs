//! Read views: the latest committed rows, overlaid with older versions and the transaction's own
//! writes.

use super::store::{Part, number};
use super::{Chunk, Store};
use crate::catalog::Table;
use crate::problem::Outcome;
use crate::step::Go;
use crate::value::{Row, Value};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;

/// Versions that replace the latest committed ones, by row ID. `None` hides the row.
pub(super) type Others = BTreeMap<i64, Option<Row>>;

#[derive(Clone, Debug)]
struct Cover {
    /// IDs of the overridden base rows.
    hidden: BTreeSet<i64>,
    /// The replacement rows, with their own indexes.
    part: Part,
}

/// Overlays by table name.
#[derive(Clone, Debug, Default)]
pub(super) struct Covers(BTreeMap<String, Cover>);

impl Covers {
    pub(super) fn lay(&mut self, table: &Rc<Table>, others: &Others) {
        let mut cover = Cover { hidden: BTreeSet::new(), part: Part::of(Rc::clone(table)) };
        for (number, row) in others.iter() {
            cover.hidden.insert(*number);
            if let Some(row) = row {
                cover.part.put(row);
            }
        }
        self.0.insert(table.name.clone(), cover);
    }
}

/// A shard as visible to one statement.
#[derive(Clone, Copy, Debug)]
pub struct Sight<'s> {
    pub(super) store: &'s Store,
    pub(super) covers: Option<&'s Covers>,
}

/// A table as visible to one statement.
#[derive(Clone, Copy, Debug)]
pub struct Rows<'s> {
    part: &'s Part,
    cover: Option<&'s Cover>,
}

impl<'s> Sight<'s> {
    #[must_use]
    pub fn part(self, table: &str) -> Option<Rows<'s>> {
        let part = self.store.part(table)?;
        let covers = self.covers.into_iter().flat_map(|covers| covers.0.iter());
        let mut covers = covers.filter(|(name, _)| name.as_str() == table);
        Some(Rows { part, cover: covers.next().map(|(_, cover)| cover) })
    }
}

type Show<'f> = &'f mut dyn FnMut(&Row) -> Outcome<Go>;

/// Visits both inputs in key order, skipping hidden base rows.
fn merged<'r, K: Ord + 'r>(
    under: impl Iterator<Item = (&'r K, &'r Row)>,
    over: impl Iterator<Item = (&'r K, &'r Row)>,
    hidden: &BTreeSet<i64>,
    show: Show<'_>,
) -> Outcome<Go> {
    let mut over = over.peekable();
    for (key, row) in under.filter(|(_, row)| !hidden.contains(&number(row))) {
        while let Some((_, first)) = over.next_if(|(other, _)| *other < key) {
            if show(first)? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        if show(row)? == Go::Stop {
            return Ok(Go::Stop);
        }
    }
    for (_, row) in over {
        if show(row)? == Go::Stop {
            return Ok(Go::Stop);
        }
    }
    Ok(Go::On)
}

impl<'s> Rows<'s> {
    /// Returns the columnar chunks if they are complete and no overlay applies.
    #[must_use]
    pub fn chunks(&self) -> Option<&'s [Rc<Chunk>]> {
        self.part.chunks().filter(|_| self.cover.is_none())
    }

    /// A lower bound on the number of visible rows.
    #[must_use]
    pub fn least(&self) -> usize {
        self.part.len().saturating_sub(self.cover.map_or(0, |it| it.hidden.len()))
    }

    /// Visits all rows in row ID order.
    pub fn all(&self, show: Show<'_>) -> Outcome<Go> {
        if let Some(cover) = self.cover {
            return merged(self.part.numbered(), cover.part.numbered(), &cover.hidden, show);
        }
        for row in self.part.rows() {
            if show(row)? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }

    /// Visits the index entries with prefix `equal` whose next column is within the inclusive
    /// bounds.
    pub fn reach(
        &self,
        index: usize,
        equal: &[Value],
        low: Option<&Value>,
        high: Option<&Value>,
        show: Show<'_>,
    ) -> Outcome<Go> {
        let under = self.part.within(index, equal, low, high)?;
        if let Some(cover) = self.cover {
            let over = cover.part.within(index, equal, low, high)?;
            return merged(under, over, &cover.hidden, show);
        }
        for (_, row) in under {
            if show(row)? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }
}
