//! Translates the schemas of other databases into this engine's CREATE TABLE with SHARD BY. It
//! reads the output of `pg_dump` and `mysqldump`, partitions, Citus calls, CockroachDB localities
//! and Vitess VSchemas.
//!
//! A dump describes one table in many statements, whereas this engine needs the shard key when the
//! table is created. The import therefore has two passes. The first, which starts in this file,
//! folds all statements about a table into one draft. The second, in `emit`, writes SQL for each
//! draft and tries it on a scratch cluster. For example, these three statements
//!
//! ```sql
//! CREATE TABLE public.users (id bigint NOT NULL);
//! ALTER TABLE ONLY public.users ADD CONSTRAINT users_pkey PRIMARY KEY (id);
//! SELECT create_distributed_table('users', 'id');
//! ```
//!
//! become `create table users (id bigint primary key) shard by hash (id) using citus`.
//!
//! An import never fails. Input that is not supported is simplified or skipped, and no statement is
//! dropped without a warning.
//!
//! # Terms
//!
//! - A *draft* is the definition of a table so far, which later statements may still amend.
//! - The *distribution* of a draft says how the table is to be sharded. A *reference table* is
//!   copied to every shard.
//! - The *prerequisites* are the types and sequences, which are created before all tables.
//! - A *deferred* statement, such as a view or a query, is kept as it is and runs after the tables
//!   exist. DDL is deferred too if moving it to the front could change a result.
//! - The *scratch cluster* is an instance of the engine that exists only to check the output.
//! - To *translate* is to turn tokens of the input into text in this engine's SQL.
//! - *Native* syntax is this engine's own, such as SHARD BY. It may be mixed with a dump.
//! - An *object* is the name by which a warning refers to a table, column or the like.
//!
//! All statements are read with a [`reader::TokenReader`], which explains its methods.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod alter;
mod citus;
mod constraints;
mod deferred;
mod definitions;
mod detect;
pub mod draft;
mod dump;
#[cfg(test)]
mod edge_case_tests;
mod emit;
mod emit_table;
mod expression;
mod foreign_keys;
pub mod lexer;
mod migration;
mod partitioning;
pub mod reader;
mod script;
mod sequences;
mod shard_by;
mod table;
#[cfg(test)]
mod tests;
mod types;
mod vschema;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use deferred::{Effect, is_passthrough};
pub use definitions::{Definitions, SequenceDefinition};
pub use detect::needs_import;
use draft::TableDraft;
use dump::Entry;
use lexer::{Token, tokenize};
use reader::{QualifiedName, TokenReader};
use script::Script;
use shardlab_sql_syntax::quote_identifier;
pub use types::MappedType;

/// The result of an import.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportedSchema {
    /// A script that this engine accepts.
    pub sql: String,
    /// Number of tables created.
    pub table_count: usize,
    /// The largest partition count of any table: the shards needed to give each partition its own.
    pub max_partitions: usize,
    pub warnings: Vec<ImportWarning>,
}

/// Reports input that was skipped or approximated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportWarning {
    /// The line of the input, counted from 1.
    pub line: u32,
    /// The affected table, column, index or statement.
    pub object: String,
    pub reason: String,
    /// Number of further warnings with the same reason.
    pub repeats: u32,
}

impl ImportWarning {
    #[must_use]
    pub fn render(&self) -> String {
        let Self { line, object, reason, repeats } = self;
        match repeats {
            0 => format!("line {line}: {object}: {reason}"),
            _ => format!("line {line}: {object}: {reason} ({repeats} more)"),
        }
    }
}

/// A statement that runs in input order, after the tables that precede it have been created.
#[derive(Clone, Debug)]
struct DeferredStatement {
    /// Set for CREATE VIEW.
    view_name: Option<QualifiedName>,
    line: u32,
    /// The position of the statement in the input.
    number: usize,
    effect: Effect,
    /// Whether MySQL's FOREIGN_KEY_CHECKS is off for this statement.
    ignores_foreign_keys: bool,
    tokens: Vec<Token>,
}

/// An `ALTER SEQUENCE … OWNED BY` statement, which must wait until its table exists.
#[derive(Clone, Debug)]
struct SequenceOwner {
    sql: String,
    line: u32,
    /// The number of the statement, if it must keep its place among the deferred ones.
    deferred_number: Option<usize>,
}

/// Everything that the first pass has collected. The modules add the methods that read statements.
#[derive(Clone, Debug, Default)]
struct SchemaImporter {
    /// Whether the input is MySQL's, in which some type names mean something else.
    is_mysql: bool,
    /// Whether the drafts are the result, as in `Definitions`, so that nothing can be deferred.
    is_drafting_only: bool,
    /// Whether the input has a ROLLBACK, which DDL would escape by moving before a BEGIN.
    has_rollback: bool,
    /// Whether MySQL's FOREIGN_KEY_CHECKS is off at this point of the input.
    ignores_foreign_keys: bool,
    /// The position in the input of the statement that is being read.
    statement_number: usize,
    /// The database that the last USE has selected.
    database: Option<String>,
    /// The sequences, if `is_drafting_only`. Otherwise they are among the prerequisites.
    sequences: Vec<SequenceDefinition>,
    drafts: Vec<TableDraft>,
    user_types: Vec<types::UserType>,
    /// The types and sequences, which precede all tables.
    prerequisites: Script,
    sequence_owners: Vec<SequenceOwner>,
    deferred: Vec<DeferredStatement>,
    /// CockroachDB's regions, the primary one first.
    regions: Vec<String>,
    /// The tables that are REGIONAL BY ROW, whose partitions follow `regions`.
    regional_tables: Vec<QualifiedName>,
    /// The SQL that has been generated to try clauses one by one; see `MAX_RETRIED_BYTES`.
    retried_bytes: usize,
    warnings: Vec<ImportWarning>,
    /// The position in `warnings` of the one with each reason.
    warning_positions: BTreeMap<String, usize>,
}

const IGNORED_REASON: &str = "ownership, privileges, comments and settings are ignored";
const SCHEMA_REASON: &str = "schemas are not imported; their objects are created in public";
const MISSING_NAME_REASON: &str = "statement skipped: expected a name";

/// First tokens of statements that do not affect the schema.
const IGNORED_KEYWORDS: [&str; 9] =
    ["set", "select", "comment", "grant", "revoke", "lock", "unlock", "security", "analyze"];

/// Imports one file.
#[must_use]
pub fn import_schema(text: &str) -> ImportedSchema {
    import_files(&[text])
}

/// Imports files that describe one schema together, such as a dump and its VSchema. Each may have
/// its own syntax. Warnings number the lines as if the files were concatenated.
#[must_use]
pub fn import_files(files: &[&str]) -> ImportedSchema {
    let mut entries = Vec::new();
    let mut first_line = 1;
    for text in files {
        entries.extend(dump::split(text, first_line));
        first_line += text.lines().count() as u32;
    }
    let mut importer =
        SchemaImporter { is_mysql: detect::is_mysql(&entries), ..SchemaImporter::default() };
    let mut keywords = entries.iter().filter_map(|entry| entry.statement()?.first());
    importer.has_rollback = keywords.any(|keyword| keyword.is_word(&["rollback", "abort"]));
    for (number, entry) in entries.iter().enumerate() {
        importer.statement_number = number;
        importer.check_entry(entry);
        match entry {
            Entry::Statement(statement) => importer.read_statement(statement),
            Entry::VSchema { json, line } => importer.read_vschema(json, *line),
            Entry::Unreadable { .. } => {}
        }
    }
    importer.emit()
}

impl SchemaImporter {
    /// Records a warning, merging those with the same reason.
    fn warn(&mut self, line: u32, object: &str, reason: &str) {
        if let Some(position) = self.warning_positions.get(reason) {
            self.warnings[*position].repeats += 1;
            return;
        }
        self.warning_positions.insert(reason.into(), self.warnings.len());
        self.warnings.push(ImportWarning {
            line,
            object: object.into(),
            reason: reason.into(),
            repeats: 0,
        });
    }

    /// Adds a statement that defines the type or sequence `object`. Returns false, with a warning,
    /// if the engine rejects it.
    fn add_prerequisite(&mut self, sql: &str, object: &str, line: u32) -> bool {
        // A deferred statement may drop or rename an earlier object of the same name.
        let may_free_name = |deferred: &DeferredStatement| {
            deferred.effect == Effect::Barrier && deferred.mentions(object)
        };
        if self.deferred.iter().any(may_free_name) {
            self.defer(&tokenize(sql), line);
            return true;
        }
        let result = self.prerequisites.push(sql.trim_end());
        if let Err(error) = &result {
            self.warn(line, object, &error.message);
        }
        result.is_ok()
    }

    /// Reads `OWNED BY table.column` or `OWNED BY NONE`, if it is next.
    fn read_sequence_owner(&mut self, sequence: &str, reader: &mut TokenReader<'_>, line: u32) {
        // In a path that ends with a column, the part before the last is the table.
        if reader.eat(&["owned", "by"])
            && let Some(QualifiedName { schema: table, name }) = reader.qualified_name()
        {
            let owner = match table {
                Some(table) => format!("{}.{}", quote_identifier(&table), quote_identifier(&name)),
                None => "none".into(),
            };
            let sql = format!("alter sequence {} owned by {owner}", quote_identifier(sequence));
            let deferred_number = self.follows(Effect::Barrier).then_some(self.statement_number);
            self.sequence_owners.push(SequenceOwner { sql, line, deferred_number });
        }
    }

    /// Translates the options of a sequence. OWNED BY is set aside, because the owning table does
    /// not exist yet.
    fn read_sequence_options(
        &mut self,
        sequence: &str,
        mut reader: TokenReader<'_>,
        line: u32,
    ) -> String {
        let start = reader.tokens;
        reader.skip_to(&["owned"]);
        let before = reader.consumed_since(start);
        self.read_sequence_owner(sequence, &mut reader, line);
        self.translate(&[before, reader.tokens].concat())
    }

    fn create_sequence(&mut self, mut reader: TokenReader<'_>, line: u32) {
        reader.eat(&["if", "not", "exists"]);
        let name = reader.qualified_name().unwrap_or_default().name;
        let options = self.read_sequence_options(&name, reader, line);
        let sql = format!("create sequence {} {options}", quote_identifier(&name));
        if self.is_drafting_only {
            self.sequences.push(SequenceDefinition { name, sql: sql.trim_end().into() });
        } else {
            self.add_prerequisite(&sql, &name, line);
        }
    }

    /// Folds a statement into the drafts, defers it, or skips it with a warning.
    fn read_statement(&mut self, statement: &[Token]) {
        let mut reader = TokenReader::new(statement);
        let line = statement.first().map_or(1, |token| token.line);
        self.track_foreign_key_checks(reader);
        if self.must_keep_order(statement, line) {
            self.defer(statement, line);
        } else if reader.eat(&["create"]) {
            self.read_create(reader, line);
        } else if reader.eat(&["alter"]) {
            self.read_alter(reader, line);
        } else if reader.at(&["select"]) && self.read_citus_calls(reader, line) {
            // `read_citus_calls` has handled the statement.
        } else if reader.at(&["drop"]) {
            self.defer_drop(statement, line);
        } else if reader.eat(&["use"]) {
            self.database = reader.name();
            self.warn(line, "USE", IGNORED_REASON);
        } else if is_passthrough(statement) {
            self.defer(statement, line);
        } else if reader.at(&["copy"]) {
            self.warn(line, "COPY", "table data is not imported");
        } else {
            let word = reader.peek().map_or("", |token| token.text.as_str());
            let reason = if IGNORED_KEYWORDS.contains(&word) {
                IGNORED_REASON
            } else {
                "unrecognized statement"
            };
            self.warn(line, &word.to_uppercase(), reason);
        }
    }

    /// Reads a statement after its CREATE.
    fn read_create(&mut self, mut reader: TokenReader<'_>, line: u32) {
        // Modifiers such as OR REPLACE, UNIQUE and ALGORITHM=UNDEFINED precede the object type. The
        // words that were skipped name the statement in a warning, if no object type follows.
        let mut skipped_words = String::from("CREATE");
        let (mut is_unique, mut is_materialized) = (false, false);
        while let Some(token) = reader.next() {
            let keyword = token.text.as_str();
            match keyword {
                // The user in MySQL's `DEFINER = user` may be named like a kind of object.
                "=" => {
                    reader.next();
                }
                "table" => return self.create_table(reader, line),
                "index" => return self.create_index(reader, is_unique, line),
                "view" => {
                    if is_materialized {
                        let reason = "materialized view imported as a regular view";
                        let mut rest = reader;
                        rest.eat(&["if", "not", "exists"]);
                        let name = rest.qualified_name().unwrap_or_default().name;
                        self.warn(line, &name, reason);
                    }
                    self.create_view(reader, line);
                    return;
                }
                "type" => return self.create_type(reader, line),
                "domain" => return self.create_domain(reader, line),
                "sequence" => return self.create_sequence(reader, line),
                "database" => return self.read_database(reader, line),
                "schema" => {
                    reader.eat(&["if", "not", "exists"]);
                    return self.warn(line, &reader.name().unwrap_or_default(), SCHEMA_REASON);
                }
                "function" | "procedure" | "trigger" | "extension" | "rule" | "policy"
                | "event" | "aggregate" | "statistics" | "publication" | "role" | "user"
                | "cast" | "operator" | "collation" => {
                    reader.eat(&["if", "not", "exists"]);
                    let name = reader.qualified_name().map_or_else(String::new, |path| path.name);
                    let reason = format!("CREATE {} is not supported", keyword.to_uppercase());
                    self.warn(line, &name, &reason);
                    return;
                }
                _ => {
                    is_unique |= keyword == "unique";
                    is_materialized |= keyword == "materialized";
                    skipped_words.extend([" ", &keyword.to_uppercase()]);
                }
            }
        }
        self.warn(line, &skipped_words, "unrecognized statement");
    }

    /// Defers a view, without the modifiers that stood between CREATE and VIEW.
    fn create_view(&mut self, reader: TokenReader<'_>, line: u32) {
        let mut rest = reader;
        let if_not_exists = rest.eat(&["if", "not", "exists"]);
        let Some(view_name) = rest.qualified_name() else {
            return self.warn(line, "CREATE VIEW", MISSING_NAME_REASON);
        };
        // Strip a trailing WITH NO DATA or WITH CHECK OPTION.
        while rest.skip_to(&["with"]) && !rest.at(&["with", "no"]) && !rest.at(&["with", "check"]) {
            rest.next();
        }
        let may_replace = !if_not_exists
            && !self.remove_placeholder(&view_name)
            && self.may_exist("view", &view_name);
        let mut tokens =
            tokenize(if may_replace { "create or replace view" } else { "create view" });
        tokens.extend_from_slice(rest.consumed_since(reader.tokens));
        self.deferred.push(DeferredStatement {
            view_name: Some(view_name),
            line,
            number: self.statement_number,
            effect: Effect::Neutral,
            ignores_foreign_keys: self.ignores_foreign_keys,
            tokens,
        });
    }

    fn find_draft_mut(&mut self, table_name: &QualifiedName) -> Option<&mut TableDraft> {
        let index = self.draft_index(table_name)?;
        self.drafts.get_mut(index)
    }

    /// The position of a table in `drafts`. A table in the named schema is preferred, but failing
    /// that, any with the same name will do. A dropped or renamed table yields to its successor.
    /// Among the rest, a name without a schema means the table in `public`.
    fn draft_index(&self, table_name: &QualifiedName) -> Option<usize> {
        let drafts = self.drafts.iter().enumerate();
        let namesakes = drafts.filter(|(_, draft)| draft.source_name.name == table_name.name);
        let best = namesakes.min_by_key(|(_, draft)| {
            let is_in_other_schema =
                table_name.schema.is_some() && draft.source_name.schema != table_name.schema;
            (is_in_other_schema, draft.has_lost_name, !draft.source_name.is_same_object(table_name))
        });
        best.map(|(index, _)| index)
    }
}
