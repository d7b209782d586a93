//! Finds the statements whose meaning `rewrite` would not preserve, so that they fail instead.
//!
//! A migration moves the application from an old column to a new one by editing its statements. The
//! edits look for the names of the table and of the old column, which can go wrong in two ways. For
//! a migration of `posts.likes`:
//!
//! - A statement can use the column without those names. `insert into posts values (1, 5)` would go
//!   on filling only the old column, and the 5 would be dropped with it. A view or a partition
//!   likewise hides the name of the table.
//! - The name can belong to another relation. In `select likes from posts, comments`, `mentions`
//!   cannot tell whose column is meant, so renaming it is unsafe if `comments` has one too. A
//!   column with the new name is as harmful, because the renamed reference may bind to it.
//!
//! The parent module defines *release*.

use super::mentions::{Referent, referents};
use super::{Migration, Release};
use crate::Sql;
use crate::usage::{Relations, Usage, positional_inserts};
use shardlab_sql::catalog::{Catalog, Table, View};
use shardlab_sql::parse::ast::{Expr, ExprKind, Ident, JoinConstraint, TableRefKind};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{Node, find_identifier, walk};

/// The reason why `release` cannot run the statement.
pub(super) fn refusal(
    sql: &Sql,
    spec: &Migration,
    catalog: &Catalog,
    release: Release,
) -> Option<&'static str> {
    if release == Release::Original {
        return None;
    }
    let statement = sql.statement()?;
    if positional_inserts(statement).iter().any(|name| is_migrated(name, spec, catalog)) {
        return Some("a migration reorders the columns, so an INSERT needs a column list");
    }
    let names_old_column = !find_identifier(sql, &spec.old).is_empty();
    let relations = Relations::of(statement).used;
    let is_renaming = release >= Release::ReadNew && relations.contains(spec.table.as_str());
    let has_unresolved_use =
        || referents(sql, spec).contains(&Referent::Unresolved) || has_natural_join(statement);
    let has_either_column = |table: &Table| {
        table.column_position(&spec.old).is_some() || table.column_position(&spec.new).is_some()
    };
    for name in relations.into_iter().filter(|name| *name != spec.table) {
        let (table, view) = (catalog.table(name), catalog.views.get(name));
        if view.is_some_and(|view| uses_old_column(view, spec, catalog)) {
            return Some("a migration cannot rewrite a view of its old column");
        }
        if names_old_column && is_migrated(name, spec, catalog) {
            return Some("a migration cannot rewrite a statement on a partition of its table");
        }
        // The catalog does not list the columns of a view.
        let may_have_namesake = view.is_some() || table.as_deref().is_some_and(has_either_column);
        if is_renaming && may_have_namesake && has_unresolved_use() {
            return Some("a migration cannot tell its old column from that of another relation");
        }
    }
    if is_renaming && may_declare_namesake(statement, sql, spec) && has_unresolved_use() {
        return Some("a migration cannot tell its columns from one that the statement declares");
    }
    None
}

/// Whether the statement may declare a column to which an unqualified reference binds either before
/// the rename or after it, but not both times.
///
/// That is a column with the new name, or one that keeps the old name because it comes from a
/// function, as in `generate_series(1, 9) likes`. A reference can see it in a relation that the
/// statement derives, and a sort key can also see it in the select list.
fn may_declare_namesake(statement: &Statement, sql: &str, spec: &Migration) -> bool {
    let is_old = |name: &Ident| name.text == spec.old;
    let is_bare_old =
        |key: &Expr| matches!(&key.kind, ExprKind::Column { table: None, name } if is_old(name));
    let mut has_namesake = !find_identifier(sql, &spec.new).is_empty();
    let mut is_visible = false;
    walk(Node::Statement(statement), &mut |node| match node {
        Node::Source(source) => {
            is_visible |=
                !matches!(source.kind, TableRefKind::Named(_)) || !source.column_aliases.is_empty();
            has_namesake |= match &source.kind {
                TableRefKind::Functions { .. } => source.alias.as_ref().is_some_and(is_old),
                TableRefKind::JsonRecords(records) => {
                    records.columns.iter().any(|column| is_old(&column.name))
                }
                _ => false,
            };
        }
        Node::Expr(Expr { kind: ExprKind::Call(call), .. }) => has_namesake |= is_old(&call.name),
        Node::Cte(_) => is_visible = true,
        Node::Query(query) => is_visible |= query.order_by.iter().any(|key| is_bare_old(&key.expr)),
        Node::Select(select) => is_visible |= select.distinct_on.iter().any(is_bare_old),
        Node::Statement(_) | Node::Join(_) | Node::Expr(_) => {}
    });
    has_namesake && is_visible
}

/// Whether `view` may read the old column, even through another view.
pub(super) fn uses_old_column(view: &View, spec: &Migration, catalog: &Catalog) -> bool {
    let query = Statement::Query(view.query.clone());
    let usage = Usage::of(&query, &spec.table, catalog);
    usage.mentions > 0 && usage.uses(&spec.old)
}

/// Whether `name` denotes the migrated table or one of its partitions.
fn is_migrated(name: &str, spec: &Migration, catalog: &Catalog) -> bool {
    name == spec.table || catalog.table(name).is_some_and(|root| root.name == spec.table)
}

/// A natural join compares the columns that share a name, without mentioning them.
fn has_natural_join(statement: &Statement) -> bool {
    let mut is_found = false;
    walk(Node::Statement(statement), &mut |node| {
        is_found |= matches!(node, Node::Join(join) if join.on == JoinConstraint::Natural);
    });
    is_found
}
