//! The versions of a table's definition, which let it change while transactions use it.
//!
//! Gateways learn of a schema change at different times, so for a while two definitions of a table
//! are in use. Each definition therefore has a number, and says which earlier ones can still work
//! beside it. A new index passes through several versions, one for each [`IndexState`], so that no
//! two neighbors differ by enough to corrupt it (Rae et al., 2013).
//!
//! Adding or dropping a column leaves the stored rows alone. The version records a [`ColumnEdit`]
//! instead, and whoever reads an older row applies the edits that it has missed. For example, if
//! version 2 drops the first column and version 3 adds one whose default is 0, the row `(5, 'a')`
//! that was written under version 1 is read as `('a', 0)`.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::{Row, Value};

/// Identifies a table across renames. This is its `Table::created_at`.
pub type TableId = Timestamp;

/// The place of one definition in the history of its table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableVersion {
    /// Counts the definitions of the table from 1.
    pub number: u32,
    /// When the definition entered the catalog. Shards receive it before that, and have zero here.
    pub published_at: Timestamp,
    /// The transaction that published the definition.
    pub published_by: Timestamp,
    /// The lowest version whose plans are still valid. A plan refers to columns and indexes by
    /// position, so it cannot run after those have changed.
    pub oldest_plan: u32,
    /// The version of the latest split or merge. Older plans look for some keys on the wrong
    /// shards. Only the shards that gave or received keys learn of such a version.
    pub oldest_route: u32,
    /// The version begins a rollback, and no shard learns of it. The shards keep the previous one.
    pub is_catalog_only: bool,
    /// The version in which the table was created, or in which all its rows were last rewritten.
    pub rewritten_in: u32,
    /// The columns that were added and dropped since `rewritten_in`, oldest first.
    pub column_edits: Vec<ColumnEdit>,
    /// The highest `Column::id` that the table has used.
    pub last_column_id: u32,
    /// The highest `Index::id` that the table has used.
    pub last_index_id: u32,
    /// The constraints that a running job has added. Writes obey them, but old rows may not.
    pub unvalidated: ConstraintSet,
    /// The shards that have given all their rows away, each with the timestamp after which it has
    /// no changes. Version histories do not move, so change feeds ask a shard up to that point.
    pub former_shards: BTreeMap<usize, Timestamp>,
}

/// A change to a table's columns that the rows written before it do not reflect.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnEdit {
    /// The first version of the table that has the change.
    pub version: u32,
    pub kind: ColumnEditKind,
}

/// The effect of a [`ColumnEdit`] on an older row.
#[derive(Clone, Debug, PartialEq)]
pub enum ColumnEditKind {
    /// Appends a column in which all older rows have this value.
    Add(Value),
    /// Removes the column at this position.
    Drop(usize),
}

/// Some of a table's constraints, other than those that an index enforces.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConstraintSet {
    /// The positions of NOT NULL columns.
    pub not_null: Vec<usize>,
    /// The names of CHECK and foreign key constraints.
    pub names: Vec<String>,
}

/// How far the construction of an index has come. The states are listed in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IndexState {
    /// The job is rolling back. Nobody will read the entries, so writes ignore the index.
    Abandoned,
    /// Writes remove entries but add none. A gateway that does not know the index yet would leave
    /// an added entry behind when it deletes the row.
    DeleteOnly,
    /// Writes maintain the index, while the backfill adds the entries of older rows.
    WriteOnly,
    /// The index is complete, so no write can add a duplicate key. Older rows may still have some.
    Validating,
    /// Queries whose snapshot is at or after `since` may use the index.
    Public { since: Timestamp },
}

impl IndexState {
    /// The state of an index that is built together with its table's rows.
    pub const READY: Self = Self::Public { since: Timestamp::ZERO };

    #[must_use]
    pub fn is_public(self) -> bool {
        matches!(self, Self::Public { .. })
    }

    /// Whether the index has an entry for every row that `snapshot` sees.
    #[must_use]
    pub fn is_readable_at(self, snapshot: Timestamp) -> bool {
        matches!(self, Self::Public { since } if since <= snapshot)
    }
}

impl ColumnEditKind {
    /// Edits the values of a stored row, whose last value is its row ID.
    pub fn apply(&self, values: &mut Vec<Value>) {
        match self {
            Self::Add(value) => values.insert(values.len() - 1, value.clone()),
            Self::Drop(position) => drop(values.remove(*position)),
        }
    }
}

impl TableVersion {
    /// The first version whose rows have the same columns as those of this one.
    #[must_use]
    pub fn row_format(&self) -> u32 {
        self.column_edits.last().map_or(self.rewritten_in, |edit| edit.version)
    }

    /// Gives a row that was written under the version `written_in` the columns of this version. A
    /// row from before a rewrite cannot be converted, and is returned as it is.
    #[must_use]
    pub fn upgrade<'r>(&self, row: &'r Row, written_in: u32) -> Cow<'r, Row> {
        if !(self.rewritten_in..self.row_format()).contains(&written_in) {
            return Cow::Borrowed(row);
        }
        let mut values = row.to_vec();
        for edit in self.column_edits.iter().filter(|edit| edit.version > written_in) {
            edit.kind.apply(&mut values);
        }
        Cow::Owned(values.into())
    }
}
