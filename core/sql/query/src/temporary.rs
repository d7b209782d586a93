//! Decides which session may see a temporary table, view or sequence.
//!
//! A temporary relation belongs to one session, but all relations share one catalog. The catalog
//! therefore records the timestamp of the transaction that created the relation, called its
//! *temporary ID*. Each session keeps the temporary IDs of its own transactions, and any other
//! temporary relation is hidden from it.
//!
//! For example, Alice creates the temporary table `t` in a transaction with the timestamp 7. Bob's
//! list does not contain 7, so his `SELECT * FROM t` fails as if `t` did not exist.

use crate::catalog::Catalog;
use crate::sequence::SequenceOwner;
use alloc::format;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::error::HIDDEN_RELATION_HINT;
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl Catalog {
    /// The temporary ID of the relation `name`, or `None` if it is permanent or does not exist. An
    /// index has the ID of its table.
    #[must_use]
    pub fn temporary_id(&self, name: &str) -> Option<Timestamp> {
        if let Some(table) = self.table(name).or_else(|| self.table_of_index(name).cloned()) {
            return table.is_temporary.then_some(table.created_at);
        }
        if let Some(view) = self.views.get(name) {
            return view.temporary_id;
        }
        let sequence = self.sequences.get(name)?;
        let is_in_temporary_table = |owner: &SequenceOwner| {
            self.tables
                .values()
                .any(|table| table.is_temporary && table.created_at == owner.table_created_at)
        };
        // The sequence of a temporary table's column is visible wherever that table is.
        match &sequence.owner {
            Some(owner) if is_in_temporary_table(owner) => Some(owner.table_created_at),
            _ => sequence.is_temporary.then_some(sequence.id.created_at),
        }
    }

    /// Fails if `name` is a temporary relation that none of the transactions in `own` created.
    pub fn check_owned(&self, name: &str, own: &[Timestamp]) -> SqlResult<()> {
        if self.temporary_id(name).is_none_or(|id| own.contains(&id)) {
            return Ok(());
        }
        Err(SqlError::new(SqlState::UndefinedTable, format!("relation \"{name}\" does not exist"))
            .hint(HIDDEN_RELATION_HINT))
    }

    /// Fails if the statement being planned names a temporary relation of another session.
    pub(crate) fn check_visible(&self, name: &Ident) -> SqlResult<()> {
        // Without a session's list of temporary IDs, nothing is hidden.
        let Some(own) = &self.own_temporaries else { return Ok(()) };
        self.check_owned(&name.text, own).map_err(|error| error.with_span(name.span))
    }
}
