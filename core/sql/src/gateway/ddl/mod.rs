//! Works out the catalog that a DDL statement leads to.
//!
//! Every DDL statement has two halves. A planner in this folder edits the gateway's working copy of
//! the catalog, and sends no messages. A job then takes the cluster from the old catalog to the new
//! one (see `jobs`). The job calls the planner again whenever the catalog or its inputs change.
//!
//! - `schema_edit` plans CREATE TABLE, ALTER TABLE, DROP and sequences. It leaves SHARD BY to
//!   `sharding`, and time partitions to `time_partitions`.
//! - `views` plans CREATE VIEW, and `indexes` CREATE INDEX.
//! - `user_types` plans enum types and domains.
//! - `temporary` decides which session owns a temporary relation.
//!
//! A *relation* is any object in the namespace of tables, such as a view, an index or a sequence.
//! The crate root defines the other terms.

pub(super) mod indexes;
pub(super) mod schema_edit;
pub(super) mod sharding;
pub(super) mod temporary;
pub(super) mod time_partitions;
pub(super) mod user_types;
pub(super) mod views;

use super::resharding::plan::Movement;
use super::state::JobState;
use super::{Gateway, SessionContext};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_syntax::ast::{Ident, Query};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

/// The rows of several tables.
pub(crate) type TableRows = BTreeMap<TableId, Vec<Row>>;

/// The rows that a job has read for its statement so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct EditInputs {
    pub(crate) tables: TableRows,
    /// The result of the query of CREATE TABLE AS.
    pub(crate) query_rows: Option<Vec<Row>>,
}

/// Everything that a planner has to say, apart from the edited catalog.
#[derive(Clone, Debug, Default)]
pub(crate) struct Edit {
    /// The state that answers the client once the edit has taken effect.
    pub(crate) reply: JobState,
    /// The new contents of the tables whose rows are all replaced.
    pub(crate) rewritten: TableRows,
    /// The tables whose rows the planner needed but was not given. It took them to be empty.
    pub(crate) unread: Vec<Rc<Table>>,
    pub(crate) unread_query: Option<Query>,
    /// The CHECK and foreign key constraints that the existing rows must satisfy.
    pub(crate) validated: Vec<String>,
    /// Set by a resharding.
    pub(crate) movement: Option<Movement>,
}

impl Edit {
    pub(crate) fn replying(reply: JobState) -> Self {
        Self { reply, ..Self::default() }
    }

    pub(crate) fn lacks_inputs(&self) -> bool {
        !self.unread.is_empty() || self.unread_query.is_some()
    }
}

impl SessionContext<'_> {
    /// Applies a DDL statement to the working catalog, which an error may leave half edited.
    pub(crate) fn edit_catalog(
        &mut self,
        statement: &Statement,
        inputs: &EditInputs,
    ) -> SqlResult<Edit> {
        match statement {
            Statement::CreateIndex(create) => self.create_index(create),
            Statement::Type(statement) => self.plan_type_statement(statement, inputs),
            Statement::CreateView(create) => self.create_view(create).map(Edit::replying),
            Statement::CreateFeed { name, table, omission } => {
                self.create_feed(name, table, *omission).map(Edit::replying)
            }
            Statement::Reshard(action) => self.plan_reshard(action),
            _ => self.edit_schema(statement, inputs),
        }
    }
}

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
}
