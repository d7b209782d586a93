//! Foreign key checks and referential actions.
//!
//! As in PostgreSQL, both run as generated statements in the same transaction. Inserting a child
//! row locks its parent FOR KEY SHARE, which blocks a concurrent delete.

use super::Gateway;
use super::write::RowChanges;
use crate::SqlState;
use crate::catalog::{Catalog, ForeignKeyConstraint, Table};
use crate::error::{Span, SqlError, SqlResult};
use crate::executor::KeyInterner;
use crate::parse::ast::{
    Expr, ExprKind, Ident, LockMode, LockWaitPolicy, LockingClause, Query, QueryTerm, Select,
    SelectItem, TableRef, TableRefKind, TableWithJoins,
};
use crate::parse::statement::{Delete, ReferentialAction, Statement, Update};
use crate::value::{Row, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// A generated statement that checks a foreign key or cascades a write.
#[derive(Clone, Debug)]
pub(super) struct ForeignKeyAction {
    pub(super) statement: Statement,
    /// For a check: the required row count, and the error to raise otherwise.
    pub(super) row_count_check: Option<(usize, SqlError)>,
}

impl Catalog {
    /// Returns the foreign keys that reference `table`, with their child tables.
    pub(super) fn referencing<'c>(
        &'c self,
        table: &'c str,
    ) -> impl Iterator<Item = (&'c Rc<Table>, &'c ForeignKeyConstraint)> {
        let foreign_keys =
            self.tables.values().flat_map(|it| it.foreign_keys.iter().map(move |key| (it, key)));
        foreign_keys.filter(move |(_, key)| key.referenced_table == table)
    }

    /// Whether the table is the parent or child of any foreign key.
    #[must_use]
    pub fn has_foreign_key_links(&self, table: &str) -> bool {
        self.tables.values().any(|child| {
            let is_referenced = child.foreign_keys.iter().any(|key| key.referenced_table == table);
            is_referenced || child.name == table && !child.foreign_keys.is_empty()
        })
    }
}

fn ident(text: &str) -> Ident {
    Ident { text: text.into(), span: Span::default() }
}

/// Upper bound on the height of a generated expression: IN, operand.
const GENERATED_EXPR_HEIGHT: u16 = 2;

fn expr(kind: ExprKind) -> Expr {
    Expr { kind, span: Span::default(), height: GENERATED_EXPR_HEIGHT }
}

fn column(table: &Table, position: usize) -> Expr {
    expr(ExprKind::Column { table: None, name: ident(&table.columns[position].name) })
}

/// Builds the predicate `(columns) IN (keys)`.
fn key_predicate(table: &Table, columns: &[usize], keys: &[Vec<Value>]) -> Expr {
    let operands = columns.iter().map(|position| column(table, *position)).collect();
    expr(ExprKind::InKeys(operands, keys.concat().into()))
}

fn select_for_key_share(
    table: &Table,
    columns: &[usize],
    keys: &[Vec<Value>],
    limit: Option<i64>,
) -> Statement {
    let span = Span::default();
    let kind = TableRefKind::Named(ident(&table.name));
    let source = TableRef { kind, alias: None, column_aliases: Vec::new(), lateral: false, span };
    let select = Select {
        distinct: false,
        distinct_on: Vec::new(),
        items: columns
            .iter()
            .map(|position| SelectItem::Expr(column(table, *position), None))
            .collect(),
        from: vec![TableWithJoins { first: source, joins: Vec::new() }],
        filter: Some(key_predicate(table, columns, keys)),
        group_by: Vec::new(),
        grouping_sets: Vec::new(),
        having: None,
        windows: Vec::new(),
        span,
    };
    let (strength, wait_policy) = (LockMode::KeyShare, LockWaitPolicy::Wait);
    Statement::Query(Query {
        with: Vec::new(),
        first: QueryTerm::Select(select.into()),
        set_operations: Vec::new(),
        order_by: Vec::new(),
        limit: limit.map(|limit| expr(ExprKind::Literal(Value::Integer(limit)))),
        offset: None,
        takes_locks: true,
        locks: vec![LockingClause { span, strength, tables: Vec::new(), wait_policy }],
    })
}

fn update(table: &Table, assignments: Vec<(Ident, Expr)>, filter: Expr) -> Statement {
    Statement::Update(Update {
        with: Vec::new(),
        table: ident(&table.name),
        alias: None,
        assignments,
        from: Vec::new(),
        filter: Some(filter),
        conflict_resolution: crate::parse::statement::ConflictResolution::Fail,
        returning: Vec::new(),
    })
}

/// Returns the distinct keys without NULLs, as a list and as a set.
fn distinct_keys<'r>(
    rows: impl Iterator<Item = &'r Row>,
    columns: &[usize],
) -> (Vec<Vec<Value>>, KeyInterner) {
    let (mut keys, mut seen) = (Vec::new(), KeyInterner::default());
    for row in rows {
        let key: Vec<Value> = columns.iter().map(|position| row[*position].clone()).collect();
        if key.iter().any(Value::is_null) {
            continue;
        }
        let (_, is_new) = seen.intern(&key);
        if is_new {
            keys.push(key);
        }
    }
    (keys, seen)
}

impl Gateway {
    /// Returns the checks and cascades that `change` requires, first with `table` as the child and
    /// then as the parent. `command` names the statement that made the change, such as `DELETE`.
    pub(super) fn foreign_key_actions(
        &self,
        table: &Table,
        change: &RowChanges,
        command: &str,
    ) -> Vec<ForeignKeyAction> {
        let mut actions = Vec::new();
        // `change.inserted` also holds the new images of updated rows.
        let old_rows = || change.before_update.iter().chain(&change.deleted_rows);
        for foreign_key in &table.foreign_keys {
            let Some(parent) = self.catalog.tables.get(&foreign_key.referenced_table) else {
                continue;
            };
            // A key that the old rows also had is known to exist in the parent.
            let (_, old_keys) = distinct_keys(old_rows(), &foreign_key.columns);
            let (mut new_keys, _) = distinct_keys(change.inserted.iter(), &foreign_key.columns);
            new_keys.retain(|key| old_keys.find(key).is_none());
            if !new_keys.is_empty() {
                let message = format!(
                    "insert or update on table \"{}\" violates foreign key constraint \"{}\"",
                    table.name, foreign_key.name
                );
                let hint = format!("the key is not present in table \"{}\"", parent.name);
                let row_count_check = Some((
                    new_keys.len(),
                    SqlError::new(SqlState::ForeignKeyViolation, message).hint(hint),
                ));
                let statement = select_for_key_share(
                    parent,
                    &foreign_key.referenced_columns,
                    &new_keys,
                    /* limit */ None,
                );
                actions.push(ForeignKeyAction { statement, row_count_check });
            }
        }
        for (child, foreign_key) in self.catalog.referencing(&table.name) {
            let (_, surviving_keys) =
                distinct_keys(change.inserted.iter(), &foreign_key.referenced_columns);
            let removed_rows: Vec<&Row> = old_rows()
                .filter(|row| {
                    let key = foreign_key
                        .referenced_columns
                        .iter()
                        .map(|position| row[*position].clone())
                        .collect::<Vec<_>>();
                    surviving_keys.find(&key).is_none()
                })
                .collect();
            let (removed_keys, _) =
                distinct_keys(removed_rows.iter().copied(), &foreign_key.referenced_columns);
            if removed_keys.is_empty() {
                continue;
            }
            let is_delete = command == "DELETE";
            let action = if is_delete { foreign_key.on_delete } else { foreign_key.on_update };
            match action {
                ReferentialAction::Restrict => {
                    let message = format!(
                        "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
                        table.name, foreign_key.name, child.name
                    );
                    // No child row may reference a removed key, so finding one is enough.
                    let statement =
                        select_for_key_share(child, &foreign_key.columns, &removed_keys, Some(1));
                    actions.push(ForeignKeyAction {
                        statement,
                        row_count_check: Some((
                            0,
                            SqlError::new(SqlState::ForeignKeyViolation, message),
                        )),
                    });
                }
                ReferentialAction::SetNull => {
                    let assignments = foreign_key.columns.iter().map(|position| {
                        (
                            ident(&child.columns[*position].name),
                            expr(ExprKind::Literal(Value::Null)),
                        )
                    });
                    let filter = key_predicate(child, &foreign_key.columns, &removed_keys);
                    let statement = update(child, assignments.collect(), filter);
                    actions.push(ForeignKeyAction { statement, row_count_check: None });
                }
                ReferentialAction::Cascade if is_delete => {
                    let filter = Some(key_predicate(child, &foreign_key.columns, &removed_keys));
                    let table = ident(&child.name);
                    let (using, returning) = (Vec::new(), Vec::new());
                    let delete =
                        Delete { with: Vec::new(), table, alias: None, using, filter, returning };
                    actions.push(ForeignKeyAction {
                        statement: Statement::Delete(delete),
                        row_count_check: None,
                    });
                }
                ReferentialAction::Cascade => {
                    for row in removed_rows {
                        // `row` is an old image. Find its position in `before_update` by its row
                        // ID, the hidden last column; the new image is at the same position.
                        let mut images = change.before_update.iter().zip(&change.after_update);
                        let Some((_, new)) = images.find(|(old, _)| old.last() == row.last())
                        else {
                            continue;
                        };
                        let assignments =
                            foreign_key.columns.iter().zip(&foreign_key.referenced_columns).map(
                                |(position, target)| {
                                    let value = expr(ExprKind::Literal(new[*target].clone()));
                                    (ident(&child.columns[*position].name), value)
                                },
                            );
                        let old = foreign_key
                            .referenced_columns
                            .iter()
                            .map(|position| row[*position].clone())
                            .collect();
                        let filter = key_predicate(child, &foreign_key.columns, &[old]);
                        let statement = update(child, assignments.collect(), filter);
                        actions.push(ForeignKeyAction { statement, row_count_check: None });
                    }
                }
            }
        }
        actions
    }

    /// Resolves the table and column names in the foreign keys of a CREATE TABLE statement.
    pub(super) fn bind_foreign_keys(
        &self,
        table: &Table,
        create: &crate::parse::statement::CreateTable,
    ) -> SqlResult<Vec<ForeignKeyConstraint>> {
        let mut constraints = Vec::with_capacity(create.foreign_keys.len());
        for spec in &create.foreign_keys {
            let is_self_reference = spec.referenced_table.text == table.name;
            let parent = if is_self_reference {
                Rc::new(table.clone())
            } else {
                self.resolve_table(&spec.referenced_table)?
            };
            let columns = spec.columns.iter().map(|it| super::dml::column_position(table, it));
            let columns = columns.collect::<SqlResult<Vec<usize>>>()?;
            let parent_columns = if spec.referenced_columns.is_empty() {
                let primary = parent.indexes.iter().find(|it| it.primary);
                primary.map_or_else(Vec::new, |it| it.columns.clone())
            } else {
                let targets = spec
                    .referenced_columns
                    .iter()
                    .map(|it| super::dml::column_position(&parent, it));
                targets.collect::<SqlResult<Vec<usize>>>()?
            };
            let matches_targets = |columns: &[usize]| {
                columns.len() == parent_columns.len()
                    && parent_columns.iter().all(|it| columns.contains(it))
            };
            let is_unique =
                parent.indexes.iter().any(|it| it.is_unique_key() && matches_targets(&it.columns));
            if !is_unique || parent_columns.len() != columns.len() {
                let message = format!(
                    "there is no unique constraint matching given keys for \
                 referenced table \"{}\"",
                    parent.name
                );
                return Err(SqlError::at(
                    SqlState::InvalidForeignKey,
                    spec.referenced_table.span,
                    message,
                )
                .hint("a foreign key must reference a primary key or unique columns"));
            }
            let names: Vec<&str> = spec.columns.iter().map(|it| it.text.as_str()).collect();
            let name = format!("{}_{}_fkey", table.name, names.join("_"));
            let (on_delete, on_update) = (spec.on_delete, spec.on_update);
            let referenced_table = parent.name.clone();
            constraints.push(ForeignKeyConstraint {
                name,
                columns,
                referenced_table,
                referenced_columns: parent_columns,
                on_delete,
                on_update,
            });
        }
        Ok(constraints)
    }

    pub(super) fn check_not_referenced(&self, table: &Ident) -> SqlResult<()> {
        let mut referencing =
            self.catalog.referencing(&table.text).filter(|(it, _)| it.name != table.text);
        match referencing.next() {
            None => Ok(()),
            Some((child, _)) => {
                let message = format!(
                    "cannot drop table \"{}\" because table \"{}\" references it",
                    table.text, child.name
                );
                Err(SqlError::at(SqlState::DependentObjectsStillExist, table.span, message)
                    .hint("drop the referencing table first"))
            }
        }
    }
}
