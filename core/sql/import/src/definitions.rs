//! Reads a schema into drafts without generating SQL, for callers such as the advisor that study a
//! schema instead of running it. Definitions that the engine lacks are thus kept. The crate's
//! documentation defines the terms.

use crate::draft::TableDraft;
use crate::lexer::Token;
use crate::reader::{QualifiedName, TokenReader};
use crate::{ImportWarning, SchemaImporter, detect, dump};
use alloc::string::String;
use alloc::vec::Vec;

/// A sequence, with its CREATE SEQUENCE statement in this engine's SQL.
#[derive(Clone, Debug)]
pub struct SequenceDefinition {
    pub name: String,
    pub sql: String,
}

/// The objects that a sequence of CREATE, ALTER and DROP statements leaves.
#[derive(Debug)]
pub struct Definitions {
    importer: SchemaImporter,
}

impl Default for Definitions {
    fn default() -> Self {
        Self { importer: SchemaImporter { is_drafting_only: true, ..SchemaImporter::default() } }
    }
}

impl Definitions {
    /// Applies the DDL in `text`, and ignores other statements.
    pub fn read(&mut self, text: &str) -> Vec<ImportWarning> {
        let entries = dump::split(text, /* first_line */ 1);
        let importer = &mut self.importer;
        importer.is_mysql = detect::is_mysql(&entries);
        for entry in &entries {
            importer.check_entry(entry);
            let Some(statement) = entry.statement() else { continue };
            let mut reader = TokenReader::new(statement);
            let line = statement.first().map_or(1, |token| token.line);
            match reader.eat_any(&["create", "alter", "drop", "rename"]) {
                Some("create") => importer.read_create(reader, line),
                Some("alter") => importer.read_alter(reader, line),
                Some("drop") => importer.read_drop(reader),
                Some("rename") if reader.eat(&["table"]) => importer.rename_tables(reader, line),
                _ => {}
            }
        }
        importer.warning_positions.clear();
        core::mem::take(&mut importer.warnings)
    }

    #[must_use]
    pub fn tables(&self) -> &[TableDraft] {
        &self.importer.drafts
    }

    #[must_use]
    pub fn table(&self, name: &QualifiedName) -> Option<&TableDraft> {
        self.importer.drafts.get(self.importer.draft_index(name)?)
    }

    /// The script that creates the types and domains.
    #[must_use]
    pub fn types_script(&self) -> &str {
        &self.importer.prerequisites.sql
    }

    #[must_use]
    pub fn sequences(&self) -> &[SequenceDefinition] {
        &self.importer.sequences
    }

    /// The CREATE VIEW statement of each view.
    #[must_use]
    pub fn views(&self) -> Vec<String> {
        let views = self.importer.deferred.iter().filter(|deferred| deferred.view_name.is_some());
        views.map(|view| self.importer.translate(&view.tokens)).collect()
    }

    /// Renders an expression in PostgreSQL's syntax, without schema names.
    #[must_use]
    pub fn translate(&self, tokens: &[Token]) -> String {
        self.importer.translate(crate::expression::strip_parens(tokens))
    }

    /// Renders the default of a column, in parentheses unless it is a single token.
    #[must_use]
    pub fn translate_default(&self, tokens: &[Token]) -> String {
        self.importer.translate_default_or_bound(tokens)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbered_constraint_names_survive_drops_and_renames() {
        let mut definitions = Definitions::default();
        definitions.read(
            "create table t (a int check (a > 0) check (a > 1) check (a > 2) references p);
             alter table t add foreign key (a) references q;
             alter table t drop constraint t_a_check;
             alter table t rename a to b;
             alter table t drop constraint t_a_check1, drop constraint t_a_fkey1;",
        );
        let table = &definitions.tables()[0];
        assert_eq!(table.checks.len(), 1);
        assert_eq!(table.checks[0].condition.last().unwrap().text, "2");
        assert_eq!(table.foreign_keys.len(), 1);
        assert_eq!(table.foreign_keys[0].referenced_table.name, "p");

        definitions.read("alter table t rename constraint t_a_check2 to t_b_check;");
        definitions.read("alter table t drop constraint t_b_check;");
        assert!(definitions.tables()[0].checks.is_empty());
    }

    #[test]
    fn unnamed_check_is_dropped_by_its_default_name() {
        let mut definitions = Definitions::default();
        definitions.read("create table t (a int check (a > 0), b int, check (a < b));");
        definitions.read("alter table t drop constraint t_a_check;");
        assert_eq!(definitions.tables()[0].checks.len(), 1);
        definitions.read("alter table t drop constraint t_check;");
        assert!(definitions.tables()[0].checks.is_empty());
    }
}
