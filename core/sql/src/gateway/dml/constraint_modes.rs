//! SET CONSTRAINTS, which chooses when a transaction's deferrable foreign keys are checked.
//!
//! An *immediate* key is checked at the end of each statement, and a *deferred* one at the commit,
//! so that a child row may be inserted before its parent. A key's *mode* comes from the latest
//! command that named it or said ALL, and otherwise from its definition.
//!
//! For example, after `SET CONSTRAINTS ALL DEFERRED` and `SET CONSTRAINTS a IMMEDIATE`, every
//! deferrable key but `a` is deferred. The second command also runs the checks that `a` has queued.

use super::foreign_keys::ForeignKeyId;
use crate::gateway::SessionContext;
use crate::gateway::state::JobState;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, ChildKey, ForeignKeyConstraint, Table};
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_query::types::UserTypeKind;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::schema::Deferral;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The modes that SET CONSTRAINTS has chosen in one transaction. `true` stands for DEFERRED.
#[derive(Clone, Debug, Default)]
pub struct ConstraintModes {
    /// The mode of the latest SET CONSTRAINTS ALL, if there was one.
    all: Option<bool>,
    /// The modes of the keys that have been named since then, by their table and name.
    named: BTreeMap<TableId, BTreeMap<String, bool>>,
}

impl ConstraintModes {
    pub(super) fn is_deferred(&self, child: &Table, key: &ForeignKeyConstraint) -> bool {
        let named = self.named.get(&child.created_at).and_then(|modes| modes.get(&key.name));
        let is_initially_deferred = key.deferral == Deferral::InitiallyDeferred;
        key.deferral != Deferral::NotDeferrable
            && named.copied().or(self.all).unwrap_or(is_initially_deferred)
    }
}

/// The constraints that share a name. A name is unique only within its table or domain.
struct NamedConstraints<'c> {
    deferrable: Vec<ChildKey<'c>>,
    /// Whether the name also belongs to a constraint that cannot be deferred.
    has_others: bool,
}

impl<'c> NamedConstraints<'c> {
    fn find(catalog: &'c Catalog, tables: &[&'c Rc<Table>], name: &str) -> Self {
        let has_others = catalog.types.values().any(|user_type| match &user_type.kind {
            UserTypeKind::Domain(domain) => domain.checks.iter().any(|check| check.name == name),
            UserTypeKind::Enum(_) => false,
        });
        let mut found = Self { deferrable: Vec::new(), has_others };
        for &child in tables {
            found.has_others |= child.checks.iter().any(|check| check.name == name)
                || child.indexes.iter().any(|index| index.is_constraint && index.name == name);
            for key in child.foreign_keys.iter().filter(|key| key.name == name) {
                if key.deferral == Deferral::NotDeferrable {
                    found.has_others = true;
                } else {
                    found.deferrable.push(ChildKey { child, key });
                }
            }
        }
        found
    }

    /// As in PostgreSQL, any existing constraint may be set to IMMEDIATE.
    fn check_accept(&self, name: &Ident, deferred: bool) -> SqlResult<()> {
        if self.deferrable.is_empty() && !self.has_others {
            let message = format!("constraint \"{}\" does not exist", name.text);
            return Err(SqlError::at(SqlState::UndefinedObject, name.span, message));
        }
        if deferred && self.has_others {
            let message = format!("constraint \"{}\" is not deferrable", name.text);
            return Err(SqlError::at(SqlState::WrongObjectType, name.span, message)
                .hint("only a foreign key that is declared DEFERRABLE can be deferred"));
        }
        Ok(())
    }
}

impl SessionContext<'_> {
    /// Runs SET CONSTRAINTS on `names`, or on all keys if there are none. IMMEDIATE runs their
    /// deferred checks now. These also stay queued, since ROLLBACK TO may undo the writes that
    /// satisfied them.
    pub(crate) fn set_constraints(
        &mut self,
        names: &[Ident],
        deferred: bool,
    ) -> SqlResult<JobState> {
        let catalog = Rc::clone(self.statement_catalog());
        let is_visible = |table: &&Rc<Table>| self.check_visible(&table.name).is_ok();
        let tables: Vec<_> = catalog.tables.values().filter(is_visible).collect();
        let mut keys = Vec::new();
        for name in names {
            let constraints = NamedConstraints::find(&catalog, &tables, &name.text);
            constraints.check_accept(name, deferred)?;
            keys.extend(constraints.deferrable);
        }
        let txn = &mut self.session.txn;
        if names.is_empty() {
            txn.constraint_modes = ConstraintModes { all: Some(deferred), named: BTreeMap::new() };
        }
        let mut named_ids = Vec::new();
        for ChildKey { child, key } in keys {
            let modes = txn.constraint_modes.named.entry(child.created_at).or_default();
            modes.insert(key.name.clone(), deferred);
            let parent = catalog.tables.get(&key.referenced_table);
            named_ids.extend(parent.map(|parent| ForeignKeyId::new(child, parent, key)));
        }
        let is_due = |id: &ForeignKeyId| !deferred && (names.is_empty() || named_ids.contains(id));
        let queued = txn.deferred_checks.iter().rev();
        let due = queued.filter(|check| check.deferred.as_deref().is_some_and(is_due));
        Ok(JobState::Script(due.cloned().collect(), "SET CONSTRAINTS"))
    }
}
