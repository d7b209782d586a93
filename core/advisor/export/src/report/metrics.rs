//! The figures of a design, and the table that compares them with those of the alternatives.
//!
//! The routes follow from the text of the statements. A value that also depends on the luck of
//! hashing is an expectation, and is marked with ≈.

use super::{Block, Headline, Row, Section, Term, routes};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_advisor_model::{Candidate, Metrics, Report, ReportPart, Route};
use shardlab_base::number::pluralize;

const UNKNOWN: &str = "unknown";
const SIMULATED_SKEW: Term = Term {
    label: "Fullest shard / mean (simulated)",
    definition: "The same ratio for sample rows, placed by the target's hash function.",
};
const COST: Term = Term {
    label: "Model cost (lower is better)",
    definition: "The mean cost of a call in the model that ranks the designs. A call to one shard \
        costs 1.",
};

/// One of the fields of `Metrics`, and the way to present it.
struct Metric {
    term: Term,
    value: fn(&Metrics) -> Option<f64>,
    format: fn(f64) -> String,
    /// Whether the metric is also shown in the overview.
    is_headline: bool,
}

/// The rows of the table that compares the designs, after those of the routes.
const METRICS: [Metric; 6] = [
    Metric {
        term: Term {
            label: "Cross-shard transactions",
            definition: "The share of the transactions that touch several shards. They are \
                slower, and not every target commits them atomically.",
        },
        value: |metrics| metrics.cross_shard_share,
        format: |share| format!("≈ {}", percent(share)),
        is_headline: true,
    },
    Metric {
        term: Term {
            label: "Shards per call",
            definition: "The mean number of shards that one execution of a statement touches.",
        },
        value: |metrics| metrics.shards_per_call,
        format: expected_ratio,
        is_headline: false,
    },
    Metric {
        term: Term {
            label: "Busiest shard / mean",
            definition: "The calls of the busiest shard, divided by those of an average shard. A \
                call counts on every shard that it reaches. An even spread gives 1.",
        },
        value: |metrics| metrics.load_skew,
        format: expected_ratio,
        is_headline: true,
    },
    Metric {
        term: Term {
            label: "Fullest shard / mean",
            definition: "The rows of the fullest shard, divided by those of an average shard. An \
                even spread gives 1.",
        },
        value: |metrics| metrics.data_skew,
        format: expected_ratio,
        is_headline: false,
    },
    Metric {
        term: Term {
            label: "Largest tenant",
            definition: "The share of all calls or of all rows, whichever is larger, that one key \
                value has in the tables with its key. A call without the key counts for the value \
                that its transaction names. Adding shards does not divide a tenant.",
        },
        value: |metrics| metrics.largest_tenant_share,
        format: percent,
        is_headline: true,
    },
    Metric {
        term: Term {
            label: "Throughput / one server (model)",
            definition: "The rate of calls at which the busiest shard saturates, as a multiple of \
                one server's, once any isolated tenant has moved. This comes from a model, not \
                from a measurement.",
        },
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

/// The main metrics of a design, as far as they are known.
pub(super) fn headlines(candidate: &Candidate) -> Vec<Headline> {
    let main = METRICS.iter().filter(|metric| metric.is_headline);
    main.filter_map(|metric| Some(Headline { term: metric.term, value: metric.text(candidate)? }))
        .collect()
}

pub(super) fn comparison(report: &Report, best: &Candidate) -> Section {
    let names = report.candidates.iter().map(|candidate| candidate.name.clone());
    let header = [String::from("Design")].into_iter().chain(names).collect();
    let blocks = vec![
        Block::Paragraph(report.reversal.clone()),
        Block::Table { header, rows: comparison_rows(&report.candidates) },
        Block::Paragraph(origin_of_figures(report, best)),
    ];
    let title = format!("The alternatives on {}", pluralize(report.options.shards, "shard"));
    let runner_up = report.candidates.get(1).map(|second| format!("Runner-up: {}", second.name));
    Section::new("alternatives", ReportPart::Background, title, blocks)
        .with_note(runner_up.unwrap_or_default())
}

fn comparison_rows(candidates: &[Candidate]) -> Vec<Row> {
    let mut rows = Vec::new();
    // A row is left out if it is unknown for every design.
    let mut add_row = |term: Term, cell: &dyn Fn(&Candidate) -> Option<String>| {
        let cells: Vec<_> = candidates.iter().map(cell).collect();
        if cells.iter().any(Option::is_some) {
            let cells = cells.into_iter().map(|text| text.unwrap_or_else(|| UNKNOWN.into()));
            rows.push(Row { term, cells: cells.collect() });
        }
    };
    for route in Route::ALL {
        if candidates.iter().any(|candidate| candidate.estimated.routes.contains_key(&route)) {
            add_row(routes::term(route), &|candidate| route_share(candidate, route).map(percent));
        }
    }
    for metric in &METRICS {
        add_row(metric.term, &|candidate| metric.text(candidate));
    }
    add_row(SIMULATED_SKEW, &|candidate| candidate.simulated.as_ref()?.data_skew.map(ratio));
    add_row(COST, &|candidate| Some(ratio(candidate.cost)));
    rows
}

/// The share of the calls that have a route; `None` if there are no statements.
fn route_share(candidate: &Candidate, route: Route) -> Option<f64> {
    let routes = &candidate.estimated.routes;
    (!routes.is_empty()).then(|| routes.get(&route).copied().unwrap_or(0.0))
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
