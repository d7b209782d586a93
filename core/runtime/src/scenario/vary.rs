//! Parameter sweeps, which derive one scenario for each value of a parameter.
//!
//! Any option of any lab can be swept, because the substitution works on the text and knows nothing
//! of what the option means. It finds each mention of the parameter's name, and replaces the value
//! next to it. For example, `vary nodes 1 2 4` turns `raft 3 nodes` into `raft 1 nodes`, `raft 2
//! nodes` and `raft 4 nodes`. The original scenario still runs as written.

use super::ast::Scenario;
use super::diagnostics::SourceLocation;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::text::Diagnostic;
use shardlab_base::text::quantity::parse_quantity;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::{Line, Token, TokenKind, tokenize};

pub const MAX_VALUES: usize = 24;

/// Statements in which a mention of the parameter is never substituted.
const IGNORED_STATEMENTS: [&str; 6] = ["title", "summary", "tags", "expect", "evidence", "vary"];

/// A parsed `vary` statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VarySpec {
    pub parameter: String,
    /// The values as text, with ranges expanded.
    pub values: Vec<String>,
    /// The one-based line of the statement.
    pub line: u32,
}

/// One of the scenarios that a sweep runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variant {
    /// The value of the parameter, as written.
    pub value: String,
    /// The scenario with that value substituted.
    pub text: String,
}

fn is_quantity(token: &Token<'_>) -> bool {
    token.raw.starts_with(|character: char| character.is_ascii_digit())
}

/// Expands a range by doubling, and always ends with its upper bound: `1..6` is 1 2 4 6. Any other
/// word stands for itself, as does a range that does not ascend from a positive integer.
fn expand_range(word: &str) -> Vec<String> {
    doubling_values(word).unwrap_or_else(|| Vec::from([String::from(word)]))
}

/// The values of a range; `None` if `word` is not a range that can be doubled.
fn doubling_values(word: &str) -> Option<Vec<String>> {
    let (low, high) = word.split_once("..")?;
    // `millionths` is a quantity's magnitude in fixed point, so `500ms` compares with `2s`.
    let (from, to) = (parse_quantity(low)?, parse_quantity(high)?);
    let low = low.replace('_', "");
    let digit_count = low.bytes().take_while(u8::is_ascii_digit).count();
    let (digits, unit) = low.split_at(digit_count);
    let number: u64 = digits.parse().ok()?;
    if number == 0
        || unit.starts_with('.')
        || from.unit != to.unit
        || from.millionths >= to.millionths
    {
        return None;
    }
    let mut values = Vec::new();
    let mut factor = 1_i64;
    while values.len() <= MAX_VALUES && from.millionths.saturating_mul(factor) < to.millionths {
        values.push(format!("{}{unit}", number.saturating_mul(factor as u64)));
        factor = factor.saturating_mul(2);
    }
    values.push(String::from(high));
    Some(values)
}

pub(super) fn parse_vary(reader: &mut Reader<'_, '_>, scenario: &mut Scenario) -> ParseResult<()> {
    let line = reader.line().number;
    reader.next_token();
    let parameter = String::from(reader.word("a parameter, such as `nodes` or `rate`")?);
    let mut values: Vec<String> = Vec::new();
    while let Some(token) = reader.next_token() {
        if token.raw != "," {
            values.extend(expand_range(token.raw));
        }
    }
    if values.len() < 2 {
        return reader
            .fail(format!("expected at least two values, as in `vary {parameter} 1 2 4`"));
    }
    if values.len() > MAX_VALUES {
        return reader.fail(format!("too many values (at most {MAX_VALUES})"));
    }
    if scenario.vary.is_some() {
        return reader.fail(String::from("only one `vary` statement is allowed"));
    }
    scenario.vary = Some(VarySpec { parameter, values, line });
    Ok(())
}

/// Byte ranges of the parameter's values in the source.
fn value_spans(lines: &[Line<'_>], parameter: &str) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    for line in lines {
        let tokens = &line.tokens;
        if tokens.first().is_none_or(|head| IGNORED_STATEMENTS.contains(&head.raw)) {
            continue;
        }
        // `rate` is not a keyword; it stands for the `100/s` of a `traffic` statement.
        if parameter == "rate" {
            if tokens.iter().any(|token| token.raw == "traffic") {
                let rate =
                    tokens.iter().find(|token| is_quantity(token) && token.raw.ends_with("/s"));
                spans.extend(rate.map(byte_range));
            }
            continue;
        }
        for (index, token) in tokens.iter().enumerate() {
            if token.raw == parameter && token.kind == TokenKind::Word {
                spans.extend(option_value(tokens, index).map(byte_range));
            }
        }
    }
    spans
}

/// The value of the option named by `tokens[name_index]`. It either precedes the name, as in
/// `3 nodes`, or follows it, as in `latency 2ms`.
fn option_value<'a, 't>(tokens: &'a [Token<'t>], name_index: usize) -> Option<&'a Token<'t>> {
    let earlier = &tokens[..name_index];
    // In `at 1s lose 5%`, the quantity before `lose` belongs to the timing clause.
    let follows_time =
        matches!(earlier, [keyword, _time] if matches!(keyword.raw, "at" | "after" | "every"));
    let preceding = earlier.last().filter(|token| is_quantity(token) && !follows_time);
    let following = tokens.get(name_index + 1).filter(|token| token.kind != TokenKind::Punct);
    // In `disk write 200us sync 2ms`, the quantity before `sync` is the value of `write`. In
    // `ring 3 nodes`, the word before the quantity is the statement's keyword, which takes none.
    let follows_other_option =
        matches!(earlier, [_keyword, .., option, _value] if option.kind == TokenKind::Word);
    if follows_other_option && following.is_some_and(is_quantity) {
        following
    } else {
        preceding.or(following)
    }
}

fn byte_range(token: &Token<'_>) -> Range<usize> {
    token.start as usize..token.end() as usize
}

/// Reports a parameter that does not occur in the scenario.
pub(super) fn check(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    let Some(vary) = &scenario.vary else { return };
    if let Some(line) = lines.iter().find(|line| line.number == vary.line)
        && let Some(token) = line.tokens.get(1)
        && value_spans(lines, &vary.parameter).is_empty()
    {
        let message = format!(
            "parameter `{}` does not occur in the scenario; name an option that has a value, as \
             in `3 nodes` or `latency 2ms`, or `rate` for the traffic rate",
            vary.parameter
        );
        diagnostics.push(SourceLocation::of_token(line, *token).error(message));
    }
}

/// One scenario for each value of the `vary` statement; empty if there is no such statement.
#[must_use]
pub fn variants(labs: Registry, text: &str) -> Vec<Variant> {
    let scenario = super::parse(labs, text).scenario;
    let Some(vary) = scenario.vary else { return Vec::new() };
    let lines = tokenize(text);
    let spans = value_spans(&lines, &vary.parameter);
    if spans.is_empty() {
        return Vec::new();
    }
    // Variants omit the `vary` line.
    let vary_line = lines.iter().position(|line| line.number == vary.line);
    let vary_bytes = vary_line.map_or(0..0, |index| {
        let next = lines.get(index + 1).map_or(text.len(), |next| next.start as usize);
        lines[index].start as usize..next
    });
    let substitute = |value: String| {
        let mut edits: Vec<(&Range<usize>, &str)> =
            spans.iter().map(|bytes| (bytes, value.as_str())).collect();
        edits.push((&vary_bytes, ""));
        edits.sort_by_key(|(bytes, _)| (bytes.start, bytes.end));
        let mut output = String::with_capacity(text.len());
        let mut copied_until = 0;
        for (bytes, replacement) in edits {
            output.push_str(text.get(copied_until..bytes.start).unwrap_or_default());
            output.push_str(replacement);
            copied_until = bytes.end.max(copied_until);
        }
        output.push_str(text.get(copied_until..).unwrap_or_default());
        Variant { value, text: output }
    };
    vary.values.into_iter().map(substitute).collect()
}
