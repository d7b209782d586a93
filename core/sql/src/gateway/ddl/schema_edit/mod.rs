//! Plans CREATE TABLE, ALTER TABLE, DROP and sequence DDL as edits of the catalog.
//!
//! Some edits need a table's rows, to validate or rewrite them, but planning cannot wait for the
//! network. A statement therefore first runs with all tables taken to be empty. If it asks for
//! rows, the gateway discards the edit, reads the table while other transactions are held back, and
//! runs the statement again. Once a run lacks nothing, the shards' steps follow from the difference
//! between the old catalog and the new one, and `schema_change` commits them.
//!
//! For example, the first run of `ALTER TABLE t ADD CHECK (n > 0)` finds no violation, but records
//! that it wanted the rows of `t`. The second run has those rows, and fails if one has n = 0.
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

pub(crate) use constraints::{choose_name, choose_name_for_keys};
pub(crate) use drop_column::drop_column;

use super::schema_change::SchemaOps;
use crate::gateway::dml::global_index::global_index_table;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::queries::read::QueryExecution;
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, SessionContext};
use crate::shard::SchemaOp;
use crate::txn::Timestamp;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::Binder;
use shardlab_sql_query::catalog::{Catalog, Table, TableColumn, View};
use shardlab_sql_query::storage::row_id;
use shardlab_sql_syntax::ast::Query;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult};

/// The rows of several tables, keyed by `Table::created_at`, which a rename preserves.
type TableRows = BTreeMap<Timestamp, Vec<Row>>;

/// The lowest positive row ID above those of `rows`.
fn next_row_id(rows: &[Row]) -> i64 {
    rows.iter().map(row_id).fold(0, i64::max).saturating_add(1)
}

/// The rows that have been read for a statement so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct EditInputs {
    tables: TableRows,
    /// The result of the query of CREATE TABLE AS.
    query_rows: Option<Vec<Row>>,
}

/// A DDL statement that waits for a read to finish, and will then run again from the start.
#[derive(Clone, Debug)]
pub(crate) struct PendingEdit {
    statement: Statement,
    inputs: EditInputs,
    awaited: AwaitedRows,
}

/// The input that a `PendingEdit` is reading.
#[derive(Clone, Copy, Debug)]
enum AwaitedRows {
    /// All rows of the table with this `Table::created_at`.
    Table(Timestamp),
    /// The result of the query of CREATE TABLE AS.
    Query,
}

impl PendingEdit {
    /// Adds the rows that were awaited to the inputs, and runs the statement again.
    pub(crate) fn resume(
        mut self,
        cx: &mut SessionContext<'_>,
        mut rows: Vec<Row>,
    ) -> SqlResult<JobState> {
        match self.awaited {
            AwaitedRows::Table(created_at) => {
                // Sort by row ID, so that the order does not depend on the sharding.
                rows.sort_by_key(row_id);
                self.inputs.tables.insert(created_at, rows);
            }
            AwaitedRows::Query => self.inputs.query_rows = Some(rows),
        }
        cx.edit_schema(&self.statement, self.inputs)
    }
}

/// One run of a DDL statement, which modifies the gateway's working copy of the catalog.
struct SchemaEdit<'e, 'g> {
    cx: &'e mut SessionContext<'g>,
    /// The rows of the tables that this run has used, including its modifications of them.
    rows: TableRows,
    query_rows: Option<&'e [Row]>,
    /// A query whose rows are needed but have not been read.
    unread_query: Option<Query>,
    /// A table whose rows were requested but have not been read.
    unread: Option<Rc<Table>>,
    /// The tables that the shards must drop and load again from `rows`.
    rewritten: BTreeSet<Timestamp>,
    /// The steps with which the shards add a column themselves, which spares a rewrite.
    add_column_ops: Vec<SchemaOp>,
    /// The steps that update the names under which shards list the columns that they lack.
    column_name_ops: Vec<SchemaOp>,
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

    /// Plans a scan of all columns and the row ID.
    pub(super) fn plan_full_scan(&self, table: &Rc<Table>) -> SqlResult<QueryExecution> {
        let mut binder = self.binder();
        let plan = binder.bind_scan(table)?;
        self.plan_read(plan, &binder.columns, /* is_explain */ false)
    }

    /// Runs a DDL statement once with the rows read so far. Returns the state that commits the edit
    /// or reads a missing input, or the statement's reply if nothing changed.
    pub(crate) fn edit_schema(
        &mut self,
        statement: &Statement,
        inputs: EditInputs,
    ) -> SqlResult<JobState> {
        let mut edit = SchemaEdit {
            cx: self,
            rows: inputs.tables.clone(),
            query_rows: inputs.query_rows.as_deref(),
            unread_query: None,
            unread: None,
            rewritten: BTreeSet::new(),
            add_column_ops: Vec::new(),
            column_name_ops: Vec::new(),
        };
        let next = edit.run(statement);
        let (unread, unread_query) = (edit.unread.take(), edit.unread_query.take());
        let had_all_inputs = unread.is_none() && unread_query.is_none();
        if next.is_ok() && had_all_inputs && edit.has_changes() {
            let ops = edit.into_ops();
            return Ok(self.gateway.change_schema_then(ops, next?));
        }
        // The run failed, changed nothing or lacked an input, so its edits are discarded.
        self.gateway.catalog = (*self.gateway.committed_catalog).clone();
        let next = next?;
        let resume = |awaited| {
            let pending = PendingEdit { statement: statement.clone(), inputs, awaited };
            Continuation::EditSchema(pending.into())
        };
        match (unread_query, unread) {
            (Some(query), _) => self.plan_source_query(&query, resume(AwaitedRows::Query)),
            (None, Some(table)) => {
                let read = self.plan_full_scan(&table)?;
                Ok(JobState::Read(read.into(), resume(AwaitedRows::Table(table.created_at))))
            }
            (None, None) => Ok(next),
        }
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
            let mut committed = self.cx.gateway.committed_catalog.tables.values();
            let old = committed.find(|old| old.created_at == table.created_at);
            // A table that this statement creates has no rows to read. Of the others, one is read
            // after each run, so only the first is noted.
            if self.unread.is_none() {
                self.unread = old.cloned();
            }
            Vec::new()
        })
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

    /// Whether the run has something to commit. Once rows have been read, it must commit even if it
    /// only validated them.
    fn has_changes(&self) -> bool {
        let (new, old) = (&self.cx.gateway.catalog, &self.cx.gateway.committed_catalog);
        !self.rows.is_empty()
            // Editing a table replaces its `Rc`, so comparing pointers is enough.
            || new.tables.values().map(Rc::as_ptr).ne(old.tables.values().map(Rc::as_ptr))
            || new.views.keys().ne(old.views.keys())
            || (&new.sequences, &new.feeds) != (&old.sequences, &old.feeds)
    }

    /// Derives the shards' steps: drop the tables that are gone or rewritten, load the rewritten
    /// ones again, and redefine those whose definition alone has changed.
    fn into_ops(mut self) -> SchemaOps {
        // The step that adds a column is a statement's only action, and installs the table's new
        // definition too, so no `Define` is needed.
        let adds_column = !self.add_column_ops.is_empty();
        let mut ops = self.cx.gateway.schema_ops(self.add_column_ops);
        self.column_name_ops.iter().for_each(|op| ops.push_to_all(op));
        let (new, old) = (&mut self.cx.gateway.catalog, &self.cx.gateway.committed_catalog);
        let kept: BTreeSet<_> = new
            .stored_tables()
            .filter(|table| !self.rewritten.contains(&table.created_at))
            .map(|table| &table.name)
            .collect();
        for table in old.stored_tables().filter(|table| !kept.contains(&table.name)) {
            ops.push_to_all(&SchemaOp::Drop(table.name.clone()));
        }
        for table in new.tables.values_mut() {
            if self.rewritten.contains(&table.created_at) {
                for position in 0..table.indexes.len() {
                    Rc::make_mut(table).indexes[position].backing_table =
                        global_index_table(&new.layout, table, &table.indexes[position]);
                }
                let rows = self.rows.remove(&table.created_at).unwrap_or_default();
                ops.load(table, rows.iter().cloned());
                table.indexes.iter().for_each(|index| ops.backfill(table, index, &rows));
                // Rebuilt asynchronous indexes get new feeds, without the changes in the old
                // layout.
                new.feeds.retain(|_, feed| !feed.is_for_index || feed.table != table.name);
                continue;
            }
            let previous = old.tables.get(&table.name);
            let is_unchanged = previous.is_some_and(|previous| Rc::ptr_eq(previous, table));
            if !is_unchanged && !adds_column {
                ops.push_to_all(&SchemaOp::Define(Rc::clone(table)));
            }
        }
        ops
    }
}
