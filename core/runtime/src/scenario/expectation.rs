//! Parses expectations, such as `expect staleness(a) p99 < 200ms`.
//!
//! ```text
//! expect [not] [always | sometimes | eventually] assertion [within duration]
//! ```
//!
//! The assertion either names an invariant, or compares a metric with a number, a range or another
//! metric. Its subject, `a` in the example, is the cluster or node to measure, and defaults to all
//! clusters. Each lab contributes its own invariants and metrics through the `Registry`.
//!
//! Numbers are stored in millionths of their base unit, such as a second or a byte.

use super::aliases;
use super::ast::{
    Assertion, Comparison, Expectation, Expected, MetricName, Scenario, TemporalQuantifier,
};
use super::keywords::{
    find_invariant, invariants, is_duration, metric_definitions, metric_suffixes, metrics,
};
use super::removed;
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::quantity::{Quantity, Unit};
use shardlab_base::text::reader::{ErrorReported, ParseResult, Reader, parse_range};
use shardlab_base::text::token::Token;
use shardlab_base::text::{KeywordEntry, QuantityRange, Span};

pub(super) fn parse_expectation(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
) -> ParseResult<()> {
    let (labs, span) = (scenario.labs, reader.statement_span());
    // Skip the `expect` keyword.
    reader.next_token();
    let start = reader.position();
    let negated = reader.accept("not");
    let mut quantifier = parse_quantifier(reader);
    let assertion = parse_assertion(labs, reader)?;
    if reader.accept("within") {
        let time_limit = reader.duration("a time limit")?;
        let TemporalQuantifier::Eventually(limit) = &mut quantifier else {
            return reader.fail(String::from("`within` requires `eventually`"));
        };
        *limit = Some(time_limit);
    }
    let words: Vec<&str> = reader.line().tokens[start..].iter().map(|token| token.raw).collect();
    let text = words.join(" ");
    scenario.expectations.push(Expectation { span, text, negated, quantifier, assertion });
    Ok(())
}

fn parse_quantifier(reader: &mut Reader<'_, '_>) -> TemporalQuantifier {
    if reader.accept("always") {
        TemporalQuantifier::Always
    } else if reader.accept("sometimes") {
        TemporalQuantifier::Sometimes
    } else if reader.accept("eventually") {
        TemporalQuantifier::Eventually(None)
    } else {
        TemporalQuantifier::AtEnd
    }
}

/// Parses an invariant, such as `durable(a)`, or a comparison, such as `lost = 0`.
fn parse_assertion(labs: Registry, reader: &mut Reader<'_, '_>) -> ParseResult<Assertion> {
    let Some(first) = reader.next_token() else {
        return reader.expected_next("an invariant or a comparison, such as `lost = 0`");
    };
    let Term { word, subject } = Term::split(first.raw);
    let word = aliases::resolve(aliases::INVARIANTS, word);
    // A keyword that names both an invariant and a metric means the metric if it is compared.
    let has_comparison = reader.peek().is_some_and(|token| token.raw != "within");
    if find_invariant(labs, word).is_some() && !has_comparison {
        return Ok(Assertion::Invariant(String::from(word), subject.map(String::from)));
    }
    let metric = parse_metric(labs, reader, first)?;
    let comparison = parse_comparison(labs, reader, &metric.keyword)?;
    let expected = parse_expected(labs, reader, &metric.keyword, comparison)?;
    Ok(Assertion::Metric { metric, comparison, expected })
}

/// Parses the operator that follows `metric`.
fn parse_comparison(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    metric: &str,
) -> ParseResult<Comparison> {
    let Some(operator) = reader.next_token() else {
        return reader.expected_next(&format!("a comparison, such as `{metric} = 0`"));
    };
    // Operators from other languages, such as `==`, lex as two adjacent tokens.
    let mut spelling = String::from(operator.raw);
    if let Some(next) = reader.peek()
        && next.start == operator.end()
        && matches!(next.raw, "=" | "<" | ">" | "!")
    {
        reader.next_token();
        spelling.push_str(next.raw);
    }
    match spelling.as_str() {
        "=" => Ok(Comparison::Equal),
        "!=" => Ok(Comparison::NotEqual),
        "<" => Ok(Comparison::Less),
        "<=" => Ok(Comparison::AtMost),
        ">" => Ok(Comparison::Greater),
        ">=" => Ok(Comparison::AtLeast),
        "in" => Ok(Comparison::InRange),
        raw => unknown_operator(labs, reader, metric, Token { raw, ..operator }),
    }
}

/// Reports a token that is not an operator, and guesses what was meant.
fn unknown_operator<T>(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    metric: &str,
    operator: Token<'_>,
) -> ParseResult<T> {
    let spelling = operator.raw;
    let suffixes: Vec<_> = metric_suffixes(labs, metric).collect();
    let suggestion = match spelling {
        "==" | "is" => "=",
        "<>" | "=!" => "!=",
        "=<" => "<=",
        "=>" => ">=",
        // A word in place of the operator may be a misspelled suffix such as `p99`.
        _ if spelling.starts_with(char::is_alphabetic) && !suffixes.is_empty() => {
            return reader.fail_unknown_keyword("metric", operator, &suffixes);
        }
        _ => {
            return reader.fail(format!(
                "expected one of `=`, `!=`, `<`, `<=`, `>`, `>=`, `in`, found `{spelling}`"
            ));
        }
    };
    let message = format!("unknown operator `{spelling}`; did you mean `{suggestion}`?");
    let span = Span { start: operator.start, end: reader.span().end };
    reader.error_at(span, message, Some(suggestion));
    Err(ErrorReported)
}

/// Parses the right-hand side of a comparison with `metric`.
fn parse_expected(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    metric: &str,
    comparison: Comparison,
) -> ParseResult<Expected> {
    if comparison == Comparison::InRange {
        let word = reader.word("a range, such as `18%..22%`")?;
        return match parse_range(word) {
            Some(QuantityRange { low, high }) => {
                check_bound(labs, reader, metric, low)?;
                check_bound(labs, reader, metric, high)?;
                Ok(Expected::Range(low.millionths, high.millionths))
            }
            None => reader.expected("a range, such as `18%..22%`"),
        };
    }
    let is_number =
        reader.peek_text().starts_with(|first: char| first.is_ascii_digit() || first == '-');
    if is_number {
        let number = reader.quantity("a number")?;
        check_bound(labs, reader, metric, number)?;
        return Ok(Expected::Number(number.millionths));
    }
    match reader.next_token() {
        Some(token) => Ok(Expected::Metric(parse_metric(labs, reader, token)?)),
        None => reader.expected_next("a number or a metric"),
    }
}

/// A bound must be stored exactly. Durations, and only durations, need a time unit, unless they are
/// zero.
fn check_bound(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    metric: &str,
    number: Quantity,
) -> ParseResult<()> {
    if number.is_truncated {
        return reader.fail(String::from(
            "this bound has too many decimals; the smallest step is 0.000001, 0.0001% or 1us",
        ));
    }
    let (expects_time, is_time) = (is_duration(labs, metric), number.unit == Unit::Time);
    if expects_time == is_time || number.millionths == 0 {
        return Ok(());
    }
    reader.fail(if expects_time {
        format!("`{metric}` is a duration; add a time unit, as in `200ms`")
    } else {
        format!("`{metric}` is not a duration; remove the time unit")
    })
}

/// Parses a metric name, whose parts may be separate words: `staleness p99` is `staleness-p99`.
pub(super) fn parse_metric(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    token: Token<'_>,
) -> ParseResult<MetricName> {
    let Term { word, mut subject } = Term::split(token.raw);
    let mut name = String::from(word);
    while let Some(next) = reader.peek() {
        let Term { word, subject: next_subject } = Term::split(next.raw);
        let word = if word == "p99.9" { "p999" } else { word };
        let extended_name = format!("{name}-{word}");
        if !is_metric(labs, &extended_name) && !is_metric_prefix(labs, &extended_name) {
            break;
        }
        reader.next_token();
        name = extended_name;
        subject = next_subject.or(subject);
    }
    if is_metric(labs, &name) {
        let word = String::from(aliases::resolve(aliases::METRICS, &name));
        return Ok(MetricName { keyword: word, subject: subject.map(String::from) });
    }
    if find_invariant(labs, aliases::resolve(aliases::INVARIANTS, &name)).is_some() {
        return reader.fail(format!(
            "expected a metric, found invariant `{name}`; write `expect {name}` without a \
             comparison"
        ));
    }
    let without_subject = Token { raw: word, ..token };
    removed::reject(reader, without_subject)?;
    let mut known = Vec::from_iter(metrics(labs).map(KeywordEntry::keyword_doc));
    known.extend(invariants(labs).map(KeywordEntry::keyword_doc));
    reader.fail_unknown_keyword("metric", without_subject, &known)
}

/// Every word that names a metric, including legacy aliases. Some occur more than once.
fn metric_names(labs: Registry) -> impl Iterator<Item = &'static str> {
    let legacy_names = aliases::METRICS.iter().map(|alias| alias.spelling);
    metric_definitions(labs).map(|metric| metric.keyword).chain(legacy_names)
}

fn is_metric(labs: Registry, word: &str) -> bool {
    metric_names(labs).any(|name| name == word)
}

/// Whether further words can extend `prefix` to a metric name or alias.
fn is_metric_prefix(labs: Registry, prefix: &str) -> bool {
    metric_names(labs)
        .any(|name| name.strip_prefix(prefix).is_some_and(|rest| rest.starts_with('-')))
}

/// A word with an optional subject in parentheses, such as `moved(b)`.
pub(super) struct Term<'t> {
    pub(super) word: &'t str,
    pub(super) subject: Option<&'t str>,
}

impl<'t> Term<'t> {
    pub(super) fn split(raw: &'t str) -> Self {
        match raw.strip_suffix(')').and_then(|raw| raw.split_once('(')) {
            Some((word, subject)) => Self { word, subject: Some(subject) },
            None => Self { word: raw, subject: None },
        }
    }
}
