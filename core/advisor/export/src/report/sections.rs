//! Turns a `Report` into sections, in reading order, for both the HTML and the plain text.
//!
//! The verdict and the recommended design come first, then the alternatives and the required
//! changes, and last the limits of the input. The routes follow from the text of the statements. A
//! value that also depends on the luck of hashing is an expectation, and is marked with ≈.

use super::{Block, Finding, Headline, Section, confidence, diagram};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_advisor_model::{Candidate, Coverage, Evidence, Metrics, QueryAdvice, Report, Route};
use shardlab_base::number::pluralize;

const MAX_SQL_CHARS: usize = 400;
const UNKNOWN: &str = "unknown";
/// Explains why the recommended design ranks above one with more single-shard calls.
const RANKING_CAVEAT: &str = "Another design sends more of today's calls to one shard. The ranking \
    also weighs joins, transactions, skew and any pins, and counts on adding the key to queries \
    that lack it.";

/// One of the fields of `Metrics`, and the way to present it.
struct Metric {
    label: &'static str,
    value: fn(&Metrics) -> Option<f64>,
    format: fn(f64) -> String,
    /// Whether the metric is also shown above the diagram.
    is_headline: bool,
}

/// The rows of the table that compares the designs, after those of the routes.
const METRICS: [Metric; 6] = [
    Metric {
        label: "Cross-shard transactions",
        value: |metrics| metrics.cross_shard_share,
        format: |share| format!("≈ {}", percent(share)),
        is_headline: true,
    },
    Metric {
        label: "Shards per call",
        value: |metrics| metrics.shards_per_call,
        format: expected_ratio,
        is_headline: false,
    },
    Metric {
        label: "Busiest shard / mean",
        value: |metrics| metrics.load_skew,
        format: expected_ratio,
        is_headline: true,
    },
    Metric {
        label: "Fullest shard / mean",
        value: |metrics| metrics.data_skew,
        format: expected_ratio,
        is_headline: false,
    },
    Metric {
        label: "Largest tenant",
        value: |metrics| metrics.largest_tenant_share,
        format: percent,
        is_headline: true,
    },
    Metric {
        label: "Throughput / one server (model)",
        value: |metrics| metrics.saturation_throughput,
        format: expected_ratio,
        is_headline: true,
    },
];

impl Metric {
    fn text(&self, candidate: &Candidate) -> Option<String> {
        (self.value)(&candidate.estimated).map(self.format)
    }
}

/// Formats a share as a percentage. A share that is close to 0 or 1 is not rounded to 0 % or 100 %,
/// so that a rare case stays visible.
#[must_use]
pub fn percent(share: f64) -> String {
    // A share within 1e-9 of either end differs from it only by rounding errors.
    match share {
        1e-9..0.0005 => "< 0.1 %".into(),
        0.9995..0.999_999_999 => "> 99.9 %".into(),
        // `abs` keeps a rounding error just below zero from being shown as -0.0 %.
        _ => format!("{:.1} %", share.abs() * 100.0),
    }
}

fn ratio(value: f64) -> String {
    format!("{value:.2}")
}

fn expected_ratio(value: f64) -> String {
    format!("≈ {}", ratio(value))
}

/// The share of the calls that have a route; `None` if there are no statements.
fn route_share(candidate: &Candidate, route: Route) -> Option<f64> {
    let routes = &candidate.estimated.routes;
    (!routes.is_empty()).then(|| routes.get(&route).copied().unwrap_or(0.0))
}

/// The sections of a report, or none if it has no design.
pub(super) fn from_report(report: &Report) -> Vec<Section> {
    let Some(best) = report.candidates.first() else { return Vec::new() };
    let verdict = Section {
        title: report.verdict.headline.clone(),
        blocks: vec![Block::Paragraph(report.verdict.explanation.clone())],
    };
    let warnings = report.warnings.iter().map(|warning| Finding {
        title: format!("{}.{}: {}", warning.table, warning.column, warning.kind),
        explanation: warning.message.clone(),
        ..Finding::default()
    });
    let constraints = report.constraints.iter().map(|refused| Finding {
        title: refused.table.clone(),
        sql: refused.constraint.clone(),
        explanation: refused.reason.clone(),
        remedy: refused.repair.clone(),
    });
    let refusals = format!("Constraints to repair for {}", report.options.target.name());
    let sections = [
        Some(verdict),
        Some(design(report, best)),
        findings("Questions that could change the design", confidence::questions(report)),
        confidence::isolation(report),
        confidence::reasons(&report.reasons),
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

/// A section with a counted list, or `None` if there is nothing to list.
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
    let share = format!("{} of the calls", percent(query.share));
    let title =
        query.route.map_or_else(|| share.clone(), |route| format!("{}: {share}", route.label()));
    Finding { title, sql, explanation: query.problem.clone(), remedy: query.change.clone() }
}

fn inferred_relations(report: &Report) -> impl Iterator<Item = Finding> {
    let inferred =
        report.relations.iter().filter(|relation| relation.evidence != Evidence::Declared);
    inferred.map(|relation| {
        let source = if relation.evidence == Evidence::Join { "a join" } else { "the names" };
        let child = format!("{} ({})", relation.table, relation.columns.join(", "));
        let parent = format!("{} ({})", relation.parent, relation.parent_columns.join(", "));
        remark(&format!("{child} refers to {parent}, judging by {source}."))
    })
}

/// The main metrics of a design. Refused calls are among them only if there are any.
fn headlines(candidate: &Candidate) -> Vec<Headline> {
    let share = |route| route_share(candidate, route);
    let refused = share(Route::Refused).filter(|share| *share > 0.0);
    let routes = [("Single-shard calls", share(Route::OneShard)), ("Refused calls", refused)];
    let routes = routes.into_iter().map(|(label, share)| (label, share.map(percent)));
    let others = METRICS.iter().filter(|metric| metric.is_headline);
    let all = routes.chain(others.map(|metric| (metric.label, metric.text(candidate))));
    all.filter_map(|(label, value)| Some(Headline { label, value: value? })).collect()
}

fn design(report: &Report, best: &Candidate) -> Section {
    let condition =
        if report.verdict.should_shard == Some(true) { "The design" } else { "If you shard" };
    let mut blocks = vec![Block::Headlines(headlines(best))];
    if has_more_local_rival(report, best) {
        blocks.push(Block::Paragraph(RANKING_CAVEAT.into()));
    }
    let guesses = confidence::marked_guesses(&report.reasons).collect();
    blocks.push(Block::Diagram(diagram::groups(&best.design, &report.relations, guesses)));
    blocks.push(Block::Paragraph(report.summary.clone()));
    blocks.push(Block::Paragraph(confidence::tally(&report.reasons)));
    Section { title: format!("{condition}: {}", best.name), blocks }
}

/// Whether some other design is estimated to send more calls to a single shard than `best`.
fn has_more_local_rival(report: &Report, best: &Candidate) -> bool {
    let share = |candidate: &Candidate| candidate.estimated.single_shard_share;
    report.candidates.iter().any(|candidate| share(candidate) > share(best))
}

fn comparison(report: &Report, best: &Candidate) -> Section {
    let mut rows = Vec::new();
    // A row is left out if it is unknown for every design.
    let mut add_row = |label: &str, cell: &dyn Fn(&Candidate) -> Option<String>| {
        let cells: Vec<_> = report.candidates.iter().map(cell).collect();
        if cells.iter().any(Option::is_some) {
            let mut row = vec![String::from(label)];
            row.extend(cells.into_iter().map(|text| text.unwrap_or_else(|| UNKNOWN.into())));
            rows.push(row);
        }
    };
    add_row("Design", &|candidate| Some(candidate.name.clone()));
    for route in Route::ALL {
        let occurs = |candidate: &Candidate| candidate.estimated.routes.contains_key(&route);
        if report.candidates.iter().any(occurs) {
            add_row(route.label(), &|candidate| route_share(candidate, route).map(percent));
        }
    }
    for metric in &METRICS {
        add_row(metric.label, &|candidate| metric.text(candidate));
    }
    add_row("Fullest shard / mean (simulated)", &|candidate| {
        candidate.simulated.as_ref()?.data_skew.map(ratio)
    });
    add_row("Model cost (lower is better)", &|candidate| Some(ratio(candidate.cost)));
    Section {
        title: format!("The alternatives on {}", pluralize(report.options.shards, "shard")),
        blocks: vec![
            Block::Paragraph(report.reversal.clone()),
            Block::Table(rows),
            Block::Paragraph(origin_of_figures(report, best)),
        ],
    }
}

/// A paragraph on where the figures of the comparison come from, and on what they assume.
fn origin_of_figures(report: &Report, best: &Candidate) -> String {
    let mut sentences: Vec<String> = Vec::new();
    if !best.estimated.routes.is_empty() {
        sentences.push(format!(
            "The shares of the calls follow from their text, as {} routes it. Throughput is a \
             model: it assumes that a call costs each of its shards as much as it costs your one \
             server today, and that the busiest shard is the only limit.",
            report.options.target.name()
        ));
    }
    sentences.push("Figures with ≈ are expectations, which treat hashing as random.".into());
    if let Some(run) = best.simulated.as_ref().filter(|run| run.data_skew.is_some()) {
        let rows = pluralize(run.rows, "sample row");
        sentences.push(format!("The simulated figure is a model too, with {rows}."));
        sentences.extend_from_slice(&run.notes);
    }
    sentences.join(" ")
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
        .map(|source| remark(&format!("{} ({}): {}", source.name, source.format, source.summary)));
    let warnings = coverage.sources.iter().flat_map(|source| {
        source.warnings.iter().map(|warning| remark(&format!("{}: {warning}", source.name)))
    });
    Section {
        title: "What the input shows, and what it cannot".into(),
        blocks: vec![
            Block::Paragraph(understood),
            Block::Findings(coverage.blind_spots.iter().map(|text| remark(text)).collect()),
            Block::Findings(sources.chain(warnings).collect()),
        ],
    }
}
