//! Separates a statement into a template and its values, and joins them again.
//!
//! Calls that differ only in their values should be counted and analyzed together. `parameterize`
//! replaces each literal and each driver's placeholder with a numbered parameter. For example,
//! `WHERE id = 7 AND name = :name` becomes `WHERE id = $1 AND name = $2`, with one `Slot` for the
//! literal `7` and one for the placeholder `:name`. `instantiate` puts arguments back in.
//!
//! Both work on tokens, so they also handle statements that the engine cannot parse.

use super::scanner::{Class, Scanner, Syntax, Token, scan};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write;
use shardlab_sql::parse::LiteralContext;
use shardlab_sql::quote_literal;

pub(super) const TIME_UNITS: [&str; 9] =
    ["epoch", "year", "quarter", "month", "week", "day", "hour", "minute", "second"];
const SEQUENCE_FUNCTIONS: [&str; 3] = ["nextval", "currval", "setval"];
const LITERAL_TYPES: [&str; 8] =
    ["date", "time", "timestamp", "timestamptz", "interval", "uuid", "json", "jsonb"];

/// SQL literals by placeholder, such as `$1` or `:name`.
pub(super) type Bindings = BTreeMap<String, String>;

/// The origin of an argument.
pub(super) enum Slot {
    /// A value that was written in the statement, as an SQL literal.
    Literal(String),
    /// The name of a placeholder, whose value must be looked up in the call's `Bindings`.
    Placeholder(String),
}

/// Replaces each `$n` of a template. Those without an argument stay.
#[must_use]
pub fn instantiate(sql: &str, arguments: &[String]) -> String {
    rewrite(sql, |token| {
        let number: usize = token.text.strip_prefix('$')?.parse().ok()?;
        arguments.get(number.checked_sub(1)?).cloned()
    })
}

/// Replaces the tokens for which `replace` returns a text.
pub(super) fn rewrite(sql: &str, mut replace: impl FnMut(&Token<'_>) -> Option<String>) -> String {
    let (mut output, mut copied) = (String::with_capacity(sql.len()), 0);
    for token in scan(sql) {
        let Some(text) = replace(&token) else { continue };
        output += &sql[copied..token.start];
        // A minus sign must not merge with an operator or start a comment.
        if text.starts_with('-') && output.ends_with(|it| !" (,".contains(it)) {
            output.push(' ');
        }
        output += &text;
        copied = token.end();
    }
    output + &sql[copied..]
}

/// Whether a string after `prefix` is the name of a sequence.
pub(super) fn expects_sequence(prefix: &str) -> bool {
    prefix.trim_end().strip_suffix('(').is_some_and(|call| {
        let name = call
            .trim_end()
            .rsplit(|it: char| !it.is_alphanumeric() && it != '_')
            .next()
            .unwrap_or_default();
        SEQUENCE_FUNCTIONS.iter().any(|it| it.eq_ignore_ascii_case(name))
    })
}

/// Replaces literals and placeholders with `$n`, numbered by first occurrence, drops comments and
/// collapses white space.
pub(super) fn parameterize(sql: &str, syntax: Syntax) -> (String, Vec<Slot>) {
    let mut builder =
        Builder { syntax, sql: String::with_capacity(sql.len()), ..Builder::default() };
    let (mut tokens, mut end) = (syntax.scan(sql), usize::MAX);
    while let Some(token) = tokens.next() {
        if token.start > end {
            builder.sql.push(' ');
        }
        builder.push(token, &mut tokens);
        end = sql.len() - tokens.rest().len();
    }
    (builder.sql, builder.slots)
}

/// A template under construction.
#[derive(Default)]
struct Builder {
    syntax: Syntax,
    sql: String,
    slots: Vec<Slot>,
    /// The parameter number of each placeholder, so that a repeated placeholder keeps its number.
    numbers: BTreeMap<String, usize>,
    context: LiteralContext,
}

impl Builder {
    fn push<'t>(&mut self, mut token: Token<'t>, rest: &mut Scanner<'t>) {
        let prefix = self.is_literal_prefix(token, rest).then_some(token.text);
        if prefix.is_some() {
            token = rest.next().unwrap_or(token);
        }
        if let Some(slot) = self.slot(token, rest) {
            self.push_slot(slot);
            if let Some(data_type) = prefix.filter(|it| !it.starts_with('_')) {
                self.sql.extend(["::", data_type]);
            }
            return self.context.advance("$1");
        }
        if token.text.starts_with('`')
            || token.class == Class::Text && self.context.previous() == "as"
        {
            self.sql.extend(["\"", &token.value(self.syntax).replace('"', "\"\""), "\""]);
        } else {
            self.sql += token.text;
        }
        self.context.advance(token.text);
    }

    /// Finds `DATE '…'` and MySQL's `_utf8'…'`, neither of which accepts a parameter.
    fn is_literal_prefix(&self, token: Token<'_>, rest: &Scanner<'_>) -> bool {
        let mut ahead = rest.clone();
        (token.is_any(&LITERAL_TYPES)
            || self.syntax == Syntax::MySql && token.text.starts_with('_'))
            && ahead.next().is_some_and(|it| matches!(it.class, Class::Text | Class::Parameter))
            && !ahead.next().is_some_and(|it| it.is_any(&TIME_UNITS))
    }

    fn expects_operand(&self) -> bool {
        !self.context.follows_operand()
            || matches!(self.context.previous(), "like" | "ilike" | "interval")
    }

    /// The argument that starts at `token`, if any. Consumes its further tokens from `rest`.
    fn slot(&self, token: Token<'_>, rest: &mut Scanner<'_>) -> Option<Slot> {
        let anonymous = || Slot::Placeholder(format!("?{}", self.slots.len()));
        Some(match (token.class, token.text.as_bytes()) {
            (Class::Text, _) if self.context.previous() == "as" || expects_sequence(&self.sql) => {
                return None;
            }
            (Class::Text, _) => Slot::Literal(quote_literal(&token.value(self.syntax))),
            (Class::Number, _) if !self.context.keeps_number() => Slot::Literal(token.text.into()),
            (Class::Parameter, _) => Slot::Placeholder(token.text.into()),
            (Class::Unterminated, _) => anonymous(),
            (_, [symbol @ (b'-' | b'?' | b':' | b'%')]) if self.expects_operand() => match symbol {
                b'?' if self.context.previous() != "@" => anonymous(),
                b'%' if rest.eat("s") => anonymous(),
                b'-' if rest.peek()?.class == Class::Number => {
                    Slot::Literal(format!("-{}", rest.next()?.text))
                }
                b':' if rest.peek()?.class == Class::Word => {
                    Slot::Placeholder(format!(":{}", rest.next()?.text))
                }
                _ => return None,
            },
            _ => return None,
        })
    }

    fn push_slot(&mut self, slot: Slot) {
        let next = self.slots.len() + 1;
        let number = match &slot {
            Slot::Placeholder(name) => *self.numbers.entry(name.clone()).or_insert(next),
            Slot::Literal(_) => next,
        };
        if number == next {
            self.slots.push(slot);
        }
        if self.sql.ends_with(char::is_alphanumeric) {
            self.sql.push(' ');
        }
        let _ = write!(self.sql, "${number}");
    }
}

/// Finds the values that `example` has in the place of each `$n` of `query`.
pub(super) fn bindings_of_example(query: &str, example: &str) -> Option<Bindings> {
    let (mut expected, mut actual, mut bindings) = (scan(query), scan(example), Bindings::new());
    while let Some(token) = expected.next() {
        let first = actual.next()?;
        if token.class != Class::Parameter {
            first.is(token.text).then_some(())?;
            continue;
        }
        let (follower, mut depth, mut end) = (expected.peek(), first.nesting(), first.end());
        while actual
            .peek()
            .is_some_and(|next| depth > 0 || follower.is_none_or(|it| !it.is(next.text)))
        {
            let next = actual.next()?;
            (depth, end) = (depth + next.nesting(), next.end());
        }
        bindings.insert(token.text.into(), example[first.start..end].into());
    }
    Some(bindings)
}

/// A key for matching templates across files. It is equal for templates that differ only in
/// spelling, values and the lengths of lists.
pub(super) fn fingerprint(sql: &str) -> String {
    let is_significant = |it: &Token<'_>| match it.class {
        Class::Word => !it.is_any(&["null", "true", "false", "as"]),
        Class::Symbol => it.text.contains(['=', '<', '>', '+', '-', '*']),
        class => class == Class::QuotedName,
    };
    scan(sql)
        .filter(is_significant)
        .map(|it| it.name().unwrap_or_else(|| it.text.into()) + " ")
        .collect()
}
