//! Reads the keys, foreign keys and checks of a table into its draft.
//!
//! A constraint may be written on a column, as in `a int UNIQUE`, or on its own, as in
//! `UNIQUE (a)`. The two forms differ only in where the columns come from, so one reader serves
//! both, and the draft does not tell them apart. The crate's documentation defines the terms.

use crate::SchemaImporter;
use crate::draft::{CheckDraft, ForeignKeyDraft, TableDraft, UniqueKeyDraft};
use crate::reader::TokenReader;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

pub(crate) const PREFIX_KEY_REASON: &str =
    "key on a column prefix imported as a key on the whole column";

/// Reads `NULLS [NOT] DISTINCT`. Returns its SQL with a leading space, or nothing for the default.
pub(crate) fn read_nulls(reader: &mut TokenReader<'_>) -> &'static str {
    reader.eat(&["nulls", "distinct"]);
    if reader.eat(&["nulls", "not", "distinct"]) { " nulls not distinct" } else { "" }
}

/// Reads `DEFERRABLE` and `INITIALLY …` in either order. Returns their SQL with a leading space, or
/// nothing for a constraint that is not deferrable.
fn read_timing(reader: &mut TokenReader<'_>) -> &'static str {
    let is_deferrable = !reader.eat(&["not", "deferrable"]) && reader.eat(&["deferrable"]);
    if reader.eat(&["initially", "deferred"]) {
        reader.eat(&["deferrable"]);
        return " deferrable initially deferred";
    }
    reader.eat(&["initially", "immediate"]);
    if reader.eat(&["deferrable"]) || is_deferrable { " deferrable" } else { "" }
}

impl SchemaImporter {
    /// Reads a constraint on `column`, or a table constraint. Returns false if none follows, in
    /// which case a leading `CONSTRAINT name` has still been consumed. A malformed constraint
    /// counts as read, so that the caller does not mistake it for a column.
    pub(crate) fn read_constraint(
        &mut self,
        draft: &mut TableDraft,
        reader: &mut TokenReader<'_>,
        column: Option<&str>,
    ) -> bool {
        let line = reader.peek().map_or(draft.line, |token| token.line);
        // MySQL allows CONSTRAINT without a name.
        let is_named = reader.eat(&["constraint"])
            && !["primary", "unique", "check", "foreign"]
                .iter()
                .any(|keyword| reader.at(&[keyword]));
        let name = if is_named { reader.name() } else { None };
        if let Some(keyword) = reader.eat_any(&["primary", "unique"]) {
            reader.eat_any(&["key", "index"]);
            let primary = keyword == "primary";
            let nulls_sql = read_nulls(reader);
            let Some(columns) = self.read_key_columns(reader, column, &draft.name, line) else {
                return true;
            };
            // Storage parameters do not matter, but the timing follows them.
            if reader.eat(&["with"]) {
                reader.bracketed();
            }
            let timing_sql = read_timing(reader);
            // CockroachDB lists the primary key twice.
            if !primary || !draft.unique_keys.iter().any(|key| key.primary) {
                draft.unique_keys.push(UniqueKeyDraft {
                    name,
                    generated_name: None,
                    columns,
                    primary,
                    nulls_sql,
                    timing_sql,
                });
            }
        } else if reader.eat(&["check"]) {
            let condition = reader.bracketed();
            if reader.eat(&["not", "enforced"]) {
                self.warn(line, &draft.name, "CHECK skipped: it is NOT ENFORCED");
            } else if let Some(condition) = condition {
                draft.checks.push(CheckDraft {
                    name,
                    generated_name: None,
                    condition: condition.into(),
                    line,
                });
            }
        } else if reader.eat(&["foreign", "key"]) || reader.at(&["references"]) {
            let columns =
                self.read_key_columns(reader, column, &draft.name, line).unwrap_or_default();
            reader.eat(&["references"]);
            draft.foreign_keys.push(ForeignKeyDraft {
                name,
                generated_name: None,
                columns,
                referenced_table: reader.qualified_name().unwrap_or_default(),
                referenced_columns: reader.column_list().unwrap_or_default(),
                options: self.read_reference_options(reader),
                statement_number: self.statement_number,
                line,
            });
        } else {
            return false;
        }
        true
    }

    /// The columns of a key: `column` if the constraint is written on one, or else the next list.
    /// Returns `None`, with a warning, if that list contains an expression.
    fn read_key_columns(
        &mut self,
        reader: &mut TokenReader<'_>,
        column: Option<&str>,
        table: &str,
        line: u32,
    ) -> Option<Vec<String>> {
        if let Some(column) = column {
            return Some(vec![column.into()]);
        }
        // MySQL may name the index first, and may index only a prefix of a column, as in `(a(10))`.
        reader.skip_to(&["("]);
        let keys = reader.clone().bracketed().unwrap_or_default();
        let has_prefix = keys.iter().any(|token| token.text == "(");
        let columns = reader.column_list();
        if columns.is_none() {
            self.warn(line, table, "key skipped: expected a list of columns");
        } else if has_prefix {
            self.warn(line, table, PREFIX_KEY_REASON);
        }
        if reader.eat(&["include"]) {
            reader.bracketed();
        }
        columns
    }

    /// Reads the clauses after REFERENCES, in the form of `ForeignKeyDraft::options`.
    fn read_reference_options(&self, reader: &mut TokenReader<'_>) -> Vec<String> {
        let mut options = Vec::new();
        loop {
            let start = reader.tokens;
            if !reader.eat(&["match"])
                && !reader.eat(&["on", "delete"])
                && !reader.eat(&["on", "update"])
            {
                options.push(read_timing(reader).into());
                return options;
            }
            // The value is one word, or two as in SET NULL and NO ACTION, perhaps with a column
            // list.
            reader.eat_any(&["set", "no"]);
            reader.next();
            reader.bracketed();
            options.push(format!(" {}", self.translate(reader.consumed_since(start))));
        }
    }
}
