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

    /// The statements whose objects are used, directly or by another of them. The
    /// names in those statements count as used from then on.
    pub(super) fn select_definitions<'s>(&mut self, statements: &'s [String]) -> Vec<&'s str> {
        let names: Vec<_> =
            statements.iter().map(|sql| [created_name(sql), new_name(sql)]).collect();
        let mut kept = BTreeSet::new();
        // One pass backwards would not do, because ALTER TYPE or CREATE OR REPLACE VIEW can change
        // an object after the statement that uses it.
        while let Some(position) = (0..statements.len()).find(|position| {
            !kept.contains(position)
                && names[*position].iter().flatten().any(|name| self.contains(name))
        }) {
            self.words.extend(words(&statements[position]));
            kept.insert(position);
        }
        kept.into_iter().map(|position| statements[position].as_str()).collect()
    }
}

/// The name, without its schema, of the type, domain, sequence or view that `sql` creates or
/// alters.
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

/// The name after RENAME TO, if `sql` ends in that clause.
fn new_name(sql: &str) -> Option<&str> {
    let tokens = lexemes(sql.trim_end_matches(';'), Dialect::Postgres).ok()?;
    let [.., rename, to, name] = tokens[..] else { return None };
    (rename.eq_ignore_ascii_case("rename") && to.eq_ignore_ascii_case("to")).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn later_changes_of_an_indirectly_used_type_are_kept() {
        let statements = [
            "create type a as enum ('x')",
            "create domain b as a",
            "alter type a add value 'y'",
            "alter domain b rename to c",
        ];
        let mut used = UsedNames { words: words("c").collect() };
        assert_eq!(used.select_definitions(&statements.map(String::from)), statements);
    }

    #[test]
    fn created_name_skips_both_if_not_exists_and_the_schema() {
        for name in ["v", "public.v", "If Not Exists v", "if not exists public.v"] {
            assert_eq!(created_name(&format!("create view {name} as select 1")), Some("v"));
        }
    }
}
