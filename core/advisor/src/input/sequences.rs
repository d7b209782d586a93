//! Finds the sequences of a schema, and the one from which each serial column draws.
//!
//! A column's sequence is more than a detail of its default. For example, if `invoices` and
//! `credit_notes` both default to `nextval('document_no')`, the application relies on their numbers
//! being distinct, so an export must not give each table a counter of its own. A sequence may also
//! have no column at all, and be called only by the application.
//!
//! A `serial` or AUTO_INCREMENT column names no sequence, so the export chooses a name for it.

use super::scanner::{Class, Syntax, scan};
use super::statement::table_name;
use super::template::expects_sequence;
use crate::model::Column;
use alloc::collections::BTreeMap;
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::quote_identifier;
use shardlab_sql_import::draft::{ColumnDraft, Generation};
use shardlab_sql_import::{Definitions, SequenceDefinition};

/// The CREATE SEQUENCE statements of a schema, by the name of the sequence.
pub(super) struct Sequences(BTreeMap<String, String>);

impl Sequences {
    /// The declared sequences. If one is defined twice, the first definition counts.
    pub(super) fn new(definitions: &Definitions) -> Self {
        let declared = definitions.sequences().iter().rev().cloned();
        Self(declared.map(|SequenceDefinition { name, sql }| (name, sql)).collect())
    }

    /// Returns the name of a serial column's sequence, and defines it if the schema has not.
    pub(super) fn add_column(
        &mut self,
        table: &str,
        draft: &ColumnDraft,
        column: &Column,
        definitions: &Definitions,
    ) -> Option<String> {
        let SequenceDefinition { name, sql } = match &draft.generated {
            _ if !column.is_serial => return None,
            Some(clause) if matches!(clause.kind, Generation::Identity) => {
                identity_sequence(table, column, &clause.sql)?
            }
            _ => {
                let name = called_sequence(&definitions.translate(draft.default.as_ref()?))?;
                define(name, /* options */ "")
            }
        };
        self.0.entry(name.clone()).or_insert(sql);
        Some(name)
    }

    /// The statements, in the order of the names. The import merges all schemas into one, so a
    /// sequence is left out if a table has its name.
    pub(super) fn into_statements(self, is_table: impl Fn(&str) -> bool) -> Vec<String> {
        self.0.into_iter().filter(|(name, _)| !is_table(name)).map(|(_, sql)| sql).collect()
    }
}

fn define(name: String, options: &str) -> SequenceDefinition {
    let sql = format!("create sequence {} {options}", quote_identifier(&name));
    SequenceDefinition { name, sql: sql.trim_end().into() }
}

/// The sequence in a default such as `nextval('public.ids')`, without its schema.
fn called_sequence(default: &str) -> Option<String> {
    let argument = scan(default)
        .find(|token| token.class == Class::Text && expects_sequence(&default[..token.start]))?;
    Some(table_name(&mut scan(&argument.value(Syntax::Postgres)))?.name)
}

/// The sequence that a clause such as `GENERATED ALWAYS AS IDENTITY (INCREMENT 50)` describes.
/// Returns `None` if the clause has no options.
fn identity_sequence(table: &str, column: &Column, clause: &str) -> Option<SequenceDefinition> {
    let (_, options) = clause.strip_suffix(')')?.split_once('(')?;
    let mut tokens = scan(options);
    let Some(keyword) = tokens.find(|token| token.is("sequence")) else {
        return Some(define(format!("{table}_{}_seq", column.name), options));
    };
    tokens.eat("name");
    let name = table_name(&mut tokens)?.name;
    let others = format!("{}{}", &options[..keyword.start], tokens.rest());
    Some(define(name, others.trim()))
}
