//! Parameter sweeps: `vary nodes 1 2 4 8` derives one scenario per value. The original still runs
//! as written.

use super::ast::Scenario;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Diagnostic;
use shardlab_base::text::quantity::parse_quantity;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::{Line, Token, TokenKind, tokenize};

pub const MAX_VALUES: usize = 24;

/// Statements in which a mention of the parameter is never substituted.
const IGNORED_STATEMENTS: [&str; 5] = ["title", "summary", "tags", "expect", "vary"];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VarySpec {
    pub parameter: String,
    pub values: Vec<String>,
    pub line: u32,
}

fn is_quantity(token: &Token<'_>) -> bool {
    token.raw.starts_with(|character: char| character.is_ascii_digit())
}

/// Expands a range by doubling, and always ends with its upper bound: `1..6` is 1 2 4 6. Any other
/// word stands for itself, as does a range that does not ascend or whose first number is zero.
fn expand_range(word: &str) -> Vec<String> {
    let parse_range = || {
        let (low, high) = word.split_once("..")?;
        let (from, to) = (parse_quantity(low)?, parse_quantity(high)?);
        let first_non_digit = |word: &str| word.find(|character: char| !character.is_ascii_digit());
        let (number, unit) = low.split_at(first_non_digit(low).unwrap_or(low.len()));
        let number = number.parse::<u64>().ok().filter(|number| *number > 0)?;
        // `millionths` is a quantity's magnitude in fixed point, so `500ms` compares with `2s`.
        (from.unit == to.unit && from.millionths < to.millionths)
            .then_some((from, to, number, unit))
    };
    let Some((from, to, number, unit)) = parse_range() else {
        return Vec::from([String::from(word)]);
    };
    let mut values = Vec::new();
    let mut factor = 1_i64;
    while values.len() <= MAX_VALUES && from.millionths.saturating_mul(factor) < to.millionths {
        values.push(format!("{}{unit}", number.saturating_mul(factor as u64)));
        factor = factor.saturating_mul(2);
    }
    values.extend(word.split_once("..").map(|(_, high)| String::from(high)));
    values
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
fn value_spans(lines: &[Line<'_>], parameter: &str) -> Vec<(u32, u32)> {
    let mut spans = Vec::new();
    for line in lines {
        let tokens = &line.tokens;
        if tokens.first().is_none_or(|head| IGNORED_STATEMENTS.contains(&head.raw)) {
            continue;
        }
        // `rate` is not a keyword; it stands for the `100/s` of a `traffic` statement.
        if parameter == "rate" {
            let rate = tokens.iter().find(|token| is_quantity(token) && token.raw.ends_with("/s"));
            let is_traffic = tokens.iter().any(|token| token.raw == "traffic");
            spans.extend(rate.filter(|_| is_traffic).map(|token| (token.start, token.end())));
            continue;
        }
        for (index, token) in tokens.iter().enumerate() {
            if token.raw != parameter || token.kind != TokenKind::Word {
                continue;
            }
            let next = tokens.get(index + 1).filter(|next| next.kind != TokenKind::Punct);
            let before =
                index.checked_sub(1).map(|at| &tokens[at]).filter(|before| is_quantity(before));
            // A value either precedes its parameter (`3 nodes`) or follows it (`latency 2ms`). With
            // a quantity on both sides, as for `sync` in `disk write 200us sync 2ms`, the first one
            // belongs to the option two tokens back (`write`). At `index == 2`, the word two tokens
            // back is the statement's keyword (`ring` in `ring 3 nodes`), which takes no value.
            let value_follows = index > 2
                && tokens[index - 2].kind == TokenKind::Word
                && next.is_some_and(is_quantity);
            let value = if value_follows { next } else { before.or(next) };
            spans.extend(value.map(|value| (value.start, value.end())));
        }
    }
    spans
}

/// Reports a parameter that does not occur in the scenario.
pub(super) fn check(scenario: &Scenario, lines: &[Line<'_>], diagnostics: &mut Vec<Diagnostic>) {
    let Some(vary) = &scenario.vary else { return };
    let vary_line = lines.iter().find(|line| line.number == vary.line);
    if let Some((line, token)) = vary_line.and_then(|line| Some((line, line.tokens.get(1)?)))
        && value_spans(lines, &vary.parameter).is_empty()
    {
        let message = format!(
            "parameter `{}` does not occur in the scenario; name an option that has a value, as \
             in `3 nodes` or `latency 2ms`, or `rate` for the traffic rate",
            vary.parameter
        );
        Reader::new(line, diagnostics).error_at(
            (token.start, token.end()),
            message,
            /* suggestion */ None,
        );
    }
}

/// One (parameter value, scenario source) pair per value; empty without a sweep.
#[must_use]
pub fn variants(labs: Registry, text: &str) -> Vec<(String, String)> {
    let (scenario, _) = super::parse(labs, text);
    let Some(vary) = scenario.vary else { return Vec::new() };
    let lines = tokenize(text);
    let spans = value_spans(&lines, &vary.parameter);
    if spans.is_empty() {
        return Vec::new();
    }
    // Variants omit the `vary` line.
    let vary_line = lines.iter().position(|line| line.number == vary.line);
    let (vary_start, vary_end) = vary_line.map_or((0, 0), |index| {
        let next = lines.get(index + 1).map_or(text.len(), |next| next.start as usize);
        (lines[index].start as usize, next)
    });
    let substitute = |value: String| {
        let mut output = String::with_capacity(text.len());
        let mut copied_until = 0;
        let mut edits: Vec<(usize, usize, &str)> =
            spans.iter().map(|(from, to)| (*from as usize, *to as usize, value.as_str())).collect();
        edits.push((vary_start, vary_end, ""));
        edits.sort();
        for (from, to, replacement) in edits {
            output.push_str(text.get(copied_until..from).unwrap_or_default());
            output.push_str(replacement);
            copied_until = to.max(copied_until);
        }
        output.push_str(text.get(copied_until..).unwrap_or_default());
        (value, output)
    };
    vary.values.into_iter().map(substitute).collect()
}
