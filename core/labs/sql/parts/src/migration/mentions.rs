//! Finds out what each occurrence of the old column's name in a statement refers to.
//!
//! Another table may have a column of the same name, or bear that name itself. For example, a
//! migration of `posts.likes` must rename only the first `likes` in
//! `select p.likes, c.likes from posts p, comments c, likes`.
//!
//! The analysis does not follow the scopes of subqueries, and so resolves only two kinds of column:
//!
//! - A qualified column, such as `p.likes`, unless `p` stands for a subquery or a CTE, or for both
//!   the migrated table and another one.
//! - A column that is written, as in `update posts set likes = 0`, since it belongs to the target.
//!
//! Any other column is `Unresolved`. `rewrite` renames it, and `refusal` rejects the statement if
//! another of its relations may have a column of that name. An alias of a column is renamed along
//! with its uses. A word that names no column is left alone, such as the type in `id::text` during
//! a migration of `posts.text`.

use super::Migration;
use crate::usage::Relations;
use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql::Dialect;
use shardlab_sql::parse::ast::{
    CompositeExpr, ExprKind, Ident, Join, JoinConstraint, SelectItem, TableRefKind,
};
use shardlab_sql::parse::statement::{DoUpdate, Statement};
use shardlab_sql::parse::{Node, find_identifier, parse, walk};

/// The meaning of one occurrence of the old column's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Referent {
    OldColumn,
    /// A relation, a function, a type, a keyword, or a column of another relation.
    Other,
    /// A column that is safe to rename only if no other relation has one of that name.
    Unresolved,
}

/// The meaning of each occurrence of the old column's name in `sql`, in the order of the text.
pub(super) fn referents(sql: &str, spec: &Migration) -> Vec<Referent> {
    let mentions = find_identifier(sql, &spec.old);
    if mentions.is_empty() {
        return Vec::new();
    }
    let mut by_offset = BTreeMap::new();
    for parsed in &parse(sql, Dialect::Postgres).unwrap_or_default() {
        by_offset.extend(Resolver::resolve(&parsed.statement, &spec.table));
    }
    // The walk finds no names in a definition such as PREPARE, which leaves only the text to go by.
    let is_walked = !by_offset.is_empty();
    let referents = mentions.into_iter().map(|mention| {
        let is_qualifier_or_call = sql[mention.end..].trim_start().starts_with(['.', '(']);
        let fallback =
            if is_walked || is_qualifier_or_call { Referent::Other } else { Referent::Unresolved };
        by_offset.get(&(mention.end as u32)).copied().unwrap_or(fallback)
    });
    referents.collect()
}

/// The names of columns that `node` itself reads or declares, other than the targets of a write.
fn column_names(node: Node<'_>) -> Vec<&Ident> {
    match node {
        Node::Expr(expr) => match &expr.kind {
            ExprKind::Column { name, .. } => vec![name],
            ExprKind::Composite(composite) => match &**composite {
                CompositeExpr::Field(_, Some(name)) => vec![name],
                _ => Vec::new(),
            },
            _ => Vec::new(),
        },
        Node::Join(Join { on: JoinConstraint::Using(names), .. }) => names.iter().collect(),
        Node::Cte(cte) => cte.column_aliases.iter().collect(),
        Node::Source(source) => source.column_aliases.iter().collect(),
        Node::Select(select) => aliases(&select.items),
        Node::Statement(Statement::Insert(insert)) => aliases(&insert.returning),
        Node::Statement(Statement::Update(update)) => aliases(&update.returning),
        Node::Statement(Statement::Delete(delete)) => aliases(&delete.returning),
        Node::Statement(_) | Node::Query(_) | Node::Join(_) => Vec::new(),
    }
}

fn aliases(items: &[SelectItem]) -> Vec<&Ident> {
    let aliases = items.iter().filter_map(|item| match item {
        SelectItem::Expr(_, alias) => alias.as_ref(),
        SelectItem::Star(..) => None,
    });
    aliases.collect()
}

/// Records what each name in a statement would mean if it were that of the old column.
struct Resolver<'s> {
    table: &'s str,
    relations: Relations<'s>,
    /// The meaning of the name after each qualifier.
    qualifiers: BTreeMap<&'s str, Referent>,
    /// The results, by the byte offset at which the name ends.
    by_offset: BTreeMap<u32, Referent>,
}

impl<'s> Resolver<'s> {
    fn resolve(statement: &'s Statement, table: &'s str) -> BTreeMap<u32, Referent> {
        let relations = Relations::of(statement);
        let mut resolver =
            Self { table, relations, qualifiers: BTreeMap::new(), by_offset: BTreeMap::new() };
        // A column can precede the FROM item that declares its qualifier, so there are two passes.
        walk(Node::Statement(statement), &mut |node| resolver.visit_declaration(node));
        walk(Node::Statement(statement), &mut |node| {
            if let Node::Expr(expr) = node
                && let ExprKind::Column { table: Some(qualifier), name } = &expr.kind
                && let Some(&referent) = resolver.qualifiers.get(&*qualifier.text)
            {
                resolver.record([name], referent);
            }
            for name in column_names(node) {
                resolver.by_offset.entry(name.span.end).or_insert(Referent::Unresolved);
            }
        });
        resolver.by_offset
    }

    fn visit_declaration(&mut self, node: Node<'s>) {
        match node {
            Node::Cte(cte) => self.record([&cte.name], Referent::Other),
            Node::Source(source) => {
                let name = match &source.kind {
                    TableRefKind::Named(name) => Some(name),
                    _ => None,
                };
                // A subquery, a CTE or a list of column aliases can pass on any table's column.
                let stored = name.filter(|name| {
                    source.column_aliases.is_empty() && !self.relations.ctes.contains(&*name.text)
                });
                let referent = stored.map_or(Referent::Unresolved, |name| self.column_of(name));
                self.record(name.into_iter().chain(&source.alias), Referent::Other);
                if let Some(qualifier) = source.alias.as_ref().or(name) {
                    self.declare(&qualifier.text, referent);
                }
            }
            Node::Statement(Statement::Insert(insert)) => {
                let referent = self.declare_target(&insert.table, insert.alias.as_ref());
                self.declare("excluded", referent);
                self.record(&insert.columns, referent);
                for DoUpdate { assignments, .. } in
                    insert.on_conflict.iter().flat_map(|clause| &clause.do_update)
                {
                    self.record(assignments.iter().map(|assignment| &assignment.column), referent);
                }
            }
            Node::Statement(Statement::Update(update)) => {
                let referent = self.declare_target(&update.table, update.alias.as_ref());
                self.record(
                    update.assignments.iter().map(|assignment| &assignment.column),
                    referent,
                );
            }
            Node::Statement(Statement::Delete(delete)) => {
                self.declare_target(&delete.table, delete.alias.as_ref());
            }
            _ => {}
        }
    }

    fn column_of(&self, relation: &Ident) -> Referent {
        if relation.text == self.table { Referent::OldColumn } else { Referent::Other }
    }

    /// Declares the table that a statement writes, and returns the meaning of its column.
    fn declare_target(&mut self, table: &'s Ident, alias: Option<&'s Ident>) -> Referent {
        let referent = self.column_of(table);
        self.record(alias.into_iter().chain([table]), Referent::Other);
        self.declare(&alias.unwrap_or(table).text, referent);
        referent
    }

    fn declare(&mut self, qualifier: &'s str, referent: Referent) {
        let known = self.qualifiers.entry(qualifier).or_insert(referent);
        if *known != referent {
            *known = Referent::Unresolved;
        }
    }

    fn record(&mut self, names: impl IntoIterator<Item = &'s Ident>, referent: Referent) {
        self.by_offset.extend(names.into_iter().map(|name| (name.span.end, referent)));
    }
}
