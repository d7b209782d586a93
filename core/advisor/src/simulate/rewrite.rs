//! Rewrites statements as the application would for a design: each inserted row is given its shard
//! key, and a conflict target gains the columns that its unique index has gained.
//!
//! For example, if `items` is backfilled with `tenant_id`, `INSERT INTO items (id) VALUES (5)`
//! becomes `INSERT INTO items (tenant_id, id) VALUES (7, 5)` for a row of tenant 7. The edits are
//! insertions between tokens, so the rest of the statement stays as the user wrote it.

use super::comma_separated;
use super::definitions::{identifiers, required_in_unique};
use super::scope::Scope;
use crate::access::Operation;
use crate::model::Design;
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::Dialect;
use shardlab_sql::parse::{find_identifier, lexemes};

pub(super) fn is_upsert(sql: &str) -> bool {
    !find_identifier(sql, "conflict").is_empty()
}

/// Replaces UNION ALL with UNION in a recursive query, which then ends although generated rows may
/// form a cycle.
fn stop_at_cycles(mut sql: String) -> String {
    if !find_identifier(&sql, "recursive").is_empty() {
        let unions = find_identifier(&sql, "union");
        for all in find_identifier(&sql, "all").into_iter().rev() {
            let previous_end = sql[..all.start].trim_end().len();
            if unions.iter().any(|it| it.end == previous_end) {
                sql.replace_range(all, "");
            }
        }
    }
    sql
}

/// Adapts statements to one design.
pub(super) struct Rewrite<'r> {
    pub(super) scope: &'r Scope<'r>,
    pub(super) design: &'r Design,
    /// Whether an INSERT without a conflict clause gains `ON CONFLICT DO NOTHING`.
    pub(super) ignores_conflicts: bool,
    /// Given a table, the number of a row in the statement and a key column, returns SQL for the
    /// column's value.
    pub(super) key: &'r mut dyn FnMut(usize, usize, &str) -> String,
}

impl Rewrite<'_> {
    /// Rewrites `sql`, which is the text of `template` with any arguments filled in.
    pub(super) fn apply(&mut self, template: usize, sql: String) -> String {
        let sql = stop_at_cycles(sql);
        let accesses = self.scope.templates[&template].accesses.iter();
        let inserts = accesses.filter(|it| it.operation == Operation::Insert);
        let tables: Vec<_> = inserts.map(|it| it.table).collect();
        if tables.is_empty() {
            return sql;
        }
        let mut editor = Editor::new(&sql);
        for start in 0..editor.tokens.len() {
            if editor.is(start, "insert") && editor.is(start + 1, "into") {
                let name = start + if editor.is(start + 3, ".") { 4 } else { 2 };
                let is_target = |it: &&usize| editor.names(name, &self.scope.table(**it).name);
                if let Some(&table) = tables.iter().find(is_target) {
                    let rest = name + if editor.is(name + 1, "as") { 3 } else { 1 };
                    self.add_key(&mut editor, table, rest);
                    self.adjust_conflict_clause(&mut editor, table, rest);
                }
            }
        }
        editor.finish()
    }

    /// Adds the missing key columns to an INSERT's column list and to each of its rows. `start` is
    /// the token after the table and its alias.
    fn add_key(&mut self, editor: &mut Editor<'_>, table: usize, start: usize) -> Option<()> {
        let (columns, has_list) = (&self.scope.table(table).columns, editor.is(start, "("));
        let is_given = |name: &str| match has_list {
            true => editor.lists(start, name),
            false => columns.iter().any(|it| it.name == name),
        };
        let is_generated =
            |name: &str| columns.iter().any(|it| it.name == name && it.generated.is_some());
        let key = self.design.tables[table].key.iter();
        let missing: Vec<_> = key.filter(|it| !is_given(it) && !is_generated(it)).collect();
        missing.first()?;
        let rows = editor.row_starts(start);
        let first_row = *rows.first()?;
        for (row, token) in rows.into_iter().enumerate() {
            let values = comma_separated(missing.iter().map(|it| (self.key)(table, row, it)));
            editor.append(token, format!(" {values}, "));
        }
        if has_list {
            editor.append(start, identifiers(missing) + ", ");
        } else {
            let commas = editor.level(first_row + 1).filter(|it| editor.is(*it, ",")).count();
            let width = if editor.is(first_row, "(") { commas + 1 } else { columns.len() };
            let names = missing.into_iter().chain(columns.iter().take(width).map(|it| &it.name));
            editor.append(start - 1, format!(" ({})", identifiers(names)));
        }
        Some(())
    }

    fn adjust_conflict_clause(&self, editor: &mut Editor<'_>, table: usize, start: usize) {
        let clause =
            editor.level(start).find(|it| editor.is(*it, "on") && editor.is(it + 1, "conflict"));
        match clause {
            Some(on) if editor.is(on + 2, "(") => {
                let target = self.scope.advisor.options.target;
                for column in required_in_unique(&self.design.tables[table], target) {
                    if !editor.lists(on + 2, column) {
                        editor.append(on + 2, identifiers([column]) + ", ");
                    }
                }
            }
            None if self.ignores_conflicts => {
                let is_body = |it: &usize| !editor.is(*it, "returning") && !editor.is(*it, ";");
                if let Some(last) = editor.level(start).take_while(is_body).last() {
                    editor.append(last, " on conflict do nothing ".into());
                }
            }
            _ => {}
        }
    }
}

/// Inserts text between the tokens of a statement.
struct Editor<'s> {
    sql: &'s str,
    tokens: Vec<&'s str>,
    /// Byte offsets with their text.
    insertions: Vec<(usize, String)>,
}

impl<'s> Editor<'s> {
    fn new(sql: &'s str) -> Self {
        Self {
            sql,
            tokens: lexemes(sql, Dialect::Postgres).unwrap_or_default(),
            insertions: Vec::new(),
        }
    }

    fn is(&self, token: usize, text: &str) -> bool {
        self.tokens.get(token).is_some_and(|it| it.eq_ignore_ascii_case(text))
    }

    fn names(&self, token: usize, name: &str) -> bool {
        self.tokens.get(token).is_some_and(|it| !find_identifier(it, name).is_empty())
    }

    fn lists(&self, parenthesis: usize, name: &str) -> bool {
        self.level(parenthesis + 1).any(|it| self.names(it, name))
    }

    /// The tokens from `start` to the end of the enclosing brackets, without those in nested ones.
    fn level(&self, start: usize) -> impl Iterator<Item = usize> {
        let depths = (start..self.tokens.len()).scan(0_usize, |depth, token| {
            let outer = depth.checked_sub(matches!(self.tokens[token], ")" | "]").into())?;
            *depth = outer + usize::from(matches!(self.tokens[token], "(" | "["));
            Some((token, outer))
        });
        depths.filter(|it| it.1 == 0).map(|it| it.0)
    }

    /// The token before the first value of each VALUES row or select list.
    fn row_starts(&self, start: usize) -> Vec<usize> {
        let is_source = |it: &usize| !self.is(*it, "conflict") && !self.is(*it, "returning");
        let source = || self.level(start).take_while(is_source);
        if let Some(values) = source().find(|it| self.is(*it, "values")) {
            return source().filter(|it| *it > values && self.is(*it, "(")).collect();
        }
        let list_start = |select: usize| match self.is(select + 1, "distinct") {
            true if self.is(select + 2, "on") => self.level(select + 3).nth(1),
            is_distinct => Some(select + usize::from(is_distinct)),
        };
        source().filter(|it| self.is(*it, "select")).filter_map(list_start).collect()
    }

    fn append(&mut self, token: usize, text: String) {
        let token = self.tokens[token];
        self.insertions
            .push((token.as_ptr().addr() - self.sql.as_ptr().addr() + token.len(), text));
    }

    fn finish(mut self) -> String {
        self.insertions.sort_by_key(|it| it.0);
        let (mut output, mut copied) = (String::new(), 0);
        for (offset, text) in &self.insertions {
            output.extend([&self.sql[copied..*offset], text]);
            copied = *offset;
        }
        output + &self.sql[copied..]
    }
}
