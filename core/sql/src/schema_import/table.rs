//! CREATE TABLE and CREATE INDEX as PostgreSQL, MySQL and CockroachDB write them.
//!
//! Statements are collected into drafts: table definitions that later statements may still amend.
//! Throughout, `object` is the name of the column, constraint or index that a warning refers to.
//!
//! On a `TokenReader`, `at` tests for a sequence of words, `eat` consumes it, and `bracketed`
//! consumes a parenthesized group. A call whose result is discarded skips unneeded syntax.

use super::SchemaImporter;
use super::draft::{ColumnDraft, ForeignKeyDraft, IndexDraft, TableDraft, UniqueKeyDraft};
use super::lexer::{Token, TokenKind};
use super::reader::{QualifiedName, TokenReader, split_commas};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// Keywords that start a column option, and so end the previous one, such as a DEFAULT expression.
const COLUMN_OPTION_KEYWORDS: [&str; 14] = [
    "not",
    "null",
    "primary",
    "unique",
    "check",
    "references",
    "generated",
    "constraint",
    "comment",
    "auto_increment",
    "collate",
    "on",
    "key",
    "family",
];

/// Whether a parse error at `word` indicates another database's CREATE TABLE syntax.
pub(super) fn is_other_dialect_keyword(word: &str) -> bool {
    let keywords = [
        "uuid",
        "json",
        "jsonb",
        "timestamptz",
        "time",
        "datetime",
        "enum",
        "inet",
        "key",
        "index",
        "family",
        "generated",
        "auto_increment",
        "comment",
        "collate",
        "exclude",
        "bytes",
        "bit",
        "longtext",
        "mediumtext",
        "tinytext",
        "citext",
        "with",
        "[",
    ];
    keywords.contains(&word)
}

/// Distinguishes an inline index or CockroachDB column family, such as `KEY name (a)`, from a
/// column named `key`, `index` or `family`, such as `key varchar(10)`, whose parentheses hold a
/// number.
fn at_index_or_family_definition(reader: TokenReader<'_>) -> bool {
    let mut rest = reader;
    // Skip the keyword, and then the index name or column type, if there is one.
    rest.next();
    if rest.peek().is_some_and(|it| it.kind != TokenKind::Symbol) {
        rest.next();
    }
    let is_number = |it: &Token| it.kind == TokenKind::Number;
    rest.bracketed().is_some_and(|inner| !inner.first().is_some_and(is_number))
}

impl SchemaImporter {
    /// Resolves a name clash with a schema prefix. The table in `public` keeps its name.
    fn unique_table_name(&mut self, path: &QualifiedName) -> String {
        let prefixed = |path: &QualifiedName| match &path.schema {
            Some(schema) if schema != "public" => Some(format!("{schema}_{}", path.name)),
            _ => None,
        };
        let existing =
            self.drafts.iter_mut().find(|it| it.name == path.name && it.source_name != *path);
        match (existing, prefixed(path)) {
            (Some(_), Some(name)) => return name,
            (Some(existing), None) => {
                if let Some(prefixed_name) = prefixed(&existing.source_name) {
                    existing.name = prefixed_name;
                }
            }
            (None, _) => {}
        }
        path.name.clone()
    }

    pub(super) fn create_table(&mut self, mut reader: TokenReader<'_>, line: u32) {
        reader.eat(&["if", "not", "exists"]);
        let Some(source_name) = reader.qualified_name() else {
            self.warn(line, "CREATE TABLE", "missing table name");
            return;
        };
        let mut draft = TableDraft {
            name: self.unique_table_name(&source_name),
            source_name,
            line,
            ..TableDraft::default()
        };
        if reader.eat(&["partition", "of"]) {
            draft.is_partition = true;
            self.drafts.push(draft);
            let Some(parent) = reader.qualified_name() else { return };
            reader.bracketed();
            self.attach_partition(&parent, reader, line);
            return;
        }
        let Some(elements) = reader.bracketed() else {
            self.warn(line, &draft.name, "expected a parenthesized column list");
            return;
        };
        for element in split_commas(elements) {
            self.read_table_element(&mut draft, TokenReader::new(element));
        }
        self.read_table_options(&mut draft, reader);
        self.drafts.push(draft);
    }

    /// Reads a column, constraint or inline index.
    pub(super) fn read_table_element(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
    ) {
        let line = reader.peek().map_or(draft.line, |it| it.line);
        let mut name = None;
        if reader.eat(&["constraint"])
            && !["primary", "unique", "check", "foreign"].iter().any(|it| reader.at(&[it]))
        {
            name = reader.name();
        }
        let object = format!("{}.{}", draft.name, name.as_deref().unwrap_or("key"));
        if reader.eat(&["primary", "key"]) {
            reader.skip_to(&["("]);
            self.read_unique_key(draft, &mut reader, /* primary */ true, &object, line);
        } else if reader.eat(&["check"]) {
            draft.checks.extend(reader.bracketed().map(|it| (it.into(), line)));
        } else if reader.eat(&["foreign", "key"]) {
            if !reader.at(&["("]) {
                reader.name();
            }
            let columns = reader.column_list().unwrap_or_default();
            if reader.eat(&["references"]) {
                self.read_references(draft, &mut reader, columns, line);
            }
        } else if reader.at(&["exclude", "using"]) || reader.at(&["exclude", "("]) {
            self.warn(line, &object, "EXCLUDE constraints are not supported");
        } else if reader.eat(&["like"]) {
            let template = reader.qualified_name().and_then(|it| self.find_draft_mut(&it).cloned());
            draft.columns.extend(template.into_iter().flat_map(|it| it.columns));
        } else if let Some(index_type) = ["fulltext", "spatial", "inverted", "vector"]
            .into_iter()
            .find(|it| reader.at(&[it, "key"]) || reader.at(&[it, "index"]))
        {
            self.warn(
                line,
                &object,
                &format!("{} indexes are not supported", index_type.to_uppercase()),
            );
        } else if reader.at(&["family"]) && at_index_or_family_definition(reader) {
            // CockroachDB column families are ignored.
        } else if reader.at(&["unique"]) || reader.at(&["key"]) || reader.at(&["index"]) {
            let unique = reader.at(&["unique"]);
            if !unique && !at_index_or_family_definition(reader) {
                self.read_column(draft, reader);
                return;
            }
            reader.next();
            reader.eat_any(&["key", "index"]);
            if !reader.at(&["("]) && !reader.at(&["nulls"]) {
                name = reader.name();
            }
            reader.eat(&["nulls", "not", "distinct"]);
            if unique {
                self.read_unique_key(draft, &mut reader, /* primary */ false, &object, line);
            } else {
                self.read_index(draft, reader, name.as_deref(), /* unique */ false, line);
            }
        } else {
            self.read_column(draft, reader);
        }
    }

    fn read_unique_key(
        &mut self,
        draft: &mut TableDraft,
        reader: &mut TokenReader<'_>,
        primary: bool,
        object: &str,
        line: u32,
    ) {
        match reader.column_list() {
            Some(columns) => {
                // CockroachDB lists the primary key twice.
                if !primary || !draft.unique_keys.iter().any(|it| it.primary) {
                    draft.unique_keys.push(UniqueKeyDraft { columns, primary });
                }
            }
            None => self.warn(line, object, "keys on expressions are not supported"),
        }
    }

    fn read_references(
        &mut self,
        draft: &mut TableDraft,
        reader: &mut TokenReader<'_>,
        columns: Vec<String>,
        line: u32,
    ) {
        let Some(referenced_table) = reader.qualified_name() else { return };
        let referenced_columns = reader.column_list().unwrap_or_default();
        let mut actions_sql = String::new();
        loop {
            if reader.at(&["on", "delete"]) || reader.at(&["on", "update"]) {
                reader.next();
                let event = reader.next().map_or("", |it| it.text.as_str());
                if reader.eat(&["cascade"]) {
                    actions_sql += &format!(" on {event} cascade");
                } else if reader.eat(&["set", "null"]) {
                    actions_sql += &format!(" on {event} set null");
                } else if reader.eat(&["set", "default"]) {
                    let reason = "SET DEFAULT is not supported; using RESTRICT";
                    self.warn(line, &format!("{}.{}", draft.name, columns.join("_")), reason);
                } else if !reader.eat(&["no", "action"]) {
                    reader.eat(&["restrict"]);
                }
            } else if reader.eat(&["match"]) {
                reader.next();
            } else if reader.eat(&["not", "deferrable"]) || reader.eat(&["not", "valid"]) {
                // Accepted and ignored.
            } else if reader.eat(&["deferrable"]) || reader.eat(&["initially", "deferred"]) {
                let reason =
                    "DEFERRABLE is not supported; foreign keys are checked after each statement";
                self.warn(line, &format!("{}.{}", draft.name, columns.join("_")), reason);
                reader.eat(&["initially", "deferred"]);
            } else {
                break;
            }
        }
        draft.foreign_keys.push(ForeignKeyDraft {
            columns,
            referenced_table,
            referenced_columns,
            actions_sql,
            line,
        });
    }

    pub(super) fn read_column(&mut self, draft: &mut TableDraft, mut reader: TokenReader<'_>) {
        let line = reader.peek().map_or(draft.line, |it| it.line);
        let Some(name) = reader.name() else {
            let lexeme = reader.peek().map_or("", |it| it.text.as_str());
            self.warn(line, &draft.name, &format!("expected a column name, found `{lexeme}`"));
            return;
        };
        let object = format!("{}.{name}", draft.name);
        let mut column = ColumnDraft { name: name.clone(), line, ..ColumnDraft::default() };
        column.data_type = self.read_type(&mut reader).unwrap_or_default();
        if column.data_type.name.is_empty() {
            column.data_type.name = "text".into();
        }
        column.is_identity = column.data_type.is_serial;
        if let Some(warning) = column.data_type.warning.clone() {
            self.warn(line, &object, &warning);
        }
        while let Some(token) = reader.peek() {
            let key_columns = || vec![name.clone()];
            if reader.eat(&["constraint"]) {
                reader.name();
            } else if reader.eat(&["not", "null"]) {
                column.not_null = true;
            } else if reader.eat(&["default"]) {
                column.default = Some(reader.take_until(&COLUMN_OPTION_KEYWORDS).into());
            } else if reader.eat(&["primary", "key"]) {
                draft.unique_keys.push(UniqueKeyDraft { columns: key_columns(), primary: true });
            } else if reader.eat(&["unique"]) {
                reader.eat(&["key"]);
                draft.unique_keys.push(UniqueKeyDraft { columns: key_columns(), primary: false });
            } else if reader.eat(&["check"]) {
                draft.checks.extend(reader.bracketed().map(|it| (it.into(), line)));
            } else if reader.eat(&["references"]) {
                self.read_references(draft, &mut reader, key_columns(), line);
            } else if reader.eat(&["auto_increment"]) || self.eat_identity(&mut reader) {
                column.is_identity = true;
            } else if reader.at(&["generated", "always", "as"]) || reader.at(&["as", "("]) {
                reader.skip_to(&["("]);
                reader.bracketed();
                reader.eat_any(&["stored", "virtual"]);
                self.warn(line, &object, "generated column imported as a regular column");
            } else if reader.eat(&["on", "update"]) {
                reader.take_until(&COLUMN_OPTION_KEYWORDS);
                self.warn(line, &object, "ON UPDATE is not supported on columns");
            } else if reader.eat(&["comment"]) || reader.eat(&["collate"]) {
                // Skip the collation's name or the comment's string.
                reader.qualified_name();
                reader
                    .peek()
                    .filter(|it| it.kind == TokenKind::StringLiteral)
                    .and_then(|_| reader.next());
            } else if reader.eat(&["null"]) || reader.eat(&["not", "visible"]) {
                // Accepted and ignored.
            } else {
                self.warn(
                    line,
                    &object,
                    &format!("unrecognized column option {}", token.text.to_uppercase()),
                );
                reader.next();
                reader.take_until(&COLUMN_OPTION_KEYWORDS);
            }
        }
        draft.columns.push(column);
    }

    /// GENERATED … AS IDENTITY.
    pub(super) fn eat_identity(&self, reader: &mut TokenReader<'_>) -> bool {
        let matched = reader.eat(&["generated", "always", "as", "identity"])
            || reader.eat(&["generated", "by", "default", "as", "identity"]);
        if matched {
            reader.bracketed();
        }
        matched
    }

    pub(super) fn create_index(&mut self, mut reader: TokenReader<'_>, unique: bool, line: u32) {
        reader.eat(&["concurrently"]);
        reader.eat(&["if", "not", "exists"]);
        let name =
            if reader.at(&["on"]) { None } else { reader.qualified_name().map(|it| it.name) };
        reader.eat(&["on"]);
        reader.eat(&["only"]);
        let table = reader.qualified_name();
        let Some(position) = table.as_ref().and_then(|it| self.draft_index(it)) else {
            self.warn(line, &name.unwrap_or_default(), "index skipped: table does not exist");
            return;
        };
        let mut draft = core::mem::take(&mut self.drafts[position]);
        if !draft.is_partition {
            self.read_index(&mut draft, reader, name.as_deref(), unique, line);
        }
        self.drafts[position] = draft;
    }

    /// Reads an index definition after its name.
    fn read_index(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
        name: Option<&str>,
        unique: bool,
        line: u32,
    ) {
        let mut object = name.map_or_else(|| format!("index on {}", draft.name), String::from);
        if reader.eat(&["using"]) {
            let method = reader.name().unwrap_or_default();
            if !["btree", "hash"].contains(&method.as_str()) {
                let reason = format!("{} indexes are not supported", method.to_uppercase());
                self.warn(line, &object, &reason);
                return;
            }
        }
        let Some(columns) = reader.column_list() else {
            self.warn(line, &object, "expression indexes are not supported");
            return;
        };
        // A trailing GLOBAL, GLOBAL ASYNC or LOCAL is Shardlab's own syntax for whether the index
        // spans all shards; `scope` keeps it as SQL text. INCLUDE saves a global index from
        // fetching the row from another shard. A local index never has to, so INCLUDE is dropped.
        let included = reader.eat(&["include"]).then(|| reader.column_list()).flatten();
        let scope = reader.eat_suffix(&["global", "async"]).then_some(" global async");
        let scope = scope.or_else(|| reader.eat_suffix(&["global"]).then_some(" global"));
        let (included, scope_sql) =
            (scope.and(included).unwrap_or_default(), scope.unwrap_or_default());
        reader.eat_suffix(&["local"]);
        let mut filter = Vec::new();
        if reader.skip_to(&["where"]) && reader.eat(&["where"]) {
            while let Some(token) = reader.next() {
                filter.push(token.clone());
            }
        }
        // From here on, `object` is the index's name, generated as in PostgreSQL if it has none.
        if name.is_none() {
            object = format!("{}_{}_idx", draft.name, columns.join("_"));
        }
        draft.indexes.push(IndexDraft {
            scope_sql,
            included,
            name: object,
            unique,
            columns,
            filter,
            line,
        });
    }
}
