//! Reads column and table constraints.

use crate::SchemaImporter;
use crate::draft::{CheckDraft, ForeignKeyDraft, TableDraft, UniqueKeyDraft};
use crate::reader::TokenReader;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

pub(crate) fn read_nulls(reader: &mut TokenReader<'_>) -> &'static str {
    reader.eat(&["nulls", "distinct"]);
    if reader.eat(&["nulls", "not", "distinct"]) { " nulls not distinct" } else { "" }
}

fn read_timing(reader: &mut TokenReader<'_>) -> &'static str {
    let is_deferrable = !reader.eat(&["not", "deferrable"]) && reader.eat(&["deferrable"]);
    if reader.eat(&["initially", "deferred"]) {
        return " deferrable initially deferred";
    }
    reader.eat(&["initially", "immediate"]);
    if reader.eat(&["deferrable"]) || is_deferrable { " deferrable" } else { "" }
}

impl SchemaImporter {
    /// Reads a constraint on `column`, or a table constraint. Returns false if none follows.
    pub(crate) fn read_constraint(
        &mut self,
        draft: &mut TableDraft,
        reader: &mut TokenReader<'_>,
        column: Option<&str>,
    ) -> bool {
        let line = reader.peek().map_or(draft.line, |it| it.line);
        // MySQL allows CONSTRAINT without a name.
        let is_named = reader.eat(&["constraint"])
            && !["primary", "unique", "check", "foreign"].iter().any(|it| reader.at(&[it]));
        let name = if is_named { reader.name() } else { None };
        if let Some(keyword) = reader.eat_any(&["primary", "unique"]) {
            reader.eat_any(&["key", "index"]);
            let (primary, nulls_sql) = (keyword == "primary", read_nulls(reader));
            let Some(columns) = self.read_key_columns(reader, column, &draft.name, line) else {
                return true;
            };
            let timing_sql = read_timing(reader);
            // CockroachDB lists the primary key twice.
            if !primary || !draft.unique_keys.iter().any(|it| it.primary) {
                draft.unique_keys.push(UniqueKeyDraft {
                    name,
                    columns,
                    primary,
                    nulls_sql,
                    timing_sql,
                });
            }
        } else if reader.eat(&["check"]) {
            draft.checks.extend(reader.bracketed().map(|it| CheckDraft {
                name,
                condition: it.into(),
                line,
            }));
        } else if reader.eat(&["foreign", "key"]) || reader.at(&["references"]) {
            let columns =
                self.read_key_columns(reader, column, &draft.name, line).unwrap_or_default();
            reader.eat(&["references"]);
            draft.foreign_keys.push(ForeignKeyDraft {
                name,
                columns,
                referenced_table: reader.qualified_name().unwrap_or_default(),
                referenced_columns: reader.column_list().unwrap_or_default(),
                options: self.read_reference_options(reader),
                line,
            });
        } else {
            return false;
        }
        true
    }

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
        reader.skip_to(&["("]);
        let has_prefix =
            reader.clone().bracketed().is_some_and(|it| it.iter().any(|it| it.text == "("));
        let columns = reader.column_list();
        if columns.is_none() {
            self.warn(line, table, "key skipped: expected a list of columns");
        } else if has_prefix {
            self.warn(line, table, "key on a column prefix imported as a key on the whole column");
        }
        if reader.eat(&["include"]) {
            reader.bracketed();
        }
        columns
    }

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
            reader.eat_any(&["set", "no"]);
            reader.next();
            reader.bracketed();
            options
                .push(format!(" {}", self.translate(&start[..start.len() - reader.tokens.len()])));
        }
    }
}
