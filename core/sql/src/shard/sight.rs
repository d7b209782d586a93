//! What a statement sees of a shard's tables: the newest rows, with those of a transaction laid over them.

use super::store::{Part, number};
use super::{Chunk, Store};
use crate::catalog::Table;
use crate::problem::Outcome;
use crate::step::Go;
use crate::value::{Row, Value};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;

/// Rows of one table that somebody sees otherwise than they are, by their numbers; none if there is no such row for him.
pub(super) type Others = BTreeMap<i64, Option<Row>>;

/// Rows that lie over those of a table.
#[derive(Clone, Debug)]
struct Cover {
    /// The numbers of rows that are not seen as they are.
    hidden: BTreeSet<i64>,
    /// What is seen in their place.
    part: Part,
}

/// Rows that lie over those of a shard, by their tables.
#[derive(Clone, Debug, Default)]
pub(super) struct Covers(BTreeMap<String, Cover>);

impl Covers {
    /// Lays rows over a table.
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

/// What a statement sees of a shard.
#[derive(Clone, Copy, Debug)]
pub struct Sight<'s> {
    pub(super) store: &'s Store,
    pub(super) covers: Option<&'s Covers>,
}

/// What a statement sees of one table.
#[derive(Clone, Copy, Debug)]
pub struct Rows<'s> {
    part: &'s Part,
    cover: Option<&'s Cover>,
}

impl<'s> Sight<'s> {
    /// What is seen of a table.
    #[must_use]
    pub fn part(self, table: &str) -> Option<Rows<'s>> {
        let part = self.store.part(table)?;
        let covers = self.covers.into_iter().flat_map(|covers| covers.0.iter());
        let mut covers = covers.filter(|(name, _)| name.as_str() == table);
        Some(Rows { part, cover: covers.next().map(|(_, cover)| cover) })
    }
}

type Show<'f> = &'f mut dyn FnMut(&Row) -> Outcome<Go>;

/// Shows rows of both sides in the order of their keys; of the first side not those that are hidden.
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
    /// The chunks that have all rows, if there are such chunks.
    #[must_use]
    pub fn chunks(&self) -> Option<&'s [Rc<Chunk>]> {
        self.part.chunks().filter(|_| self.cover.is_none())
    }

    /// So many rows are seen at least.
    #[must_use]
    pub fn least(&self) -> usize {
        self.part.len().saturating_sub(self.cover.map_or(0, |it| it.hidden.len()))
    }

    /// Shows all rows, in the order of their numbers.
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

    /// Shows the rows of a part of an index: its first columns are equal to values, the next lies between two.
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
