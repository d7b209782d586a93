//! Plans CREATE VIEW and CREATE INDEX. `schema_change` makes each take effect atomically.
//!
//! A view is only an entry in the catalog. An index may need the table's existing rows. Each shard
//! builds a plain local index by itself, but for a unique one the gateway first searches all shards
//! for duplicates. For a global, partial or expression index, the gateway reads the whole table, to
//! check the rows and to fill any backing table (see `dml::global_index`).

use super::schema_edit::choose_name;
use super::time_partitions::check_partitioned_index;
use crate::gateway::dml::global_index::global_index_table;
use crate::gateway::dml::plan::{Continuation, column_positions};
use crate::gateway::queries::read::QueryExecution;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, SessionContext};
use crate::shard::SchemaOp;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::DmlTarget;
use shardlab_sql_query::catalog::{Index, Table, View};
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr};
use shardlab_sql_query::partial_index::IndexPredicate;
use shardlab_sql_query::partitions::Bound;
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::quote_identifier;
use shardlab_sql_syntax::statement::{CreateIndex, CreateView, IndexScope, Statement};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, limits};

impl Gateway {
    /// Returns false if the name is free. If it is taken, returns true under IF NOT EXISTS, so that
    /// the caller skips the statement, and fails otherwise.
    pub(crate) fn check_name_conflict(&self, name: &Ident, if_not_exists: bool) -> SqlResult<bool> {
        let Some(object_kind) = self.catalog.relation_kind(&name.text) else { return Ok(false) };
        if if_not_exists {
            return Ok(true);
        }
        Err(SqlError::at(
            SqlState::DuplicateTable,
            name.span,
            format!("{object_kind} \"{}\" already exists", name.text),
        ))
    }

    /// Turns an index on a partition into a partial index on its root.
    fn restrict_to_partition(&self, table: &mut Table, index: &mut Index) -> SqlResult<()> {
        let Some(name) = table.target_partition.take() else { return Ok(()) };
        let tree = Rc::make_mut(&mut table.partitions);
        if index.unique && tree.path(&name).any(|ancestor| ancestor.bound == Bound::Default) {
            return Err(unsupported("a unique index on a default partition"));
        }
        index.predicate = Some(IndexPredicate::restrict(
            index.predicate.take(),
            tree.condition(&name),
            table.columns.len(),
            self.settings.dialect,
        ));
        tree.partitions
            .entry(name)
            .and_modify(|partition| partition.indexes.push(index.name.clone()));
        Ok(())
    }
}

impl SessionContext<'_> {
    pub(crate) fn create_view(&mut self, create: &CreateView) -> SqlResult<JobState> {
        self.check_persistence(&create.name, create.is_temporary)?;
        let is_replaced =
            create.or_replace && self.gateway.catalog.views.contains_key(&create.name.text);
        if !is_replaced && self.gateway.check_name_conflict(&create.name, create.if_not_exists)? {
            return Ok(command_complete("CREATE VIEW"));
        }
        // Bind the query now to reject an invalid view at creation.
        let bound = self.binder().bind(&create.query)?;
        if let Some(extra) = create.column_aliases.get(bound.output_names.len()) {
            return Err(SqlError::at(
                SqlState::SyntaxError,
                extra.span,
                "CREATE VIEW specifies more column names than columns",
            ));
        }
        let view = View {
            column_aliases: create.column_aliases.clone(),
            query: create.query.clone(),
            temporary_id: self.claim_if(create.is_temporary),
        };
        self.check_view_columns(&create.name, &view)?;
        self.gateway.catalog.views.insert(create.name.text.clone(), Rc::new(view));
        if is_replaced && let Err(error) = self.require_other_views_unchanged() {
            self.gateway.catalog = (*self.gateway.committed_catalog).clone();
            return Err(error);
        }
        Ok(self.gateway.change_schema(self.gateway.schema_ops([]), "CREATE VIEW"))
    }

    /// Refuses a replacement that changes the columns of a view, or makes it too large to bind.
    fn require_other_views_unchanged(&self) -> SqlResult<()> {
        match self.affected_views()?.first() {
            None => Ok(()),
            Some(view) => Err(unsupported(format_args!(
                "replacing a view in a way that alters view \"{view}\""
            ))),
        }
    }

    /// Binds the WHERE clause of a partial index or of an ON CONFLICT target.
    pub(crate) fn bind_index_predicate(
        &self,
        table: &Rc<Table>,
        alias: Option<&Ident>,
        filter: Option<&Expr>,
    ) -> SqlResult<Option<IndexPredicate>> {
        let Some(filter) = filter else { return Ok(None) };
        let mut binder = self.binder();
        let DmlTarget { plan, scope } =
            binder.bind_dml_target(table, alias, /* joined tables */ &[])?;
        // The scan's last column is the hidden row ID, which is left out.
        let (condition, column_ids) =
            (binder.bind_predicate(filter, &scope)?, &plan.columns[..table.columns.len()]);
        if binder.reads_clock {
            let message = "functions in index predicate must be marked IMMUTABLE";
            return Err(SqlError::at(SqlState::InvalidObjectDefinition, filter.span, message));
        }
        IndexPredicate::new(&condition, column_ids, self.gateway.settings.dialect)
            .map(Some)
            .map_err(|error| error.with_span(filter.span))
    }

    /// Column names must be distinct, and a replacement may only append columns.
    fn check_view_columns(&self, name: &Ident, view: &View) -> SqlResult<()> {
        let columns = |view| self.binder().within(&self.session.memory).view_columns(view);
        let new = columns(view)?;
        let old = self.gateway.catalog.views.get(&name.text).and_then(|old| columns(old).ok());
        let is_repeated = |position: usize| {
            new[..position].iter().any(|earlier| earlier.name == new[position].name)
        };
        if !self.gateway.settings.dialect.is_sqlite() && (1..new.len()).any(is_repeated) {
            return Err(SqlError::at(
                SqlState::DuplicateColumn,
                name.span,
                "a view column is specified more than once",
            ));
        }
        if old.is_some_and(|old| !new.starts_with(&old)) {
            return Err(SqlError::at(
                SqlState::InvalidTableDefinition,
                name.span,
                "cannot drop or change the columns of a view",
            ));
        }
        Ok(())
    }

    /// Builds an index definition, as yet without a backing table. Its key is either a list of
    /// columns or a list of expressions, never both.
    fn bind_index(&self, table: &Rc<Table>, create: &CreateIndex) -> SqlResult<Index> {
        let keys = create.keys.iter().map(|key| Ok(self.binder().bind_row_expr(table, key)?.expr));
        let mut key_exprs = keys.collect::<SqlResult<Vec<_>>>()?;
        // The leading keys that are plain columns.
        let mut columns: Vec<usize> = key_exprs
            .iter()
            .map_while(|key| match key {
                PhysicalExpr::Column(ColumnSlot::Local(column)) => Some(*column),
                _ => None,
            })
            .collect();
        let name = create.name.as_ref().map_or_else(
            || choose_name(&self.gateway.catalog, table, &columns, "idx"),
            |name| name.text.clone(),
        );
        // An index is stored by its columns if they can do its job. A unique index needs all of its
        // keys. Any other merely speeds up searches, for which its leading columns are enough:
        // `(a, lower(b))` becomes an index on `a`.
        let required_columns = if create.unique { key_exprs.len() } else { 1 };
        let is_column_index = create.is_searchable && columns.len() >= required_columns;
        let supports_expressions =
            create.scope == IndexScope::Local && !self.gateway.settings.dialect.is_sqlite();
        if is_column_index {
            key_exprs.clear();
        } else if supports_expressions {
            // The planner does not search an index without columns. That also suits access methods
            // such as GIN, which are accepted but not implemented.
            columns.clear();
        } else {
            return Err(unsupported("an expression index that is global or in the SQLite dialect"));
        }
        Ok(Index {
            name,
            columns,
            key_exprs,
            included: column_positions(table, &create.included)?,
            unique: create.unique,
            primary: false,
            is_constraint: false,
            scope: create.scope,
            backing_table: None,
            predicate: self.bind_index_predicate(
                table,
                /* alias */ None,
                create.filter.as_ref(),
            )?,
        })
    }

    /// Plans CREATE INDEX. If the existing rows must be checked or copied, a query reads them first
    /// and passes its result to `finish_create_index`.
    pub(crate) fn create_index(&mut self, create: &CreateIndex) -> SqlResult<JobState> {
        let table = self.resolve_target(&create.table)?;
        if let Some(name) = &create.name
            && self.gateway.check_name_conflict(name, create.if_not_exists)?
        {
            return Ok(command_complete("CREATE INDEX"));
        }
        let mut index = self.bind_index(&table, create)?;
        let mut new_table = Table::clone(&table);
        self.gateway.restrict_to_partition(&mut new_table, &mut index)?;
        check_partitioned_index(&new_table, &index)?;
        if create.scope != IndexScope::Local {
            let global_indexes =
                table.indexes.iter().filter(|index| index.scope != IndexScope::Local);
            if global_indexes.count() >= limits::MAX_GLOBAL_INDEXES {
                let message = format!(
                    "tables can have at most {} global indexes",
                    limits::MAX_GLOBAL_INDEXES
                );
                return Err(SqlError::at(
                    SqlState::ProgramLimitExceeded,
                    create.table.span,
                    message,
                ));
            }
        }
        index.backing_table = global_index_table(&self.gateway.catalog.layout, &new_table, &index);
        let index_name = index.name.clone();
        let read = if is_built_from_rows(&index) {
            Some(self.plan_full_scan(&table)?)
        } else if create.unique {
            Some(self.plan_duplicate_search(&table, &index)?)
        } else {
            None
        };
        new_table.indexes.push(index);
        let table = Rc::new(new_table);
        match read {
            Some(read) => {
                Ok(JobState::Read(read.into(), Continuation::CreateIndex { table, index_name }))
            }
            None => self.finish_create_index(table, &index_name, /* rows */ &[]),
        }
    }

    /// Plans a query for one key that occurs twice. The duplicates may be on different shards, so
    /// no shard can find them alone.
    fn plan_duplicate_search(&self, table: &Table, index: &Index) -> SqlResult<QueryExecution> {
        let keys: Vec<String> = index
            .columns
            .iter()
            .map(|position| quote_identifier(&table.columns[*position].name))
            .collect();
        let not_null: Vec<String> = keys.iter().map(|key| format!("{key} IS NOT NULL")).collect();
        let text = format!(
            "SELECT {0} FROM {1} WHERE {2} GROUP BY {0} HAVING count(*) > 1 LIMIT 1",
            keys.join(", "),
            quote_identifier(&table.name),
            not_null.join(" AND "),
        );
        let statements = shardlab_sql_syntax::parse(&text, self.gateway.settings.dialect)?;
        let Some((Statement::Query(query), _)) = statements.first() else {
            return Err(SqlError::new(
                SqlState::InternalError,
                "could not build the query for duplicate keys",
            ));
        };
        let mut binder = self.binder();
        let plan = binder.bind(query)?.plan;
        self.plan_read(plan, &binder.columns, /* is_explain */ false)
    }

    /// Installs and backfills a new index, unless `rows` reveal a unique violation.
    ///
    /// If `is_built_from_rows` holds for the index, `rows` is the whole table. Otherwise it holds
    /// the duplicate keys found.
    pub(crate) fn finish_create_index(
        &mut self,
        table: Rc<Table>,
        name: &str,
        rows: &[Row],
    ) -> SqlResult<JobState> {
        let index = table.indexes.iter().find(|index| index.name == name);
        let mut ops = self.gateway.schema_ops([SchemaOp::Define(Rc::clone(&table))]);
        if let Some(index) = index.filter(|index| is_built_from_rows(index)) {
            // Fail now if an expression raises an error on an existing row.
            for row in rows {
                let memory = &self.session.memory;
                memory.charge(table.index_entry_bytes(index, row, memory)?)?;
            }
            table.check_unique(index, rows)?;
            ops.backfill(&table, index, rows);
        } else if let (Some(row), Some(index)) = (rows.first(), index) {
            return Err(table.index_build_violation(index, row));
        }
        self.gateway.catalog.tables.insert(table.name.clone(), table);
        Ok(self.gateway.change_schema(ops, "CREATE INDEX"))
    }
}

/// The gateway reads the whole table to fill a global index or to check an index's expressions.
fn is_built_from_rows(index: &Index) -> bool {
    index.backing_table.is_some() || index.predicate.is_some() || !index.key_exprs.is_empty()
}
