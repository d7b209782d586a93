//! Applies the ALTER statements of a dump to the drafts.
//!
//! A dump creates a bare table, and adds its defaults and keys in later statements. Each of those
//! amends the table's draft, so that the output has one complete CREATE TABLE. For example,
//! `ALTER TABLE ONLY t ALTER COLUMN n SET DEFAULT 0` becomes `default 0` in the definition of `n`.
//! An action that cannot be applied is skipped with a warning. The ALTER TABLE statements that must
//! keep their place in a script do not arrive here (see `deferred`).
//!
//! ALTER DATABASE matters only for the list of CockroachDB's regions, which is also read here. The
//! crate's documentation defines the terms.

use crate::deferred::Effect;
use crate::draft::{TableDistribution, TableDraft};
use crate::lexer::tokenize;
use crate::reader::{TokenReader, split_commas};
use crate::{IGNORED_REASON, MISSING_NAME_REASON, SCHEMA_REASON, SchemaImporter};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Reads the comma-separated names after REGION or REGIONS.
fn read_region_names(reader: &mut TokenReader<'_>) -> Vec<String> {
    reader.eat(&["if", "not", "exists"]);
    reader.eat(&["if", "exists"]);
    reader.eat(&["="]);
    let mut names = Vec::new();
    while let Some(name) = reader.next() {
        names.push(name.text.clone());
        if !reader.eat(&[","]) {
            break;
        }
    }
    names
}

impl SchemaImporter {
    /// Reads a statement after its ALTER.
    pub(crate) fn read_alter(&mut self, mut reader: TokenReader<'_>, line: u32) {
        if reader.eat(&["database"]) {
            self.read_database(reader, line);
        } else if let Some(kind) = reader.eat_any(&["type", "domain", "sequence"]) {
            self.alter_prerequisite(kind, reader, line);
        } else if reader.eat(&["table"]) {
            self.alter_table(reader, line);
        } else {
            self.skip_alter(reader, line);
        }
    }

    /// Passes on the ALTER of a type, domain or sequence, as `kind` says.
    fn alter_prerequisite(&mut self, kind: &str, mut reader: TokenReader<'_>, line: u32) {
        reader.eat(&["if", "exists"]);
        let name = reader.qualified_name().unwrap_or_default().name;
        let action = match kind {
            "sequence" => self.read_sequence_options(&name, reader, line),
            _ => self.translate(reader.tokens),
        };
        if reader.at(&["owner"]) {
            self.warn(line, &name, IGNORED_REASON);
        } else if kind == "sequence" && self.is_drafting_only {
            if !action.is_empty() && self.amend_sequence(&name, &action).is_none() {
                self.warn(line, &name, "ALTER SEQUENCE skipped; the original definition is kept");
            }
        } else if !action.is_empty() {
            let sql = format!("alter {kind} {} {action}", crate::quote_identifier(&name));
            // Earlier rows can use the object without naming it, through a column.
            if self.follows(Effect::Load) {
                self.defer(&tokenize(&sql), line);
            } else {
                self.add_prerequisite(&sql, &name, line);
            }
        }
    }

    fn alter_table(&mut self, mut reader: TokenReader<'_>, line: u32) {
        reader.eat(&["if", "exists"]);
        reader.eat(&["only"]);
        let Some(table_name) = reader.qualified_name() else {
            return self.warn(line, "ALTER TABLE", MISSING_NAME_REASON);
        };
        // Dumps also use ALTER TABLE for the owners of views and sequences, which have no draft.
        // Three tokens mean that `OWNER TO name` is the only action.
        if reader.at(&["owner"]) && reader.tokens.len() <= 3 {
            return self.warn(line, &table_name.name, IGNORED_REASON);
        }
        if reader.eat(&["attach", "partition"]) {
            let child = reader.qualified_name().and_then(|path| self.draft_index(&path));
            self.attach_partition(&table_name, child, reader, line);
            return;
        }
        let Some(index) = self.draft_index(&table_name) else {
            return self.warn(line, &table_name.name, "ALTER TABLE skipped: table does not exist");
        };
        if reader.eat(&["detach", "partition"]) {
            return self.detach_partition(
                index,
                &reader.qualified_name().unwrap_or_default(),
                line,
            );
        }
        // Take the draft out so that `self` can be borrowed mutably; it is put back below.
        let mut draft = core::mem::take(&mut self.drafts[index]);
        if reader.at(&["partition", "by"])
            || reader.at(&["shard", "by"])
            || reader.eat(&["set", "locality"])
        {
            self.read_table_options(&mut draft, reader);
        } else if !draft.is_partition {
            // Partitions do not become tables of their own, so changes to them are skipped.
            for action in split_commas(reader.tokens) {
                self.read_alter_action(&mut draft, TokenReader::new(action), line);
            }
        } else if reader.skip_to(&["foreign", "check"]) {
            self.warn(line, &draft.name, "foreign key or CHECK on a single partition skipped");
        } else {
            self.warn(line, &draft.name, "ALTER TABLE of a single partition skipped");
        }
        self.drafts[index] = draft;
    }

    fn read_alter_action(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
        line: u32,
    ) {
        // `Definitions` has no engine that could run a DROP or RENAME, so it amends the draft.
        if self.is_drafting_only && self.migrate(draft, reader).is_some() {
            return;
        }
        if reader.at(&["add", "partition", "("]) || reader.at(&["add", "partition", "partitions"]) {
            self.warn(line, &draft.name, "ADD PARTITION skipped; the original partitions are kept");
        } else if reader.eat(&["add"]) {
            reader.eat(&["column"]);
            if reader.eat(&["if", "not", "exists"])
                && let Some(name) = reader.clone().name()
                && draft.columns.iter().any(|column| column.name == name)
            {
                return;
            }
            // MySQL adds several columns in parentheses.
            if let Some(elements) = reader.bracketed() {
                for element in split_commas(elements) {
                    self.read_table_element(draft, TokenReader::new(element));
                }
            } else {
                self.read_table_element(draft, reader);
            }
        } else if reader.at(&["modify"]) || reader.at(&["change"]) {
            self.redefine_column(draft, reader, line);
        } else if reader.eat(&["alter"]) {
            self.alter_column(draft, reader, line);
        } else {
            // The warning names the action by its first three words.
            let keywords = reader.tokens.iter().take(3).map(|token| token.text.to_uppercase());
            let keywords: Vec<String> = keywords.collect();
            let is_drop_or_rename = reader.at(&["drop"]) || reader.at(&["rename"]);
            let reason = if is_drop_or_rename {
                "DROP or RENAME skipped; the original definition is kept"
            } else if reader.at(&["set", "schema"]) {
                SCHEMA_REASON
            } else if reader.skip_to(&["partition", "partitioning", "inherit"]) {
                "change of partitions or inheritance skipped"
            } else {
                IGNORED_REASON
            };
            self.warn(line, &format!("{}: {}", draft.name, keywords.join(" ")), reason);
        }
    }

    /// Reads MySQL's MODIFY or CHANGE, which replace the whole definition of a column.
    fn redefine_column(&mut self, draft: &mut TableDraft, mut reader: TokenReader<'_>, line: u32) {
        let is_change = reader.eat_any(&["modify", "change"]) == Some("change");
        reader.eat(&["column"]);
        let old_name = reader.peek().map_or_default(|token| token.text.clone());
        if is_change {
            // CHANGE names the old column before the new definition, and MODIFY does not.
            reader.next();
        }
        // The names of MySQL's columns are not case-sensitive, even in backticks.
        let is_old = |name: &str| name.to_lowercase() == old_name.to_lowercase();
        let Some(position) = draft.columns.iter().position(|column| is_old(&column.name)) else {
            return self.warn(line, &format!("{}.{old_name}", draft.name), "column does not exist");
        };
        // `read_column` appends the new definition, if valid, which then replaces the old one.
        let column_count = draft.columns.len();
        self.read_column(draft, reader);
        if draft.columns.len() > column_count {
            // `swap_remove` moves the last column, which is the new one, to `position`.
            let old = draft.columns.swap_remove(position);
            let new_name = draft.columns[position].name.clone();
            if is_old(&new_name) {
                draft.columns[position].name = old.name;
            } else {
                self.rename_column(draft, &old.name, &new_name);
            }
        }
    }

    /// Reads the rest of `ALTER [COLUMN] name action`.
    fn alter_column(&mut self, draft: &mut TableDraft, mut reader: TokenReader<'_>, line: u32) {
        reader.eat(&["column"]);
        let name = reader.name().unwrap_or_default();
        let object = format!("{}.{name}", draft.name);
        let Some(column) = draft.columns.iter_mut().find(|column| column.name == name) else {
            return self.warn(line, &object, "column does not exist");
        };
        if reader.eat(&["set", "default"]) {
            column.default = Some(reader.tokens.into());
        } else if reader.eat(&["drop", "default"]) {
            column.default = None;
            // A serial type is shorthand for an integer type with NOT NULL and a default.
            let integer_type = match column.data_type.name.as_str() {
                "smallserial" | "serial2" => "smallint",
                "serial" | "serial4" => "integer",
                "bigserial" | "serial8" => "bigint",
                _ => return,
            };
            column.data_type.name = integer_type.into();
            column.not_null = true;
        } else if reader.eat(&["set", "not", "null"]) {
            column.not_null = true;
        } else if reader.eat(&["drop", "not", "null"]) {
            column.not_null = false;
        } else if reader.eat(&["add"])
            && let Some(clause) = self.read_generated(&mut reader)
        {
            column.generated = Some(clause);
        } else if reader.eat(&["type"]) || reader.eat(&["set", "data", "type"]) {
            self.warn(line, &object, "ALTER COLUMN TYPE skipped; the original type is kept");
        } else {
            let is_setting = reader.at(&["set"]) || reader.at(&["reset"]);
            let reason = if is_setting { IGNORED_REASON } else { "ALTER COLUMN skipped" };
            self.warn(line, &object, reason);
        }
    }

    /// Warns about the ALTER of an object that the importer does not track, such as an index.
    fn skip_alter(&mut self, mut reader: TokenReader<'_>, line: u32) {
        let kind = reader.next().map_or_else(String::new, |token| token.text.to_uppercase());
        let name = reader.clone().qualified_name().unwrap_or_default().name;
        if kind == "DEFAULT" || reader.skip_to(&["owner"]) {
            self.warn(line, &format!("ALTER {kind}"), IGNORED_REASON);
        } else {
            self.warn(line, &name, &format!("ALTER {kind} is not supported"));
        }
    }

    /// Reads CREATE DATABASE or ALTER DATABASE, of which only CockroachDB's regions are imported.
    pub(crate) fn read_database(&mut self, mut reader: TokenReader<'_>, line: u32) {
        reader.eat(&["if", "not", "exists"]);
        let database = reader.name().unwrap_or_default();
        let mut has_regions = false;
        while reader.peek().is_some() {
            has_regions |= self.read_database_clause(&mut reader);
        }
        if has_regions {
            self.update_region_partitions();
        } else {
            self.warn(line, &database, IGNORED_REASON);
        }
    }

    /// Applies a clause that changes the regions, and returns true. Otherwise skips some input.
    fn read_database_clause(&mut self, reader: &mut TokenReader<'_>) -> bool {
        if reader.eat(&["primary", "region"]) {
            for region in read_region_names(reader) {
                self.regions.retain(|other| *other != region);
                self.regions.insert(0, region);
            }
        } else if reader.eat(&["drop", "region"]) {
            let dropped = read_region_names(reader);
            self.regions.retain(|region| !dropped.contains(region));
        } else if reader.eat_any(&["region", "regions"]).is_some() {
            for region in read_region_names(reader) {
                if !self.regions.contains(&region) {
                    self.regions.push(region);
                }
            }
        } else if reader.eat_any(&["survive", "super", "secondary"]).is_some() {
            // In SURVIVE REGION FAILURE and similar clauses, the word REGION adds no region.
            reader.eat(&["region"]);
            return false;
        } else {
            reader.next();
            return false;
        }
        true
    }

    /// Sets the distribution from Citus or a Vitess VSchema, overriding PARTITION BY.
    pub(crate) fn set_distribution(&mut self, draft_index: usize, distribution: TableDistribution) {
        self.drafts[draft_index].distribution = distribution;
        self.drafts[draft_index].partitions.clear();
        self.regional_tables.retain(|table| *table != self.drafts[draft_index].source_name);
    }
}
