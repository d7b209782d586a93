//! An author's choices for the close-up, such as `# closeup: hide products`.

use crate::parts::is_cursor_table;
use alloc::vec::Vec;
use shardlab_runtime::scenario::closeup::CloseupOptions;
use shardlab_sql::catalog::{Catalog, Table};

const DEFAULT_MAX_ROWS: usize = 6;
/// The most rows of one table that an author can ask for.
pub(super) const ROW_LIMIT: usize = 16;

/// The scenario's options, with the defaults and limits of the picture of rows.
pub(super) struct Options<'t> {
    pub(super) chosen: CloseupOptions<'t>,
    pub(super) max_rows: usize,
}

impl<'t> Options<'t> {
    pub(super) fn of(scenario: &'t str) -> Self {
        let chosen = CloseupOptions::parse(scenario);
        let max_rows = chosen.max_rows.unwrap_or(DEFAULT_MAX_ROWS).clamp(1, ROW_LIMIT);
        Self { chosen, max_rows }
    }

    /// Whether the author hides this table, index or column. A column is named `table.column`.
    pub(super) fn hides(&self, name: &str) -> bool {
        self.chosen.hides(name)
    }

    /// Also hides the table in which a change feed keeps its position, as no design includes it.
    pub(super) fn hides_table(&self, catalog: &Catalog, name: &str) -> bool {
        self.hides(name) || catalog.tables.get(name).is_some_and(|table| is_cursor_table(table))
    }

    /// The tables that are not hidden, in the order of their creation.
    pub(super) fn tables<'c>(&self, catalog: &'c Catalog) -> Vec<&'c Table> {
        let mut tables: Vec<&Table> = catalog.tables.values().map(AsRef::as_ref).collect();
        tables.retain(|table| !self.hides_table(catalog, &table.name));
        tables.sort_by_key(|table| table.created_at);
        tables
    }
}
