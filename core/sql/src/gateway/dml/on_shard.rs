//! `ON SHARD s0 statement`: maintenance of one shard, like shard targeting in Vitess.
//!
//! A query, UPDATE or DELETE is planned for that shard alone, and refused if it must read another.
//! Writes still go wherever consistency requires: to a row's new shard, to every copy of a
//! reference table, and to global indexes and the children of a foreign key.
//!
//! ALTER TABLE can add or drop one column there, which lets a migration proceed shard by shard. The
//! catalog must already know a new column, through `ALTER TABLE ... RESERVE COLUMN`.

use super::plan::column_position;
use crate::gateway::SessionContext;
use crate::gateway::ddl::schema_edit::drop_column;
use crate::gateway::reply::command_complete;
use crate::gateway::state::{JobState, RoutedRequest};
use crate::shard::{ColumnName, ShardRequest};
use alloc::{format, vec};
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_query::distributed_planner::{Stage, StageKind};
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::schema::AlterTableAction;
use shardlab_sql_syntax::statement::{CreateTable, Statement};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

fn unsupported<T>(message: &str) -> SqlResult<T> {
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

/// The position of the column that `element` adds, whose definition must match the catalog's.
fn reserved_position(catalog: &Catalog, table: &Table, element: &CreateTable) -> SqlResult<usize> {
    let Some(column) = element.plain_column() else {
        return unsupported("ON SHARD cannot add defaults or constraints");
    };
    let position = column_position(table, &column.name)
        .map_err(|error| error.hint("run ALTER TABLE ... RESERVE COLUMN first"))?;
    if table.columns[position].declared_type() != catalog.resolve_type(&column.data_type)? {
        return unsupported("a column must have the same type on all shards");
    }
    Ok(position)
}

impl SessionContext<'_> {
    pub(crate) fn plan_on_shard(&mut self, shard: usize, inner: &Statement) -> SqlResult<JobState> {
        if shard >= self.gateway.settings.shards {
            let message = format!("shard s{shard} does not exist");
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        }
        match inner {
            Statement::AlterTable(alter) => match &alter.actions[..] {
                [action] => self.plan_alter_shard(shard, &alter.name, action),
                _ => unsupported("ON SHARD takes a single action"),
            },
            Statement::Query(_) | Statement::Update(_) | Statement::Delete(_) => {
                self.plan_shard_rows(shard, inner)
            }
            Statement::Reshard(_) => unsupported("resharding cannot run ON SHARD"),
            // The parser admits any statement that begins with ALTER.
            _ => unsupported("ON SHARD can alter only a table"),
        }
    }

    /// Plans a query, UPDATE or DELETE that may read only `shard`.
    fn plan_shard_rows(&mut self, shard: usize, statement: &Statement) -> SqlResult<JobState> {
        self.target_shard = Some(shard);
        let planned = self.plan_statement(statement);
        self.target_shard = None;
        let leaves_shard = |stage: &Stage| match &stage.kind {
            StageKind::Remote { shards, any_shard: false, .. } => {
                shards.iter().any(|other| *other != shard)
            }
            _ => false,
        };
        match planned? {
            JobState::Read(read, _) if read.distributed_plan().stages.iter().any(leaves_shard) => {
                unsupported("ON SHARD cannot run a plan that needs other shards")
            }
            state => Ok(state),
        }
    }

    /// Plans the addition or removal of a column on one shard, which leaves the catalog unchanged.
    fn plan_alter_shard(
        &self,
        shard: usize,
        name: &Ident,
        action: &AlterTableAction,
    ) -> SqlResult<JobState> {
        let table = self.resolve_table(name)?;
        let (position, exists) = match action {
            AlterTableAction::Add(element) => {
                (reserved_position(&self.gateway.catalog, &table, element)?, true)
            }
            AlterTableAction::DropColumn(column, options) => {
                if options.if_exists && table.column_position(&column.text).is_none() {
                    return Ok(command_complete("ALTER TABLE"));
                }
                // A dry run rejects the columns that the cluster as a whole could not drop.
                drop_column(
                    &mut self.gateway.catalog.clone(),
                    &mut (*table).clone(),
                    column,
                    /* cascade */ false,
                )?;
                (column_position(&table, column)?, false)
            }
            AlterTableAction::Reserve(_) => return unsupported("RESERVE cannot run ON SHARD"),
            AlterTableAction::Partitions(..) => {
                return unsupported("partitions cannot change ON SHARD");
            }
            _ => return unsupported("ON SHARD can only add or drop a column"),
        };
        let request = ShardRequest::AlterColumn { name: ColumnName::new(&table, position), exists };
        Ok(JobState::send(vec![RoutedRequest { shard, request }], command_complete("ALTER TABLE")))
    }
}

#[cfg(test)]
mod tests {
    use crate::Cluster;
    use alloc::string::ToString;
    use shardlab_sql_query::Settings;

    #[test]
    fn if_exists_skips_an_unknown_column() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("create table t (id int)").unwrap();
        cluster.run("on shard s0 alter table t drop column if exists z").unwrap();
        cluster.run("on shard s0 alter table t drop column z").unwrap_err();
    }

    #[test]
    fn altering_a_sequence_is_not_reported_as_resharding() {
        let mut cluster = Cluster::new(Settings::default());
        let error = cluster.run("on shard s0 alter sequence ids restart").unwrap_err();
        assert!(error.to_string().contains("ON SHARD can alter only a table"), "{error}");
    }

    #[test]
    fn absence_follows_the_column_and_not_its_name() {
        let mut cluster = Cluster::new(Settings::default());
        let setup = "create table t (id int, a int); on shard s0 alter table t drop column a;
            alter table t rename column a to b; alter table t rename to u";
        cluster.run(setup).unwrap();
        let error = cluster.run("select b from u").unwrap_err();
        assert!(error.to_string().contains("does not exist on this shard"), "{error}");
        cluster.run("alter table u drop column b, add column b int; select b from u").unwrap();
    }
}
