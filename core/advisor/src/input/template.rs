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
use shardlab_sql::parse::LiteralContext;
use shardlab_sql::quote_literal;

pub(super) const TIME_UNITS: [&str; 9] =
    ["epoch", "year", "quarter", "month", "week", "day", "hour", "minute", "second"];
const SEQUENCE_FUNCTIONS: [&str; 3] = ["nextval", "currval", "setval"];
/// The types whose names may precede a string, as in `DATE '2025-01-31'`.
const LITERAL_TYPES: [&str; 8] =
    ["date", "time", "timestamp", "timestamptz", "interval", "uuid", "json", "jsonb"];
/// Since PostgreSQL 18, `pg_stat_statements` prints this in place of a list's further items.
const SQUASHED_LIST: &str = "/*, ... */";

/// SQL literals by placeholder, such as `$1` or `:name`.
pub(super) type Bindings = BTreeMap<String, String>;

/// The origin of an argument.
pub enum Slot {
    /// A value that was written in the statement, as an SQL literal.
    Literal(String),
    /// The name of a placeholder, whose value must be looked up in the call's `Bindings`.
    Placeholder(String),
}

/// A statement that has been separated from its values.
pub struct Parameterized {
    pub template: String,
    /// The origin of each parameter's value; the first is that of `$1`.
    pub slots: Vec<Slot>,
}

/// Replaces each `$n` of a template. Those without an argument stay.
#[must_use]
pub fn instantiate(sql: &str, arguments: &[String]) -> String {
    rewrite(sql, |token| argument_of(token, arguments).cloned())
}

/// The number of bytes that [`instantiate`] would insert. A template can use one long argument many
/// times, so this may far exceed the combined size of the template and its arguments.
#[must_use]
pub fn inserted_bytes(sql: &str, arguments: &[String]) -> usize {
    let inserted = scan(sql).filter_map(|token| argument_of(&token, arguments));
    inserted.map(String::len).fold(0, usize::saturating_add)
}

/// The argument that `token` stands for, if it is a `$n` and there are that many arguments.
fn argument_of<'a>(token: &Token<'_>, arguments: &'a [String]) -> Option<&'a String> {
    let number: usize = token.text.strip_prefix('$')?.parse().ok()?;
    arguments.get(number.checked_sub(1)?)
}

/// Replaces the tokens for which `replace` returns a text.
pub(super) fn rewrite(sql: &str, mut replace: impl FnMut(&Token<'_>) -> Option<String>) -> String {
    let mut output = String::with_capacity(sql.len());
    let mut copied_bytes = 0;
    for token in scan(sql) {
        let Some(text) = replace(&token) else { continue };
        output += &sql[copied_bytes..token.start];
        // A minus sign must not merge with an operator or start a comment.
        if text.starts_with('-') && output.ends_with(|last| !" (,".contains(last)) {
            output.push(' ');
        }
        output += &text;
        copied_bytes = token.end();
    }
    output + &sql[copied_bytes..]
}

/// Whether a string after `prefix` is the name of a sequence.
pub(super) fn expects_sequence(prefix: &str) -> bool {
    let Some(call) = prefix.trim_end().strip_suffix('(') else { return false };
    let is_separator = |symbol: char| !symbol.is_alphanumeric() && symbol != '_';
    let name = call.trim_end().rsplit(is_separator).next().unwrap_or_default();
    SEQUENCE_FUNCTIONS.iter().any(|function| function.eq_ignore_ascii_case(name))
}

/// Replaces literals and placeholders with `$n`, numbered by first occurrence, drops comments and
/// collapses white space.
#[must_use]
pub fn parameterize(sql: &str, syntax: Syntax) -> Parameterized {
    let mut builder =
        Builder { syntax, sql: String::with_capacity(sql.len()), ..Builder::default() };
    let mut tokens = syntax.scan(sql);
    let mut previous_end = None;
    while let Some(token) = tokens.next() {
        let gap = previous_end.map_or("", |end: usize| &sql[end..token.start]);
        if gap.trim() == SQUASHED_LIST {
            // With one item, the list would seem to reach only one shard.
            builder.sql += ", ";
            builder.push_slot(builder.anonymous_placeholder());
        } else if !gap.is_empty() {
            builder.sql.push(' ');
        }
        builder.push(token, &mut tokens);
        // `push` may have consumed further tokens.
        previous_end = Some(sql.len() - tokens.rest().len());
    }
    Parameterized { template: builder.sql, slots: builder.slots }
}

/// A template under construction.
#[derive(Default)]
struct Builder {
    syntax: Syntax,
    sql: String,
    slots: Vec<Slot>,
    /// The parameter number of each placeholder, so that a repeated placeholder keeps its number.
    numbers: BTreeMap<String, usize>,
    /// Follows the preceding tokens, to tell a value from a position such as that in `ORDER BY 1`.
    context: LiteralContext,
    /// Whether the previous token opened a subscript. In `tags[:count]`, the colon is that of a
    /// slice, whereas `ARRAY[:count]` has a placeholder.
    is_at_subscript_start: bool,
}

impl Builder {
    /// Appends `token`, or a parameter if a value starts there. Consumes the value's other tokens
    /// from `rest`.
    fn push<'t>(&mut self, mut token: Token<'t>, rest: &mut Scanner<'t>) {
        let prefix = self.is_literal_prefix(token, rest).then_some(token.text);
        if prefix.is_some() {
            token = rest.next().unwrap_or(token);
        }
        let slot = self.slot(token, rest);
        self.is_at_subscript_start =
            token.is("[") && self.context.follows_operand() && self.context.previous() != "array";
        if let Some(slot) = slot {
            self.push_slot(slot);
            // `DATE '…'` becomes `$1::DATE`, whereas a character set such as `_utf8` is dropped.
            if let Some(data_type) = prefix.filter(|prefix| !prefix.starts_with('_')) {
                self.sql.extend(["::", data_type]);
            }
            // The context only needs to know that an operand stood here.
            self.context.advance("$1");
            return;
        }
        // MySQL's backticks and its aliases in single quotes become standard quoted names.
        let is_string_alias = token.class == Class::Text && self.context.previous() == "as";
        if token.text.starts_with('`') || is_string_alias {
            self.sql.extend(["\"", &token.value(self.syntax).replace('"', "\"\""), "\""]);
        } else {
            self.sql += token.text;
        }
        self.context.advance(token.text);
    }

    /// Finds `DATE '…'` and MySQL's `_utf8'…'`, neither of which accepts a parameter.
    fn is_literal_prefix(&self, token: Token<'_>, rest: &Scanner<'_>) -> bool {
        let is_character_set = self.syntax == Syntax::MySql && token.text.starts_with('_');
        if !token.is_any(&LITERAL_TYPES) && !is_character_set {
            return false;
        }
        let mut ahead = rest.clone();
        let has_value =
            ahead.next().is_some_and(|value| matches!(value.class, Class::Text | Class::Parameter));
        // A unit, as in `INTERVAL '1' DAY`, could not follow a cast, so that form stays as it is.
        has_value && !ahead.next().is_some_and(|unit| unit.is_any(&TIME_UNITS))
    }

    /// Whether a value may come next, so that `-`, `?`, `:` or `%` would not be a binary operator.
    fn expects_operand(&self) -> bool {
        // A value also follows these keywords, which the context may take for names.
        !self.context.follows_operand()
            || matches!(self.context.previous(), "like" | "ilike" | "interval")
    }

    /// The argument that starts at `token`, if any. Consumes its further tokens from `rest`.
    fn slot(&self, token: Token<'_>, rest: &mut Scanner<'_>) -> Option<Slot> {
        match token.class {
            // An alias and the name of a sequence are not data.
            Class::Text if self.context.previous() == "as" || expects_sequence(&self.sql) => None,
            Class::Text => Some(Slot::Literal(quote_literal(&token.value(self.syntax)))),
            Class::Number if !self.context.keeps_number(rest.clone().map(|next| next.text)) => {
                Some(Slot::Literal(token.text.into()))
            }
            // `$01` and `$001` both mean `$1`. If each spelling had a slot of its own, a short
            // statement could make a call hold many copies of one long value.
            Class::Parameter => Some(Slot::Placeholder(match token.text.strip_prefix("$0") {
                Some(digits) => format!("${}", digits.trim_start_matches('0')),
                None => token.text.into(),
            })),
            // The log has cut the statement short, so the value is unknown.
            Class::Unterminated => Some(self.anonymous_placeholder()),
            _ => self.slot_at_symbol(token, rest),
        }
    }

    /// Recognizes a negative number, and the placeholders `?`, `%s` and `:name`.
    fn slot_at_symbol(&self, token: Token<'_>, rest: &mut Scanner<'_>) -> Option<Slot> {
        if !matches!(token.text, "-" | "?" | ":" | "%") || !self.expects_operand() {
            return None;
        }
        match token.text {
            // `@?` is an operator on JSON.
            "?" if self.context.previous() != "@" => Some(self.anonymous_placeholder()),
            "%" if rest.eat("s") => Some(self.anonymous_placeholder()),
            "-" if rest.peek()?.class == Class::Number => {
                Some(Slot::Literal(format!("-{}", rest.next()?.text)))
            }
            ":" if !self.is_at_subscript_start && rest.peek()?.class == Class::Word => {
                Some(Slot::Placeholder(format!(":{}", rest.next()?.text)))
            }
            _ => None,
        }
    }

    /// A placeholder with a name that no other has, so that it gets a parameter of its own.
    fn anonymous_placeholder(&self) -> Slot {
        Slot::Placeholder(format!("?{}", self.slots.len()))
    }

    /// Appends the parameter that stands for `slot`.
    fn push_slot(&mut self, slot: Slot) {
        let unused_number = self.slots.len() + 1;
        let number = match &slot {
            Slot::Placeholder(name) => *self.numbers.entry(name.clone()).or_insert(unused_number),
            Slot::Literal(_) => unused_number,
        };
        // A repeated placeholder already has its slot.
        if number == unused_number {
            self.slots.push(slot);
        }
        // Without a space, `$1` would become a part of the preceding word.
        if self.sql.ends_with(char::is_alphanumeric) {
            self.sql.push(' ');
        }
        self.sql += &format!("${number}");
    }
}
