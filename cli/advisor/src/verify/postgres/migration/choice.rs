//! Chooses the next write among the rows of one writer.
//!
//! Most writes are random. Random writes may miss a table, however, so a writer can also ask for a
//! given operation on a given table. Not every row allows every operation: only a deleted row can
//! be inserted, and a row to which another refers is never deleted. `statements` builds the SQL.

use super::Side;
use super::ledger::{Entry, Image};
use super::statements::TableWrites;
use shardlab_base::Rng;
use std::fmt;

/// The number of random choices after which the search for a possible write ends.
const MAX_CHOICES: usize = 100;
/// Random writes go to at most this many of a writer's rows in each table, so that rows are written
/// repeatedly.
const HOT_ROWS: usize = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    Insert,
    Update,
    /// An update of a shard key or a foreign key.
    KeyUpdate,
    Delete,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Insert => "INSERT",
            Self::Update | Self::KeyUpdate => "UPDATE",
            Self::Delete => "DELETE",
        })
    }
}

/// An operation on a table, which is a position in the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WriteKind {
    pub table: usize,
    pub operation: Operation,
}

/// A statement that changes the row `entry` of a table.
pub(super) struct Write {
    pub kind: WriteKind,
    pub entry: usize,
    pub sql: String,
}

/// The state on which a writer's next write depends.
pub(super) struct Chooser<'a> {
    pub tables: &'a [TableWrites],
    /// The writer's rows, by table.
    pub entries: &'a [Vec<Entry>],
    pub side: Side,
    /// Whether an INSERT gives its backfilled key.
    pub supplies_keys: bool,
    pub rng: &'a mut Rng,
}

impl Chooser<'_> {
    /// A random write; `None` if none was found.
    pub(super) fn any(&mut self) -> Option<Write> {
        (0..MAX_CHOICES).find_map(|_| self.try_random_row())
    }

    /// A write of one kind; `None` if no row allows it.
    pub(super) fn of_kind(&mut self, kind: WriteKind) -> Option<Write> {
        let rows = self.entries[kind.table].len();
        let first = pick(self.rng, rows)?;
        // An update may draw the values that the row already has, so few rows get several turns.
        (0..rows.max(MAX_CHOICES)).find_map(|offset| self.build(kind, (first + offset) % rows))
    }

    fn try_random_row(&mut self) -> Option<Write> {
        let table = pick(self.rng, self.tables.len())?;
        let entries = &self.entries[table];
        let stride = entries.len().div_ceil(HOT_ROWS).max(1);
        let entry = stride * pick(self.rng, entries.len().div_ceil(stride))?;
        let operation = match pick(self.rng, 3)? {
            _ if entries[entry].is_deleted => Operation::Insert,
            0 if !entries[entry].is_referenced => Operation::Delete,
            1 if self.side == Side::Source => Operation::KeyUpdate,
            _ => Operation::Update,
        };
        self.build(WriteKind { table, operation }, entry)
    }

    /// `None` if the row does not allow the operation.
    fn build(&mut self, kind: WriteKind, entry: usize) -> Option<Write> {
        let (writes, entries) = (&self.tables[kind.table], &self.entries[kind.table]);
        let Entry { image, is_deleted, is_referenced } = &entries[entry];
        // Without a primary key, a statement would change all equal rows at once. Such rows are
        // left alone, and no update makes more of them, which would leave ever fewer to write.
        let count_equal = |image: &Image| entries.iter().filter(|row| row.image == *image).count();
        let lacks_key = writes.primary_key.is_empty();
        if *is_deleted != (kind.operation == Operation::Insert)
            || lacks_key && count_equal(image) > 1
        {
            return None;
        }
        let mut update = |groups: &[Vec<usize>]| {
            let donor = &writes.donors[pick(self.rng, writes.donors.len())?];
            let mut new = image.clone();
            for column in &groups[pick(self.rng, groups.len())?] {
                new[*column].clone_from(&donor[*column]);
            }
            let is_new = if lacks_key { count_equal(&new) == 0 } else { new != *image };
            is_new.then(|| writes.update(image, &new))
        };
        let sql = match kind.operation {
            Operation::Insert => writes.insert(image, self.supplies_keys, self.side),
            Operation::Update => update(&writes.plain_updates)?,
            Operation::KeyUpdate => update(&writes.key_updates)?,
            Operation::Delete if *is_referenced => return None,
            Operation::Delete => writes.delete(image),
        };
        Some(Write { kind, entry, sql })
    }
}

/// A random position in a list of `length` items.
fn pick(rng: &mut Rng, length: usize) -> Option<usize> {
    (length > 0).then(|| rng.below(length as u64) as usize)
}
