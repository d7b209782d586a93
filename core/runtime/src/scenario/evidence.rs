//! The `evidence` declaration, which says what in a run answers the scenario's question.
//!
//! The last frame of a run rarely proves anything, because the cluster has recovered by then. A
//! scenario can therefore name the results that matter, and the picture in which to show them:
//!
//! ```text
//! evidence "Log truncations" truncated
//! evidence "Entries before the partition" committed at 2s
//! evidence "The old leader gives way" event "n1 truncates" from 4s
//! evidence verdict agreement
//! evidence at 4s, view nodes, node n1, entry n1@40..52
//! ```
//!
//! The declaration only points. It does not change the run, and every value is measured. Lines add
//! up, so that an edit which removes a cluster can remove the lines about it and keep the others.

use super::ast::{Assertion, Expectation, MetricName, Scenario};
use super::diagnostics::{SourceLocation, report, starts_with_keyword};
use super::expectation::{Term, parse_metric};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_base::text::token::TokenKind;
use shardlab_base::text::{Diagnostic, Line, ParseResult, Reader};

/// More claims do not fit side by side.
const MAX_CLAIMS: usize = 4;
const MAX_QUOTATIONS: usize = 5;
const MAX_TARGETS: usize = 16;
const VIEWS: [&str; 6] = ["nodes", "statements", "closeup", "messages", "history", "results"];
const OPTIONS: [&str; 10] =
    ["verdict", "at", "view", "node", "shard", "row", "entry", "transfer", "statement", "part"];

/// The sum of a scenario's `evidence` lines. The page derives what they omit from the verdicts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EvidenceSpec {
    pub claims: Vec<Claim>,
    pub quotations: Vec<Quotation>,
    /// The decisive moment.
    pub at: Option<Time>,
    /// The name of one of the page's views, such as `history`.
    pub view: Option<String>,
    pub targets: Vec<Target>,
}

/// One result that answers the scenario's question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// A metric's value.
    Metric { label: String, metric: MetricName, scope: Scope },
    /// The outcome of the first expectation about this invariant or metric.
    Verdict(MetricName),
}

/// The run and the time at which a claimed metric is measured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    WholeRun,
    /// This run, up to a time before its end.
    Until(Time),
    /// The whole run of the variant in which the `vary` parameter has this value.
    Variant(String),
}

/// A metric that the run must evaluate before its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading<'s> {
    pub metric: &'s MetricName,
    pub at: Time,
}

/// Points at an event that shows a step of the answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quotation {
    /// The meaning of the event, in the author's words.
    pub label: String,
    /// Part of the event's line in the log, which begins with the name of its node.
    pub words: String,
    /// The event is the first match in the second that begins at this time.
    pub from: Time,
}

/// Something in the picture to highlight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Target {
    Node(String),
    Shard(u64),
    /// A row, by its key.
    Row(String),
    /// Consecutive entries of one node's log.
    Entries {
        node: String,
        indexes: RangeInclusive<u64>,
    },
    /// A transfer between accounts, by the number under which it is listed, such as `2.1`.
    Transfer(String),
    /// The latest SQL statement of the client with this name.
    Statement(String),
    /// Any other part of a picture, by the name that the picture gives it, such as `table orders`.
    Part(String),
}

impl Scenario {
    /// The index of the first expectation about an invariant or metric. An invariant that the lab
    /// checks implicitly has none.
    #[must_use]
    pub fn expectation_about(&self, name: &MetricName) -> Option<usize> {
        self.expectations.iter().position(|Expectation { assertion, .. }| match assertion {
            Assertion::Invariant(keyword, subject) => {
                *keyword == name.keyword && *subject == name.subject
            }
            Assertion::Metric { metric, .. } => metric == name,
        })
    }
}

pub(super) fn parse_evidence(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
) -> ParseResult<()> {
    reader.next_token();
    // A line with an error contributes nothing.
    let mut spec = scenario.evidence.clone();
    loop {
        if reader.peek().is_some_and(|token| token.kind == TokenKind::Quoted) {
            let label = String::from(reader.text("a label")?);
            if reader.accept("event") {
                spec.quotations.push(parse_quotation(reader, label)?);
            } else if let Some(token) = reader.next_token() {
                let metric = parse_metric(scenario.labs, reader, token)?;
                spec.claims.push(Claim::Metric { label, metric, scope: parse_scope(reader)? });
            } else {
                return reader.expected_next("a metric, such as `p99`");
            }
        } else {
            parse_option(reader, &mut spec)?;
        }
        if spec.claims.len() > MAX_CLAIMS || spec.targets.len() > MAX_TARGETS {
            return reader.fail(format!(
                "evidence can show at most {MAX_CLAIMS} results and {MAX_TARGETS} highlights"
            ));
        }
        if spec.quotations.len() > MAX_QUOTATIONS {
            return reader.fail(format!("evidence can quote at most {MAX_QUOTATIONS} events"));
        }
        if !reader.accept(",") {
            scenario.evidence = spec;
            return Ok(());
        }
    }
}

fn parse_scope(reader: &mut Reader<'_, '_>) -> ParseResult<Scope> {
    Ok(if reader.accept("at") {
        Scope::Until(Time(reader.duration("a time")?.0))
    } else if reader.accept("with") {
        Scope::Variant(reader.word("a value of the `vary` statement")?.into())
    } else {
        Scope::WholeRun
    })
}

fn parse_quotation(reader: &mut Reader<'_, '_>, label: String) -> ParseResult<Quotation> {
    let words = String::from(reader.text("some words of the event")?);
    let from = if reader.accept("from") { Time(reader.duration("a time")?.0) } else { Time::ZERO };
    Ok(Quotation { label, words, from })
}

fn parse_option(reader: &mut Reader<'_, '_>, spec: &mut EvidenceSpec) -> ParseResult<()> {
    match reader.word("a quoted label and a metric, as in `\"Keys lost\" lost`")? {
        "verdict" => {
            let Term { word, subject } = Term::split(reader.word("an invariant or a metric")?);
            let name = MetricName { keyword: word.into(), subject: subject.map(String::from) };
            spec.claims.push(Claim::Verdict(name));
        }
        "at" => spec.at = Some(Time(reader.duration("a time")?.0)),
        "view" => spec.view = Some(reader.one_of(&VIEWS)?.into()),
        kind => spec.targets.push(parse_target(reader, kind)?),
    }
    Ok(())
}

/// Parses the rest of a highlight whose keyword, such as `node`, is `kind`.
pub fn parse_target(reader: &mut Reader<'_, '_>, kind: &str) -> ParseResult<Target> {
    const ENTRIES: &str = "log entries, such as `n1@7` or `n1@7..9`";
    let max_number = u64::from(u32::MAX);
    Ok(match kind {
        "node" => Target::Node(reader.word("a node")?.into()),
        "shard" => Target::Shard(reader.count("a shard's number", 0, max_number)?),
        "row" => Target::Row(reader.text("a row's key")?.into()),
        "transfer" => Target::Transfer(reader.word("a transfer, such as `2.1`")?.into()),
        "statement" => Target::Statement(reader.word("a client")?.into()),
        "part" => Target::Part(reader.text("a part of the picture")?.into()),
        "entry" => match parse_entries(reader.word(ENTRIES)?) {
            Some(entries) => entries,
            None => return reader.expected(ENTRIES),
        },
        _ => return reader.fail_not_one_of(kind, &OPTIONS),
    })
}

fn parse_entries(word: &str) -> Option<Target> {
    let (node, range) = word.split_once('@')?;
    let (first, last) = range.split_once("..").unwrap_or((range, range));
    let indexes = first.parse::<u64>().ok()?..=last.parse::<u64>().ok()?;
    (!indexes.is_empty()).then(|| Target::Entries { node: node.into(), indexes })
}

/// Warns about evidence that points at nothing. `known` holds the names of nodes and objects. These
/// are no errors, because the run is still valid after an edit has removed a highlighted node.
pub(super) fn check(
    scenario: &Scenario,
    lines: &[Line<'_>],
    known: &BTreeSet<String>,
    diagnostics: &mut Vec<Diagnostic>,
) {
    let mut warn = |word: &str, message: String| {
        let mentions_word = |line: &&Line<'_>| {
            let mut words = line.tokens.iter().filter(|token| token.kind == TokenKind::Word);
            starts_with_keyword(line, "evidence") && words.any(|token| token.raw.contains(word))
        };
        if let Some(line) = lines.iter().find(mentions_word) {
            report(diagnostics, SourceLocation::of_line(line).warning(message));
        }
    };
    for name in scenario.evidence.names() {
        let mut declared = scenario.cluster_names().chain(scenario.declared_names());
        if !known.contains(name) && !declared.any(|other| other == name) {
            warn(name, format!("evidence refers to the unknown name `{name}`"));
        }
    }
    for claim in &scenario.evidence.claims {
        if let Claim::Verdict(name) = claim
            && scenario.expectation_about(name).is_none()
        {
            let keyword = &name.keyword;
            warn(keyword, format!("no `expect` line gives this verdict on `{keyword}`"));
        }
    }
}

impl EvidenceSpec {
    /// The claims about earlier times, in their written order.
    pub fn readings(&self) -> impl Iterator<Item = Reading<'_>> {
        self.claims.iter().filter_map(|claim| match claim {
            Claim::Metric { metric, scope: Scope::Until(at), .. } => {
                Some(Reading { metric, at: *at })
            }
            Claim::Metric { .. } | Claim::Verdict(_) => None,
        })
    }

    /// The names that can be checked without running the scenario.
    fn names(&self) -> impl Iterator<Item = &str> {
        let subjects = self.claims.iter().filter_map(|claim| match claim {
            Claim::Metric { metric, .. } => metric.subject.as_deref(),
            Claim::Verdict(_) => None,
        });
        let highlighted = self.targets.iter().filter_map(|target| match target {
            Target::Node(name) | Target::Statement(name) | Target::Entries { node: name, .. } => {
                Some(name.as_str())
            }
            Target::Shard(_) | Target::Row(_) | Target::Transfer(_) | Target::Part(_) => None,
        });
        subjects.chain(highlighted)
    }
}
