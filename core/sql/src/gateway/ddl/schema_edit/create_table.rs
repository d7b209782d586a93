//! CREATE TABLE, including its LIKE and AS forms. The definition is built from the columns, then
//! the partitioning and constraints, and last the sharding, whose default depends on the primary
//! key.

use super::constraints::{NamePart, rename_in_checks};
use super::{SchemaEdit, choose_name, next_row_id};
use crate::gateway::ddl::time_partitions::check_partitioned_index;
use crate::gateway::dml::column_defaults::check_writable;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, SessionContext};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::Binder;
use shardlab_sql_query::catalog::{Catalog, Column, Index, Table};
use shardlab_sql_query::plan::PlanExpr;
use shardlab_sql_query::storage::{Sharding, ShardingRule};
use shardlab_sql_query::table_version::TableVersion;
use shardlab_sql_syntax::ast::Query;
use shardlab_sql_syntax::schema::{LikeClause, PartitionOf};
use shardlab_sql_syntax::statement::{CreateTable, IndexScope};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Type, Value};

impl SessionContext<'_> {
    /// Plans the query of CREATE TABLE AS, whose rows go to `next`.
    pub(crate) fn plan_source_query(
        &self,
        query: &Query,
        next: Continuation,
    ) -> SqlResult<JobState> {
        let own_temporaries = Some(self.session.temporaries.clone());
        let catalog = Catalog { own_temporaries, ..self.gateway.catalog.clone() };
        let mut binder = Binder::new(&catalog, &self.settings()).within(&self.session.memory);
        let mut plan = binder.bind(query)?.plan;
        let deferred = binder.defer_sequence_calls(&mut plan)?;
        let read = self.plan_read(plan, &binder.columns, /* is_explain */ false)?;
        Ok(JobState::Read(read.into(), next.after_sequence_calls(deferred)))
    }
}

impl Gateway {
    /// Gives the planner statistics on the rows of a new table, as an INSERT would have.
    pub(crate) fn finish_table_fill(&mut self, table: String, rows: &[Row]) -> JobState {
        Rc::make_mut(&mut self.estimates).sketches.entry(table).or_default().observe(rows);
        command_complete(&format!("SELECT {}", rows.len()))
    }
}

impl SchemaEdit<'_, '_> {
    pub(super) fn create_table(&mut self, create: &CreateTable) -> SqlResult<JobState> {
        let done = command_complete("CREATE TABLE");
        self.cx.check_persistence(&create.name, create.is_temporary)?;
        if self.cx.gateway.check_name_conflict(&create.name, create.if_not_exists)? {
            return Ok(done);
        }
        if let Some(PartitionOf { parent, bound }) = &create.partition_of {
            return self.create_partition(create, parent, bound).map(|()| done);
        }
        let table = self.bind_table(create)?;
        self.cx.claim_if(create.is_temporary);
        self.store(table.clone());
        let Some(query) = create.query.as_deref() else { return Ok(done) };
        if create.with_no_data {
            return Ok(done);
        }
        if let Some(rows) = self.query_rows {
            return self.fill_table(table, rows);
        }
        // The statement runs again once the gateway has the query's rows.
        self.unread_query = Some(query.clone());
        Ok(done)
    }

    /// Loads the result of CREATE TABLE AS into the new table, numbering the rows from 1.
    fn fill_table(&mut self, mut table: Table, source: &[Row]) -> SqlResult<JobState> {
        let stored_row = |(values, row_id): (&Row, i64)| {
            let values = values.iter().cloned().chain([Value::Integer(row_id)]);
            table.coerce_and_validate(
                values.collect(),
                &self.cx.settings(),
                &self.cx.session.memory,
            )
        };
        let rows = source.iter().zip(1..).map(stored_row).collect::<SqlResult<Vec<_>>>()?;
        table.min_row_id = next_row_id(&rows);
        self.rewrite(&table).clone_from(&rows);
        self.validate_keys(&table)?;
        Ok(JobState::TableFilled(table.name, rows))
    }

    fn bind_table(&mut self, create: &CreateTable) -> SqlResult<Table> {
        let mut table = Table {
            name: create.name.text.clone(),
            columns: Vec::new(),
            indexes: Vec::new(),
            checks: Vec::new(),
            foreign_keys: Vec::new(),
            // This placeholder is replaced below, once the keys are known.
            sharding: Sharding::by_column(/* column */ 0, ShardingRule::Hash),
            has_default_sharding: create.sharding.is_none(),
            time_partitions: None,
            partitions: Rc::default(),
            target_partition: None,
            is_temporary: create.is_temporary,
            rowid_alias: None,
            min_row_id: 1,
            created_at: self.cx.txn_id(),
            version: TableVersion::default(),
        };
        if let Some(like) = &create.like {
            self.copy_definition(&mut table, like)?;
        }
        self.add_columns(&mut table, &create.columns)?;
        if let Some(query) = &create.query {
            self.add_query_columns(&mut table, create, query)?;
        }
        if let Some(clause) = &create.partition_by {
            table.time_partitions = Some(self.cx.bind_partition_by(&table, clause)?);
        }
        self.add_partition_key(&mut table, create)?;
        self.add_constraints(&mut table, create)?;
        table.indexes.iter().try_for_each(|index| check_partitioned_index(&table, index))?;
        table.sharding = self.cx.resolve_sharding(&table, create.sharding.as_ref())?;
        Ok(table)
    }

    /// Derives the columns of CREATE TABLE AS from its query, unless the statement declares them,
    /// and checks that the query's output fits them.
    fn add_query_columns(
        &self,
        table: &mut Table,
        create: &CreateTable,
        query: &Query,
    ) -> SqlResult<()> {
        let mut binder = self.cx.binder();
        let bound = binder.bind(query)?;
        let is_sqlite = self.cx.gateway.settings.dialect.is_sqlite();
        // The type of a column whose expression is untyped, such as NULL.
        let fallback = if is_sqlite { Type::Any } else { Type::Text };
        if create.columns.is_empty() {
            let outputs = bound.output_names.iter().zip(&bound.plan.columns);
            for (position, (name, id)) in outputs.enumerate() {
                let declared = binder.declared_type_of(&PlanExpr::Column(*id));
                let declared =
                    declared.unwrap_or_else(|| self.cx.gateway.catalog.declared_type(fallback));
                let name = create.column_aliases.get(position).map_or(name, |alias| &alias.text);
                if !is_sqlite {
                    super::columns::check_new_column(table, name)?;
                }
                let mut column = Column::new(name, declared);
                self.set_default_expr(&mut column, None)?;
                table.columns.push(column);
            }
        }
        for (id, column) in bound.plan.columns.iter().zip(&table.columns) {
            binder.check_assignment(&PlanExpr::Column(*id), column, create.name.span)?;
            check_writable(column, /* overriding */ None)?;
        }
        let (expected, found) =
            (table.columns.len().max(create.column_aliases.len()), bound.output_names.len());
        if expected != found {
            let message = format!("query returns {found} columns, but the table has {expected}");
            return Err(SqlError::at(SqlState::SyntaxError, create.name.span, message));
        }
        if found == 0 { Err(unsupported("a table without columns")) } else { Ok(()) }
    }

    /// Copies the columns of a LIKE clause's table, and whatever its INCLUDING options name.
    fn copy_definition(&mut self, table: &mut Table, like: &LikeClause) -> SqlResult<()> {
        let source = self.cx.resolve_target(&like.table)?;
        let includes = |option| like.including.contains(&option);
        for (position, column) in source.columns.iter().enumerate() {
            let mut copy = column.clone();
            if !includes("generated") {
                copy.generated = None;
            }
            if !includes("identity") {
                copy.identity = None;
            }
            table.columns.push(copy);
            if table.columns[position].identity.is_some() {
                self.copy_identity(table, position, &source)?;
            } else if column.identity.is_some() || !includes("defaults") {
                // An identity's default is never copied, as it uses the source's sequence.
                self.set_default_expr(&mut table.columns[position], None)?;
            }
        }
        if includes("constraints") {
            table.checks.extend(
                source
                    .checks
                    .iter()
                    .filter(|check| !source.version.unvalidated.names.contains(&check.name))
                    .cloned(),
            );
            let name = table.name.clone();
            rename_in_checks(table, NamePart::Table, &source.name, &name);
        }
        if includes("indexes") {
            self.copy_indexes(table, &source);
        }
        Ok(())
    }

    /// Copies the indexes that are not specific to a partition, under new names.
    pub(super) fn copy_indexes(&self, table: &mut Table, source: &Table) {
        for index in source
            .indexes
            .iter()
            .filter(|index| index.state.is_public() && !source.partitions.owns_index(&index.name))
        {
            let name =
                choose_name(&self.cx.gateway.catalog, table, &index.columns, index.name_suffix());
            table.indexes.push(Index {
                id: 0,
                name,
                scope: IndexScope::Local,
                backing_table: None,
                ..index.clone()
            });
        }
    }
}
