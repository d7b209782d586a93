//! Metric tables and the timeline's time series chart.

use leptos::html;
use leptos::prelude::*;

use super::luck::{Luck, TryLuck};
use shardlab_layout::beside::{Figure, Mark, Measured, side_by_side};
use shardlab_layout::chart::Band;
use shardlab_layout::places::{self, PLACES};
use shardlab_layout::point::short;
use shardlab_layout::series::{Rise, area, steps};
use shardlab_layout::timeline::Scale;
use shardlab_layout::unit;
use shardlab_layout::yardstick::{ANSWERS, READS, Yardstick};
use shardlab_ui::lab::Labs;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{MetricFact, SeriesFact, Session};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::sort::Sort;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::in_sight;
use shardlab_ui::widgets::term::Term;

/// The points of a series, one at the end of each bucket.
#[must_use]
pub fn points(series: &SeriesFact) -> Vec<(u64, f64)> {
    series
        .values
        .iter()
        .enumerate()
        .map(|(index, value)| (series.stretch.0 * (index as u64 + 1), *value))
        .collect()
}

/// Selects the metrics by which the clusters of a run are compared.
#[must_use]
pub fn compared_by(labs: &'static Labs, session: &Session) -> &'static Yardstick {
    let busy = session.scenario().asked().any(|spec| spec.kind.capabilities().is_busy());
    let mut own = labs.used_by(session).filter_map(|bench| bench.yardstick);
    match own.find(|by| busy || by.always) {
        Some(own) => own,
        None if busy => &ANSWERS,
        None if labs.used_by(session).any(|bench| bench.runs_on) => &READS,
        None if session.scenario().stores().all(|spec| spec.kind.lab().is_surveyed) => &PLACES,
        None => &ANSWERS,
    }
}

/// The ranges that expectations allow for a metric, per cluster and overall. `scale` converts
/// metric units to axis units.
#[must_use]
pub fn bands(player: Player, names: &[String], word: &str, scale: f64) -> Vec<Band> {
    player.text.track();
    let band = |of: Option<&String>| {
        let (low, high) = player.read(|session| session.allowed(word, of.map(String::as_str)))?;
        Some(Band { of: of.cloned(), low: low / 1e6 * scale, high: high / 1e6 * scale })
    };
    names.iter().map(Some).chain([None]).filter_map(band).collect()
}

/// Returns the primary metrics (expected, or named by the profile) and the rest.
#[must_use]
pub fn figures(
    metrics: &[MetricFact],
    names: &[String],
    by: &Yardstick,
    wanted: &[String],
) -> (Vec<Figure>, Vec<Figure>) {
    let metrics = metrics.iter().filter_map(|one| {
        let (word, shown, value, means) = (one.word, &*one.shown, one.value, one.meaning);
        Some(Measured { word, column: column(one, names)?, shown, value, means })
    });
    side_by_side(metrics, names.len(), by, wanted)
}

/// The index in `names` of the metric's cluster.
fn column(metric: &MetricFact, names: &[String]) -> Option<usize> {
    names.iter().position(|name| Some(name) == metric.of.as_ref())
}

/// A list of metrics, or a comparison table if there are several clusters.
#[component]
pub fn Metrics(player: Player, luck: Luck) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let seen = in_sight(node);
    let now = Memo::new(move |_| {
        player.track_beat(seen);
        player.read(Session::metrics)
    });
    let whole = player.final_metrics();
    // The lab decides whether the default is current or final values.
    let reads =
        player.watch_text(move |session| player.labs.used_by(session).any(|bench| bench.runs_on));
    let by = Memo::new(move |_| {
        player.text.track();
        player.read(|session| compared_by(player.labs, session))
    });
    let chosen = RwSignal::new(None);
    let at_now = Memo::new(move |_| chosen.get().unwrap_or(reads.get()));
    let names = player.watch_text(|session| {
        let names: Vec<String> = session.scenario().parties().map(String::from).collect();
        if names.len() > 1 { names } else { Vec::new() }
    });
    let several = Memo::new(move |_| names.with(|names| !names.is_empty()));
    let zeros = RwSignal::new(false);
    // Metrics that end at zero in every cluster are hidden by default.
    let tells = move |name: &str| {
        let is_it = |it: &MetricFact| it.name == name || it.word == name;
        zeros.get() || whole.with(|all| all.iter().any(|it| it.value != 0 && is_it(it)))
    };
    let single = Memo::new(move |_| {
        names.with(|names| {
            let all = whole.get().into_iter();
            all.filter(|metric| column(metric, names).is_none()).collect::<Vec<_>>()
        })
    });
    let grid = Memo::new(move |_| {
        let shown = if at_now.get() { now } else { whole };
        names.with(|names| {
            let (mut heads, rest) = shown.with(|metrics| figures(metrics, names, by.get(), &[]));
            // Other seeds only provide final values.
            if at_now.get() && luck.matters.get() {
                heads.iter_mut().flat_map(|it| &mut it.cells).for_each(|cell| cell.mark = None);
            }
            (luck.sure(heads, names), rest)
        })
    });
    let sort = Sort::default();
    let places = Memo::new(move |_| {
        let value = |column: usize, at: usize| {
            grid.with(|(heads, _)| Some(heads.get(column)?.cells.get(at)?.value as f64))
        };
        sort.rows(names.with(Vec::len), &|column, at| value(column, at).unwrap_or(0.0))
    });
    // Without their cells, so that the sort buttons are not re-rendered during playback.
    let columns = Memo::new(move |_| {
        let column = |figure: &Figure| Figure { cells: Vec::new(), ..figure.clone() };
        grid.with(|(heads, _)| heads.iter().map(column).collect::<Vec<_>>())
    });
    let sampled = player.watch_text(|session| session.scenario().sampled());
    view! {
        <div node_ref=node><Tables title="Figures">
            {move || sampled.get().map(|words| view! { <p class="quiet">{words}</p> })}
            <Show when=move || several.get()>
                <div class="button-row">
                    <Button label="Whole run" class="small" role_name="metrics-whole"
                        pressed=Memo::new(move |_| !at_now.get()) on_press=move |()| chosen.set(Some(false)) />
                    <Button label="By now" class="small" role_name="metrics-now"
                        pressed=at_now on_press=move |()| chosen.set(Some(true)) />
                </div>
                <Show when=move || grid.with(|(heads, _)| !heads.is_empty())>
                    <Show when=move || !at_now.get()>
                        <TryLuck luck=luck role_name="metrics-luck" told="The best and the worst are marked where all seeds bear it out." />
                    </Show>
                    <div class="compare-scroll" tabindex="0" role="region" aria-label="Clusters compared">
                        <table class="metrics ranking" data-role="metrics-ranking">
                            <caption class="hidden-words">"A line for each cluster; in each column the best and the worst are marked where that is no luck."</caption>
                            <thead>
                                <tr>
                                    <th scope="col">"Cluster"</th>
                                    {move || columns.with(|columns| columns.iter().enumerate().map(|(at, figure)| head(at, figure, sort)).collect_view())}
                                </tr>
                            </thead>
                            <tbody>{move || places.get().into_iter().filter_map(|at| {
                                let name = names.with(|names| names.get(at).cloned())?;
                                Some(grid.with(|(heads, _)| line(name, at, heads)))
                            }).collect_view()}</tbody>
                        </table>
                    </div>
                </Show>
                <div class="compare-scroll" tabindex="0" role="region" aria-label="Other figures of each cluster">
                    <table class="metrics side-by-side" data-role="metrics-beside">
                        <thead>
                            <tr>
                                <th scope="col">"Figure"</th>
                                {move || names.get().into_iter().map(|name| view! { <th scope="col">{name}</th> }).collect_view()}
                            </tr>
                        </thead>
                        <tbody>{move || grid.get().1.into_iter().filter(|it| tells(&it.word)).map(beside).collect_view()}</tbody>
                    </table>
                </div>
            </Show>
            <Show when=move || single.with(Vec::is_empty) && !several.get()>
                <p class="quiet">"There is nothing to measure: no cluster runs."</p>
            </Show>
            <Show when=move || !single.with(Vec::is_empty)>
                <table class="metrics" data-role="metrics">
                    <caption class="hidden-words">"What this run measured"</caption>
                    <thead>
                        <tr><th scope="col">"Figure"</th><th scope="col">"By now"</th><th scope="col">"Whole run"</th></tr>
                    </thead>
                    <tbody>
                        {move || {
                            let by_now = now.get();
                            single
                                .get()
                                .into_iter()
                                .filter(|metric| tells(&metric.name))
                                .map(|metric| {
                                    let shown = by_now.iter().find(|one| one.name == metric.name);
                                    let shown = shown.map_or_else(|| "–".to_owned(), |one| one.shown.clone());
                                    let hook = metric.name.clone();
                                    view! {
                                        <tr data-metric=hook>
                                            <th scope="row"><Term word=term(&metric.name) means=metric.meaning /></th>
                                            <td>{shown}</td>
                                            <td>{metric.shown}</td>
                                        </tr>
                                    }
                                })
                                .collect_view()
                        }}
                    </tbody>
                </table>
            </Show>
        </Tables></div>
        <Button label="Show zeros" class="small" role_name="metrics-zeros" pressed=zeros on_press=move |()| zeros.update(|it| *it = !*it) />
    }
}

/// The standard term for a metric, followed by its keyword if that differs.
fn term(word: &str) -> String {
    let term = match word {
        "wrong" => Some("stale reads"),
        "lost" => Some("data loss"),
        _ => places::term(word),
    };
    term.map_or_else(|| word.to_owned(), |term| format!("{term} ({word})"))
}

fn head(at: usize, figure: &Figure, sort: Sort) -> impl IntoView + use<> {
    let name = if figure.head.is_empty() { &figure.word } else { figure.head };
    sort.head(at, name, view! { <Term word=figure.head means=figure.means /> }.into_any())
}

fn line(name: String, at: usize, heads: &[Figure]) -> impl IntoView + use<> {
    let cells = heads.iter().map(|figure| {
        let cell = figure.cells.get(at).cloned().unwrap_or_default();
        // A symbol and a label accompany the color, for accessibility.
        let (sign, class, said) = match cell.mark {
            Some(Mark::Best) => ("★", "best", " (best)"),
            Some(Mark::Worst) => ("▼", "worst", " (worst)"),
            None => ("", "", ""),
        };
        view! {
            <td class=class data-metric=figure.word.clone()>
                <span class="rank" aria-hidden="true">{sign}</span>{cell.shown}<span class="hidden-words">{said}</span>
            </td>
        }
    });
    let cells = cells.collect_view();
    view! { <tr data-cluster=name.clone()><th scope="row">{name.clone()}</th>{cells}</tr> }
}

fn beside(figure: Figure) -> impl IntoView {
    view! {
        <tr data-metric=figure.word.clone()>
            <th scope="row"><Term word=term(&figure.word) means=figure.means /></th>
            {figure.cells.into_iter().map(|cell| view! { <td>{cell.shown}</td> }).collect_view()}
        </tr>
    }
}

/// Names of the metrics that have a time series, in menu order.
#[must_use]
pub fn courses(labs: &'static Labs, session: &Session) -> Vec<String> {
    let all = coursed(labs, session).into_iter();
    all.map(|(word, of)| MetricFact::named(word, of.as_deref())).collect()
}

/// The series that the timeline shows initially: one named by an expectation, else the first of the
/// first cluster that an expectation names, else the first of all.
#[must_use]
pub fn first_course(labs: &'static Labs, session: &Session) -> String {
    let (all, first) = (coursed(labs, session), session.first_expected());
    let spoken = |wanted: &String| {
        let of = |party| all.iter().find(|(word, of)| word == wanted && of.as_deref() == party);
        of(first).or_else(|| of(None))
    };
    let found = session.scenario().expected_numbers().iter().find_map(spoken);
    let found = found.or_else(|| all.iter().find(|it| it.1.as_deref() == first)).or(all.first());
    found.map(|(word, of)| MetricFact::named(word, of.as_deref())).unwrap_or_default()
}

/// Metrics that have a time series, with the cluster name if there are several clusters.
fn coursed(labs: &'static Labs, session: &Session) -> Vec<(&'static str, Option<String>)> {
    // Static analyses have no time series.
    let clusters = session.snapshot().clusters;
    let several = clusters.len() > 1;
    let mut found: Vec<(&'static str, usize)> = Vec::new();
    for bench in labs.views {
        for party in (bench.parties)(session) {
            found.extend(bench.courses.iter().map(|word| (*word, party)));
        }
    }
    // Group by metric, then by cluster.
    let mut words: Vec<&'static str> = Vec::new();
    for (word, _) in &found {
        if !words.contains(word) {
            words.push(word);
        }
    }
    let mut names = Vec::new();
    for word in words {
        let mut of: Vec<usize> =
            found.iter().filter(|(known, _)| *known == word).map(|(_, party)| *party).collect();
        of.sort_unstable();
        let name = |party: usize| clusters.get(party).filter(|_| several).map(|it| it.name.clone());
        names.extend(of.into_iter().map(|party| (word, name(party))));
    }
    names.retain(|(word, of)| session.series(&MetricFact::named(word, of.as_deref())).is_some());
    names
}

/// A time series, drawn over the range that an expectation allows.
#[component]
pub fn Course(
    #[prop(into)] series: Signal<SeriesFact>,
    #[prop(into)] scale: Signal<Scale>,
    height: f64,
) -> impl IntoView {
    let rise = Memo::new(move |_| {
        series.with(|series| {
            let band = series
                .band
                .iter()
                .flat_map(|band| [band.0, band.1])
                .filter(|edge| edge.is_finite());
            Rise::fit(series.values.iter().copied().chain(band), height - 2.0)
        })
    });
    let band = move || {
        series.with(|series| series.band).map(|(low, high)| {
            let rise = rise.get();
            let top = if high.is_finite() { rise.y(high) } else { 0.0 };
            (top, (rise.y(low) - top).max(2.0))
        })
    };
    let unit = move || series.with(|series| series.unit);
    view! {
        <svg
            class="course"
            role="img"
            aria-label=move || series.with(|series| format!("{} over time, in {}", series.name, series.unit))
            width=move || short(scale.get().width)
            height=short(height)
        >
            {move || {
                band()
                    .map(|(top, tall)| {
                        view! { <rect class="course-band" x="0" y=short(top) width="100%" height=short(tall)></rect> }
                    })
            }}
            <path class="course-area" d=move || series.with(|series| area(&points(series), scale.get(), rise.get()))></path>
            <path class="course-line" d=move || series.with(|series| steps(&points(series), scale.get(), rise.get()))></path>
            <text class="course-top" x="4" y="10">{move || {
                // An empty series has no scale to label.
                let any = series.with(|series| !series.values.is_empty());
                if any { unit::amount(rise.get().high, unit()) } else { String::new() }
            }}</text>
        </svg>
    }
}
