//! Reads a schema without running it, so that definitions that the engine lacks are kept.

use crate::draft::TableDraft;
use crate::lexer::Token;
use crate::reader::{QualifiedName, TokenReader};
use crate::{ImportWarning, SchemaImporter, detect, dump};
use alloc::string::String;
use alloc::vec::Vec;

/// The objects that a sequence of CREATE, ALTER and DROP statements leaves.
#[derive(Debug, Default)]
pub struct Definitions(SchemaImporter);

impl Definitions {
    /// Applies the DDL in `text`, and ignores other statements.
    pub fn read(&mut self, text: &str) -> Vec<ImportWarning> {
        let (importer, entries) = (&mut self.0, dump::split(text, 1));
        importer.is_mysql = detect::is_mysql(&entries);
        importer.is_drafting_only = true;
        for entry in &entries {
            importer.check_entry(entry);
            let Some(statement) = entry.statement() else { continue };
            let mut reader = TokenReader::new(statement);
            let line = statement.first().map_or(1, |it| it.line);
            match reader.eat_any(&["create", "alter", "drop"]) {
                Some("create") => importer.read_create(reader, line),
                Some("alter") if !reader.at(&["sequence"]) => importer.read_alter(reader, line),
                Some("drop") => importer.read_drop(reader),
                _ => {}
            }
        }
        core::mem::take(&mut importer.warnings)
    }

    #[must_use]
    pub fn tables(&self) -> &[TableDraft] {
        &self.0.drafts
    }

    #[must_use]
    pub fn table(&self, name: &QualifiedName) -> Option<&TableDraft> {
        self.0.drafts.get(self.0.draft_index(name)?)
    }

    /// The script that creates the types and domains.
    #[must_use]
    pub fn types(&self) -> &str {
        &self.0.prerequisites.sql
    }

    /// The name and SQL of each sequence.
    #[must_use]
    pub fn sequences(&self) -> &[(String, String)] {
        &self.0.sequences
    }

    #[must_use]
    pub fn views(&self) -> Vec<String> {
        let views = self.0.deferred.iter().filter(|it| it.view_name.is_some());
        views.map(|it| self.0.translate(&it.tokens)).collect()
    }

    /// Renders an expression in PostgreSQL's syntax, without schema names.
    #[must_use]
    pub fn translate(&self, tokens: &[Token]) -> String {
        self.0.translate(crate::expression::strip_parens(tokens))
    }

    #[must_use]
    pub fn translate_default(&self, tokens: &[Token]) -> String {
        self.0.translate_default_or_bound(tokens)
    }
}
