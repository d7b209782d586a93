//! The part of a design that routing depends on: where each table's rows are kept.

use alloc::vec::Vec;

/// A layout for every table of a schema.
///
/// A `Vec` is the usual implementation. The trait lets a search present each of its many designs
/// without building one.
pub trait Layout {
    /// The layout of the table at this position in the schema.
    fn table(&self, table: usize) -> &TableLayout;
}

impl Layout for Vec<TableLayout> {
    fn table(&self, table: usize) -> &TableLayout {
        &self[table]
    }
}

/// The way in which one table's rows are assigned to shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableLayout {
    /// The table stays whole on the first shard.
    Unsharded,
    /// The table is copied to every shard.
    Reference,
    Sharded(Sharding),
}

/// The shard key and the global indexes of a sharded table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sharding {
    /// The columns of the shard key; empty if the schema does not have a backfilled key yet.
    pub key: Vec<usize>,
    /// Tables with the same number are co-located, if the target co-locates any.
    pub group: usize,
    /// Whether shards hold ranges of the key, so that bounds on its first column exclude some.
    pub is_ordered: bool,
    /// The number of leading key columns that choose a group of shards, among which the other
    /// columns choose one. Zero if the key has only one level.
    pub partition_columns: usize,
    /// Whether a backfill adds the key, so that the application must learn to insert it.
    pub is_backfilled: bool,
    /// The columns of each global index.
    pub global_indexes: Vec<Vec<usize>>,
}

impl TableLayout {
    /// `None` unless the table is sharded.
    #[must_use]
    pub fn sharding(&self) -> Option<&Sharding> {
        if let Self::Sharded(sharding) = self { Some(sharding) } else { None }
    }
}
