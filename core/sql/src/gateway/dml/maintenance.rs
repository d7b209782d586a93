//! TRUNCATE, and maintenance statements such as VACUUM, which are accepted but have no effect.
//!
//! TRUNCATE runs as one DELETE for each table, so that it is transactional and reaches change
//! feeds. The foreign key actions of those statements run only after all of them, so the order of
//! the tables does not matter. For example, `TRUNCATE users CASCADE` deletes from `users` and from
//! the table `orders` that references it. The check for orders without a user comes last, and can
//! find only rows that another transaction has inserted in the meantime.

use super::foreign_keys::ForeignKeyAction;
use super::plan::column_position;
use crate::gateway::SessionContext;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use alloc::{collections::BTreeMap, format, rc::Rc, string::String, vec::Vec};
use shardlab_sql_query::catalog::{ChildKey, Table};
use shardlab_sql_syntax::schema::{Maintenance, MaintenanceTarget, Truncate};
use shardlab_sql_syntax::{parse, quote_identifier, quote_regclass};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl SessionContext<'_> {
    /// Checks that the named tables and columns exist, and does nothing else.
    pub(crate) fn plan_maintenance(&self, statement: &Maintenance) -> SqlResult<JobState> {
        for MaintenanceTarget { relation: name, columns } in &statement.targets {
            if self.gateway.catalog.relation_kind(&name.text).is_none_or(|kind| kind == "table") {
                let table = self.resolve_target(name)?;
                columns.iter().try_for_each(|column| column_position(&table, column).map(drop))?;
            }
        }
        Ok(command_complete(statement.command_tag))
    }

    pub(crate) fn plan_truncate(&mut self, truncate: &Truncate) -> SqlResult<JobState> {
        let tables = self.truncated_tables(truncate)?;
        let mut script: Vec<String> =
            tables.keys().map(|name| format!("DELETE FROM {}", quote_identifier(name))).collect();
        for (name, sequence) in &self.gateway.catalog.sequences {
            let owner = sequence.owner.as_ref().map(|owner| owner.table_created_at);
            // Truncating one partition does not restart the sequences of the whole table.
            let is_owner = |table: &Rc<Table>| {
                table.target_partition.is_none() && Some(table.created_at) == owner
            };
            if truncate.restart_identity && tables.values().any(is_owner) {
                if self.session.txn.in_block {
                    return Err(unsupported("RESTART IDENTITY inside a transaction block"));
                }
                script.push(format!(
                    "SELECT setval({}, '{}', false)",
                    quote_regclass(name),
                    sequence.start
                ));
            }
        }
        // This flag keeps the first statement from committing the transaction with its write.
        self.session.txn.has_foreign_key_actions |= script.len() > 1;
        let statements = parse(&script.join(";"), self.gateway.settings.dialect)?
            .into_iter()
            .map(|parsed| ForeignKeyAction::run(parsed.statement));
        Ok(JobState::Script(statements.collect(), "TRUNCATE TABLE"))
    }

    /// The named tables and, with CASCADE, all that reference them directly or indirectly. Without
    /// CASCADE, a reference from a table that is not named is an error.
    fn truncated_tables(&self, truncate: &Truncate) -> SqlResult<BTreeMap<String, Rc<Table>>> {
        let mut tables = BTreeMap::new();
        for name in &truncate.tables {
            self.check_visible(&name.text)?;
            let table = self.gateway.catalog.table(&name.text).ok_or_else(|| {
                self.gateway.catalog.not_a("table", &name.text).with_span(name.span)
            })?;
            if table.partition_key().is_some() && truncate.only.contains(name) {
                return Err(SqlError::at(
                    SqlState::WrongObjectType,
                    name.span,
                    "cannot truncate only a partitioned table",
                ));
            }
            tables.insert(name.text.clone(), table);
        }
        let mut unvisited: Vec<_> = tables.values().cloned().collect();
        while let Some(parent) = unvisited.pop() {
            for ChildKey { child, .. } in self.gateway.catalog.referencing(&parent.name) {
                let was_included = tables.insert(child.name.clone(), Rc::clone(child)).is_some();
                if was_included {
                    continue;
                }
                if !truncate.cascade {
                    let message = "cannot truncate a table referenced in a foreign key constraint";
                    return Err(SqlError::new(SqlState::FeatureNotSupported, message).hint(
                        format!("truncate \"{}\" at the same time, or use CASCADE", child.name),
                    ));
                }
                unvisited.push(Rc::clone(child));
            }
        }
        Ok(tables)
    }
}
