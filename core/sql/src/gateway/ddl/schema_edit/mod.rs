//! Plans CREATE TABLE, ALTER TABLE, DROP and sequence DDL as edits of the catalog.
//!
//! Some edits need a table's rows, to validate or rewrite them, but planning cannot wait for the
//! network. A statement therefore first runs with all tables taken to be empty. If it asks for
//! rows, its job reads the table and runs the statement again (see `jobs::rewrite`). A statement
//! that wants the rows only to validate constraints runs in the background (see `jobs::online`).
//!
//! For example, the first run of `ALTER TABLE t ALTER n TYPE smallint` converts no rows, but
//! records that it wanted those of `t`. The second run has them, and fails if one has n = 40000.
//! CREATE TABLE AS gets the rows of its query in the same way, so the table appears together with
//! them or not at all.
//!
//! The submodules add methods to `SchemaEdit`. Statements enter through `create_table`,
//! `alter_table`, `drop` and `sequences`, which use `columns`, `constraints`, `drop_column` and
//! `partitions` for the parts of a table.

mod alter_table;
mod columns;
mod constraints;
mod create_table;
mod drop;
mod drop_column;
mod partitions;
mod sequences;

pub(crate) use constraints::{check_constraint_limit, choose_name, choose_name_for_keys};

use super::{Edit, EditInputs, TableRows};
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, SessionContext};
use crate::txn::Timestamp;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::Binder;
use shardlab_sql_query::catalog::{Catalog, Table, TableColumn, View};
use shardlab_sql_query::storage::row_id;
use shardlab_sql_query::table_version::{ColumnEdit, ColumnEditKind};
use shardlab_sql_syntax::ast::Query;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult};

/// A table is rewritten after this many column edits, because reading an old row replays them all.
const MAX_COLUMN_EDITS: usize = 1600;

/// The lowest positive row ID above those of `rows`.
fn next_row_id(rows: &[Row]) -> i64 {
    rows.iter().map(row_id).fold(0, i64::max).saturating_add(1)
}

/// One run of a DDL statement, which modifies the gateway's working copy of the catalog.
struct SchemaEdit<'e, 'g> {
    cx: &'e mut SessionContext<'g>,
    /// The rows of the tables that this run has used, including its modifications of them.
    rows: TableRows,
    query_rows: Option<&'e [Row]>,
    /// A query whose rows are needed but have not been read.
    unread_query: Option<Query>,
    /// The tables whose rows were requested but have not been read.
    unread: Vec<Rc<Table>>,
    /// The tables that the shards must drop and load again from `rows`.
    rewritten: BTreeSet<Timestamp>,
    /// The names of the CHECK and foreign key constraints that this run has validated.
    validated: Vec<String>,
}

impl SessionContext<'_> {
    /// The views that the edit has invalidated, or whose columns or meaning it has changed. This
    /// can happen because views are bound on every use. For example, once `t.b` is dropped, a `b`
    /// in a subquery on `t` may resolve to a column of the outer query.
    pub(super) fn affected_views(&self) -> SqlResult<Vec<String>> {
        let Gateway { catalog, committed_catalog, .. } = &*self.gateway;
        // CREATE OR REPLACE VIEW may change what other views read, so both sides use the new views.
        let old_tables =
            Catalog { views: catalog.views.clone(), ..Catalog::clone(committed_catalog) };
        let mut affected = Vec::new();
        for (name, view) in &catalog.views {
            let columns = self.rebind_view(view, catalog)?;
            if columns != self.rebind_view(view, committed_catalog)?
                || (columns.is_some()
                    && self.named_columns(view, catalog)?
                        != self.named_columns(view, &old_tables)?)
            {
                affected.push(name.clone());
            }
        }
        Ok(affected)
    }

    /// The table columns, such as `t.b`, to which the names in a valid view resolve in `catalog`.
    fn named_columns(&self, view: &View, catalog: &Catalog) -> SqlResult<Vec<String>> {
        let mut binder = Binder::new(catalog, &self.settings()).within(&self.session.memory);
        binder.bind(&view.query)?;
        let names = binder.named_columns.iter().map(|TableColumn { table, position }| {
            let column =
                table.columns.get(*position).map_or("rowid", |column| column.name.as_str());
            format!("{}.{column}", table.relation_name())
        });
        Ok(names.collect())
    }

    /// Runs a DDL statement once with the rows read so far.
    pub(super) fn edit_schema(
        &mut self,
        statement: &Statement,
        inputs: &EditInputs,
    ) -> SqlResult<Edit> {
        let mut edit = SchemaEdit {
            cx: self,
            rows: inputs.tables.clone(),
            query_rows: inputs.query_rows.as_deref(),
            unread_query: None,
            unread: Vec::new(),
            rewritten: BTreeSet::new(),
            validated: Vec::new(),
        };
        let reply = edit.run(statement)?;
        let SchemaEdit { mut rows, rewritten, unread, unread_query, validated, .. } = edit;
        rows.retain(|table, _| rewritten.contains(table));
        Ok(Edit { reply, rewritten: rows, unread, unread_query, validated, movement: None })
    }
}

impl SchemaEdit<'_, '_> {
    /// Applies the statement to the catalog, and returns the state to enter after the commit.
    fn run(&mut self, statement: &Statement) -> SqlResult<JobState> {
        match statement {
            Statement::CreateTable(create) => self.create_table(create),
            Statement::AlterTable(alter) => self.alter_table(alter),
            Statement::DefineSequence(define) => self.define_sequence(define),
            Statement::Drop(drop) => self.drop_objects(drop),
            _ => Err(protocol_error()),
        }
    }

    /// Puts an edited table definition into the working catalog.
    fn store(&mut self, table: Table) {
        let table = Table { target_partition: None, ..table };
        self.cx.gateway.catalog.tables.insert(table.name.clone(), Rc::new(table));
    }

    /// The table's rows. If an existing table has not been read yet, returns no rows and notes the
    /// table in `unread`, so that the statement runs again.
    fn stored_rows(&mut self, table: &Table) -> &mut Vec<Row> {
        self.rows.entry(table.created_at).or_insert_with(|| {
            // A table that this statement creates has no rows to read.
            self.unread
                .extend(self.cx.gateway.committed_catalog.table_by_id(table.created_at).cloned());
            Vec::new()
        })
    }

    /// Adds or drops a column without asking for the rows. If another action has had them read,
    /// they are converted for it.
    fn edit_columns(&mut self, table: &mut Table, kind: ColumnEditKind) {
        if table.version.column_edits.len() >= MAX_COLUMN_EDITS {
            self.rewrite(table);
        }
        for row in self.rows.get_mut(&table.created_at).into_iter().flatten() {
            let mut values = row.to_vec();
            kind.apply(&mut values);
            *row = values.into();
        }
        table.version.column_edits.push(ColumnEdit { version: table.version.number + 1, kind });
    }

    /// A copy of `stored_rows`, for callers that go on using `self` while they hold it.
    fn read(&mut self, table: &Table) -> Vec<Row> {
        self.stored_rows(table).clone()
    }

    /// Marks the table to be rebuilt with its indexes, and returns the rows that it will contain.
    fn rewrite(&mut self, table: &Table) -> &mut Vec<Row> {
        self.rewritten.insert(table.created_at);
        self.stored_rows(table)
    }
}
