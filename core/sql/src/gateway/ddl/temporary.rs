//! Temporary tables, views and sequences.
//!
//! All relations share one catalog and one namespace. A temporary one is identified by the
//! transaction that created it, and each session remembers its own such transactions. To any other
//! session the relation does not exist, except that its name is taken: where PostgreSQL would let
//! two relations have that name, we refuse to create the second.

use crate::gateway::SessionContext;
use crate::txn::Timestamp;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::unsupported;

impl SessionContext<'_> {
    /// Fails if `name` is a temporary relation of another session.
    pub(crate) fn check_visible(&self, name: &str) -> SqlResult<()> {
        self.gateway.catalog.check_owned(name, &self.session.temporaries)
    }

    /// Whether any temporary relation that the session created still exists.
    pub(crate) fn owns_temporary_relations(&self) -> bool {
        let catalog = &self.gateway.catalog;
        let names = catalog.tables.keys().chain(catalog.views.keys());
        names
            .chain(catalog.sequences.keys())
            .filter_map(|name| catalog.temporary_id(name))
            .any(|id| self.session.temporaries.contains(&id))
    }

    /// Refuses a new relation whose name is taken by one that PostgreSQL would keep in a different
    /// schema: a permanent one beside a temporary one, or another session's.
    pub(super) fn check_persistence(&self, name: &Ident, is_temporary: bool) -> SqlResult<()> {
        let is_same_schema = match self.gateway.catalog.temporary_id(&name.text) {
            Some(id) => is_temporary && self.session.temporaries.contains(&id),
            None => !is_temporary || self.gateway.catalog.relation_kind(&name.text).is_none(),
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
        if !is_temporary {
            return None;
        }
        let id = self.txn_id();
        if !self.session.temporaries.contains(&id) {
            self.session.temporaries.push(id);
        }
        Some(id)
    }
}
