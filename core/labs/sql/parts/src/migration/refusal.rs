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
//!   cannot tell whose column is meant, so renaming it is unsafe if `comments` has one too.
//!
//! The parent module defines *release*.

use super::mentions::{Referent, referents};
use super::{Migration, Release};
use crate::Sql;
use crate::usage::{Relations, Usage};
use shardlab_sql::catalog::{Catalog, View};
use shardlab_sql::parse::ast::JoinConstraint;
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
    if inserts_by_position(statement, spec, catalog) {
        return Some("a migration reorders the columns, so an INSERT needs a column list");
    }
    let names_old_column = !find_identifier(sql, &spec.old).is_empty();
    let relations = Relations::of(statement).used;
    let is_renaming = release >= Release::ReadNew && relations.contains(spec.table.as_str());
    let has_unresolved_use =
        || referents(sql, spec).contains(&Referent::Unresolved) || has_natural_join(statement);
    for name in relations.into_iter().filter(|name| *name != spec.table) {
        let (table, view) = (catalog.table(name), catalog.views.get(name));
        if view.is_some_and(|view| uses_old_column(view, spec, catalog)) {
            return Some("a migration cannot rewrite a view of its old column");
        }
        if names_old_column && is_migrated(name, spec, catalog) {
            return Some("a migration cannot rewrite a statement on a partition of its table");
        }
        // The catalog does not list the columns of a view.
        let may_have_namesake =
            view.is_some() || table.is_some_and(|table| table.column_position(&spec.old).is_some());
        if is_renaming && may_have_namesake && has_unresolved_use() {
            return Some("a migration cannot tell its old column from that of another relation");
        }
    }
    None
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

/// Whether the statement has an INSERT into the migrated table without a column list.
fn inserts_by_position(statement: &Statement, spec: &Migration, catalog: &Catalog) -> bool {
    let mut is_found = false;
    walk(Node::Statement(statement), &mut |node| {
        if let Node::Statement(Statement::Insert(insert)) = node {
            is_found |= insert.columns.is_empty() && is_migrated(&insert.table.text, spec, catalog);
        }
    });
    is_found
}

/// A natural join compares the columns that share a name, without mentioning them.
fn has_natural_join(statement: &Statement) -> bool {
    let mut is_found = false;
    walk(Node::Statement(statement), &mut |node| {
        is_found |= matches!(node, Node::Join(join) if join.on == JoinConstraint::Natural);
    });
    is_found
}
