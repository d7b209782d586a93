//! Reads CREATE TABLE and CREATE INDEX into drafts, as PostgreSQL, MySQL and CockroachDB write
//! them.
//!
//! One reader serves all three, because their extensions rarely conflict. An option that it does
//! not know is skipped up to the next one that it does. The crate's documentation defines the
//! terms.

use crate::constraints::{PREFIX_KEY_REASON, read_nulls};
use crate::deferred::Effect;
use crate::draft::{ColumnDraft, GeneratedClause, Generation, IndexDraft, TableDraft};
use crate::expression::{identifier_list, strip_parens};
use crate::lexer::{Token, TokenKind};
use crate::reader::{QualifiedName, TokenReader, split_commas};
use crate::{MISSING_NAME_REASON, SchemaImporter};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Keywords that start a column option, and so end the previous one, such as a DEFAULT expression.
const COLUMN_OPTION_KEYWORDS: [&str; 15] = [
    "default",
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

/// Consumes a DEFAULT expression. It ends at the next column option, but NOT and NULL belong to the
/// expression inside CASE and after an operator, as in `'a' || null`.
fn take_default<'t>(reader: &mut TokenReader<'t>) -> &'t [Token] {
    let start = reader.tokens;
    let (mut open_cases, mut expects_operand) = (0_u32, true);
    while let Some(token) = reader.peek() {
        if open_cases == 0 && !expects_operand && token.is_word(&COLUMN_OPTION_KEYWORDS) {
            break;
        }
        if token.is_word(&["case"]) {
            open_cases += 1;
        } else if token.is_word(&["end"]) {
            open_cases = open_cases.saturating_sub(1);
        }
        let is_group = reader.bracketed().is_some();
        if !is_group {
            reader.next();
        }
        expects_operand =
            !is_group && (token.kind == TokenKind::Symbol || token.is_word(&["is", "not", "from"]));
    }
    reader.consumed_since(start)
}

/// Distinguishes an inline index or CockroachDB column family, such as `KEY name (a)`, from a
/// column named `key`, `index` or `family`, such as `key varchar(10)`, whose parentheses hold a
/// literal.
pub(crate) fn at_index_or_family_definition(reader: TokenReader<'_>) -> bool {
    let mut rest = reader;
    // Skip the keyword, and then the index name or column type, if there is one.
    rest.next();
    if !rest.at(&["using"]) && rest.peek().is_some_and(|token| token.kind != TokenKind::Symbol) {
        rest.next();
    }
    if rest.eat(&["using"]) {
        rest.next();
    }
    let is_literal =
        |token: &Token| matches!(token.kind, TokenKind::Number | TokenKind::StringLiteral);
    rest.at(&["("]) && rest.bracketed().is_some_and(|inner| !inner.first().is_some_and(is_literal))
}

/// Strips the native GLOBAL, GLOBAL ASYNC or LOCAL from the end of an index definition. Returns its
/// SQL with a leading space, or `None` for a local index, which is the default.
fn strip_index_scope(reader: &mut TokenReader<'_>) -> Option<&'static str> {
    let global_sql = if reader.eat_suffix(&["global", "async"]) {
        Some(" global async")
    } else {
        reader.eat_suffix(&["global"]).then_some(" global")
    };
    reader.eat_suffix(&["local"]);
    global_sql
}

impl SchemaImporter {
    /// The name under which the table `path` is imported. All schemas merge into one, so of two
    /// tables with the same name, one gets its schema as a prefix. The table in `public` keeps its
    /// name, even if that means renaming an earlier draft.
    fn unique_table_name(&mut self, path: &QualifiedName) -> String {
        let prefixed = |path: &QualifiedName| match &path.schema {
            Some(schema) if schema != "public" => Some(format!("{schema}_{}", path.name)),
            _ => None,
        };
        let existing = self
            .drafts
            .iter_mut()
            .find(|draft| draft.name == path.name && draft.source_name != *path);
        let Some(existing) = existing else { return path.name.clone() };
        if let Some(prefixed_name) = prefixed(path) {
            return prefixed_name;
        }
        // The new table is in `public`, so the earlier one gives way.
        if let Some(prefixed_name) = prefixed(&existing.source_name) {
            existing.name = prefixed_name;
        }
        path.name.clone()
    }

    /// Reads the rest of CREATE TABLE into a new draft.
    pub(crate) fn create_table(&mut self, mut reader: TokenReader<'_>, line: u32) {
        let if_not_exists = reader.eat(&["if", "not", "exists"]);
        let Some(source_name) = reader.qualified_name() else {
            self.warn(line, "CREATE TABLE", "missing table name");
            return;
        };
        let is_same_table = |draft: &TableDraft| {
            draft.source_name.is_same_object(&source_name)
                && draft.database == self.database
                && !draft.has_lost_name
        };
        if if_not_exists && self.drafts.iter().any(is_same_table) {
            return self.warn(line, &source_name.name, "table skipped: it already exists");
        }
        let mut draft = TableDraft {
            name: self.unique_table_name(&source_name),
            source_name,
            line,
            database: self.database.clone(),
            deferred_number: self.follows(Effect::Barrier).then_some(self.statement_number),
            ..TableDraft::default()
        };
        if reader.eat(&["partition", "of"]) {
            draft.is_partition = true;
            self.drafts.push(draft);
            let Some(parent) = reader.qualified_name() else {
                return self.warn(line, "PARTITION OF", MISSING_NAME_REASON);
            };
            if reader.bracketed().is_some() {
                self.warn(line, &parent.name, "constraints of a single partition skipped");
            }
            self.attach_partition(&parent, Some(self.drafts.len() - 1), reader, line);
            return;
        }
        let Some(elements) = reader.bracketed() else {
            self.warn(line, &draft.name, "expected a parenthesized column list");
            return;
        };
        for element in split_commas(elements) {
            self.read_table_element(&mut draft, TokenReader::new(element));
        }
        if reader.clone().skip_to(&["select"]) {
            self.warn(line, &draft.name, "the query that fills the table is skipped");
        }
        self.read_table_options(&mut draft, reader);
        self.drafts.push(draft);
    }

    /// Puts the columns of the comma-separated `parents` of INHERITS before the table's own. As in
    /// PostgreSQL, columns with the same name merge into one, in the position of the first.
    pub(crate) fn inherit_columns(&self, draft: &mut TableDraft, parents: &[Token]) {
        let mut inherited = Vec::new();
        for parent in split_commas(parents) {
            if let Some(path) = TokenReader::new(parent).qualified_name()
                && let Some(index) = self.draft_index(&path)
            {
                inherited.extend_from_slice(&self.drafts[index].columns);
            }
        }
        let own = core::mem::take(&mut draft.columns);
        for column in inherited.into_iter().chain(own) {
            match draft.columns.iter_mut().find(|earlier| earlier.name == column.name) {
                Some(earlier) => {
                    earlier.not_null |= column.not_null;
                    earlier.default = column.default.or(earlier.default.take());
                    earlier.generated = column.generated.or(earlier.generated.take());
                }
                None => draft.columns.push(column),
            }
        }
    }

    /// Reads a column, constraint or inline index.
    pub(crate) fn read_table_element(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
    ) {
        let line = reader.peek().map_or(draft.line, |token| token.line);
        if self.read_constraint(draft, &mut reader, /* column */ None) {
            return;
        }
        let object = draft.name.clone();
        if reader.at(&["exclude", "using"]) || reader.at(&["exclude", "("]) {
            self.warn(line, &object, "EXCLUDE constraints are not supported");
        } else if reader.eat(&["like"]) {
            if let Some(index) = reader.qualified_name().and_then(|path| self.draft_index(&path)) {
                draft.add_missing_columns(&self.drafts[index].columns);
            }
            self.warn(
                line,
                &object,
                "LIKE copies the columns and their defaults, but no constraints",
            );
        } else if let Some(index_type) = ["fulltext", "spatial", "inverted", "vector"]
            .into_iter()
            .find(|kind| ["key", "index", "("].iter().any(|next| reader.at(&[kind, next])))
        {
            self.warn(
                line,
                &object,
                &format!("{} indexes are not supported", index_type.to_uppercase()),
            );
        } else if reader.at(&["family"]) && at_index_or_family_definition(reader) {
            // CockroachDB column families are ignored.
        } else if at_index_or_family_definition(reader)
            && reader.eat_any(&["key", "index"]).is_some()
        {
            let name = if reader.at(&["using"]) { None } else { reader.name() };
            self.read_index(draft, reader, name.as_deref(), /* unique */ false, line);
        } else {
            self.read_column(draft, reader);
        }
    }

    /// Reads the name, type and options of a column, and appends it to `draft`.
    pub(crate) fn read_column(&mut self, draft: &mut TableDraft, mut reader: TokenReader<'_>) {
        let line = reader.peek().map_or(draft.line, |token| token.line);
        let Some(name) = reader.name() else {
            let lexeme = reader.peek().map_or("", |token| token.text.as_str());
            self.warn(line, &draft.name, &format!("expected a column name, found `{lexeme}`"));
            return;
        };
        let object = format!("{}.{name}", draft.name);
        let mut column = ColumnDraft { name: name.clone(), line, ..ColumnDraft::default() };
        column.data_type = self.read_type(&mut reader).unwrap_or_default();
        if column.data_type.name.is_empty() {
            column.data_type.name = "text".into();
        }
        while let Some(token) = reader.peek() {
            if self.read_constraint(draft, &mut reader, Some(&name)) {
                continue;
            }
            if reader.eat(&["not", "null"]) {
                column.not_null = true;
            } else if reader.eat(&["default"]) {
                column.default = Some(take_default(&mut reader).into());
            } else if reader.eat(&["auto_increment"]) {
                column.auto_increments = true;
                let reason = "AUTO_INCREMENT imported as a sequence: NULL and 0 do not generate a \
                    value, and explicit values do not advance it";
                self.warn(line, &object, reason);
            } else if let Some(clause) = self.read_generated(&mut reader) {
                column.generated = Some(clause);
            } else if reader.eat(&["on", "update"]) {
                reader.take_until(&COLUMN_OPTION_KEYWORDS);
                self.warn(line, &object, "ON UPDATE is not supported on columns");
            } else if reader.eat(&["comment"]) {
                reader.next();
            } else if reader.eat(&["collate"]) {
                let collation = reader.qualified_name().unwrap_or_default().name;
                if !matches!(&*collation, "C" | "POSIX" | "default") && !collation.ends_with("_bin")
                {
                    self.warn(line, &object, "COLLATE is ignored; text is compared bytewise");
                }
            } else if reader.eat(&["null"]) || reader.eat(&["not", "visible"]) {
                // Accepted and ignored.
            } else {
                self.warn(
                    line,
                    &object,
                    &format!("unrecognized column option {}", token.text.to_uppercase()),
                );
                // The value of these options may be DEFAULT, which must not start another option.
                reader.eat_any(&["storage", "compression", "column_format"]);
                reader.take_until(&COLUMN_OPTION_KEYWORDS);
            }
        }
        draft.columns.push(column);
    }

    /// Reads the clause of an identity or generated column.
    pub(crate) fn read_generated(&self, reader: &mut TokenReader<'_>) -> Option<GeneratedClause> {
        let kind = if reader.eat(&["generated", "by", "default", "as"]) {
            "by default"
        } else if reader.eat(&["generated", "always", "as"]) || reader.eat(&["as"]) {
            "always"
        } else {
            return None;
        };
        let is_identity = reader.eat(&["identity"]);
        let contents = reader.bracketed().map(|tokens| self.translate(tokens));
        let body = contents.as_ref().map_or_else(String::new, |sql| format!(" ({sql})"));
        // A virtual column has the same values as a stored one.
        reader.eat_any(&["stored", "virtual"]);
        Some(if is_identity {
            GeneratedClause {
                kind: Generation::Identity,
                sql: format!("generated {kind} as identity{body}"),
            }
        } else {
            GeneratedClause {
                kind: Generation::Computed(contents.unwrap_or_default()),
                sql: format!("generated {kind} as{body} stored"),
            }
        })
    }

    /// Reads the rest of CREATE INDEX into the draft of its table.
    pub(crate) fn create_index(&mut self, mut reader: TokenReader<'_>, unique: bool, line: u32) {
        reader.eat(&["concurrently"]);
        let if_not_exists = reader.eat(&["if", "not", "exists"]);
        let name =
            if reader.at(&["on"]) { None } else { reader.qualified_name().map(|path| path.name) };
        // MySQL may put USING BTREE before ON.
        reader.skip_to(&["on"]);
        reader.eat(&["on"]);
        reader.eat(&["only"]);
        let table = reader.qualified_name();
        let Some(position) = table.as_ref().and_then(|path| self.draft_index(path)) else {
            self.warn(line, &name.unwrap_or_default(), "index skipped: table does not exist");
            return;
        };
        let mut indexes = self.drafts[position].indexes.iter();
        if if_not_exists && indexes.any(|index| Some(&index.name) == name.as_ref()) {
            return self.warn(line, &name.unwrap_or_default(), "index skipped: it already exists");
        }
        let mut draft = core::mem::take(&mut self.drafts[position]);
        if draft.is_partition {
            self.warn(line, &name.unwrap_or_default(), "index on a single partition skipped");
        } else {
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
        let method = if reader.eat(&["using"]) { reader.name() } else { None };
        let mut sql = match method.as_deref() {
            None | Some("btree" | "hash") => String::new(),
            Some(method) => format!("using {method} "),
        };
        // `columns` is `None` if some key is an expression.
        let keys = reader.clone().bracketed().unwrap_or_default();
        let columns = reader.column_list();
        if unique && columns.is_some() && keys.iter().any(|token| token.text == "(") {
            self.warn(line, &draft.name, PREFIX_KEY_REASON);
        }
        let key_sql = columns.as_deref().map_or_else(|| self.translate(keys), identifier_list);
        sql += &format!("({key_sql})");
        let included = if reader.eat(&["include"]) { reader.column_list() } else { None };
        let global_sql = strip_index_scope(&mut reader);
        // INCLUDE saves a global index from fetching the row from another shard. A local index
        // never has to, so it drops the clause.
        if global_sql.is_some()
            && let Some(included) = included
        {
            sql += &format!(" include ({})", identifier_list(&included));
        }
        sql += read_nulls(&mut reader);
        if reader.skip_to(&["where"]) && reader.eat(&["where"]) {
            sql += &format!(" where {}", self.translate(strip_parens(reader.tokens)));
        }
        sql += global_sql.unwrap_or_default();
        let key_name = columns.map_or("expr".into(), |columns| columns.join("_"));
        let name = name.map_or_else(|| format!("{}_{key_name}_idx", draft.name), String::from);
        draft.indexes.push(IndexDraft { name, unique, definition_sql: sql, line });
    }
}
