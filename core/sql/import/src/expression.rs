//! Translates expressions and queries from other dialects into this engine's SQL.
//!
//! The input may use syntax that the parser lacks, so it is rewritten token by token. Schema names
//! are dropped, types are mapped, and the spellings of `pg_dump` are turned back into ordinary
//! ones. For example, `kind = ANY (ARRAY['a'::character varying])` becomes
//! `kind in ('a'::varchar)`. The crate's documentation defines the terms.

use crate::SchemaImporter;
use crate::lexer::{Token, TokenKind};
use crate::reader::{QualifiedName, TokenReader};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::{quote_identifier, quote_literal, quote_regclass};

const BUILTIN_SCHEMAS: [&str; 3] = ["public", "pg_catalog", "information_schema"];

/// Keywords that, unlike function names, keep a space before a parenthesis.
const SPACED_KEYWORDS: [&str; 26] = [
    "and", "as", "between", "by", "check", "else", "exists", "from", "having", "ilike", "in", "is",
    "join", "like", "not", "on", "or", "over", "select", "then", "union", "using", "values",
    "when", "where", "all",
];

/// Bounds how many levels of parentheses are stripped.
const MAX_UNWRAP_DEPTH: usize = 20;

/// `pg_dump` quotes the names of functions such as `"substring"`, which the parser expects bare.
fn translate_name(name: &str, rest: &TokenReader<'_>) -> String {
    let is_function =
        ["substring", "position", "overlay", "extract", "left", "right"].contains(&name);
    if is_function && rest.at(&["("]) { name.into() } else { quote_identifier(name) }
}

/// The names, quoted as needed and separated by commas.
pub(crate) fn identifier_list(items: &[String]) -> String {
    let items: Vec<String> = items.iter().map(|name| quote_identifier(name)).collect();
    items.join(", ")
}

/// Removes the parentheses that enclose all of `tokens`.
pub(crate) fn strip_parens(tokens: &[Token]) -> &[Token] {
    let mut stripped = tokens;
    for _ in 0..MAX_UNWRAP_DEPTH {
        let mut reader = TokenReader::new(stripped);
        match reader.bracketed() {
            Some(inner) if reader.peek().is_none() && !inner.is_empty() => stripped = inner,
            _ => break,
        }
    }
    stripped
}

/// The elements of an ARRAY constructor, which `pg_dump` may wrap in parentheses and a cast to
/// `text[]`. Returns `None` for any other expression, and for an empty array, which IN cannot list.
fn array_elements(tokens: &[Token]) -> Option<&[Token]> {
    let mut reader = TokenReader::new(tokens);
    for _ in 0..MAX_UNWRAP_DEPTH {
        if reader.eat(&["array"]) {
            // Reject nested arrays, because translating each level would recurse once more.
            let elements = reader.bracketed()?;
            let is_nested = elements.iter().any(|token| token.text == "array");
            return (!is_nested && !elements.is_empty() && reader.peek().is_none())
                .then_some(elements);
        }
        let inner = reader.bracketed()?;
        reader.eat(&["::", "text", "[", "]"]);
        if reader.peek().is_some() {
            return None;
        }
        reader = TokenReader::new(inner);
    }
    None
}

/// Whether a space belongs between the translated text `sql` and its next `fragment`.
fn needs_space(sql: &str, fragment: &str) -> bool {
    let is_call = fragment.starts_with('(') && {
        let word = sql.rsplit([' ', '(']).next().unwrap_or_default();
        let is_name = |ch: char| ch == '_' || ch == '"' || ch.is_ascii_alphanumeric();
        word.ends_with(is_name) && !SPACED_KEYWORDS.contains(&word)
    };
    let clings_left = fragment.starts_with([',', ')', ']', '.', '[']) || fragment.starts_with("::");
    let clings_right = sql.ends_with(['(', '.', '[']) || sql.ends_with("::");
    !sql.is_empty() && !fragment.is_empty() && !is_call && !clings_left && !clings_right
}

impl SchemaImporter {
    /// The text of `tokens` in this engine's SQL, on one line.
    pub(crate) fn translate(&self, tokens: &[Token]) -> String {
        let mut sql = String::new();
        let mut reader = TokenReader::new(tokens);
        while let Some(token) = reader.peek() {
            let fragment = self.translate_token(&mut reader, token);
            if needs_space(&sql, &fragment) {
                sql.push(' ');
            }
            sql += &fragment;
        }
        sql
    }

    /// Consumes and translates `token`, the reader's next one, along with the rest of any construct
    /// that it begins. Returns an empty string for input that is dropped.
    fn translate_token(&self, reader: &mut TokenReader<'_>, token: &Token) -> String {
        let translate_array = |reader: &mut TokenReader<'_>| {
            // Skip `= any` or `<> all`.
            reader.next();
            reader.next();
            reader.bracketed().and_then(array_elements).map(|elements| self.translate(elements))
        };
        let start = *reader;
        // `pg_dump` writes `IN (…)` as `= ANY (ARRAY[…])` and `NOT IN (…)` as `<> ALL (ARRAY[…])`.
        if reader.at(&["=", "any"]) || reader.at(&["<>", "all"]) {
            let operator = if reader.at(&["="]) { "in" } else { "not in" };
            if let Some(items) = translate_array(reader) {
                return format!("{operator} ({items})");
            }
            *reader = start;
        }
        reader.next();
        match token.kind {
            // The name of a sequence, as in `nextval('public.s'::regclass)`.
            TokenKind::StringLiteral if reader.eat(&["::", "regclass"]) => {
                let path = TokenReader::new(&crate::lexer::tokenize(&token.text)).qualified_name();
                quote_regclass(&path.unwrap_or_default().name)
            }
            TokenKind::StringLiteral => quote_literal(&token.text),
            TokenKind::Number => token.text.clone(),
            TokenKind::Symbol => match token.text.as_str() {
                // PostgreSQL's operator spellings of LIKE and ILIKE.
                "~~" => "like".into(),
                "!~~" => "not like".into(),
                "~~*" => "ilike".into(),
                "!~~*" => "not ilike".into(),
                "::" => {
                    // CockroachDB's type annotation is `:::`.
                    reader.eat(&[":"]);
                    self.read_type(reader)
                        .map_or_else(String::new, |mapped| format!("::{}", mapped.name))
                }
                symbol => symbol.into(),
            },
            // Drop MySQL character set introducers such as `_utf8mb4`.
            TokenKind::Word
                if token.text.starts_with('_')
                    && reader.peek().is_some_and(|next| next.kind == TokenKind::StringLiteral) =>
            {
                String::new()
            }
            TokenKind::Word | TokenKind::QuotedIdent => {
                let mut lookahead = start;
                if let Some(name) = self.read_name_in_known_schema(&mut lookahead) {
                    *reader = lookahead;
                    return translate_name(&name, reader);
                }
                if token.kind == TokenKind::QuotedIdent {
                    translate_name(&token.text, reader)
                } else {
                    token.text.clone()
                }
            }
        }
    }

    /// Whether `path` is a known schema and an object in it, as opposed to a table and a column.
    /// `rest` is positioned after the path.
    fn is_in_known_schema(&self, path: &QualifiedName, rest: &TokenReader<'_>) -> bool {
        let Some(schema) = path.schema.as_deref() else { return false };
        if BUILTIN_SCHEMAS.contains(&schema) {
            return true;
        }
        if !self.drafts.iter().any(|draft| draft.source_name.schema == path.schema) {
            return false;
        }
        // A table or an alias may be named like a schema, so the second name decides.
        let mut columns = self.drafts.iter().flat_map(|draft| &draft.columns);
        rest.at(&["("])
            || self.draft_index(path).is_some()
            || self.deferred.iter().any(|deferred| deferred.view_name.as_ref() == Some(path))
            || !columns.any(|column| column.name == path.name)
    }

    /// Reads `schema.name`, if the schema is known, and returns the name under which the object is
    /// imported.
    fn read_name_in_known_schema(&self, reader: &mut TokenReader<'_>) -> Option<String> {
        let start = reader.tokens;
        let mut path = reader.qualified_name()?;
        if !self.is_in_known_schema(&path, reader) {
            // In `schema.table.column`, the first three tokens name the object.
            let (object, rest) = start.split_at_checked(3)?;
            reader.tokens = rest;
            path = TokenReader::new(object).qualified_name()?;
            if !self.is_in_known_schema(&path, reader) {
                return None;
            }
        }
        Some(match self.draft_index(&path) {
            Some(index) => self.drafts[index].name.clone(),
            None => path.name,
        })
    }

    pub(crate) fn translate_list(&self, tokens: &[Vec<Token>]) -> String {
        let items: Vec<String> = tokens.iter().map(|item| self.translate(item)).collect();
        items.join(", ")
    }

    /// Whether `tokens`, which follow `::`, are exactly a type without modifiers.
    fn is_plain_type(&self, tokens: &[Token]) -> bool {
        let mut reader = TokenReader::new(tokens);
        reader.eat(&[":"]);
        self.read_type(&mut reader).is_some_and(|mapped| !mapped.name.contains('('))
            && reader.peek().is_none()
    }

    /// Translates a column default or partition bound. If it is a cast string literal, as
    /// in `'a'::text`, only the literal is kept.
    pub(crate) fn translate_default_or_bound(&self, tokens: &[Token]) -> String {
        let tokens = strip_parens(tokens);
        match tokens {
            [text, cast, target @ ..]
                if text.kind == TokenKind::StringLiteral
                    && cast.text == "::"
                    && self.is_plain_type(target) =>
            {
                self.translate(&tokens[..1])
            }
            [_] => self.translate(tokens),
            _ => format!("({})", self.translate(tokens)),
        }
    }
}
