//! Normalizes statements as `pg_stat_statements` does, so that those that differ only in their
//! values can be counted together. For example, `where id = -7 order by 1` becomes
//! `where id = $1 order by 1`.
//!
//! The text is rewritten token by token, without being parsed. [`LiteralContext`] supplies the
//! little syntax that this needs: whether a `-` is a sign, and whether a number is a value at all.

use crate::lexer::{Token, TokenKind, tokenize};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::OnceCell;
use shardlab_sql_value::{Dialect, SqlResult};

/// Replaces numbers and strings with `$n`, numbered after the existing parameters. Drops comments
/// and a final semicolon, and collapses white space. Positions in ORDER BY and GROUP BY and the
/// modifiers of types are kept. The text need not be a supported statement.
pub fn normalize(text: &str, dialect: Dialect) -> SqlResult<String> {
    let mut tokens = tokenize(text, dialect)?;
    let is_terminator =
        |token: &mut Token| matches!(token.kind, TokenKind::Eof | TokenKind::Symbol(";"));
    while tokens.pop_if(is_terminator).is_some() {}
    let lexeme = |token: &Token| &text[token.span.start as usize..token.span.end as usize];
    let parameter_number = |token: &Token| lexeme(token).strip_prefix('$')?.parse::<u16>().ok();
    let mut last_number = u32::from(tokens.iter().filter_map(parameter_number).max().unwrap_or(0));
    let mut output = String::new();
    let mut context = LiteralContext::default();
    let mut tokens = tokens.iter().peekable();
    let mut previous_end = None;
    while let Some(mut token) = tokens.next() {
        // Any white space or comment between two tokens becomes one space.
        if previous_end.is_some_and(|end| token.span.start > end) {
            output.push(' ');
        }
        // A sign is replaced together with its number.
        if lexeme(token) == "-" && !context.follows_operand() {
            token = tokens.next_if(|next| next.kind == TokenKind::Number).unwrap_or(token);
        }
        let following = tokens.clone().map(lexeme);
        let is_number = token.kind == TokenKind::Number && !context.keeps_number(following);
        if is_number || matches!(token.kind, TokenKind::StringLiteral(_)) {
            // A name can contain `$`, so `like'a'` must not become the one word `like$1`.
            if output.ends_with(char::is_alphanumeric) {
                output.push(' ');
            }
            last_number += 1;
            output += &format!("${last_number}");
        } else {
            output += lexeme(token);
        }
        context.advance(lexeme(token));
        previous_end = Some(token.span.end);
    }
    Ok(output)
}

/// Tracks enough of the syntax to tell values from the numbers that are part of a statement.
#[derive(Clone, Default)]
pub struct LiteralContext {
    /// The previous lexeme, in lower case.
    previous: String,
    /// The lexeme before `previous`, in lower case.
    before_previous: String,
    /// The construct within the innermost parentheses or brackets.
    construct: Construct,
    /// The construct around each open parenthesis or bracket, innermost last.
    outer_constructs: Vec<Construct>,
    /// The construct around every parenthesis or bracket so far, including the closed ones. A
    /// position in this list is the *number* of that parenthesis.
    openings: Vec<Construct>,
    /// The result of `find_whole_items`, which is computed at most once.
    whole_items: OnceCell<Vec<bool>>,
}

/// The kinds of syntax that differ in whether a number in them is a value.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Construct {
    /// A list of sort keys, group keys or type modifiers.
    List,
    /// Parentheses at the start of an item of such a list, as in `GROUP BY (1)` or `ROLLUP (1, 2)`.
    /// The value is the number of the opening parenthesis.
    Parenthesized(usize),
    #[default]
    Other,
}

/// Whether a lexeme after an operand makes that operand a part of a larger expression.
fn continues_expression(lexeme: &str) -> bool {
    const OPERATORS: [&str; 7] = ["and", "between", "in", "is", "like", "not", "or"];
    if lexeme.starts_with(char::is_alphabetic) {
        OPERATORS.iter().any(|operator| lexeme.eq_ignore_ascii_case(operator))
    } else {
        !matches!(lexeme, "," | ")" | ";")
    }
}

impl LiteralContext {
    #[must_use]
    pub fn previous(&self) -> &str {
        &self.previous
    }

    /// Whether a number here is a column position or a type modifier, as in `ORDER BY 1` or
    /// `varchar(10)`, and so is not a value. The lexemes `following` the number are needed because
    /// it must be a whole item: `ORDER BY (1)` has a position, but `ORDER BY (1) = id` has a value.
    #[must_use]
    pub fn keeps_number<'t>(&self, following: impl Iterator<Item = &'t str>) -> bool {
        let mut following = following.peekable();
        if !self.starts_item() || following.peek().copied().is_some_and(continues_expression) {
            return false;
        }
        let Construct::Parenthesized(opening) = self.construct else { return true };
        self.whole_items.get_or_init(|| self.find_whole_items(following)).get(opening)
            == Some(&true)
    }

    /// Finds out, for each parenthesis of the text, whether it holds a whole item of a list. It
    /// does unless an operator follows it or one of the parentheses around it.
    ///
    /// One pass over the `following` lexemes answers this for all later numbers too. Searching for
    /// the closing parenthesis from each number would take quadratic time on `(1, 2, 3, ...)`.
    fn find_whole_items<'t>(&self, following: impl Iterator<Item = &'t str>) -> Vec<bool> {
        let mut ahead = self.clone();
        let mut closed_without_operator = BTreeSet::new();
        let mut following = following.peekable();
        while let Some(lexeme) = following.next() {
            if let Construct::Parenthesized(opening) = ahead.construct
                && matches!(lexeme, ")" | "]")
                && !following.peek().copied().is_some_and(continues_expression)
            {
                closed_without_operator.insert(opening);
            }
            ahead.advance(lexeme);
        }
        let mut is_whole: Vec<bool> = Vec::new();
        for (opening, outer) in ahead.openings.into_iter().enumerate() {
            let is_outer_whole = match outer {
                Construct::Parenthesized(outer_opening) => is_whole[outer_opening],
                Construct::List | Construct::Other => true,
            };
            is_whole.push(is_outer_whole && closed_without_operator.contains(&opening));
        }
        is_whole
    }

    /// Whether the next token starts a sort key, a group key or a type modifier.
    fn starts_item(&self) -> bool {
        self.construct != Construct::Other
            && matches!(&*self.previous, "by" | "," | "(" | "rollup" | "cube" | "sets")
    }

    /// Whether a `-` or `?` here is a binary operator.
    #[must_use]
    pub fn follows_operand(&self) -> bool {
        // Names, numbers, strings, parameters and closing brackets all contain such a character.
        let ends_value =
            self.previous.contains(|ch: char| ch.is_alphanumeric() || "_$'\"`)]".contains(ch));
        let is_keyword_before_operand = match (&*self.before_previous, &*self.previous) {
            // Any word after a dot is a name, and NULL and the END of CASE complete a value.
            (".", _) | (_, "null" | "end") => false,
            // These words are keywords only in such phrases, and may otherwise name columns.
            ("time", "zone") | ("fetch", "first" | "next") => true,
            (pattern, "escape") => pattern.starts_with(['$', '\'', ')']),
            (_, word) => crate::Parser::is_reserved(word),
        };
        ends_value && !is_keyword_before_operand
    }

    /// Moves past the token with the text `lexeme`.
    pub fn advance(&mut self, lexeme: &str) {
        let wraps_item = lexeme == "(" && self.starts_item();
        let opens_list = match &*self.previous {
            "order" | "group" => lexeme.eq_ignore_ascii_case("by"),
            "on" => self.before_previous == "distinct" && lexeme == "(",
            "numeric" | "decimal" | "char" | "character" | "varchar" | "varying" | "time"
            | "timestamp" | "timestamptz" => lexeme == "(",
            _ => false,
        };
        core::mem::swap(&mut self.before_previous, &mut self.previous);
        self.previous.clear();
        self.previous += lexeme;
        self.previous.make_ascii_lowercase();
        let opening = self.openings.len();
        if matches!(lexeme, "(" | "[") {
            self.outer_constructs.push(self.construct);
            self.openings.push(self.construct);
        }
        self.construct = match &*self.previous {
            _ if opens_list => Construct::List,
            _ if wraps_item => Construct::Parenthesized(opening),
            ")" | "]" => self.outer_constructs.pop().unwrap_or_default(),
            // A list also ends at a keyword that starts another clause.
            "(" | "[" | "select" | "values" | "limit" | "returning" | ";" => Construct::Other,
            _ => self.construct,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::LiteralContext;
    use alloc::format;
    use alloc::vec::Vec;

    #[test]
    fn the_lookahead_is_linear_in_the_length_of_the_text() {
        let flat = format!("order by ( {}1 )", "1 , ".repeat(1_000));
        let nested = format!("order by {}1{}", "( 1 , ".repeat(1_000), " )".repeat(1_000));
        for text in [flat, nested] {
            let lexemes: Vec<&str> = text.split(' ').collect();
            let (mut context, mut lexemes_read) = (LiteralContext::default(), 0);
            for (position, lexeme) in lexemes.iter().enumerate() {
                let following = lexemes[position + 1..].iter().inspect(|_| lexemes_read += 1);
                assert!(*lexeme != "1" || context.keeps_number(following.copied()));
                context.advance(lexeme);
            }
            assert!(lexemes_read < 2 * lexemes.len(), "{lexemes_read}");
        }
    }
}
