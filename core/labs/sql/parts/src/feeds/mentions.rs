//! Finds the words of a statement that must change for it to run on another table.
//!
//! A column or a function may have the same name as a table. For example, a failover of `likes`
//! must replace only the first and the last word of `likes.likes from likes`. A CTE or a table
//! alias of that name is replaced along with its uses, so scopes need not be resolved.

use crate::Sql;
use crate::usage::Relations;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::{CompositeExpr, ExprKind, Ident, SelectItem, TableRefKind};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{Node, find_identifier, walk};

/// The byte ranges at which `table` names a relation, in the order of the text.
pub(super) fn table_mentions(sql: &Sql, table: &str, catalog: &Catalog) -> Vec<Range<usize>> {
    use Statement::{Delete, Insert, Query, Update};
    let mut words = find_identifier(sql, table);
    if words.is_empty() {
        return words;
    }
    // The walk skips the names in commands such as SHOW COLUMNS, so every word of those counts.
    let Some(statement @ (Query(_) | Insert(_) | Update(_) | Delete(_))) = sql.statement() else {
        return words;
    };
    let mut relation_ends = BTreeSet::new();
    let mut bare_column_ends = BTreeSet::new();
    walk(Node::Statement(statement), &mut |node| {
        let names = relation_names(node).into_iter().filter(|name| name.text == table);
        relation_ends.extend(names.map(|name| name.span.end as usize));
        if let Node::Expr(expr) = node
            && let ExprKind::Column { table: None, name } = &expr.kind
        {
            bare_column_ends.insert(name.span.end as usize);
        }
    });

    // A bare name stands for the whole row, as in `to_json(likes)`, unless a column has that name.
    // Such a column could come from a relation, or from any other word, which may be an alias.
    let has_other_word = words
        .iter()
        .any(|word| !relation_ends.contains(&word.end) && !bare_column_ends.contains(&word.end));
    let may_have_column = Relations::of(statement)
        .used
        .into_iter()
        .any(|name| catalog.table(name).is_none_or(|used| used.column_position(table).is_some()));
    if has_other_word || may_have_column {
        words.retain(|word| relation_ends.contains(&word.end));
    }
    words
}

/// The names by which `node` itself declares a relation or refers to one.
fn relation_names<'s>(node: Node<'s>) -> Vec<&'s Ident> {
    let target = |table: &'s Ident, alias: &'s Option<Ident>, returning: &'s [SelectItem]| {
        Vec::from_iter(star_qualifiers(returning).chain([table]).chain(alias))
    };
    match node {
        Node::Statement(Statement::Insert(insert)) => {
            target(&insert.table, &insert.alias, &insert.returning)
        }
        Node::Statement(Statement::Update(update)) => {
            target(&update.table, &update.alias, &update.returning)
        }
        Node::Statement(Statement::Delete(delete)) => {
            target(&delete.table, &delete.alias, &delete.returning)
        }
        Node::Cte(cte) => Vec::from([&cte.name]),
        Node::Query(query) => query.locks.iter().flat_map(|lock| &lock.tables).collect(),
        Node::Select(select) => star_qualifiers(&select.items).collect(),
        Node::Source(source) => match &source.kind {
            TableRefKind::Named(name) => source.alias.iter().chain([name]).collect(),
            _ => source.alias.iter().collect(),
        },
        Node::Expr(expr) => match &expr.kind {
            ExprKind::Column { table, .. } => table.iter().collect(),
            ExprKind::Composite(composite) => match &**composite {
                CompositeExpr::WholeRow(name) => Vec::from([name]),
                _ => Vec::new(),
            },
            _ => Vec::new(),
        },
        Node::Statement(_) | Node::Join(_) => Vec::new(),
    }
}

/// The `t` of each `t.*`.
fn star_qualifiers(items: &[SelectItem]) -> impl Iterator<Item = &Ident> {
    items.iter().filter_map(|item| match item {
        SelectItem::Star(qualifier, _) => qualifier.as_ref(),
        SelectItem::Expr(..) => None,
    })
}
