//! Temporary tables, views and sequences.
//!
//! All relations share one catalog and one namespace. A temporary one is identified by the
//! transaction that created it, and each session remembers its own such transactions. To any other
//! session the relation does not exist, except that its name is taken: where PostgreSQL would let
//! two relations have that name, we refuse to create the second.

use super::Gateway;
use crate::catalog::Catalog;
use crate::functions::unsupported;
use crate::parse::ast::Ident;
use crate::txn::Timestamp;
use crate::{SqlError, SqlResult, SqlState};
use alloc::format;

const HIDDEN_HINT: &str = "a temporary relation of another session has this name";

impl SqlError {
    /// Whether the statement failed only because a relation belongs to another session.
    #[must_use]
    pub fn is_hidden_relation(&self) -> bool {
        self.hint.as_deref() == Some(HIDDEN_HINT)
    }
}

impl Catalog {
    /// The transaction that created the relation, if that is temporary.
    #[must_use]
    pub fn temporary_id(&self, name: &str) -> Option<Timestamp> {
        if let Some(table) = self.table(name).or_else(|| self.table_of_index(name).cloned()) {
            return table.is_temporary.then_some(table.created_at);
        }
        if let Some(view) = self.views.get(name) {
            return view.temporary_id;
        }
        let sequence = self.sequences.get(name)?;
        let belongs_to = |(owner, _): &(Timestamp, _)| {
            self.tables.values().any(|table| table.is_temporary && table.created_at == *owner)
        };
        match &sequence.owner {
            Some(owner) if belongs_to(owner) => Some(owner.0),
            _ => sequence.is_temporary.then_some(sequence.id.0),
        }
    }

    /// Fails if `name` is a temporary relation that none of the transactions in `own` created.
    fn check_owned(&self, name: &str, own: &[Timestamp]) -> SqlResult<()> {
        if self.temporary_id(name).is_none_or(|id| own.contains(&id)) {
            return Ok(());
        }
        Err(SqlError::new(SqlState::UndefinedTable, format!("relation \"{name}\" does not exist"))
            .hint(HIDDEN_HINT))
    }

    /// Fails if the statement being planned names a temporary relation of another session.
    pub(crate) fn check_visible(&self, name: &Ident) -> SqlResult<()> {
        let Some(own) = &self.own_temporaries else { return Ok(()) };
        self.check_owned(&name.text, own).map_err(|error| error.with_span(name.span))
    }
}

impl Gateway {
    /// Fails if `name` is a temporary relation of another session.
    pub(super) fn check_visible(&self, name: &str) -> SqlResult<()> {
        self.catalog.check_owned(name, &self.session.temporaries)
    }

    /// Refuses a new relation whose name PostgreSQL would keep in a different schema.
    pub(super) fn check_persistence(&self, name: &Ident, is_temporary: bool) -> SqlResult<()> {
        let is_same_schema = match self.catalog.temporary_id(&name.text) {
            Some(id) => is_temporary && self.session.temporaries.contains(&id),
            None => !is_temporary || self.catalog.relation_kind(&name.text).is_none(),
        };
        if is_same_schema {
            return Ok(());
        }
        Err(unsupported("a temporary relation that shares its name with another")
            .with_span(name.span))
    }

    /// If the running statement creates a temporary relation, makes the session its owner and
    /// returns its ID.
    pub(super) fn claim_if(&mut self, is_temporary: bool) -> Option<Timestamp> {
        let id = is_temporary.then_some(self.txn_id())?;
        if !self.session.temporaries.contains(&id) {
            self.session.temporaries.push(id);
        }
        Some(id)
    }
}
