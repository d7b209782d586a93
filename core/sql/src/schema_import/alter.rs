//! Applies the ALTER statements of an imported schema dump to *drafts*: the table definitions
//! collected so far. Also records CockroachDB's geographic regions, and each table's
//! *distribution*, which is how it is sharded.
//!
//! `reader.at` tests for a sequence of tokens, and `reader.eat` also consumes it.

use super::draft::{TableDistribution, TableDraft};
use super::reader::{TokenReader, split_commas};
use super::{IGNORED_REASON, SchemaImporter};
use alloc::format;
use alloc::string::String;

impl SchemaImporter {
    pub(super) fn read_alter(&mut self, mut reader: TokenReader<'_>, line: u32) {
        if reader.eat(&["database"]) {
            self.read_regions(reader);
            return;
        }
        if let Some(kind) = reader.eat_any(&["type", "domain", "sequence"]) {
            let name = reader.qualified_name().unwrap_or_default().name;
            self.read_sequence_owner(&name, &mut reader, line);
            if reader.peek().is_some() && !reader.at(&["owner"]) {
                let sql = format!(
                    "alter {kind} {} {}",
                    super::quote_identifier(&name),
                    self.translate(reader.tokens)
                );
                self.add_prerequisite(&sql, &name, line);
            }
            return;
        }
        if !reader.eat(&["table"]) {
            // Ignore ALTER INDEX and similar statements.
            return;
        }
        reader.eat(&["if", "exists"]);
        reader.eat(&["only"]);
        let Some(table_name) = reader.qualified_name() else { return };
        if reader.eat(&["attach", "partition"]) {
            if let Some(partition) = reader.qualified_name().and_then(|it| self.find_draft_mut(&it))
            {
                partition.is_partition = true;
            }
            self.attach_partition(&table_name, reader, line);
            return;
        }
        let Some(index) = self.draft_index(&table_name) else {
            // Dumps also use ALTER TABLE … OWNER for views and sequences.
            if !reader.at(&["owner"]) {
                self.warn(line, &table_name.name, "ALTER TABLE skipped: table does not exist");
            }
            return;
        };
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
        }
        self.drafts[index] = draft;
    }

    fn read_alter_action(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
        line: u32,
    ) {
        if self.is_drafting_only && self.migrate(draft, reader).is_some() {
            return;
        }
        let action_start = reader;
        if reader.eat(&["add"]) {
            reader.eat(&["column"]);
            reader.eat(&["if", "not", "exists"]);
            // MySQL adds several columns in parentheses.
            match reader.bracketed() {
                Some(elements) => {
                    split_commas(elements)
                        .into_iter()
                        .for_each(|it| self.read_table_element(draft, TokenReader::new(it)));
                }
                None => self.read_table_element(draft, reader),
            }
        } else if reader.eat(&["modify"]) || reader.eat(&["change"]) {
            reader.eat(&["column"]);
            let old_name = reader.peek().map(|it| it.text.clone()).unwrap_or_default();
            if action_start.at(&["change"]) {
                // MySQL's CHANGE names the old column before the new definition; MODIFY does not.
                reader.next();
            }
            let Some(position) = draft.columns.iter().position(|it| it.name == old_name) else {
                self.warn(line, &format!("{}.{old_name}", draft.name), "column does not exist");
                return;
            };
            // `read_column` appends the new definition, if valid, which then replaces the old one.
            let column_count = draft.columns.len();
            self.read_column(draft, reader);
            if draft.columns.len() > column_count {
                draft.columns.swap_remove(position);
            }
        } else if reader.eat(&["alter"]) {
            reader.eat(&["column"]);
            let name = reader.name().unwrap_or_default();
            let Some(column) = draft.columns.iter_mut().find(|it| it.name == name) else {
                self.warn(line, &format!("{}.{name}", draft.name), "column does not exist");
                return;
            };
            if reader.eat(&["set", "default"]) {
                column.default = Some(reader.tokens.into());
            } else if reader.eat(&["drop", "default"]) {
                column.default = None;
            } else if reader.eat(&["set", "not", "null"]) {
                column.not_null = true;
            } else if reader.eat(&["drop", "not", "null"]) {
                column.not_null = false;
            } else if reader.eat(&["add"])
                && let Some(sql) = self.read_generated(&mut reader)
            {
                column.generated_sql = Some(sql);
            } else if reader.eat(&["type"]) || reader.eat(&["set", "data", "type"]) {
                self.warn(
                    line,
                    &format!("{}.{name}", draft.name),
                    "ALTER COLUMN TYPE skipped; the original type is kept",
                );
            }
        } else if !action_start.at(&["owner"]) {
            // OWNER is skipped silently. Any other action gets a warning that
            // names it by its first three words.
            let keywords = action_start.tokens.iter().take(3).map(|it| it.text.to_uppercase());
            let keywords: alloc::vec::Vec<String> = keywords.collect();
            let is_drop_or_rename = action_start.at(&["drop"]) || action_start.at(&["rename"]);
            let reason = if is_drop_or_rename {
                "DROP or RENAME skipped; the original definition is kept"
            } else {
                IGNORED_REASON
            };
            self.warn(line, &format!("{}: {}", draft.name, keywords.join(" ")), reason);
        }
    }

    /// Reads CockroachDB's PRIMARY REGION, REGIONS and ADD REGION clauses. A new primary
    /// region goes first.
    pub(super) fn read_regions(&mut self, mut reader: TokenReader<'_>) {
        while let Some(token) = reader.next() {
            let is_primary = token.text == "primary";
            if !is_primary && token.text != "region" && token.text != "regions" {
                continue;
            }
            reader.eat_any(&["region", "regions"]);
            reader.eat(&["="]);
            // Read comma-separated names, stopping if a REGIONS clause begins.
            while let Some(region) = reader.peek().filter(|it| it.text != "regions") {
                reader.next();
                if !self.regions.contains(&region.text) {
                    let position = if is_primary { 0 } else { self.regions.len() };
                    self.regions.insert(position, region.text.clone());
                }
                if !reader.eat(&[","]) {
                    break;
                }
            }
        }
    }

    /// Sets the distribution from Citus or a Vitess VSchema, overriding PARTITION BY.
    pub(super) fn set_distribution(&mut self, draft_index: usize, distribution: TableDistribution) {
        self.drafts[draft_index].distribution = distribution;
        self.drafts[draft_index].partitions.clear();
    }
}
