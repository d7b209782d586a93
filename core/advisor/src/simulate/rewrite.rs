//! Rewrites the user's statements so that they run under a design.
//!
//! An application has to change its INSERTs when its tables are sharded, and this module makes the
//! same changes. Each inserted row must give its shard key. If `items` is backfilled with
//! `tenant_id`, `INSERT INTO items (id) VALUES (5)` becomes `INSERT INTO items (tenant_id, id)
//! VALUES (7, 5)` for a row of tenant 7. On most targets the unique indexes gain the shard key too,
//! so `ON CONFLICT (id)` must become `ON CONFLICT (tenant_id, id)` to match its index.
//!
//! Two further changes are needed only because the simulated rows are generated. An INSERT whose
//! row may already exist gains `ON CONFLICT DO NOTHING`. A recursive query uses UNION in place of
//! UNION ALL, because the generated rows may form a cycle.
//!
//! All changes are local edits of the text, so the rest of a statement stays as the user wrote it.

use super::comma_separated;
use super::definitions::{identifiers, required_in_unique};
use super::editor::Editor;
use super::scope::Scope;
use crate::access::Operation;
use crate::model::{Column, Design};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::{format, vec::Vec};
use shardlab_sql::parse::find_identifier;

/// A way in which a replayed statement differs from the user's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// An INSERT gained a shard key that nothing else would fill, such as a backfilled one.
    MissingKey,
    /// A conflict target gained the shard key.
    ConflictTarget,
    /// An INSERT gained a value for a shard key that has a default or a sequence.
    DefaultKey,
    /// An INSERT gained `ON CONFLICT DO NOTHING`.
    IgnoredConflict,
    /// A recursive query has UNION in place of UNION ALL.
    DistinctRecursion,
}

impl Change {
    /// Whether the application must make the change too. The others only serve the replay.
    #[must_use]
    pub fn is_required(self) -> bool {
        matches!(self, Self::MissingKey | Self::ConflictTarget)
    }

    /// The change that adds a value for a key column. `column` is `None` if the key is backfilled,
    /// since the user's table lacks it then.
    fn adding(column: Option<&Column>) -> Self {
        let has_default = column.is_some_and(|column| column.is_serial || column.default.is_some());
        if has_default { Self::DefaultKey } else { Self::MissingKey }
    }
}

/// Whether an INSERT has an ON CONFLICT clause.
pub(super) fn is_upsert(sql: &str) -> bool {
    let editor = Editor::new(sql);
    (0..editor.tokens.len()).any(|token| editor.starts_conflict_clause(token))
}

/// Replaces UNION ALL with UNION before the recursive term of each CTE, so that the recursion ends
/// when a cycle repeats a row. This does not help if the rows differ on each lap, as they do with a
/// `depth + 1` column.
fn stop_at_cycles(editor: &mut Editor<'_>, changes: &mut BTreeSet<Change>) {
    for start in 0..editor.tokens.len() {
        for union_token in editor.recursive_unions(start) {
            if editor.is(union_token + 1, "all") {
                editor.replace(union_token + 1, String::new());
                changes.insert(Change::DistinctRecursion);
            }
        }
    }
}

/// Adapts statements to one design.
pub(super) struct Rewrite<'r> {
    pub(super) scope: &'r Scope<'r>,
    pub(super) design: &'r Design,
    /// Whether an INSERT without a conflict clause gains `ON CONFLICT DO NOTHING`.
    pub(super) ignores_conflicts: bool,
    /// Given a table, the number of a row in the statement and a key column, returns SQL for the
    /// column's value.
    pub(super) key: &'r mut dyn FnMut(usize, usize, &str) -> String,
    /// The changes that `apply` has made so far.
    pub(super) changes: BTreeSet<Change>,
}

impl Rewrite<'_> {
    /// Rewrites `sql`, which is the text of `template`, with or without its arguments.
    pub(super) fn apply(&mut self, template: usize, sql: String) -> String {
        let accesses = self.scope.templates[&template].accesses.iter();
        let inserts = accesses.filter(|access| access.operation == Operation::Insert);
        let tables: Vec<_> = inserts.map(|access| access.table).collect();
        if tables.is_empty() && find_identifier(&sql, "recursive").is_empty() {
            return sql;
        }
        let mut editor = Editor::new(&sql);
        stop_at_cycles(&mut editor, &mut self.changes);
        // With data-modifying CTEs, one statement can hold several INSERTs. The rows of one table
        // are numbered across all of them, so that each row gets a key of its own.
        let mut rows_by_table: BTreeMap<usize, usize> = BTreeMap::new();
        for start in 0..editor.tokens.len() {
            let Some(head) = editor.insert_target(start) else { continue };
            let is_target = |table: &usize| editor.names(head.name, &self.scope.table(*table).name);
            if let Some(table) = tables.iter().copied().find(is_target) {
                let earlier_rows = rows_by_table.entry(table).or_default();
                self.add_key(&mut editor, table, head.rest, *earlier_rows);
                // DEFAULT VALUES lists no row, but inserts one.
                *earlier_rows += editor.row_starts(head.rest).len().max(1);
                self.adjust_conflict_clause(&mut editor, table, head.rest);
            }
        }
        editor.finish()
    }

    /// Adds the missing key columns to an INSERT's column list and to each of its rows. `start` is
    /// the token after the table and its alias.
    fn add_key(
        &mut self,
        editor: &mut Editor<'_>,
        table: usize,
        start: usize,
        earlier_rows: usize,
    ) {
        let columns = &self.scope.table(table).columns;
        let has_list = editor.is(start, "(") && !editor.opens_query(start);
        let is_default_values = editor.is(start, "default") && editor.is(start + 1, "values");
        let needs_value = |name: &&String| {
            let column = columns.iter().find(|column| column.name == **name);
            let is_given = if has_list {
                editor.lists(start, name)
            } else {
                // A row without a column list gives the table's own columns, but no backfill.
                column.is_some() && !is_default_values
            };
            let is_generated = column.is_some_and(|column| column.generated.is_some());
            !is_given && !is_generated
        };
        let missing: Vec<_> = self.design.tables[table].key.iter().filter(needs_value).collect();
        if missing.is_empty() {
            return;
        }
        let row_starts = editor.row_starts(start);
        if is_default_values || !row_starts.is_empty() {
            let table = self.scope.table(table);
            self.changes.extend(missing.iter().map(|name| Change::adding(table.column(name))));
        }
        let mut key_values = |row: usize| {
            comma_separated(missing.iter().map(|name| (self.key)(table, earlier_rows + row, name)))
        };
        if is_default_values {
            // `DEFAULT VALUES` becomes `(tenant_id) VALUES (7)`; other columns keep their defaults.
            editor.append(start + 1, format!(" ({})", key_values(0)));
            editor.replace(start, format!("({})", identifiers(missing)));
            return;
        }
        let Some(&first_row) = row_starts.first() else { return };

        // The new values go first in each row. `GROUP BY 1` must therefore become `GROUP BY 2`, and
        // the new names must go first in the column list.
        for (row, &token) in row_starts.iter().enumerate() {
            if editor.is(token, "table") {
                editor.replace(token, format!("select {}, * from", key_values(row)));
            } else {
                editor.append(token, format!(" {}, ", key_values(row)));
            }
        }
        for ordinal in editor.ordinals(start) {
            let shifted = usize::from(ordinal.value) + missing.len();
            editor.replace(ordinal.token, shifted.to_string());
        }
        if has_list {
            editor.append(start, identifiers(missing) + ", ");
        } else {
            // The values no longer follow the table's order, so the statement needs a list. A
            // VALUES row may be shorter than the table, whereas a SELECT is assumed to be complete.
            let is_values_row = editor.is(first_row, "(");
            let width = if is_values_row { editor.list_length(first_row) } else { columns.len() };
            let given = columns.iter().take(width).map(|column| &column.name);
            let names = identifiers(missing.into_iter().chain(given));
            editor.append(start - 1, format!(" ({names})"));
        }
    }

    /// Adds the shard key to a conflict target, or adds a conflict clause if one is wanted.
    fn adjust_conflict_clause(&mut self, editor: &mut Editor<'_>, table: usize, start: usize) {
        let clause = editor.level(start).find(|token| editor.starts_conflict_clause(*token));
        match clause {
            // ON CONFLICT is followed by a list of columns, which must match a unique index.
            Some(on) if editor.is(on + 2, "(") => {
                let parenthesis = on + 2;
                let target = self.scope.advisor.options.target;
                for column in required_in_unique(&self.design.tables[table], target) {
                    if !editor.lists(parenthesis, column) {
                        editor.append(parenthesis, identifiers([column]) + ", ");
                        self.changes.insert(Change::ConflictTarget);
                    }
                }
            }
            None if self.ignores_conflicts => {
                let is_body =
                    |token: &usize| !editor.is(*token, "returning") && !editor.is(*token, ";");
                if let Some(last) = editor.level(start).take_while(is_body).last() {
                    editor.append(last, " on conflict do nothing ".into());
                    self.changes.insert(Change::IgnoredConflict);
                }
            }
            // A clause without a column list needs no change, and a missing one is not wanted.
            Some(_) | None => {}
        }
    }
}
