//! Token-level translation of foreign expressions and queries: drops schema qualifiers and maps
//! types and operators.

use super::Schema;
use super::lexer::{Kind, Token};
use super::reader::Reader;
use crate::dialect::Dialect;
use crate::parse::ast::{ExprKind, Item, Part};
use crate::parse::parse;
use crate::parse::statement::Statement;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

const SCHEMAS: [&str; 3] = ["public", "pg_catalog", "information_schema"];

/// Keywords that, unlike function names, keep a space before a parenthesis.
const APART: [&str; 26] = [
    "and", "as", "between", "by", "check", "else", "exists", "from", "having", "ilike", "in", "is",
    "join", "like", "not", "on", "or", "over", "select", "then", "union", "using", "values",
    "when", "where", "all",
];

const NESTED: usize = 20;

/// Formats an identifier, quoting it if necessary.
pub(super) fn name(name: &str) -> String {
    let is_column = |statement: &Statement| {
        let Statement::Query(query) = statement else { return false };
        let Part::Select(select) = &query.first else { return false };
        let [Item::Expr(expr, None)] = &*select.items else { return false };
        matches!(&expr.kind, ExprKind::Column(None, column) if column.text == name)
    };
    let is_short = name.bytes().all(|it| it == b'_' || it.is_ascii_alphanumeric());
    let parsed =
        if is_short { parse(&format!("select {name}"), Dialect::Postgres) } else { Ok(Vec::new()) };
    match parsed {
        Ok(statements) if statements.first().is_some_and(|it| is_column(&it.0)) => name.into(),
        _ => format!("\"{}\"", name.replace('"', "\"\"")),
    }
}

pub(super) fn names(all: &[String]) -> String {
    let all: Vec<String> = all.iter().map(|it| name(it)).collect();
    all.join(", ")
}

pub(super) fn bare(tokens: &[Token]) -> &[Token] {
    let mut bare = tokens;
    for _ in 0..NESTED {
        let mut reader = Reader::new(bare);
        match reader.group() {
            Some(inner) if reader.peek().is_none() && !inner.is_empty() => bare = inner,
            _ => break,
        }
    }
    bare
}

/// The elements of an ARRAY constructor, which `pg_dump` wraps in parentheses and casts.
fn items(tokens: &[Token]) -> Option<&[Token]> {
    let mut reader = Reader::new(tokens);
    for _ in 0..NESTED {
        if reader.takes(&["array"]) {
            // Skip nested arrays to bound recursion.
            return reader.group().filter(|it| !it.iter().any(|it| it.text == "array"));
        }
        reader = Reader::new(reader.group()?);
    }
    None
}

impl Schema {
    pub(super) fn expression(&self, tokens: &[Token]) -> String {
        let mut said = String::new();
        let mut reader = Reader::new(tokens);
        while let Some(token) = reader.peek() {
            let next = self.piece_of(&mut reader, token);
            let is_call = next.starts_with('(') && {
                let word = said.rsplit([' ', '(']).next().unwrap_or_default();
                let is_name = |it: char| it == '_' || it == '"' || it.is_ascii_alphanumeric();
                word.ends_with(is_name) && !APART.contains(&word)
            };
            let joins = [",", ")", ".", "::", "["].iter().any(|it| next.starts_with(it))
                || said.ends_with(['(', '.', '['])
                || said.ends_with("::");
            if !said.is_empty() && !next.is_empty() && !joins && !is_call {
                said.push(' ');
            }
            said += &next;
        }
        said
    }

    fn piece_of(&self, reader: &mut Reader<'_>, token: &Token) -> String {
        let array = |reader: &mut Reader<'_>| {
            reader.next();
            reader.next();
            reader.group().and_then(items).map(|it| self.expression(it))
        };
        let before = *reader;
        if reader.is(&["=", "any"]) || reader.is(&["<>", "all"]) {
            let word = if reader.is(&["="]) { "in" } else { "not in" };
            if let Some(items) = array(reader) {
                return format!("{word} ({items})");
            }
            *reader = before;
        }
        reader.next();
        match token.kind {
            Kind::Text => format!("'{}'", token.text.replace('\'', "''")),
            Kind::Number => token.text.clone(),
            Kind::Sign => match token.text.as_str() {
                "~~" => "like".into(),
                "!~~" => "not like".into(),
                "~~*" => "ilike".into(),
                "!~~*" => "not ilike".into(),
                "::" => {
                    // CockroachDB's type annotation is `:::`.
                    reader.takes(&[":"]);
                    self.kind(reader).map_or_else(String::new, |it| format!("::{}", it.word))
                }
                sign => sign.into(),
            },
            // Drop MySQL character set introducers such as `_utf8mb4`.
            Kind::Word
                if token.text.starts_with('_')
                    && reader.peek().is_some_and(|it| it.kind == Kind::Text) =>
            {
                String::new()
            }
            Kind::Word | Kind::Quoted => {
                let (mut path, mut rest) = (before, before);
                let whole = path.path();
                rest.next();
                if let Some(whole) = whole.filter(|it| it.schema.is_some()) {
                    let is_home = |it: &str| {
                        SCHEMAS.contains(&it)
                            || self.drafts.iter().any(|own| own.path.schema.as_deref() == Some(it))
                    };
                    if whole.schema.as_deref().is_some_and(is_home) {
                        *reader = path;
                        let draft = self.place(&whole).map(|at| &self.drafts[at].name);
                        return name(draft.unwrap_or(&whole.name));
                    }
                }
                if token.kind == Kind::Quoted { name(&token.text) } else { token.text.clone() }
            }
        }
    }

    pub(super) fn values_of(&self, tokens: &[Vec<Token>]) -> String {
        let all: Vec<String> = tokens.iter().map(|it| self.expression(it)).collect();
        all.join(", ")
    }

    /// Translates a default or partition bound, dropping a redundant cast on a string literal.
    pub(super) fn preset(&self, tokens: &[Token]) -> String {
        let tokens = bare(tokens);
        match tokens {
            [text, cast, ..] if text.kind == Kind::Text && cast.text == "::" => {
                self.expression(&tokens[..1])
            }
            [_] => self.expression(tokens),
            _ => format!("({})", self.expression(tokens)),
        }
    }
}
