//! The definition of a change feed, and the history of its table's columns.
//!
//! A change keeps the columns with which a shard applied it, so a reader that lags behind an ALTER
//! TABLE needs the older definitions. The feed records them as *layouts*, by table version.
//!
//! A commit timestamp cannot identify the layout. For example, if version 2 adds a column at time
//! 10, a shard that has yet to hear of it may apply a commit at 11 without the column. Another may
//! apply a prepared commit at 9 only after it has added the column.

use crate::catalog::{Column, Table};
use crate::table_version::TableVersion;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::quote_identifier;
use shardlab_sql_syntax::statement::FeedOmission;
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::{Row, Value};

/// The definition of a change feed.
#[derive(Clone, Debug, PartialEq)]
pub struct Feed {
    pub table: String,
    /// The timestamp from which a reader of the feed starts.
    pub created_at: Timestamp,
    /// Whether the feed was created implicitly, to maintain an asynchronous global index.
    pub is_for_index: bool,
    /// The changes that DDL may make although the feed will not report them.
    pub omission: Option<FeedOmission>,
    /// The layouts that the table's rows have had, oldest first. The feed of an index records none.
    pub layouts: Vec<Rc<RowLayout>>,
}

/// A table's columns and primary key, until they change or the rows are rewritten.
#[derive(Clone, Debug, PartialEq)]
pub struct RowLayout {
    /// The first version of the table in which the feed had this layout.
    pub version: TableVersion,
    pub columns: Vec<Column>,
    /// The `Column::id`s of the key; empty if the table has no primary key.
    pub primary_key: Vec<u32>,
}

impl RowLayout {
    /// The position of the column with this `Column::id`.
    #[must_use]
    pub fn position_of(&self, column_id: u32) -> Option<usize> {
        self.columns.iter().position(|column| column.id == column_id)
    }

    /// Lists the columns as CREATE TABLE does, for example `(id integer, note text)`.
    #[must_use]
    pub fn describe(&self) -> String {
        let definitions = self.columns.iter().map(|column| {
            format!("{} {}", quote_identifier(&column.name), column.declared_type().sql_name())
        });
        format!("({})", Vec::from_iter(definitions).join(", "))
    }
}

impl Feed {
    #[must_use]
    pub fn new(table: String, created_at: Timestamp, omission: Option<FeedOmission>) -> Self {
        Self { table, created_at, is_for_index: false, omission, layouts: Vec::new() }
    }

    pub(crate) fn for_index(table: String, created_at: Timestamp) -> Self {
        Self { is_for_index: true, ..Self::new(table, created_at, /* omission */ None) }
    }

    /// The layout in which the feed reports a change of this table version. The first layout also
    /// covers earlier versions, because a shard may lag behind the catalog that adds the feed.
    #[must_use]
    pub fn layout_of(&self, table_version: u32) -> Option<&Rc<RowLayout>> {
        let found = self.layouts.iter().rfind(|layout| layout.version.number <= table_version);
        found.or(self.layouts.first())
    }

    /// The value that the existing rows received when a column was added. This is `None` if a
    /// rewrite computed a value for each row, or if the column is older than the feed.
    #[must_use]
    pub fn initial_value(&self, column_id: u32) -> Option<Value> {
        let first =
            self.layouts.iter().position(|layout| layout.position_of(column_id).is_some())?;
        let (old, new) = (&self.layouts[first.checked_sub(1)?], &self.layouts[first]);
        if old.version.rewritten_in != new.version.rewritten_in {
            return None;
        }
        // A stored row ends in its row ID.
        let old_row: Row = vec![Value::Null; old.columns.len() + 1].into();
        new.version.upgrade(&old_row, old.version.number).get(new.position_of(column_id)?).cloned()
    }

    /// Forgets the layouts that no change after `cursor` can have. A shard may be one version
    /// behind, so the last two layouts up to the cursor stay. So does the first layout with each
    /// present column, because a reader may know the column by the name that it had there.
    pub fn prune_layouts(&mut self, cursor: Timestamp) {
        let Some(latest) = self.layouts.last() else { return };
        let mut unseen_ids = Vec::from_iter(latest.columns.iter().map(|column| column.id));
        let passed = self.layouts.partition_point(|layout| layout.version.published_at <= cursor);
        let oldest_needed = self.layouts[passed.saturating_sub(2)].version.number;
        self.layouts.retain(|layout| {
            let introduced = unseen_ids.extract_if(.., |id| layout.position_of(*id).is_some());
            introduced.count() > 0 || layout.version.number >= oldest_needed
        });
    }

    /// Starts a new layout, unless `table` still has the latest one.
    pub(crate) fn record_layout(&mut self, table: &Table) {
        let primary_index =
            table.indexes.iter().filter(|index| index.primary && index.state.is_public());
        let key_positions = primary_index.flat_map(|index| &index.columns);
        let primary_key = Vec::from_iter(key_positions.map(|position| table.columns[*position].id));
        let is_unchanged = self.layouts.last().is_some_and(|latest| {
            latest.columns == table.columns
                && latest.primary_key == primary_key
                && latest.version.row_format() == table.version.row_format()
        });
        if !is_unchanged {
            let (version, columns) = (table.version.clone(), table.columns.clone());
            self.layouts.push(Rc::new(RowLayout { version, columns, primary_key }));
        }
    }
}
