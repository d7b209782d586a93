//! Foreign key checks and referential actions.
//!
//! As in PostgreSQL, both run as generated statements in the same transaction. Inserting a child
//! row locks its parent FOR KEY SHARE, which blocks a concurrent delete.
//!
//! The order matters, because one action can repair or break what another checks. A write queues
//! the actions of the keys that reference its table, oldest constraint first, and then the checks
//! of its own keys. The queue is first in, first out, so cascades spread one level at a time.
//!
//! For example, let `r` reference `id` of the same table with ON UPDATE CASCADE. The statement
//! `SET r = id, id = id + 20` turns the row (1, NULL) into (21, 1), and the cascade into (21, 21).
//! The check for parent 1 runs afterwards and finds none. That is no violation, because no row
//! refers to 1 any more: a missing parent is an error only while it has a child.

use super::generated_sql::{column, expr, ident, key_predicate, select_for_key_share, update};
use super::write::{RowChanges, WriteCommand};
use crate::gateway::SessionContext;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_query::catalog::{ChildKey, ForeignKeyConstraint, Table};
use shardlab_sql_query::executor::KeyInterner;
use shardlab_sql_query::storage::row_id;
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_syntax::ast::{CaseArm, Expr, ExprKind, FunctionCall};
use shardlab_sql_syntax::statement::{Assignment, Delete, ReferentialAction, Statement};
use shardlab_sql_value::{
    Dialect, Row, SqlError, SqlResult, SqlState, Type, Value, apply_numeric_affinity,
};

/// A generated statement that checks a foreign key or cascades a write. TRUNCATE runs its own
/// generated statements in this form too.
#[derive(Clone, Debug)]
pub(crate) struct ForeignKeyAction {
    pub(crate) statement: Statement,
    /// The result that the statement must have; `None` if it is not a check.
    pub(crate) check: Option<ForeignKeyCheck>,
    /// Set if the check waits until the transaction commits.
    pub(crate) deferred: Option<Rc<ForeignKeyId>>,
}

/// Identifies a foreign key by what it connects, since names and positions can change.
#[derive(Debug, PartialEq)]
pub(crate) struct ForeignKeyId {
    child: TableId,
    parent: TableId,
    /// The IDs of the child's columns, followed by those of the parent's.
    column_ids: Vec<u32>,
}

impl ForeignKeyId {
    pub(super) fn new(child: &Table, parent: &Table, key: &ForeignKeyConstraint) -> Self {
        let own = key.columns.iter().map(|position| &child.columns[*position]);
        let referenced = key.referenced_columns.iter().map(|position| &parent.columns[*position]);
        Self {
            child: child.created_at,
            parent: parent.created_at,
            column_ids: own.chain(referenced).map(|column| column.id).collect(),
        }
    }
}

impl ForeignKeyAction {
    /// An action that runs `statement` without deferring it or checking its result.
    pub(crate) fn run(statement: Statement) -> Self {
        Self { statement, check: None, deferred: None }
    }

    pub(crate) fn kind(&self) -> ActionKind {
        match &self.check {
            None => ActionKind::Cascade,
            Some(check) => match check.expected {
                Expected::Parents { .. } => ActionKind::ParentCheck,
                Expected::NoChildren => ActionKind::ChildCheck,
            },
        }
    }
}

/// The purpose of a `ForeignKeyAction`, which determines the snapshot that it reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ActionKind {
    /// Checks that some keys have parent rows.
    ParentCheck,
    /// Checks that no child row refers to some keys.
    ChildCheck,
    /// Updates or deletes child rows. Any other statement without a check counts as this too.
    Cascade,
}

/// The required result of a generated query, and the error to raise if the result differs.
#[derive(Clone, Debug)]
pub(crate) struct ForeignKeyCheck {
    expected: Expected,
    error: SqlError,
}

/// The rows that the query of a check must return.
#[derive(Clone, Debug)]
enum Expected {
    /// One parent row for each of the distinct `keys`.
    Parents {
        keys: Vec<Vec<Value>>,
        /// The table to search for references to a missing key. `None` if the keys are certain to
        /// be still in use, so that a missing one is an error at once.
        children: Option<Children>,
    },
    /// No row at all, since the query searches for children of keys that are gone.
    NoChildren,
}

/// The referencing side of a foreign key.
#[derive(Clone, Debug)]
struct Children {
    table: Rc<Table>,
    columns: Vec<usize>,
    /// The expressions that equal the parent's key, one per column.
    operands: Vec<Expr>,
}

impl ForeignKeyCheck {
    /// Checks the query's `rows`. If parents are missing but may no longer be needed, returns a
    /// further check that they have no children.
    pub(crate) fn verify(self, rows: &[Row]) -> SqlResult<Option<ForeignKeyAction>> {
        match self.expected {
            Expected::NoChildren if rows.is_empty() => Ok(None),
            // The parent's key is unique, so equal counts mean that every key was found.
            Expected::Parents { keys, .. } if rows.len() == keys.len() => Ok(None),
            Expected::Parents { mut keys, children: Some(children) } => {
                let mut found = KeyInterner::default();
                for row in rows {
                    found.intern(row);
                }
                keys.retain(|key| found.find(key).is_none());
                Ok(Some(forbid_children(children, &keys, self.error)))
            }
            Expected::NoChildren | Expected::Parents { children: None, .. } => Err(self.error),
        }
    }
}

/// A check that fails with `error` if any child row refers to one of `keys`.
fn forbid_children(children: Children, keys: &[Vec<Value>], error: SqlError) -> ForeignKeyAction {
    let Children { table, columns, operands } = children;
    let filter = key_predicate(operands, keys);
    ForeignKeyAction {
        check: Some(ForeignKeyCheck { expected: Expected::NoChildren, error }),
        ..ForeignKeyAction::run(select_for_key_share(
            &table,
            &columns,
            filter,
            /* limit */ Some(1),
        ))
    }
}

/// The distinct keys of some rows, both in order of appearance and as a set.
pub(crate) struct DistinctKeys {
    pub(crate) list: Vec<Vec<Value>>,
    pub(crate) set: KeyInterner,
}

/// Collects the values of `columns`. A key with a NULL refers to nothing, and is left out.
pub(crate) fn distinct_keys<'r>(
    rows: impl Iterator<Item = &'r Row>,
    columns: &[usize],
) -> DistinctKeys {
    let (mut list, mut set) = (Vec::new(), KeyInterner::default());
    for row in rows {
        let key: Vec<Value> = columns.iter().map(|position| row[*position].clone()).collect();
        if !key.iter().any(Value::is_null) && set.intern(&key).is_new {
            list.push(key);
        }
    }
    DistinctKeys { list, set }
}

pub(crate) fn missing_parent_error(child: &Table, key: &ForeignKeyConstraint) -> SqlError {
    let message = format!(
        "insert or update on table \"{}\" violates foreign key constraint \"{}\"",
        child.name, key.name
    );
    SqlError::new(SqlState::ForeignKeyViolation, message)
        .hint(format!("the key is not present in table \"{}\"", key.referenced_table))
}

/// The conversion that a child's value needs before it can be compared with the parent's key.
#[derive(Clone, Copy)]
enum KeyConversion {
    /// PostgreSQL's CHAR ignores trailing spaces.
    Trim,
    /// In SQLite, the text '01' refers to the number 1.
    NumericAffinity,
}

impl KeyConversion {
    fn between(child: Type, parent: Type, dialect: Dialect) -> Option<Self> {
        if dialect.is_sqlite() {
            return (parent.is_number() && !child.is_number()).then_some(Self::NumericAffinity);
        }
        matches!((parent, child), (Type::Char(_), Type::Text | Type::Varchar(_)))
            .then_some(Self::Trim)
    }

    fn convert_value(self, value: &Value) -> Value {
        match (self, value) {
            (Self::Trim, Value::Text(text)) => Value::text(text.trim_end_matches(' ')),
            (Self::Trim, _) => value.clone(),
            (Self::NumericAffinity, _) => apply_numeric_affinity(value),
        }
    }

    fn convert_expr(self, value: Expr) -> Expr {
        expr(match self {
            Self::Trim => ExprKind::Call(FunctionCall::new(ident("rtrim"), vec![value]).into()),
            Self::NumericAffinity => {
                // The cast alone would turn text that is no number into 0.
                let number = expr(ExprKind::Cast(value.clone().into(), Type::Numeric.into()));
                ExprKind::Case {
                    operand: Some(value.clone().into()),
                    arms: vec![CaseArm { when: number.clone(), then: number }],
                    else_result: Some(value.into()),
                }
            }
        })
    }
}

/// Turns the values of children's columns into the distinct keys of their parents.
pub(crate) fn convert_to_parent_keys(
    keys: &mut Vec<Vec<Value>>,
    child: &Table,
    parent: &Table,
    constraint: &ForeignKeyConstraint,
    dialect: Dialect,
) {
    for index in 0..constraint.columns.len() {
        let child_type = child.columns[constraint.columns[index]].data_type;
        let parent_type = parent.columns[constraint.referenced_columns[index]].data_type;
        if let Some(conversion) = KeyConversion::between(child_type, parent_type, dialect) {
            let mut seen = KeyInterner::default();
            keys.retain_mut(|key| {
                key[index] = conversion.convert_value(&key[index]);
                seen.intern(&key[..]).is_new
            });
        }
    }
    keys.iter_mut().for_each(|key| key.extend_from_slice(&constraint.constants));
}

/// The old and new version of a parent row whose key an UPDATE has changed.
struct RekeyedParent<'r> {
    old: &'r Row,
    new: &'r Row,
}

/// A foreign key with its two tables.
struct Link<'c> {
    child: &'c Rc<Table>,
    parent: &'c Table,
    key: &'c ForeignKeyConstraint,
    /// Another part of the statement may yet restore a removed parent key.
    is_compound: bool,
    /// The key is checked only when the transaction commits.
    is_deferred: bool,
    dialect: Dialect,
}

impl Link<'_> {
    fn id(&self) -> ForeignKeyId {
        ForeignKeyId::new(self.child, self.parent, self.key)
    }

    /// Whether the child's columns may round or shorten a key of the parent when they store it.
    fn may_round_key(&self) -> bool {
        self.key.columns.iter().zip(&self.key.referenced_columns).any(|(child, parent)| {
            let (child, parent) = (&self.child.columns[*child], &self.parent.columns[*parent]);
            !parent.data_type.is_integer() && child.declared_type() != parent.declared_type()
        })
    }

    fn children(&self) -> Children {
        let operand = |index: usize| {
            let value = column(self.child, self.key.columns[index]);
            let child_type = self.child.columns[self.key.columns[index]].data_type;
            let parent_type = self.parent.columns[self.key.referenced_columns[index]].data_type;
            match KeyConversion::between(child_type, parent_type, self.dialect) {
                Some(conversion) => conversion.convert_expr(value),
                None => value,
            }
        };
        let constants =
            self.key.constants.iter().map(|value| expr(ExprKind::Literal(value.clone())));
        Children {
            table: Rc::clone(self.child),
            columns: self.key.columns.clone(),
            operands: (0..self.key.columns.len()).map(operand).chain(constants).collect(),
        }
    }

    /// The check that the keys newly written to the child table have parents.
    fn after_child_write(&self, change: &RowChanges) -> Vec<ForeignKeyAction> {
        // A row that keeps its key needs no check, because a concurrent DELETE of the parent finds
        // its old version. That DELETE would miss a row that takes over another row's key.
        let keeps_key = |(old, new): &(&Row, &Row)| {
            self.key.columns.iter().all(|position| old[*position] == new[*position])
        };
        let updates = change.before_update.iter().zip(&change.after_update);
        let unchanged: BTreeSet<i64> =
            updates.filter(keeps_key).map(|(_, new)| row_id(new)).collect();
        let new_children = change.inserted.iter().filter(|row| !unchanged.contains(&row_id(row)));
        let mut keys = distinct_keys(new_children, &self.key.columns).list;
        convert_to_parent_keys(&mut keys, self.child, self.parent, self.key, self.dialect);
        if keys.is_empty() {
            return Vec::new();
        }
        // Only an update, or a later part or statement, can take a new child away again.
        let may_be_unused =
            self.is_deferred || self.is_compound || !change.deleted_locations.is_empty();
        vec![self.require_parents(keys, may_be_unused, missing_parent_error(self.child, self.key))]
    }

    /// Locks the parents with these keys. Each must exist, or, if `may_be_unused`, have no child.
    fn require_parents(
        &self,
        keys: Vec<Vec<Value>>,
        may_be_unused: bool,
        error: SqlError,
    ) -> ForeignKeyAction {
        let columns = &self.key.referenced_columns;
        let operands = columns.iter().map(|position| column(self.parent, *position)).collect();
        let filter = key_predicate(operands, &keys);
        let children = may_be_unused.then(|| self.children());
        ForeignKeyAction {
            statement: select_for_key_share(self.parent, columns, filter, /* limit */ None),
            check: Some(ForeignKeyCheck { expected: Expected::Parents { keys, children }, error }),
            deferred: self.is_deferred.then(|| Rc::new(self.id())),
        }
    }

    fn restrict(&self, keys: &[Vec<Value>]) -> ForeignKeyAction {
        forbid_children(self.children(), keys, self.still_referenced_error())
    }

    /// The predicate that selects the child rows which refer to `keys`.
    fn children_of(&self, keys: &[Vec<Value>]) -> Expr {
        key_predicate(self.children().operands, keys)
    }

    fn parent_key(&self, row: &Row) -> Vec<Value> {
        self.key.referenced_columns.iter().map(|position| row[*position].clone()).collect()
    }

    /// The ON DELETE or ON UPDATE actions for the parent keys that `change` removes or alters.
    fn after_parent_write(&self, change: &RowChanges, is_delete: bool) -> Vec<ForeignKeyAction> {
        let images = change.before_update.iter().zip(&change.after_update);
        let rekeyed: Vec<_> = images
            .map(|(old, new)| RekeyedParent { old, new })
            .filter(|parent| {
                let old_key = self.parent_key(parent.old);
                // Even a change from 1.0 to 1.00 is passed on to the children.
                !Value::are_identical(&old_key, &self.parent_key(parent.new))
                    && !old_key.iter().any(Value::is_null)
            })
            .collect();
        let old_rows = rekeyed.iter().map(|parent| parent.old).chain(&change.deleted_rows);
        let DistinctKeys { list: mut keys, set: old_keys } =
            distinct_keys(old_rows, &self.key.referenced_columns);
        keys.retain(|key| key.ends_with(&self.key.constants));
        if keys.is_empty() {
            return Vec::new();
        }
        let reuses_old_key =
            |parent: &RekeyedParent<'_>| old_keys.find(&self.parent_key(parent.new)).is_some();
        let action = if is_delete { self.key.on_delete } else { self.key.on_update };
        // The job that is validating a key may yet roll back, and could not undo a cascade.
        let is_unvalidated = self.child.version.unvalidated.names.contains(&self.key.name);
        let action = if is_unvalidated { ReferentialAction::NoAction } else { action };
        match action {
            ReferentialAction::NoAction => self.check_no_action(change, keys),
            ReferentialAction::Restrict => {
                vec![self.restrict(&keys)]
            }
            ReferentialAction::SetNull => {
                vec![self.update_children(&keys, |_| ExprKind::Literal(Value::Null))]
            }
            ReferentialAction::SetDefault => {
                // The default may itself be a removed key, so the children are checked afterwards.
                let update = self.update_children(&keys, |_| ExprKind::Default);
                [update].into_iter().chain(self.check_no_action(change, keys)).collect()
            }
            ReferentialAction::Cascade if is_delete => vec![self.delete_children(&keys)],
            ReferentialAction::Cascade => {
                // If a row takes another's old key, separate updates would move its children twice.
                let mut actions = if rekeyed.iter().any(reuses_old_key) {
                    vec![self.cascade_update(&rekeyed)]
                } else {
                    rekeyed.chunks(1).map(|parent| self.cascade_update(parent)).collect()
                };
                // An integer child stays 1 if its parent goes from 1 to 1.2, and would be orphaned.
                if self.may_round_key() {
                    actions.extend(self.check_no_action(change, keys));
                }
                actions
            }
        }
    }

    /// The check for NO ACTION. Unlike RESTRICT, it accepts the removal of a key if another parent
    /// row has that key by the time of the check.
    fn check_no_action(
        &self,
        change: &RowChanges,
        mut keys: Vec<Vec<Value>>,
    ) -> Vec<ForeignKeyAction> {
        let surviving = distinct_keys(change.inserted.iter(), &self.key.referenced_columns).set;
        keys.retain(|key| surviving.find(key).is_none());
        if keys.is_empty() {
            Vec::new()
        } else if self.is_deferred || self.is_compound {
            // A later write may restore the key, so look for the parent first. Only a key that is
            // still missing then must have no children.
            vec![self.require_parents(
                keys,
                /* may_be_unused */ true,
                self.still_referenced_error(),
            )]
        } else {
            vec![self.restrict(&keys)]
        }
    }

    fn still_referenced_error(&self) -> SqlError {
        let message = format!(
            "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
            self.parent.name, self.key.name, self.child.name
        );
        SqlError::new(SqlState::ForeignKeyViolation, message)
    }

    fn delete_children(&self, keys: &[Vec<Value>]) -> ForeignKeyAction {
        ForeignKeyAction::run(Statement::Delete(Delete {
            with: Vec::new(),
            table: ident(&self.child.name),
            alias: None,
            using: Vec::new(),
            filter: Some(self.children_of(keys)),
            returning: Vec::new(),
        }))
    }

    /// Builds an UPDATE of the children of `keys`. `value` maps the index of a key column to its
    /// new value.
    fn update_children(
        &self,
        keys: &[Vec<Value>],
        value: impl Fn(usize) -> ExprKind,
    ) -> ForeignKeyAction {
        let assignments = self.key.columns.iter().enumerate().map(|(index, position)| {
            let name = ident(&self.child.columns[*position].name);
            Assignment { column: name, value: expr(value(index)) }
        });
        ForeignKeyAction::run(update(self.child, assignments.collect(), self.children_of(keys)))
    }

    /// One UPDATE that moves the children of these parents to the new keys. With several parents, a
    /// CASE expression chooses each child's new key.
    fn cascade_update(&self, parents: &[RekeyedParent<'_>]) -> ForeignKeyAction {
        let old_keys: Vec<_> = parents.iter().map(|parent| self.parent_key(parent.old)).collect();
        self.update_children(&old_keys, |index| {
            let new_value = |parent: &RekeyedParent<'_>| {
                ExprKind::Literal(parent.new[self.key.referenced_columns[index]].clone())
            };
            if let [parent] = parents {
                return new_value(parent);
            }
            let arms = old_keys.chunks(1).zip(parents).map(|(old_key, parent)| CaseArm {
                when: self.children_of(old_key),
                then: expr(new_value(parent)),
            });
            ExprKind::Case {
                operand: None,
                arms: arms.collect(),
                else_result: Some(column(self.child, self.key.columns[index]).into()),
            }
        })
    }
}

impl SessionContext<'_> {
    fn link<'c>(
        &self,
        child: &'c Rc<Table>,
        parent: &'c Table,
        key: &'c ForeignKeyConstraint,
    ) -> Link<'c> {
        Link {
            child,
            parent,
            key,
            is_compound: self.session.txn.compound.is_some(),
            is_deferred: self.session.txn.constraint_modes.is_deferred(child, key),
            dialect: self.gateway.settings.dialect,
        }
    }

    /// Generates a deferred check again, because its tables and columns may have been renamed since
    /// it was queued. `None` if the foreign key has been dropped. Other actions stay as they are.
    pub(crate) fn follow_schema_changes(
        &mut self,
        action: ForeignKeyAction,
    ) -> Option<ForeignKeyAction> {
        let ForeignKeyAction {
            deferred: Some(id),
            check: Some(ForeignKeyCheck { expected: Expected::Parents { keys, .. }, error }),
            ..
        } = action
        else {
            return Some(action);
        };
        // The check must be planned with the catalog from which it takes its names.
        let catalog = Rc::clone(self.statement_catalog());
        self.session.statement_catalog = Some(Rc::clone(&catalog));
        let (child, parent) = (catalog.table_by_id(id.child)?, catalog.table_by_id(id.parent)?);
        let to_parent = child.foreign_keys.iter().filter(|key| key.referenced_table == parent.name);
        let link =
            to_parent.map(|key| self.link(child, parent, key)).find(|link| link.id() == *id)?;
        Some(link.require_parents(keys, /* may_be_unused */ true, error))
    }

    /// Returns the checks and cascades that `change` requires, in the order in which they must run.
    pub(crate) fn foreign_key_actions(
        &self,
        table: &Rc<Table>,
        change: &RowChanges,
        command: WriteCommand,
    ) -> Vec<ForeignKeyAction> {
        // REPLACE deletes the rows that it displaces.
        let displaced = (!change.replaced.is_empty()).then(|| RowChanges {
            deleted_rows: change.replaced.clone(),
            inserted: change.inserted.clone(),
            ..RowChanges::default()
        });
        let links_to_parents = table.foreign_keys.iter().filter_map(|key| {
            let parent = self.gateway.catalog.tables.get(&key.referenced_table)?;
            Some(self.link(table, parent, key))
        });
        let referencing_keys = self.gateway.catalog.referencing(&table.name);
        let mut links_to_children: Vec<_> =
            referencing_keys.map(|ChildKey { child, key }| self.link(child, table, key)).collect();
        links_to_children.sort_by_key(|link| link.key.created_at);
        let mut actions = Vec::new();
        for link in links_to_children {
            if let Some(displaced) = &displaced {
                actions.extend(link.after_parent_write(displaced, /* is_delete */ true));
            }
            actions.extend(link.after_parent_write(change, command == WriteCommand::Delete));
        }
        actions.extend(links_to_parents.flat_map(|link| link.after_child_write(change)));
        actions
    }
}
