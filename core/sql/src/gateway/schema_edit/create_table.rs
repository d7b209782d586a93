//! CREATE TABLE.

use super::{SchemaEdit, choose_name};
use crate::catalog::{Column, Index, Table};
use crate::functions::unsupported;
use crate::gateway::JobStep;
use crate::gateway::ddl::command_complete;
use crate::gateway::state::JobState;
use crate::gateway::time_partitions::check_partitioned_index;
use crate::parse::ast::{Ident, Query};
use crate::parse::schema::{DropOptions, LikeClause};
use crate::parse::statement::{CreateTable, DropStatement, IndexScope, Insert, Statement};
use crate::shard::{Sharding, ShardingRule};
use crate::value::Type;
use crate::{SqlError, SqlResult, SqlState};
use alloc::{format, rc::Rc, vec::Vec};

/// The progress of CREATE TABLE AS once the table exists.
#[derive(Clone, Debug)]
pub(in crate::gateway) enum TableFill {
    Inserting(Ident),
    Dropping(SqlError),
}

impl TableFill {
    /// Turns the result of a part into that of the statement. Returns the DROP to run first, if any.
    pub(in crate::gateway) fn finish(
        &mut self,
        result: &mut SqlResult<JobStep>,
    ) -> Option<Statement> {
        match (&*self, &mut *result) {
            (Self::Dropping(error), _) => *result = Err(error.clone()),
            (Self::Inserting(name), Err(error)) => {
                let drop = DropStatement {
                    kind: "table",
                    names: [name.clone()].into(),
                    options: DropOptions::default(),
                };
                *self = Self::Dropping(error.clone());
                return Some(Statement::Drop(drop));
            }
            (_, Ok(JobStep::Done(reply))) => {
                reply.command_tag = reply.command_tag.replace("INSERT", "SELECT");
            }
            _ => {}
        }
        None
    }
}

impl SchemaEdit<'_> {
    pub(super) fn create_table(&mut self, create: &CreateTable) -> SqlResult<JobState> {
        let done = command_complete("CREATE TABLE");
        let own = &self.gateway.session.temporary_tables;
        let is_in_other_schema = |it: Rc<Table>| {
            if create.is_temporary { !own.contains(&it.created_at) } else { it.is_temporary }
        };
        if self.gateway.catalog.table(&create.name.text).is_some_and(is_in_other_schema) {
            return Err(unsupported("a temporary table that shares its name with another table"));
        }
        if self.gateway.check_name_conflict(&create.name, create.if_not_exists)? {
            return Ok(done);
        }
        if let Some((parent, bound)) = &create.partition_of {
            return self.create_partition(create, parent, bound).map(|()| done);
        }
        let table = self.bind_table(create)?;
        self.gateway
            .session
            .temporary_tables
            .extend(create.is_temporary.then_some(table.created_at));
        self.store(table);
        let Some(query) = create.query.as_deref().filter(|_| !create.with_no_data) else {
            return Ok(done);
        };
        // The rows are inserted in a second transaction, so that others need not wait for them.
        let insert =
            Insert { rows: Some(query.clone()), ..Insert::default_values(create.name.clone()) };
        Ok(JobState::FillTable(create.name.clone(), Rc::new(Statement::Insert(insert))))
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
            created_at: self.gateway.txn_id(),
        };
        if let Some(like) = &create.like {
            self.copy_definition(&mut table, like)?;
        }
        self.add_columns(&mut table, &create.columns)?;
        if let Some(query) = &create.query {
            self.add_query_columns(&mut table, create, query)?;
        }
        if let Some(clause) = &create.partition_by {
            table.time_partitions = Some(self.gateway.bind_partition_by(&table, clause)?);
        }
        self.add_partition_key(&mut table, create)?;
        self.add_constraints(&mut table, create)?;
        table.indexes.iter().try_for_each(|index| check_partitioned_index(&table, index))?;
        table.sharding = self.gateway.resolve_sharding(&table, create.sharding.as_ref())?;
        Ok(table)
    }

    fn add_query_columns(
        &self,
        table: &mut Table,
        create: &CreateTable,
        query: &Query,
    ) -> SqlResult<()> {
        let mut binder = self.binder();
        let bound = binder.bind(query)?;
        let fallback =
            if self.gateway.settings.dialect.is_sqlite() { Type::Any } else { Type::Text };
        for (i, (name, id)) in bound
            .output_names
            .iter()
            .zip(&bound.plan.columns)
            .enumerate()
            .filter(|_| create.columns.is_empty())
        {
            let declared = self
                .gateway
                .catalog
                .declared_type(binder.columns[*id as usize].data_type.unwrap_or(fallback));
            let name = create.column_aliases.get(i).map_or(name, |it| &it.text);
            if !self.gateway.settings.dialect.is_sqlite() {
                super::columns::check_new_column(table, name)?;
            }
            table.columns.push(Column::new(name, declared));
        }
        let (expected, found) =
            (table.columns.len().max(create.column_aliases.len()), bound.output_names.len());
        if expected != found {
            let message = format!("query returns {found} columns, but the table has {expected}");
            return Err(SqlError::at(SqlState::SyntaxError, create.name.span, message));
        }
        if found == 0 { Err(unsupported("a table without columns")) } else { Ok(()) }
    }

    fn copy_definition(&mut self, table: &mut Table, like: &LikeClause) -> SqlResult<()> {
        let (source, includes) =
            (self.gateway.resolve_target(&like.table)?, |option| like.including.contains(&option));
        for (position, column) in source.columns.iter().enumerate() {
            let generated = column.generated.clone().filter(|_| includes("generated"));
            table.columns.push(Column {
                generated,
                identity: column.identity.filter(|_| includes("identity")),
                ..column.clone()
            });
            if table.columns[position].identity.is_some() {
                self.copy_identity(table, position, &source)?;
            } else if column.identity.is_some() || !includes("defaults") {
                self.set_default_expr(&mut table.columns[position], None)?;
            }
        }
        table.checks.extend(source.checks.iter().filter(|_| includes("constraints")).cloned());
        if includes("indexes") {
            self.copy_indexes(table, &source);
        }
        Ok(())
    }

    /// Copies the indexes that are not specific to a partition, under new names.
    pub(super) fn copy_indexes(&self, table: &mut Table, source: &Table) {
        for index in source.indexes.iter().filter(|it| !source.partitions.owns_index(&it.name)) {
            let name =
                choose_name(&self.gateway.catalog, table, &index.columns, index.name_suffix());
            table.indexes.push(Index {
                name,
                scope: IndexScope::Local,
                backing_table: None,
                ..index.clone()
            });
        }
    }
}
