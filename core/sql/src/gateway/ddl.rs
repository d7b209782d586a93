//! Plans CREATE, DROP and REINDEX. `schema_change` makes each take effect atomically.
//!
//! A *local* index covers each shard's own rows, whereas a *global* index is stored in a separately
//! sharded backing table.

use super::dml::{Continuation, column_position};
use super::global_index::global_index_table;
use super::state::JobState;
use super::time_partitions::check_partitioned_index;
use super::{Gateway, Reply};
use crate::SqlState;
use crate::bind::Binder;
use crate::catalog::{Column, Index, Table, View};
use crate::clock::StoredExpr;
use crate::error::{SqlError, SqlResult};
use crate::limits;
use crate::parse::ast::{Expr, Ident};
use crate::parse::statement::{
    CreateIndex, CreateTable, CreateView, DropStatement, IndexScope, Insert, ObjectType, Statement,
};
use crate::partial_index::IndexPredicate;
use crate::shard::{SchemaOp, Sharding, ShardingRule};
use crate::value::{Row, Type, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

pub(super) fn command_complete(tag: &str) -> JobState {
    JobState::Done(Reply { command_tag: tag.into(), ..Reply::default() })
}

pub(super) fn parse_choice<T: Copy>(keyword: &Ident, choices: &[(&str, T)]) -> SqlResult<T> {
    let chosen = choices.iter().find(|(name, _)| *name == keyword.text);
    chosen.map(|(_, value)| *value).ok_or_else(|| {
        let keywords: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        SqlError::at(
            SqlState::InvalidParameterValue,
            keyword.span,
            format!("unrecognized option \"{}\"", keyword.text),
        )
        .hint(format!("expected one of: {}", keywords.join(", ")))
    })
}

impl Gateway {
    /// Returns false if the name is free. If it is taken, returns true under IF NOT EXISTS, so that
    /// the caller skips the statement, and fails otherwise.
    pub(super) fn check_name_conflict(&self, name: &Ident, if_not_exists: bool) -> SqlResult<bool> {
        let object_kind = if self.catalog.tables.contains_key(&name.text) {
            "table"
        } else if self.catalog.views.contains_key(&name.text) {
            "view"
        } else if self.catalog.index(&name.text).is_some_and(|it| it.scope != IndexScope::Local) {
            "global index"
        } else if self.catalog.feeds.contains_key(&name.text) {
            "changefeed"
        } else {
            return Ok(false);
        };
        if if_not_exists {
            return Ok(true);
        }
        Err(SqlError::at(
            SqlState::DuplicateTable,
            name.span,
            format!("{object_kind} \"{}\" already exists", name.text),
        ))
    }

    pub(super) fn create_view(&mut self, create: &CreateView) -> SqlResult<JobState> {
        let is_replaced = create.or_replace && self.catalog.views.contains_key(&create.name.text);
        if !is_replaced && self.check_name_conflict(&create.name, create.if_not_exists)? {
            return Ok(command_complete("CREATE VIEW"));
        }
        // Bind the query now to reject an invalid view at creation.
        let bound = Binder::new(&self.catalog, &self.settings).bind(&create.query)?;
        if let Some(extra) = create.column_aliases.get(bound.output_names.len()) {
            return Err(SqlError::at(
                SqlState::SyntaxError,
                extra.span,
                "CREATE VIEW specifies more column names than columns",
            ));
        }
        let view =
            View { column_aliases: create.column_aliases.clone(), query: create.query.clone() };
        self.catalog.views.insert(create.name.text.clone(), Rc::new(view));
        Ok(self.change_schema(self.schema_ops([]), "CREATE VIEW"))
    }

    pub(super) fn create_table(&mut self, create: &CreateTable) -> SqlResult<JobState> {
        if self.check_name_conflict(&create.name, create.if_not_exists)? {
            return Ok(command_complete("CREATE TABLE"));
        }
        let dialect = self.settings.dialect;

        let mut columns = self.bind_columns(Vec::new(), create)?;
        if let Some(query) = &create.query {
            let mut binder = Binder::new(&self.catalog, &self.settings);
            let bound = binder.bind(query)?;
            if columns.is_empty() {
                let data_types =
                    bound.plan.columns.iter().map(|id| binder.columns[*id as usize].data_type);
                let data_types = data_types.map(|data_type| {
                    data_type.unwrap_or(if dialect.is_sqlite() { Type::Any } else { Type::Text })
                });
                let make_column = |(name, data_type): (&String, Type)| Column {
                    name: name.clone(),
                    data_type,
                    refinement: self.catalog.declared_type(data_type).refinement,
                    not_null: false,
                    default: StoredExpr::constant(Value::Null),
                    is_identity: false,
                };
                columns = bound.output_names.iter().zip(data_types).map(make_column).collect();
            }
            if columns.len() != bound.output_names.len() {
                let message = format!(
                    "query returns {} columns, but the table has {}",
                    bound.output_names.len(),
                    columns.len()
                );
                return Err(SqlError::at(SqlState::SyntaxError, create.name.span, message));
            }
        }
        if columns.len() > limits::MAX_COLUMNS {
            let message = format!(
                "table has {} columns, but tables can have at most {}",
                columns.len(),
                limits::MAX_COLUMNS
            );
            return Err(SqlError::at(SqlState::TooManyColumns, create.name.span, message));
        }
        let mut table = Table {
            name: create.name.text.clone(),
            columns,
            indexes: Vec::new(),
            checks: Vec::new(),
            foreign_keys: Vec::new(),
            // This placeholder is replaced below, once the keys are known.
            sharding: Sharding::by_column(/* column */ 0, ShardingRule::Hash),
            time_partitions: None,
            rowid_alias: None,
            min_row_id: 1,
            created_at: self.txn_id(),
        };
        if let Some(clause) = &create.partition_by {
            table.time_partitions = Some(self.bind_partition_by(&table, clause)?);
        }
        for (names, primary) in &create.unique_constraints {
            self.add_unique_constraint(&mut table, create, names, *primary)?;
        }
        table.foreign_keys = self.bind_foreign_keys(&table, create)?;
        table.sharding = self.resolve_sharding(&table, create.sharding.as_ref())?;
        let table = self.with_checks(table, create)?;

        self.catalog.tables.insert(table.name.clone(), Rc::clone(&table));
        let next = match &create.query {
            None => command_complete("CREATE TABLE"),
            // The rows are inserted in a second transaction, so that others need not wait for them.
            Some(query) => {
                let insert = Insert {
                    rows: Some((**query).clone()),
                    ..Insert::default_values(create.name.clone())
                };
                JobState::Start(Rc::new(Statement::Insert(insert)))
            }
        };
        Ok(self.change_schema_then(self.schema_ops([SchemaOp::Define(table)]), next))
    }

    /// Appends the columns defined by `create`.
    pub(super) fn bind_columns(
        &self,
        mut columns: Vec<Column>,
        create: &CreateTable,
    ) -> SqlResult<Vec<Column>> {
        for spec in &create.columns {
            if columns.iter().any(|it| it.name == spec.name.text) {
                let message = format!("column \"{}\" specified more than once", spec.name.text);
                return Err(SqlError::at(SqlState::DuplicateColumn, spec.name.span, message));
            }
            let mut default = StoredExpr::constant(Value::Null);
            let declared = self.catalog.resolve_type(&spec.data_type)?;
            if let Some(expr) = spec.default.as_ref().or(declared.refinement.domain_default()) {
                default = Binder::new(&self.catalog, &self.settings).bind_default(expr)?;
            }
            let name = spec.name.text.clone();
            let (data_type, auto_generated) = (declared.data_type, spec.is_identity);
            if auto_generated
                && !data_type.is_integer()
                && !matches!(data_type, Type::Uuid | Type::Text | Type::Varchar(_))
            {
                let message = format!(
                    "identity column type must be an integer, uuid or text, not {}",
                    data_type.name()
                );
                return Err(SqlError::at(SqlState::InvalidParameterValue, spec.name.span, message));
            }
            columns.push(Column {
                name,
                data_type,
                refinement: declared.refinement,
                not_null: spec.not_null,
                default,
                is_identity: auto_generated,
            });
        }
        Ok(columns)
    }

    /// Adds a PRIMARY KEY or UNIQUE constraint on the columns `names`, as a unique index.
    pub(super) fn add_unique_constraint(
        &self,
        table: &mut Table,
        create: &CreateTable,
        names: &[Ident],
        primary: bool,
    ) -> SqlResult<()> {
        let columns =
            names.iter().map(|it| column_position(table, it)).collect::<SqlResult<Vec<usize>>>()?;
        if primary && table.indexes.iter().any(|it| it.primary) {
            return Err(SqlError::at(
                SqlState::InvalidTableDefinition,
                names[0].span,
                "multiple primary keys are not allowed",
            ));
        }
        if let ([position], true) = (&*columns, primary)
            && create
                .columns
                .get(*position)
                .is_some_and(|it| it.can_alias_rowid && it.name.text == names[0].text)
        {
            table.rowid_alias = Some(*position);
        }
        // SQLite lets the columns of a primary key be NULL. A column that aliases the row ID (such
        // as SERIAL) always accepts NULL, which is replaced by the next ID.
        if primary && !self.settings.dialect.is_sqlite() {
            columns.iter().for_each(|position| {
                table.columns[*position].not_null = table.rowid_alias != Some(*position);
            });
        }
        let column_names: Vec<&str> = names.iter().map(|it| it.text.as_str()).collect();
        let name = if primary {
            format!("{}_pkey", table.name)
        } else {
            format!("{}_{}_key", table.name, column_names.join("_"))
        };
        if !table.indexes.iter().any(|it| it.name == name) {
            table.indexes.push(Index {
                name,
                columns,
                included: Vec::new(),
                unique: true,
                primary,
                scope: IndexScope::Local,
                backing_table: None,
                predicate: None,
            });
        }
        table.indexes.iter().try_for_each(|index| check_partitioned_index(table, index))
    }

    /// Binds the CHECK constraints and attaches them to the table.
    pub(super) fn with_checks(
        &self,
        mut table: Table,
        create: &CreateTable,
    ) -> SqlResult<Rc<Table>> {
        let table_without_checks = Rc::new(table.clone());
        for check in &create.checks {
            let mut binder = Binder::new(&self.catalog, &self.settings);
            // The scan plan is never run; it only supplies column IDs and a scope for names.
            let (alias, joined_tables) = (None, &[]);
            let (plan, scope) =
                binder.bind_dml_target(&table_without_checks, alias, joined_tables)?;
            table.checks.push(binder.bind_check(check, &scope, plan.columns)?);
        }
        Ok(Rc::new(table))
    }

    /// Binds the WHERE clause of a partial index or of an ON CONFLICT target.
    pub(super) fn bind_index_predicate(
        &self,
        table: &Rc<Table>,
        alias: Option<&Ident>,
        filter: Option<&Expr>,
    ) -> SqlResult<Option<IndexPredicate>> {
        let Some(filter) = filter else { return Ok(None) };
        let mut binder = Binder::new(&self.catalog, &self.settings);
        let (plan, scope) = binder.bind_dml_target(table, alias, /* joined tables */ &[])?;
        // The scan's last column is the hidden row ID, which is left out.
        let (condition, column_ids) =
            (binder.bind_predicate(filter, &scope)?, &plan.columns[..table.columns.len()]);
        if binder.reads_clock {
            let message = "functions in index predicate must be marked IMMUTABLE";
            return Err(SqlError::at(SqlState::InvalidObjectDefinition, filter.span, message));
        }
        IndexPredicate::new(&condition, column_ids, self.settings.dialect)
            .map(Some)
            .map_err(|it| it.with_span(filter.span))
    }

    pub(super) fn create_index(&mut self, create: &CreateIndex) -> SqlResult<JobState> {
        let table = self.resolve_table(&create.table)?;
        if self.catalog.table_of_index(&create.name.text).is_some() {
            if create.if_not_exists {
                return Ok(command_complete("CREATE INDEX"));
            }
            let message = format!("index \"{}\" already exists", create.name.text);
            return Err(SqlError::at(SqlState::DuplicateTable, create.name.span, message));
        }
        let positions = |names: &[Ident]| -> SqlResult<Vec<usize>> {
            names.iter().map(|it| column_position(&table, it)).collect()
        };
        let name = create.name.text.clone();
        let mut new_table = (*table).clone();
        let mut index = Index {
            name: name.clone(),
            columns: positions(&create.columns)?,
            included: positions(&create.included)?,
            unique: create.unique,
            primary: false,
            scope: create.scope,
            backing_table: None,
            predicate: self.bind_index_predicate(
                &table,
                /* alias */ None,
                create.filter.as_ref(),
            )?,
        };
        check_partitioned_index(&table, &index)?;
        if create.scope != IndexScope::Local {
            // A global index is stored as a table of the same name.
            let if_not_exists = false;
            self.check_name_conflict(&create.name, if_not_exists)?;
            let global_indexes = table.indexes.iter().filter(|it| it.scope != IndexScope::Local);
            if global_indexes.count() >= limits::MAX_GLOBAL_INDEXES {
                let message = format!(
                    "tables can have at most {} global indexes",
                    limits::MAX_GLOBAL_INDEXES
                );
                return Err(SqlError::at(
                    SqlState::ProgramLimitExceeded,
                    create.name.span,
                    message,
                ));
            }
        }
        index.backing_table = global_index_table(&self.catalog.layout, &table, &index);
        // The gateway reads the whole table to fill a global index or to check a partial index's
        // predicate. Shards build any other index from their own rows.
        let needs_rows = index.backing_table.is_some() || index.predicate.is_some();
        new_table.indexes.push(index);
        if needs_rows {
            return Ok(JobState::Read(
                self.plan_full_scan(&table)?.into(),
                Continuation::CreateIndex { table: Rc::new(new_table), index_name: name },
            ));
        }
        if !create.unique {
            return self.finish_create_index(Rc::new(new_table), &name, /* rows */ &[]);
        }
        // Duplicates may be on different shards, so finding them takes a distributed query.
        let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
        let keys: Vec<String> = create.columns.iter().map(|it| quoted(&it.text)).collect();
        let not_null: Vec<String> = keys.iter().map(|it| format!("{it} IS NOT NULL")).collect();
        let text = format!(
            "SELECT {0} FROM {1} WHERE {2} GROUP BY {0} HAVING count(*) > 1 LIMIT 1",
            keys.join(", "),
            quoted(&table.name),
            not_null.join(" AND "),
        );
        let statements = crate::parse::parse(&text, self.settings.dialect)?;
        let Some((Statement::Query(query), _)) = statements.first() else {
            return Err(SqlError::new(
                SqlState::InternalError,
                "could not build the query for duplicate keys",
            ));
        };
        let mut binder = Binder::new(&self.catalog, &self.settings);
        let plan = binder.bind(query)?.plan;
        let is_explain = false;
        let read = self.plan_read(plan, &binder.columns, is_explain)?;
        Ok(JobState::Read(
            read.into(),
            Continuation::CreateIndex { table: Rc::new(new_table), index_name: name },
        ))
    }

    /// Installs and backfills a new index, unless `rows` reveal a unique violation.
    ///
    /// For a global or partial index, `rows` is the whole table. For any other, it holds the
    /// duplicate keys found.
    pub(super) fn finish_create_index(
        &mut self,
        table: Rc<Table>,
        name: &str,
        rows: &[Row],
    ) -> SqlResult<JobState> {
        let index = table.indexes.iter().find(|it| it.name == name);
        let mut ops = self.schema_ops([SchemaOp::Define(Rc::clone(&table))]);
        if let Some(index) = index.filter(|it| it.backing_table.is_some() || it.predicate.is_some())
        {
            if let Some(partial) = &index.predicate {
                // Fail now if evaluating the predicate raises an error on an existing row.
                for row in rows {
                    partial.matches_row(row)?;
                }
            }
            table.check_unique(index, rows)?;
            ops.backfill(&table, index, rows);
        } else if let (Some(row), Some(index)) = (rows.first(), index) {
            return Err(table.index_build_violation(index, row));
        }
        self.catalog.tables.insert(table.name.clone(), table);
        Ok(self.change_schema(ops, "CREATE INDEX"))
    }

    /// Only checks that the relation exists; no index is rebuilt.
    pub(super) fn reindex(&self, name: Option<&Ident>) -> SqlResult<JobState> {
        if let Some(name) = name
            && !self.catalog.tables.contains_key(&name.text)
            && self.catalog.table_of_index(&name.text).is_none()
        {
            let message = format!("relation \"{}\" does not exist", name.text);
            return Err(SqlError::at(SqlState::UndefinedTable, name.span, message));
        }
        Ok(command_complete("REINDEX"))
    }

    pub(super) fn drop_object(&mut self, statement: &DropStatement) -> SqlResult<JobState> {
        let name = &statement.name.text;
        // A successful drop returns early. Otherwise, `actual_kind` is the kind of another object
        // that has this name, if any.
        let (requested_kind, actual_kind) = match statement.object_type {
            ObjectType::Table => {
                self.check_not_referenced(&statement.name)?;
                if let Some(table) = self.catalog.tables.remove(name) {
                    let ops = table
                        .index_tables()
                        .chain([&table])
                        .map(|it| SchemaOp::Drop(it.name.clone()));
                    return Ok(self.change_schema(self.schema_ops(ops), "DROP TABLE"));
                }
                ("table", self.catalog.views.contains_key(name).then_some("view"))
            }
            ObjectType::View => {
                if self.catalog.views.remove(name).is_some() {
                    return Ok(self.change_schema(self.schema_ops([]), "DROP VIEW"));
                }
                ("view", self.catalog.tables.contains_key(name).then_some("table"))
            }
            ObjectType::Index => {
                if let Some(table) = self.catalog.table_of_index(name) {
                    let mut new_table = (**table).clone();
                    if new_table.indexes.iter().any(|it| it.name == *name && it.primary) {
                        return Err(SqlError::at(
                            SqlState::DependentObjectsStillExist,
                            statement.name.span,
                            "cannot drop the index of a primary key",
                        ));
                    }
                    let drop = table
                        .index_tables()
                        .any(|it| it.name == *name)
                        .then(|| SchemaOp::Drop(name.clone()));
                    new_table.indexes.retain(|it| it.name != *name);
                    let new_table = Rc::new(new_table);
                    self.catalog.tables.insert(new_table.name.clone(), Rc::clone(&new_table));
                    let ops =
                        self.schema_ops(drop.into_iter().chain([SchemaOp::Define(new_table)]));
                    return Ok(self.change_schema(ops, "DROP INDEX"));
                }
                ("index", None)
            }
            ObjectType::Feed => {
                if self.catalog.feeds.get(name).is_some_and(|it| !it.is_for_index) {
                    self.catalog.feeds.remove(name);
                    return Ok(self.change_schema(self.schema_ops([]), "DROP CHANGEFEED"));
                }
                ("changefeed", None)
            }
        };
        if let Some(actual_kind) = actual_kind {
            let message = format!("\"{name}\" is not a {requested_kind}");
            return Err(SqlError::at(SqlState::WrongObjectType, statement.name.span, message)
                .hint(format!(
                    "use DROP {} to remove a {actual_kind}",
                    actual_kind.to_uppercase()
                )));
        }
        if statement.if_exists {
            return Ok(command_complete(&format!("DROP {}", requested_kind.to_uppercase())));
        }
        let state = match statement.object_type {
            ObjectType::Table | ObjectType::View => SqlState::UndefinedTable,
            ObjectType::Index | ObjectType::Feed => SqlState::UndefinedObject,
        };
        Err(SqlError::at(
            state,
            statement.name.span,
            format!("{requested_kind} \"{name}\" does not exist"),
        ))
    }
}
