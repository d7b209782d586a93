//! Decodes a fragment into tokens, and prints tokens so that all lexers read them alike.
//!
//! This module performs the first and the last step of checking a fragment. A token holds its
//! decoded value, not its spelling, so `$$a$$` and `'a'` become the same token and are both printed
//! as `'a'`. The parent module explains why a fragment's own text is never copied.

use super::{Rejection, Result, parse_one};
use crate::quote::{identifier, is_valid_name, postgres_literal};
use alloc::string::{String, ToString};
use alloc::{format, vec::Vec};
use shardlab_sql::Dialect;
use shardlab_sql::parse::ast::{ExprKind, QueryTerm, SelectItem};
use shardlab_sql::parse::lexemes;
use shardlab_sql::parse::statement::Statement;

/// PostgreSQL's operator characters, without the backtick.
const OPERATOR_CHARACTERS: &str = "+-*/<>=~!@#%^&|?";

/// The lexical class of a token, which decides how it is quoted and spaced when printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A keyword or an unquoted name.
    Word,
    QuotedName,
    String,
    Number,
    Operator,
    /// A bracket, a comma, a full stop or `::`. None of them merges with a neighboring token.
    Punctuation,
    /// The separator in an array slice. psql would take `:name` for a variable.
    Colon,
}

/// A token of a fragment. There is none for a semicolon, a backslash or a parameter.
pub(super) struct Token {
    pub kind: Kind,
    /// Without quotes and escapes.
    pub text: String,
    /// The number of brackets around the token. A bracket is not inside itself.
    pub depth: usize,
    /// Whether the source had white space or a comment before the token.
    pub follows_space: bool,
}

impl Token {
    /// Whether this is one of the keywords or symbols in a list that is separated by spaces.
    pub(super) fn is_any(&self, list: &str) -> bool {
        !matches!(self.kind, Kind::QuotedName | Kind::String)
            && list.split(' ').any(|word| word.eq_ignore_ascii_case(&self.text))
    }

    /// The name that PostgreSQL would look up.
    pub(super) fn name(&self) -> Option<String> {
        match self.kind {
            Kind::Word => Some(self.text.to_ascii_lowercase()),
            Kind::QuotedName => Some(self.text.clone()),
            _ => None,
        }
    }
}

/// The part of a `Token` that does not depend on its neighbors.
struct Decoded {
    kind: Kind,
    text: String,
}

/// Splits a fragment into decoded tokens. Fails unless every bracket is closed by its counterpart.
pub(super) fn tokenize(text: &str) -> Result<Vec<Token>> {
    let mut tokens = Vec::new();
    // The closing bracket for each one that is open, innermost last.
    let mut expected_brackets = Vec::new();
    let mut previous_end = None;
    for lexeme in lexemes(text, Dialect::Postgres).map_err(|_| Rejection::Syntax)? {
        if matches!(lexeme, ")" | "]") && expected_brackets.pop() != Some(lexeme) {
            return Err(Rejection::Syntax);
        }
        let Decoded { kind, text } = decode(lexeme)?;
        // Lexemes are slices of the source, so a gap between their addresses was white space or a
        // comment.
        let range = lexeme.as_bytes().as_ptr_range();
        let follows_space = previous_end != Some(range.start);
        previous_end = Some(range.end);
        tokens.push(Token { kind, text, depth: expected_brackets.len(), follows_space });
        match lexeme {
            "(" => expected_brackets.push(")"),
            "[" => expected_brackets.push("]"),
            _ => {}
        }
    }
    if expected_brackets.is_empty() { Ok(tokens) } else { Err(Rejection::Syntax) }
}

/// Classifies a lexeme, which is the source text of one token. Each class is recognized by its own
/// characters, so the result stays safe if the lexer learns to accept more.
fn decode(lexeme: &str) -> Result<Decoded> {
    let is_made_of = |is_allowed: fn(char) -> bool| lexeme.chars().all(is_allowed);
    let kind = match lexeme {
        "(" | ")" | "[" | "]" | "," | "." | "::" => Kind::Punctuation,
        ":" => Kind::Colon,
        _ if is_made_of(|symbol| OPERATOR_CHARACTERS.contains(symbol))
            && !lexeme.contains("--")
            && !lexeme.contains("/*") =>
        {
            Kind::Operator
        }
        _ if lexeme.starts_with(|first: char| first.is_ascii_digit() || first == '.') => {
            let text = decode_number(lexeme).ok_or(Rejection::Syntax)?;
            return Ok(Decoded { kind: Kind::Number, text });
        }
        _ if !lexeme.starts_with('$')
            && is_made_of(|letter| letter.is_alphanumeric() || "_$".contains(letter)) =>
        {
            Kind::Word
        }
        _ => return decode_quoted(lexeme),
    };
    Ok(Decoded { kind, text: lexeme.into() })
}

/// Validates a number. A hexadecimal integer becomes decimal, because PostgreSQL 15 has none.
fn decode_number(lexeme: &str) -> Option<String> {
    match lexeme.to_ascii_lowercase().strip_prefix("0x") {
        Some(digits) => Some(u128::from_str_radix(digits, 16).ok()?.to_string()),
        None => lexeme.parse::<f64>().is_ok().then(|| lexeme.into()),
    }
}

/// Decodes a string or a quoted name. Parsing `select <lexeme>` lets the parser expand the many
/// forms of quotes and escapes.
fn decode_quoted(lexeme: &str) -> Result<Decoded> {
    let Some(Statement::Query(query)) = parse_one(&format!("select {lexeme}")) else {
        return Err(Rejection::Syntax);
    };
    let QueryTerm::Select(select) = &query.first else { return Err(Rejection::Syntax) };
    let [SelectItem::Expr(item, None)] = &*select.items else { return Err(Rejection::Syntax) };
    let (kind, text) = match &item.kind {
        ExprKind::Literal(value) => (Kind::String, value.to_text(Dialect::Postgres)),
        ExprKind::Column { table: None, name } => (Kind::QuotedName, name.text.clone()),
        _ => return Err(Rejection::Syntax),
    };
    let is_valid = if kind == Kind::String { !text.contains('\0') } else { is_valid_name(&text) };
    if is_valid { Ok(Decoded { kind, text }) } else { Err(Rejection::Character) }
}

/// Separates the tokens by spaces, so that no two can merge into a comment, a prefixed string or a
/// psql variable. Only punctuation stays as close to its neighbors as it was.
pub(super) fn print(tokens: &[Token]) -> String {
    let mut sql = String::new();
    let mut previous = None;
    for token in tokens {
        if let Some(previous) = previous {
            let pair = [previous, token.kind];
            let may_touch = pair.contains(&Kind::Punctuation) && !pair.contains(&Kind::Colon);
            if token.follows_space || !may_touch {
                sql.push(' ');
            }
        }
        match token.kind {
            Kind::QuotedName => sql += &identifier(&token.text),
            Kind::String => sql += &postgres_literal(&token.text),
            _ => sql += &token.text,
        }
        previous = Some(token.kind);
    }
    sql
}

/// Splits at the commas outside all brackets.
pub(super) fn split_at_commas(tokens: &[Token]) -> impl Iterator<Item = &[Token]> {
    tokens.split(|token| token.depth == 0 && token.is_any(","))
}
