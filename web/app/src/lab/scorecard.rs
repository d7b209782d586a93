//! A table of every metric that the scenario's expectations mention, for every cluster.

use leptos::prelude::*;
use serde::Serialize;
use shardlab_layout::unit;
use shardlab_runtime::scenario::{Assertion, Expected, MetricName, Scenario, keywords};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Number, Session};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::term::Term;

const MAX_ROWS: usize = 24;

#[derive(Clone, Debug, PartialEq, Serialize)]
struct Row {
    label: String,
    description: &'static str,
    /// For each cluster, the text and its percentage of the row's maximum.
    cells: Vec<Option<(String, i64)>>,
}

/// Each keyword with its object, if any, such as the `view` in `p99(naive.view)`.
fn mentioned_metrics(scenario: &Scenario) -> Vec<(&str, Option<&str>)> {
    let names = scenario.expectations.iter().flat_map(|it| match &it.assertion {
        Assertion::Metric { metric, expected: Expected::Metric(other), .. } => vec![metric, other],
        Assertion::Metric { metric, .. } => vec![metric],
        Assertion::Invariant(..) => Vec::new(),
    });
    let expected =
        names.map(|it| (&*it.keyword, it.subject.as_deref().and_then(|it| object(scenario, it))));
    let scaled = scenario.scale.iter().flat_map(|it| &it.metrics).map(|it| (&**it, None));
    let mut distinct = Vec::new();
    for metric in expected.chain(scaled) {
        if distinct.len() < MAX_ROWS && !distinct.contains(&metric) {
            distinct.push(metric);
        }
    }
    distinct
}

fn object<'s>(scenario: &Scenario, subject: &'s str) -> Option<&'s str> {
    let mut path = subject.splitn(2, '.');
    let is_qualified =
        path.next().is_some_and(|first| scenario.cluster_names().any(|it| it == first));
    if is_qualified { path.next() } else { Some(subject) }
}

#[expect(clippy::disallowed_methods, reason = "no view model has the metrics of named objects")]
fn measure(session: &Session, keyword: &str, object: Option<&str>) -> Vec<Option<Number>> {
    let source = session.metric_source(session.timeline().frontier());
    let value = |cluster: &str| {
        let path = Vec::from_iter([cluster].into_iter().filter(|it| !it.is_empty()).chain(object));
        source.evaluate(&MetricName {
            keyword: keyword.to_owned(),
            subject: (!path.is_empty()).then(|| path.join(".")),
        })
    };
    session.scenario().cluster_names().map(value).collect()
}

/// Three significant digits, since an extrapolation is no more precise than that.
fn extrapolate(number: Number, factor: u64) -> String {
    let value = number.millionths as f64 / 1e6 * factor as f64;
    match number.unit {
        it if it == Number::bytes(0).unit => unit::bytes(value),
        it if it == Number::rate(0).unit => unit::format_value(value, "/s"),
        _ => unit::count(value),
    }
}

fn rows(session: &Session) -> Vec<Row> {
    let (scenario, mut rows) = (session.scenario(), Vec::new());
    for (keyword, object) in mentioned_metrics(scenario) {
        let values = measure(session, keyword, object);
        let Some(max) = values.iter().flatten().map(|it| it.millionths.max(1)).max() else {
            continue;
        };
        let cells = |format: &dyn Fn(Number) -> String| {
            let cell =
                |it: Number| (format(it), (it.millionths as f64 / max as f64 * 100.0) as i64);
            values.iter().map(|it| it.map(cell)).collect()
        };
        let description =
            keywords::find_metric(scenario.labs, keyword).map_or("", |metric| metric.help);
        let label =
            Vec::from_iter(object.into_iter().chain([keyword])).join(": ").replace('-', " ");
        rows.push(Row { label: label.clone(), description, cells: cells(&|it| it.format()) });
        if let Some(scale) =
            scenario.scale.as_ref().filter(|it| it.metrics.iter().any(|it| it == keyword))
        {
            let label = format!("{label} × {}", unit::with_commas(scale.factor));
            rows.push(Row {
                label,
                description,
                cells: cells(&|it| format!("≈ {}", extrapolate(it, scale.factor))),
            });
        }
    }
    rows
}

fn scale_notice(session: &Session) -> Option<String> {
    let scale = session.scenario().scale.as_ref()?;
    let factor = unit::with_commas(scale.factor);
    Some(format!(
        "This run is a 1:{factor} model of {}. Figures marked ≈ are not measured, but multiplied by {factor}.",
        scale.subject
    ))
}

#[component]
pub fn Scorecard(player: Player) -> impl IntoView {
    let (rows, notice) = (player.watch_whole_run(rows), player.watch_text(scale_notice));
    let names = player
        .watch_text(|session| Vec::from_iter(session.scenario().cluster_names().map(String::from)));
    let title = player.watch_whole_run(|session| {
        format!("Measured {}", if session.is_complete() { "over the whole run" } else { "so far" })
    });
    let heading = |name: String| view! { <th scope="col">{if name.is_empty() { "Value".to_owned() } else { name }}</th> };
    let cell = |cell: Option<(String, i64)>| {
        let (text, percent) = cell.unwrap_or(("–".to_owned(), 0));
        view! { <td>{text}<i style:width=format!("{percent}%")></i></td> }
    };
    let row = move |Row { label, description, cells }| {
        view! {
            <tr><th scope="row"><Term term=label definition=description /></th>{cells.into_iter().map(cell).collect_view()}</tr>
        }
    };
    view! {
        <Show when=move || !rows.read().is_empty()>
            <Tables title=title>
                <div class="scorecard" data-role="scorecard" role="group" aria-label="Measurements" tabindex="0">
                    <table>
                        <thead><tr><th scope="col">"Metric"</th>{move || names.get().into_iter().map(heading).collect_view()}</tr></thead>
                        <tbody>{move || rows.get().into_iter().map(row).collect_view()}</tbody>
                    </table>
                </div>
            </Tables>
            {move || notice.get().map(|text| view! { <p class="muted" data-role="scaled">{text}</p> })}
        </Show>
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_every_cluster_and_marks_extrapolations() {
        let text = "sql a: 1 shard\nsql b: 4 shards\nscale 100x \"a fleet\", shard-count\nend 1s\nexpect shard-count(a) = 1";
        let mut session = Session::open(shardlab::LABS, text);
        while !session.compute(10_000) {}
        let rows = rows(&session);
        assert_eq!(rows[0].cells, [Some(("1".into(), 25)), Some(("4".into(), 100))]);
        assert_eq!(rows[1].label, "shard count × 100");
        assert_eq!(rows[1].cells[1], Some(("≈ 400".into(), 100)));
    }
}
