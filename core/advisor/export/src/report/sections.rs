//! Turns a `Report` into sections, in reading order, for both the HTML and the plain text.
//!
//! The verdict and the recommended design come first, then the alternatives and the required
//! changes, and last the limits of the input. A value that the cost model estimated is marked with
//! ≈, to tell it from one that was measured in the simulation.

use super::{Block, Finding, Section, diagram};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_advisor_model::{Candidate, Coverage, Evidence, Metrics, QueryAdvice, Report};
use shardlab_base::number::pluralize;

const MAX_SQL_CHARS: usize = 400;
const UNKNOWN: &str = "unknown";

/// A label, the metric's value and its format.
type Metric = (&'static str, fn(&Metrics) -> Option<f64>, fn(f64) -> String);

/// The first `HEADLINE_METRICS` are also shown above the diagram.
const METRICS: [Metric; 7] = [
    ("Single-shard calls", |it| it.single_shard_share, percent),
    ("Cross-shard transactions", |it| it.cross_shard_share, percent),
    ("Busiest shard / mean", |it| it.load_skew, ratio),
    ("Largest tenant", |it| it.largest_tenant_share, percent),
    ("Fullest shard / mean", |it| it.data_skew, ratio),
    ("Scattered calls", |it| it.scatter_share, percent),
    ("Shards per call", |it| it.shards_per_call, ratio),
];
const HEADLINE_METRICS: usize = 4;

/// Formats a share as a percentage. A share that is close to 0 or 1 is not rounded to 0 % or 100 %,
/// so that a rare case stays visible.
#[must_use]
pub fn percent(share: f64) -> String {
    match share {
        1e-9..0.0005 => "< 0.1 %".into(),
        0.9995..0.999_999_999 => "> 99.9 %".into(),
        _ => format!("{:.1} %", share.abs() * 100.0),
    }
}

fn ratio(value: f64) -> String {
    format!("{value:.2}")
}

fn p99(candidate: &Candidate) -> Option<String> {
    Some(format!("{:.1} ms", candidate.measured.as_ref()?.p99_ms?))
}

pub(super) fn of(report: &Report) -> Vec<Section> {
    let Some(best) = report.candidates.first() else { return Vec::new() };
    let verdict = Section {
        title: report.verdict.headline.clone(),
        blocks: vec![Block::Paragraph(report.verdict.explanation.clone())],
    };
    let warnings = report.warnings.iter().map(|it| Finding {
        title: format!("{}.{}: {}", it.table, it.column, it.kind),
        explanation: it.message.clone(),
        ..Finding::default()
    });
    let constraints = report.constraints.iter().map(|it| Finding {
        title: it.table.clone(),
        sql: it.constraint.clone(),
        explanation: it.reason.clone(),
        remedy: it.repair.clone(),
    });
    let refusals = format!("Constraints to repair for {}", report.options.target.name());
    let sections = [
        Some(verdict),
        Some(design(report, best)),
        findings("Warnings about the keys", warnings),
        Some(comparison(report, best)),
        findings("Queries to change", report.queries.iter().map(query)),
        findings(&refusals, constraints),
        Some(coverage(&report.coverage)),
        findings("Statements not understood", report.coverage.not_understood.iter().map(query)),
        findings("Inferred relations", inferred_relations(report)),
    ];
    sections.into_iter().flatten().collect()
}

fn findings(title: &str, findings: impl Iterator<Item = Finding>) -> Option<Section> {
    let findings: Vec<_> = findings.collect();
    let title = format!("{title} ({})", findings.len());
    (!findings.is_empty()).then(|| Section { title, blocks: vec![Block::Findings(findings)] })
}

fn remark(text: &str) -> Finding {
    Finding { explanation: text.into(), ..Finding::default() }
}

fn query(query: &QueryAdvice) -> Finding {
    let mut sql = query.sql.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some((end, _)) = sql.char_indices().nth(MAX_SQL_CHARS) {
        sql.replace_range(end.., " …");
    }
    let title = format!("{} of the calls", percent(query.share));
    Finding { title, sql, explanation: query.problem.clone(), remedy: query.change.clone() }
}

fn inferred_relations(report: &Report) -> impl Iterator<Item = Finding> {
    report.relations.iter().filter(|it| it.evidence != Evidence::Declared).map(|it| {
        let source = if it.evidence == Evidence::Join { "a join" } else { "the names" };
        let (from, to) = (it.columns.join(", "), it.parent_columns.join(", "));
        remark(&format!(
            "{} ({from}) refers to {} ({to}), judging by {source}.",
            it.table, it.parent
        ))
    })
}

fn design(report: &Report, best: &Candidate) -> Section {
    let figures = METRICS[..HEADLINE_METRICS].iter().filter_map(|(label, value, format)| {
        let measured = best.measured.as_ref().and_then(|it| value(&it.metrics)).map(format);
        Some((*label, measured.or_else(|| Some(format!("≈ {}", format(value(&best.estimated)?))))?))
    });
    let condition =
        if report.verdict.should_shard == Some(true) { "The design" } else { "If you shard" };
    Section {
        title: format!("{condition}: {}", best.name),
        blocks: vec![
            Block::Figures(figures.chain(p99(best).map(|it| ("Simulated p99", it))).collect()),
            Block::Paragraph(ranking_caveat(report, best).into()),
            Block::Diagram(diagram::groups(&best.design, &report.relations)),
            Block::Paragraph(report.summary.clone()),
        ],
    }
}

/// Explains why the design ranks above one with more single-shard calls.
fn ranking_caveat(report: &Report, best: &Candidate) -> &'static str {
    let share = |it: &Candidate| it.estimated.single_shard_share;
    if report.candidates.iter().all(|it| share(it) <= share(best)) {
        return "";
    }
    "Another design sends more of today's calls to one shard. The ranking also weighs joins, \
     transactions, skew and any pins, and counts on adding the key to queries that lack it."
}

fn comparison(report: &Report, best: &Candidate) -> Section {
    let mut rows = Vec::new();
    let mut add_row = |label: &str, cell: &dyn Fn(&Candidate) -> Option<String>| {
        if report.candidates.iter().any(|it| cell(it).is_some()) {
            let cells = report.candidates.iter().map(|it| cell(it).unwrap_or(UNKNOWN.into()));
            rows.push([label.into()].into_iter().chain(cells).collect());
        }
    };
    add_row("Design", &|it| Some(it.name.clone()));
    for (label, value, format) in METRICS {
        add_row(label, &|it| {
            let measured = it.measured.as_ref().and_then(|it| value(&it.metrics)).map(format);
            let estimated = value(&it.estimated).map(|it| format!("(≈ {})", format(it)));
            measured.into_iter().chain(estimated).reduce(|a, b| format!("{a} {b}"))
        });
    }
    add_row("Simulated p99", &p99);
    add_row("Calls that failed", &|it| {
        let run = it.measured.as_ref().filter(|it| it.calls > 0)?;
        Some(format!("{} of {}", run.failed_calls, run.calls))
    });
    add_row("Model cost (lower is better)", &|it| Some(ratio(it.cost)));
    let notes = best.measured.as_ref().map(|it| it.notes.join(" ")).unwrap_or_default();
    let method = format!("{}{notes}", model_error(report));
    Section {
        title: format!("The alternatives on {}", pluralize(report.options.shards, "shard")),
        blocks: vec![
            Block::Paragraph(report.reversal.clone()),
            Block::Table(rows),
            Block::Paragraph(method),
        ],
    }
}

/// A sentence on the largest difference between an estimated share and the measured one.
fn model_error(report: &Report) -> String {
    let shares = |it: &Metrics| [it.single_shard_share, it.scatter_share, it.cross_shard_share];
    let pairs = report.candidates.iter().filter_map(|it| {
        Some(shares(&it.measured.as_ref()?.metrics).into_iter().zip(shares(&it.estimated)))
    });
    match pairs.flatten().filter_map(|(a, b)| Some((a? - b?).abs())).reduce(f64::max) {
        None => "These figures are the cost model's estimates. ".into(),
        Some(error) => format!(
            "Figures with ≈ are the cost model's estimates, and the others were measured on the \
             simulated database. The model's shares of calls and transactions were off by at \
             most {:.1} percentage points. ",
            error * 100.0
        ),
    }
}

fn coverage(coverage: &Coverage) -> Section {
    let understood = match coverage.calls {
        0 => "The input has no statements.".into(),
        calls => {
            let share = percent(coverage.understood_calls as f64 / calls as f64);
            format!("The advisor understood {share} of {}.", pluralize(calls, "call"))
        }
    };
    let sources = coverage
        .sources
        .iter()
        .map(|it| remark(&format!("{} ({}): {}", it.name, it.format, it.summary)));
    let warnings = coverage.sources.iter().flat_map(|source| {
        source.warnings.iter().map(|warning| remark(&format!("{}: {warning}", source.name)))
    });
    Section {
        title: "What the input shows, and what it cannot".into(),
        blocks: vec![
            Block::Paragraph(understood),
            Block::Findings(coverage.blind_spots.iter().map(|it| remark(it)).collect()),
            Block::Findings(sources.chain(warnings).collect()),
        ],
    }
}
