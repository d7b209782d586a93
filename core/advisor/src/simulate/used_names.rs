//! Selects the types, sequences and views that a simulation needs.
//!
//! A schema may define many objects that the simulated tables and templates never use, and a
//! scenario has no room for them. A definition is therefore kept only if its name occurs among the
//! words of a column's type, default or generation expression, of a template, or of another kept
//! definition. Comparing words may keep too much, which is harmless.
//!
//! For example, a template that reads the view `open_orders` keeps that view, and a cast to
//! `order_state` in the view keeps that type.

use super::scope::Scope;
use alloc::collections::BTreeSet;
use alloc::{string::String, vec::Vec};
use shardlab_sql::{Dialect, parse::lexemes};

/// The words of a scope's columns and templates, which include every name they refer to.
pub(super) struct UsedNames {
    /// In lowercase.
    words: BTreeSet<String>,
}

fn words(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|symbol: char| !symbol.is_alphanumeric() && symbol != '_');
    words.filter(|word| !word.is_empty()).map(str::to_lowercase)
}

impl UsedNames {
    pub(super) fn new(scope: &Scope<'_>) -> Self {
        let columns = scope.tables.iter().flat_map(|table| &scope.table(*table).columns);
        let texts = columns.flat_map(|column| {
            column.default.iter().chain(&column.generated).chain([&column.sql_type])
        });
        let templates = scope.templates.keys().map(|template| scope.sql(*template));
        Self { words: texts.map(String::as_str).chain(templates).flat_map(words).collect() }
    }

    /// Whether every word of `name` is used.
    pub(super) fn contains(&self, name: &str) -> bool {
        !name.is_empty() && words(name).all(|word| self.words.contains(&word))
    }

    /// The CREATE statements whose objects are used, directly or by a later statement. The
    /// names in those statements count as used from then on.
    pub(super) fn select_definitions<'s>(&mut self, statements: &'s [String]) -> Vec<&'s str> {
        let mut kept = Vec::new();
        // A definition refers only to earlier ones, so one pass backwards finds all that it needs.
        for sql in statements.iter().rev() {
            if created_name(sql).is_some_and(|name| self.contains(name)) {
                self.words.extend(words(sql));
                kept.push(sql.as_str());
            }
        }
        kept.reverse();
        kept
    }
}

/// The name, without its schema, of the type, domain, sequence or view that `sql` creates.
fn created_name(sql: &str) -> Option<&str> {
    let tokens = lexemes(sql, Dialect::Postgres).ok()?;
    let is_kind =
        |token: &&str| matches!(&*token.to_lowercase(), "type" | "domain" | "sequence" | "view");
    let kind = tokens.iter().position(is_kind)?;
    let mut path = &tokens[kind + 1..];
    if let [first, second, _exists, rest @ ..] = path
        && first.eq_ignore_ascii_case("if")
        && second.eq_ignore_ascii_case("not")
    {
        path = rest;
    }
    match *path {
        [_, ".", name, ..] | [name, ..] => Some(name),
        [] => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn created_name_skips_both_if_not_exists_and_the_schema() {
        for name in ["v", "public.v", "If Not Exists v", "if not exists public.v"] {
            assert_eq!(created_name(&format!("create view {name} as select 1")), Some("v"));
        }
    }
}
