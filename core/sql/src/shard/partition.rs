//! The latest committed rows of one table on one shard, with their B-tree indexes.
//!
//! One tree holds the rows by row ID. Each index is another tree, whose key is the indexed values
//! followed by the row ID. For example, rows 4 and 9 with `city = 'Lima'` have the keys
//! `('Lima', 4)` and `('Lima', 9)`, so a lookup scans from `('Lima', i64::MIN)` until the city
//! changes. An index entry shares the row itself, so no second lookup follows. The trees are
//! copy-on-write, so Raft snapshots and simulation checkpoints share unchanged rows too.
//!
//! The trees hold each row as a `StoredRow`, which may be an encoded tuple. Scans pass it on in
//! that form, so that the executor can decode only the columns that it needs.
//!
//! A table that is divided into ranges of time keeps its rows in one child `TablePartition` for
//! each range (see `time_partitions`). Methods named `own_*` ignore the children, and those named
//! `pruned_*` skip the children outside a given range.
//!
//! ADD COLUMN and DROP COLUMN leave the trees alone. `RowFormats` knows under which version of the
//! table each row was written, and every read converts the row to the current columns.
//!
//! Invariant: a public index has exactly one entry for each row that it includes, and that entry
//! holds the row's latest version. `replace` maintains this for every write.

use super::KeyValues;
use super::time_partitions::Children;
use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::{Bound, Range};
use shardlab_base::BudgetRef;
use shardlab_sql_query::catalog::{Index, Table};
use shardlab_sql_query::executor::report_progress;
use shardlab_sql_query::storage::chunk::{Chunk, ChunkCache};
use shardlab_sql_query::storage::{RowStorage, StoredRow, row_id};
use shardlab_sql_query::time_partitions::ALL_PARTITIONS;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};
use shardlab_storage::{CowTree, OrderedStore};

/// The key of an index entry: the indexed values, and the row ID to keep equal ones apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IndexKey {
    values: KeyValues,
    row_id: i64,
}

impl IndexKey {
    /// A key with fewer values than its index precedes all entries that begin with those values, so
    /// it can serve as the start of a range scan.
    fn new<'v>(values: impl Iterator<Item = &'v Value> + Clone, row_id: i64) -> Self {
        Self { values: KeyValues::new(values), row_id }
    }
}

/// Records which columns each stored row has, as a `TableVersion::row_format`. A table whose
/// columns have never changed pays nothing for each row.
#[derive(Clone, Debug, Default)]
struct RowFormats {
    /// The format of the rows that `later` does not list; `None` if all rows have the current one.
    oldest: Option<u32>,
    /// By row ID, the formats of the rows that were written after the columns first changed.
    later: CowTree<i64, u32>,
}

impl RowFormats {
    /// The format of a stored row, unless it is the table's current one.
    #[inline]
    fn outdated_format(&self, table: &Table, row_id: impl FnOnce() -> i64) -> Option<u32> {
        let oldest = self.oldest?;
        let format = self.later.get(&row_id()).map_or(oldest, |(_, format)| *format);
        (format != table.version.row_format()).then_some(format)
    }

    /// Gives a stored row the table's current columns. Only a row in an outdated format is decoded,
    /// which is why `outdated_format` asks for the row ID lazily.
    #[inline]
    fn read<'r>(&self, table: &Table, stored: &'r StoredRow) -> Cow<'r, StoredRow> {
        let Some(format) = self.outdated_format(table, || stored.row_id()) else {
            return Cow::Borrowed(stored);
        };
        Cow::Owned(StoredRow::Shared(table.version.upgrade(&stored.unpack(), format).into_owned()))
    }

    /// Like `read`, for a row that has been decoded already.
    fn upgrade<'r>(&self, table: &Table, row: &'r Row) -> Cow<'r, Row> {
        let format = self.outdated_format(table, || row_id(row));
        format.map_or(Cow::Borrowed(row), |format| table.version.upgrade(row, format))
    }

    /// Notes that a row has been replaced by `new`, or deleted.
    fn record(&mut self, table: &Table, row_id: i64, new: Option<&Row>) {
        if self.oldest.is_some() {
            match new {
                Some(_) => self.later.put((row_id, table.version.row_format())),
                None => self.later.delete(&row_id),
            };
        }
    }
}

/// A difference between an index and the rows of its table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IndexMismatch {
    /// The row has no entry.
    Missing { row: Row },
    /// The row's entry has other values than the row.
    Stale { row: Row, entry: Row },
    /// No row calls for the entry.
    Orphaned { entry: Row },
}

/// The rows of one table on one shard.
#[derive(Clone, Debug)]
pub struct TablePartition {
    table: Rc<Table>,
    /// Rows by ID. The ID is also each row's last value.
    rows: CowTree<i64, StoredRow>,
    formats: RowFormats,
    storage: RowStorage,
    /// One tree for each entry of `table.indexes`, in the same order.
    indexes: Vec<CowTree<IndexKey, StoredRow>>,
    /// Holds all rows of a table with time partitions, whose `rows` and `indexes` stay empty.
    pub(super) children: Children,
    /// Columnar copies of the rows, for vectorized scans.
    chunks: ChunkCache,
    /// Total size of the rows' values.
    pub bytes: u64,
}

/// Charges `budget` after each full batch of written rows, and fails if it is exhausted. `position`
/// is the current row's index within the write.
pub(super) fn report_write_progress(budget: BudgetRef, position: usize) -> SqlResult<()> {
    const BATCH_ROWS: usize = 256;
    /// The cost of writing a row, in rows read.
    const WRITE_COST: usize = 16;
    if (position + 1).is_multiple_of(BATCH_ROWS) {
        report_progress(budget, (BATCH_ROWS * WRITE_COST) as u64)
    } else {
        Ok(())
    }
}

fn index_key(index: &Index, row: &Row) -> IndexKey {
    if index.is_stored_by_exprs() {
        return IndexKey::new(index.key(row).iter(), row_id(row));
    }
    IndexKey::new(index.columns.iter().map(|position| &row[*position]), row_id(row))
}

/// The values of a row that a scan has returned.
pub(super) fn unpack(row: Cow<'_, StoredRow>) -> Cow<'_, Row> {
    match row {
        Cow::Borrowed(stored) => stored.unpack(),
        Cow::Owned(upgraded) => Cow::Owned(upgraded.unpack().into_owned()),
    }
}

/// The size of a row without its ID.
fn row_bytes(row: &Row) -> u64 {
    row.iter().rev().skip(1).map(Value::size_bytes).sum()
}

impl TablePartition {
    /// This shard's part of `table`, with no rows and one empty B-tree per index.
    pub(super) fn empty(table: Rc<Table>, storage: RowStorage) -> Self {
        let indexes = table.indexes.iter().map(|_| CowTree::default()).collect();
        Self {
            table,
            rows: CowTree::default(),
            formats: RowFormats::default(),
            storage,
            indexes,
            children: Children::default(),
            chunks: ChunkCache::default(),
            bytes: 0,
        }
    }

    /// Returns the columnar chunks if they cover every row.
    pub(super) fn chunks(&self) -> Option<&[Rc<Chunk>]> {
        self.chunks.complete_chunks()
    }

    #[must_use]
    pub fn table(&self) -> &Rc<Table> {
        &self.table
    }

    /// The rows from `row_id` on, in row ID order.
    pub(super) fn rows_from(
        &self,
        row_id: i64,
    ) -> impl Iterator<Item = (&i64, Cow<'_, StoredRow>)> {
        self.pruned_rows_from(ALL_PARTITIONS, row_id)
    }

    pub(super) fn pruned_rows_from(
        &self,
        time_range: Range<i64>,
        row_id: i64,
    ) -> impl Iterator<Item = (&i64, Cow<'_, StoredRow>)> {
        self.own_rows_from(row_id).chain(self.children.rows_from(time_range, row_id))
    }

    pub(super) fn own_rows_from(
        &self,
        row_id: i64,
    ) -> impl Iterator<Item = (&i64, Cow<'_, StoredRow>)> {
        self.rows.iter_from(Bound::Included(&row_id)).map(|(row_id, row)| (row_id, self.read(row)))
    }

    /// A stored row with the table's current columns.
    #[inline]
    fn read<'r>(&self, stored: &'r StoredRow) -> Cow<'r, StoredRow> {
        self.formats.read(&self.table, stored)
    }

    pub(super) fn row(&self, row_id: i64) -> Option<Cow<'_, Row>> {
        let own = self.rows.get(&row_id).map(|(_, row)| unpack(self.read(row)));
        own.or_else(|| self.children.all().rev().find_map(|child| child.row(row_id)))
    }

    /// A row with the columns that the table had when the row was written.
    pub(super) fn stored_row(&self, row_id: i64) -> Option<&StoredRow> {
        let own = self.rows.get(&row_id).map(|(_, row)| row);
        own.or_else(|| self.children.all().rev().find_map(|child| child.stored_row(row_id)))
    }

    /// Builds the columnar copies of these columns. Takes the `Rc`, so that a partition that is
    /// shared with a checkpoint is cloned only if some copies are missing.
    pub(super) fn materialize(this: &mut Rc<Self>, columns: &[usize]) {
        if !this.chunks.is_materialized(this.rows.len() as usize, columns) {
            let Self { chunks, rows, formats, table, .. } = Rc::make_mut(this);
            chunks.materialize(rows, &|row| formats.read(table, row).into_owned(), columns);
        }
    }

    /// Iterates in row ID order.
    pub fn rows(&self) -> impl Iterator<Item = Cow<'_, Row>> {
        self.rows_from(i64::MIN).map(|(_, row)| unpack(row))
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len() as usize + self.children.all().map(Self::len).sum::<usize>()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of entries in the index at `position`. A partial index, or one that is still
    /// being built, has fewer entries than the table has rows.
    #[must_use]
    pub fn index_len(&self, position: usize) -> usize {
        let own = self.indexes.get(position).map_or(0, |entries| entries.len() as usize);
        own + self.children.all().map(|child| child.index_len(position)).sum::<usize>()
    }

    /// Installs a table definition, and returns the number of index entries built. A new index is
    /// built at once if it is public. Otherwise it starts empty, and its job fills it page by page.
    pub(super) fn set_schema(&mut self, table: Rc<Table>) -> usize {
        let mut built = self.children.set_schema(&self.table, &table);
        if table.time_partitions.is_some() {
            self.bytes = self.children.all().map(|child| child.bytes).sum();
        }
        let old_format = self.table.version.row_format();
        if table.version.row_format() != old_format && !self.rows.is_empty() {
            self.formats.oldest.get_or_insert(old_format);
            self.chunks = ChunkCache::default();
        }
        let indexes = table.indexes.iter().map(|index| {
            let old = self.table.indexes.iter().position(|existing| existing.id == index.id);
            if let Some(old) = old.and_then(|position| self.indexes.get_mut(position)) {
                return core::mem::take(old);
            }
            let mut rows = CowTree::default();
            if index.state.is_public() {
                for (_, stored) in self.rows.iter_from(Bound::Unbounded) {
                    let row = unpack(self.formats.read(&table, stored));
                    if index.includes_row(&row) {
                        rows.put((index_key(index, &row), stored.clone()));
                    }
                }
            }
            built += rows.len() as usize;
            rows
        });
        self.indexes = indexes.collect();
        self.table = table;
        built
    }

    /// Returns the index entries with this `prefix` whose next column is within the inclusive
    /// bounds.
    pub(crate) fn index_range<'p>(
        &'p self,
        index: usize,
        prefix: &'p [Value],
        low: Option<&Value>,
        high: Option<&'p Value>,
    ) -> SqlResult<impl Iterator<Item = (&'p IndexKey, Cow<'p, StoredRow>)> + use<'p>> {
        self.pruned_index_range(ALL_PARTITIONS, index, prefix, low, high)
    }

    /// Like `index_range`, but only for the time partitions in `time_range`. The entries are
    /// ordered only within each of those.
    pub(super) fn pruned_index_range<'p>(
        &'p self,
        time_range: Range<i64>,
        index: usize,
        prefix: &'p [Value],
        low: Option<&Value>,
        high: Option<&'p Value>,
    ) -> SqlResult<impl Iterator<Item = (&'p IndexKey, Cow<'p, StoredRow>)> + use<'p>> {
        let mut children = Vec::new();
        for child in self.children.range(time_range) {
            children.push(child.own_index_range(index, prefix, low, high)?);
        }
        Ok(self.own_index_range(index, prefix, low, high)?.chain(children.into_iter().flatten()))
    }

    pub(super) fn own_index_range<'p>(
        &'p self,
        index: usize,
        prefix: &'p [Value],
        low: Option<&Value>,
        high: Option<&'p Value>,
    ) -> SqlResult<impl Iterator<Item = (&'p IndexKey, Cow<'p, StoredRow>)> + use<'p>> {
        let Some(rows) = self.indexes.get(index) else {
            return Err(SqlError::new(
                SqlState::InternalError,
                format!("table \"{}\" has no index at position {index}", self.table.name),
            ));
        };
        let start_key = IndexKey::new(prefix.iter().chain(low), i64::MIN);
        let entries = rows.iter_from(Bound::Included(&start_key)).take_while(move |(key, _)| {
            let mut values = key.values.iter();
            let has_prefix =
                prefix.iter().all(|expected| values.next().as_deref() == Some(expected));
            has_prefix && high.is_none_or(|high| values.next().is_some_and(|value| *value <= *high))
        });
        Ok(entries.map(|(key, row)| (key, self.read(row))))
    }

    /// Inserts, updates or deletes a row without checking constraints, and returns the old version.
    pub(super) fn replace(&mut self, row_id: i64, new: Option<&Row>) -> Option<Row> {
        if self.table.time_partitions.is_some() {
            let old = self.children.replace(&self.table, self.storage, row_id, new);
            self.bytes = self.children.all().map(|child| child.bytes).sum();
            return old;
        }
        self.chunks.invalidate(row_id);
        let stored = new.map(|row| StoredRow::new(row, self.storage));
        let old = match &stored {
            Some(stored) => self.rows.put((row_id, stored.clone())),
            None => self.rows.delete(&row_id),
        };
        let old = old.map(|(_, stored)| stored.unpack().into_owned());
        self.bytes = self.bytes + new.map_or(0, row_bytes) - old.as_ref().map_or(0, row_bytes);
        let old = old.map(|row| self.formats.upgrade(&self.table, &row).into_owned());
        self.formats.record(&self.table, row_id, new);
        for (index, entries) in self.table.indexes.iter().zip(&mut self.indexes) {
            let new = new.filter(|row| index.includes_row(row));
            // If the new entry has overwritten one, the key is unchanged and the old entry is gone.
            let overwritten = new
                .zip(stored.as_ref())
                .and_then(|(new, stored)| entries.put((index_key(index, new), stored.clone())));
            if let (Some(old), None) = (&old, overwritten)
                && index.includes_row(old)
            {
                // An index that is being built may have lacked the entry although the key is the
                // same.
                let old_key = index_key(index, old);
                if new.is_none_or(|new| index_key(index, new) != old_key) {
                    entries.delete(&old_key);
                }
            }
        }
        old
    }

    /// Inserts rows and returns their number.
    pub(super) fn load<'r>(&mut self, rows: impl IntoIterator<Item = &'r Row>) -> usize {
        let before = self.len();
        for row in rows {
            self.replace(row_id(row), Some(row));
        }
        self.len() - before
    }

    /// Adds a row to the indexes that are being built.
    pub(super) fn add_to_new_indexes(&mut self, row_id: i64) {
        if let Some(child) = self.children.holder_mut(row_id) {
            return child.add_to_new_indexes(row_id);
        }
        let Some((_, stored)) = self.rows.get(&row_id) else { return };
        let row = unpack(self.formats.read(&self.table, stored));
        for (index, entries) in self.table.indexes.iter().zip(&mut self.indexes) {
            if !index.state.is_public() && index.includes_row(&row) {
                entries.put((index_key(index, &row), stored.clone()));
            }
        }
    }

    /// The first difference between the local index at `position` and the rows that it includes.
    #[must_use]
    pub fn index_mismatch(&self, position: usize) -> Option<IndexMismatch> {
        let (index, entries) = (&self.table.indexes[position], &self.indexes[position]);
        let rows = || self.own_rows_from(i64::MIN).map(|(_, row)| unpack(row));
        let included = || rows().filter(|row| index.includes_row(row));
        let mut matched = 0;
        for row in included() {
            let Some((_, stored)) = entries.get(&index_key(index, &row)) else {
                return Some(IndexMismatch::Missing { row: row.into_owned() });
            };
            if unpack(self.read(stored)) != row {
                let entry = stored.unpack().into_owned();
                return Some(IndexMismatch::Stale { row: row.into_owned(), entry });
            }
            matched += 1;
        }
        if matched < entries.len() {
            let keys: BTreeSet<_> = included().map(|row| index_key(index, &row)).collect();
            let (_, entry) =
                entries.iter_from(Bound::Unbounded).find(|(key, _)| !keys.contains(key))?;
            return Some(IndexMismatch::Orphaned { entry: entry.unpack().into_owned() });
        }
        self.children.all().find_map(|child| child.index_mismatch(position))
    }

    /// Deletes the rows that do not belong on `shard`, and returns the number of rows examined.
    pub(super) fn prune(&mut self, shard: usize, shard_count: usize) -> usize {
        let examined = self.len();
        let belongs_here = |row: &Row| self.table.shards_holding(row, shard_count).contains(&shard);
        let foreign: Vec<i64> =
            self.rows().filter(|row| !belongs_here(row)).map(|row| row_id(&row)).collect();
        for row_id in foreign {
            self.replace(row_id, None);
        }
        examined
    }
}
