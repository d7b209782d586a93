//! The scorecard: a table of every metric that the scenario's expectations mention, for every
//! cluster.
//!
//! An expectation usually names one cluster, but a comparison needs the same metric of the others.
//! For example, `expect p99(naive.view) > 1s` gives a row "view: p99", with that *object's* p99 in
//! each cluster. If the scenario declares itself a scale model, the metrics in its `scale`
//! statement get a second row with the value extrapolated to full size.

use leptos::prelude::*;
use serde::Serialize;
use shardlab_layout::unit;
use shardlab_runtime::scenario::{Assertion, Expected, MetricName, Scenario, keywords};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Number, Session};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::term::Term;

use crate::panels::evidence::claimed_metrics;

/// Scenarios are untrusted, so the number of metrics is bounded.
const MAX_ROWS: usize = 24;

#[derive(Clone, Debug, PartialEq, Serialize)]
struct Row {
    label: String,
    description: &'static str,
    /// One entry for each cluster, which is `None` if the cluster lacks the metric.
    cells: Vec<Option<Cell>>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
struct Cell {
    text: String,
    /// The value as a percentage of the row's maximum, which is drawn as a bar.
    percent: i64,
    /// Whether the scenario offers this value as its evidence.
    is_claimed: bool,
}

/// A metric that the scenario mentions, without its cluster.
#[derive(PartialEq)]
struct Mention<'s> {
    keyword: &'s str,
    /// The part of a cluster that is measured, such as the `view` in `p99(naive.view)`.
    object: Option<&'s str>,
}

/// The distinct metrics in the evidence, the expectations and the `scale` statement, in that order.
fn mentioned_metrics(scenario: &Scenario) -> Vec<Mention<'_>> {
    let names = scenario.expectations.iter().flat_map(|expectation| match &expectation.assertion {
        Assertion::Metric { metric, expected: Expected::Metric(other), .. } => vec![metric, other],
        Assertion::Metric { metric, .. } => vec![metric],
        Assertion::Invariant(..) => Vec::new(),
    });
    let expected = claimed_metrics(scenario).chain(names).map(|name| Mention {
        keyword: &name.keyword,
        object: name.subject.as_deref().and_then(|subject| object(scenario, subject)),
    });
    let scaled_keywords = scenario.scale.iter().flat_map(|scale| &scale.metrics);
    let scaled = scaled_keywords.map(|keyword| Mention { keyword, object: None });
    let mut distinct = Vec::new();
    for metric in expected.chain(scaled) {
        if distinct.len() < MAX_ROWS && !distinct.contains(&metric) {
            distinct.push(metric);
        }
    }
    distinct
}

/// A metric's subject without any leading cluster name, or `None` if nothing else remains.
fn object<'s>(scenario: &Scenario, subject: &'s str) -> Option<&'s str> {
    let mut path = subject.splitn(2, '.');
    let is_qualified =
        path.next().is_some_and(|first| scenario.cluster_names().any(|name| name == first));
    if is_qualified { path.next() } else { Some(subject) }
}

/// A metric's value, as far as the run has been simulated.
#[expect(clippy::disallowed_methods, reason = "no view model has the metrics of named objects")]
pub(crate) fn final_value(session: &Session, metric: &MetricName) -> Option<Number> {
    session.metric_source(session.timeline().frontier()).evaluate(metric)
}

/// The metric's name in each cluster.
fn qualified_names(scenario: &Scenario, keyword: &str, object: Option<&str>) -> Vec<MetricName> {
    let name = |cluster: &str| {
        // The subject reads `cluster.object`. Either part may be missing, since a scenario need not
        // name its cluster.
        let cluster = Some(cluster).filter(|name| !name.is_empty());
        let path: Vec<&str> = cluster.into_iter().chain(object).collect();
        MetricName {
            keyword: keyword.to_owned(),
            subject: (!path.is_empty()).then(|| path.join(".")),
        }
    };
    scenario.cluster_names().map(name).collect()
}

/// Three significant digits, since an extrapolation is no more precise than that.
fn extrapolate(number: Number, factor: u64) -> String {
    let value = number.millionths as f64 / 1e6 * factor as f64;
    if number.unit == Number::bytes(0).unit {
        unit::bytes(value)
    } else if number.unit == Number::rate(0).unit {
        unit::format_value(value, "/s")
    } else {
        unit::count(value)
    }
}

fn rows(session: &Session) -> Vec<Row> {
    let scenario = session.scenario();
    let mut rows = Vec::new();
    for Mention { keyword, object } in mentioned_metrics(scenario) {
        let names = qualified_names(scenario, keyword, object);
        let values: Vec<_> = names.iter().map(|name| final_value(session, name)).collect();
        // The maximum is a divisor, so it is kept positive. If no cluster has the metric, it gets
        // no row.
        let Some(max) = values.iter().flatten().map(|value| value.millionths.max(1)).max() else {
            continue;
        };
        let cells = |format: &dyn Fn(Number) -> String| {
            let cell = |value: Number, name: &MetricName| Cell {
                is_claimed: claimed_metrics(scenario).any(|claimed| claimed == name),
                text: format(value),
                percent: (value.millionths as f64 / max as f64 * 100.0) as i64,
            };
            values.iter().zip(&names).map(|(value, name)| Some(cell((*value)?, name))).collect()
        };
        let description =
            keywords::find_metric(scenario.labs, keyword).map_or("", |metric| metric.help);
        let label = match object {
            Some(object) => format!("{object}: {keyword}"),
            None => keyword.to_owned(),
        };
        let label = label.replace('-', " ");
        rows.push(Row { label: label.clone(), description, cells: cells(&|value| value.format()) });
        if let Some(scale) = &scenario.scale
            && scale.metrics.iter().any(|scaled| scaled == keyword)
        {
            let label = format!("{label} × {}", unit::with_commas(scale.factor));
            rows.push(Row {
                label,
                description,
                cells: cells(&|value| format!("≈ {}", extrapolate(value, scale.factor))),
            });
        }
    }
    rows
}

fn scale_notice(session: &Session) -> Option<String> {
    let scale = session.scenario().scale.as_ref()?;
    let factor = unit::with_commas(scale.factor);
    Some(format!(
        "This run is a 1:{factor} model of {}. Figures marked ≈ are not measured, but \
         multiplied by {factor}.",
        scale.subject
    ))
}

#[component]
pub fn Scorecard(player: Player) -> impl IntoView {
    let rows = player.watch_whole_run(rows);
    let notice = player.watch_text(scale_notice);
    let names = player
        .watch_text(|session| Vec::from_iter(session.scenario().cluster_names().map(String::from)));
    let title = player.watch_whole_run(|session| {
        format!("Measured {}", if session.is_complete() { "over the whole run" } else { "so far" })
    });
    let heading = |name: String| {
        let text = if name.is_empty() { "Value".to_owned() } else { name };
        view! { <th scope="col">{text}</th> }
    };
    let cell = |cell: Option<Cell>| {
        let Cell { text, percent, is_claimed } =
            cell.unwrap_or_else(|| Cell { text: "–".to_owned(), percent: 0, is_claimed: false });
        view! { <td data-evidence=is_claimed>{text}<i style:width=format!("{percent}%")></i></td> }
    };
    let row = move |Row { label, description, cells }| {
        view! {
            <tr>
                <th scope="row"><Term term=label definition=description /></th>
                {cells.into_iter().map(cell).collect_view()}
            </tr>
        }
    };
    view! {
        <Show when=move || !rows.read().is_empty()>
            <Tables title=title>
                <div class="scorecard" data-role="scorecard" role="group" aria-label="Measurements"
                    tabindex="0">
                    <table>
                        <thead>
                            <tr>
                                <th scope="col">"Metric"</th>
                                {move || names.get().into_iter().map(heading).collect_view()}
                            </tr>
                        </thead>
                        <tbody>{move || rows.get().into_iter().map(row).collect_view()}</tbody>
                    </table>
                </div>
            </Tables>
            {move || notice.get().map(|text| view! {
                <p class="muted" data-role="scaled">{text}</p>
            })}
        </Show>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn measures_every_cluster_and_marks_extrapolations() {
        let text = "sql a: 1 shard\nsql b: 4 shards\nscale 100x \"a fleet\", shard-count\n\
                    end 1s\nexpect shard-count(a) = 1";
        let mut session = Session::open(shardlab::LABS, text);
        while !session.compute(10_000) {}
        let rows = rows(&session);
        let cell =
            |text: &str, percent| Some(Cell { text: text.to_owned(), percent, is_claimed: false });
        assert_eq!(rows[0].cells, [cell("1", 25), cell("4", 100)]);
        assert_eq!(rows[1].label, "shard count × 100");
        assert_eq!(rows[1].cells[1], cell("≈ 400", 100));
    }

    #[wasm_bindgen_test]
    fn percentage_is_not_extrapolated() {
        let text = "sql 2 shards\nscale 100x \"a fleet\", abort-rate";
        let diagnostics = Session::open(shardlab::LABS, text).diagnostics();
        assert!(diagnostics.iter().any(|error| error.message.contains("does not scale")));
    }
}
