//! Reads exclusion constraints, which the importer skips because the engine lacks them.
//!
//! PostgreSQL enforces them, so an export must either keep such a constraint or say that it is
//! lost. This module reads the DDL a second time, and follows the constraints through the
//! migrations that drop or rename them, their columns or their tables.
//!
//! For example, `EXCLUDE USING gist (room WITH =, during WITH &&)` has the method `gist` and two
//! elements. It forbids two rows with the same room whose periods overlap.

use super::scanner::{Scanner, Syntax, has_phrase, scan};
use super::statement::{split, table_name};
use super::template::rewrite;
use crate::model::{Exclusion, ExclusionElement, Timing};
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::quote_identifier;
use shardlab_sql_import::reader::QualifiedName;

/// An exclusion constraint with its table, as the DDL names that.
pub(super) struct TableExclusion {
    pub(super) table: QualifiedName,
    pub(super) exclusion: Exclusion,
}

/// The exclusion constraints that the statements so far have left.
#[derive(Default)]
pub(super) struct Exclusions(pub(super) Vec<TableExclusion>);

impl Exclusions {
    /// Follows the statements of `ddl`.
    pub(super) fn read(&mut self, ddl: &str) {
        if self.0.is_empty() && !scan(ddl).any(|token| token.is("exclude")) {
            return;
        }
        for statement in split(ddl, Syntax::Postgres) {
            self.read_statement(scan(statement));
        }
    }

    /// Returns `None` if the statement is not about a table, or is incomplete.
    fn read_statement(&mut self, mut tokens: Scanner<'_>) -> Option<()> {
        let verb = tokens.next()?;
        tokens.eat("unlogged");
        if !tokens.eat("table") {
            return None;
        }
        if verb.is("drop") {
            for item in comma_separated(tokens.rest()) {
                let table = table_name(&mut scan(&item))?;
                self.0.retain(|entry| !entry.is_on(&table));
            }
            return Some(());
        }
        let table = table_name(&mut tokens)?;
        if verb.is("create") {
            for element in tokens.list()? {
                self.add(&table, scan(element));
            }
        } else {
            for action in comma_separated(tokens.rest()) {
                self.alter(&table, scan(&action));
            }
        }
        Some(())
    }

    /// Adds an element of a table if it is an exclusion constraint.
    fn add(&mut self, table: &QualifiedName, tokens: Scanner<'_>) {
        if let Some(exclusion) = parse(&table.name, tokens) {
            self.0.push(TableExclusion { table: table.clone(), exclusion });
        }
    }

    /// Applies one action of ALTER TABLE.
    fn alter(&mut self, table: &QualifiedName, mut tokens: Scanner<'_>) -> Option<()> {
        if tokens.eat("add") {
            self.add(table, tokens);
        } else if tokens.eat("drop") {
            let is_constraint = !tokens.eat("column") && tokens.eat("constraint");
            let name = table_name(&mut tokens)?.name;
            self.0.retain_mut(|entry| {
                let is_named = if is_constraint {
                    entry.exclusion.name == name
                } else {
                    entry.exclusion.expressions_mut().any(|sql| mentions(sql, &name))
                };
                !(is_named && entry.is_on(table))
            });
        } else if tokens.eat("rename") {
            for entry in self.0.iter_mut().filter(|entry| entry.is_on(table)) {
                entry.rename(tokens.clone());
            }
        }
        Some(())
    }
}

impl TableExclusion {
    /// A name without a schema means the table in `public`.
    fn is_on(&self, table: &QualifiedName) -> bool {
        let [own_schema, schema] =
            [&self.table, table].map(|path| path.schema.as_deref().unwrap_or("public"));
        self.table.name == table.name && own_schema == schema
    }

    /// Applies the rest of a RENAME of the table, or of one of its constraints or columns.
    fn rename(&mut self, mut tokens: Scanner<'_>) -> Option<()> {
        if tokens.eat("to") {
            self.table.name = tokens.next()?.name()?;
            return Some(());
        }
        let is_constraint = !tokens.eat("column") && tokens.eat("constraint");
        let old = tokens.next()?.name()?;
        tokens.eat("to");
        let new = tokens.next()?.name()?;
        if !is_constraint {
            for sql in self.exclusion.expressions_mut() {
                *sql = rewrite(sql, |token| (token.name()? == old).then(|| quote_identifier(&new)));
            }
        } else if self.exclusion.name == old {
            self.exclusion.name = new;
        }
        Some(())
    }
}

fn mentions(sql: &str, name: &str) -> bool {
    scan(sql).any(|token| token.name().as_deref() == Some(name))
}

/// Splits at the commas outside brackets.
fn comma_separated(text: &str) -> Vec<String> {
    // The line break ends a trailing comment.
    let list = format!("({text}\n)");
    scan(&list).list().unwrap_or_default().into_iter().map(String::from).collect()
}

/// Reads `[CONSTRAINT name] EXCLUDE [USING method] (key WITH operator, …) [WHERE (…)] [timing]`.
fn parse(table: &str, mut tokens: Scanner<'_>) -> Option<Exclusion> {
    let name = if tokens.eat("constraint") { tokens.next()?.name() } else { None };
    if !tokens.eat("exclude") {
        return None;
    }
    let method = if tokens.eat("using") { tokens.next()?.name()? } else { "btree".into() };
    let elements: Vec<_> = tokens.list()?.into_iter().map(parse_element).collect::<Option<_>>()?;
    let mut options = tokens.rest();
    let mut predicate = None;
    if tokens.any(|token| token.is("where")) {
        predicate = Some(tokens.list()?.join(", "));
        options = tokens.rest();
    }
    let name = name.unwrap_or_else(|| default_name(table, &elements));
    Some(Exclusion { name, method, elements, predicate, timing: timing(options) })
}

fn parse_element(sql: &str) -> Option<ExclusionElement> {
    // An earlier WITH may belong to a cast to `timestamp with time zone`.
    let keyword = scan(sql).filter(|token| token.is("with")).last()?;
    let operator = scan(&sql[keyword.end()..]).map(|token| token.text).collect();
    Some(ExclusionElement { key: sql[..keyword.start].trim().into(), operator })
}

/// PostgreSQL names a constraint after the column or the function of each key.
fn default_name(table: &str, elements: &[ExclusionElement]) -> String {
    let label = |element: &ExclusionElement| {
        scan(&element.key).next().and_then(|token| token.name()).unwrap_or_else(|| "expr".into())
    };
    format!("{table}_{}_excl", elements.iter().map(label).collect::<Vec<_>>().join("_"))
}

/// The timing that the clauses at the end of a constraint declare.
pub(super) fn timing(clauses: &str) -> Timing {
    if has_phrase(clauses, &["initially", "deferred"]) {
        Timing::InitiallyDeferred
    } else if has_phrase(clauses, &["deferrable"]) && !has_phrase(clauses, &["not", "deferrable"]) {
        Timing::InitiallyImmediate
    } else {
        Timing::NotDeferrable
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_constraint_follows_the_migrations() {
        let mut exclusions = Exclusions::default();
        exclusions.read(
            "create table a (exclude int, r int, s int, exclude (r with =), exclude (s with =));
            alter table only public.a add constraint gone exclude (r with =), add constraint c
                exclude using gist (r with =, tsrange(f, t) with &&) where (r > 0) deferrable;
            create table z (r int, exclude (r with =));",
        );
        exclusions.read(
            "alter table a drop constraint if exists gone, drop constraint a_r_excl, drop s;
            alter table a rename r to room; alter table a rename to b; drop table if exists y, z;",
        );
        let [TableExclusion { table, exclusion }] = &exclusions.0[..] else { panic!() };
        assert_eq!([&table.name, &exclusion.name, &exclusion.elements[0].key], ["b", "c", "room"]);
        assert_eq!(exclusion.elements[1].operator, "&&");
        assert_eq!(exclusion.predicate.as_deref(), Some("room > 0"));
        assert_eq!(exclusion.timing, Timing::InitiallyImmediate);
    }
}
