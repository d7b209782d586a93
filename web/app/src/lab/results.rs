//! The results view: a one-sentence summary, followed by the charts that support it.
//!
//! The *stage* is the drawing of the clusters, and a *caption* is narration from the scenario. A
//! *fork* or *branch* is a saved variant of the scenario. *Expected* metrics appear in an `expect`
//! statement. A *comparison profile* lists the metrics by which the clusters of a lab are compared.
//! The *primary* metrics are the expected ones plus those in the comparison profile.
//!
//! The `Player` runs the scenario. Its `watch_text` memoizes a query of the scenario source, and
//! `watch_whole_run` one of the results so far. Times are in microseconds, and `frontier_time` is
//! how far the run has been computed. A `LatencyView` holds one cluster's request counts as well
//! as its latencies.

use super::scorecard::Scorecard;
use leptos::prelude::*;

use super::before_after::BeforeAfter;
use super::curves::ParameterSweepResults;
use super::load::LoadHeatMap;
use super::metrics::{compare_metrics, expectation_bands, select_comparison_spec};
use super::seed_variance::{RunSeedsButton, SeedRange, SeedVariance, seed_ranges};
use super::stage::Stage;
use crate::panels::verdicts::{DesignHeadline, Verdicts, findings, is_design};
use shardlab_layout::chart::{AxisSpec, ExpectedBand, Plot, PlotSeries};
use shardlab_layout::comparison::{ComparedMetric, MetricCell, Rank};
use shardlab_layout::comparison_spec::SummaryInput;
use shardlab_layout::placement_comparison::movement_plot;
use shardlab_layout::point::format_px;
use shardlab_layout::summary::{self, RequestStats};
use shardlab_layout::unit;
use shardlab_ui::player::session::{
    Duration, FaultInterval, LatencyView, MetricView, Outcome, Session,
};
use shardlab_ui::player::{Player, encode_link};
use shardlab_ui::views::chart::{Chart, Tables};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::term::Term;
use shardlab_worker::parameter_sweep::VariantResult;

const EVENTS_PER_FRAME: u32 = 60_000;
const QUANTILES: [&str; 3] = ["p50", "p99", "p99.9"];
const P99_INDEX: usize = 1;
/// The latency axis is logarithmic when max/min exceeds this ratio.
const LOG_SCALE_RATIO: f64 = 30.0;

/// With more clusters, the small stage next to the summary would be illegible.
const MAX_THUMBNAIL_CLUSTERS: usize = 4;

const FORK_LABEL: &str = "fork";

const TIME_AXIS: AxisSpec = AxisSpec { title: "time", unit: "us", log: false };

/// Aggregates one batch of events per frame until it catches up with the simulation.
fn aggregate_incrementally(player: Player, revision: RwSignal<u64>, busy: StoredValue<bool>) {
    // The signal is disposed when the view unmounts, which ends the loop.
    if revision.try_get_untracked().is_none() {
        return;
    }
    let mut done = true;
    player.mutate_untracked(|session| done = session.update_time_series(EVENTS_PER_FRAME));
    busy.set_value(!done);
    revision.update(|count| *count += 1);
    if !done {
        request_animation_frame(move || aggregate_incrementally(player, revision, busy));
    }
}

/// Keeps the chart data up to date. The returned signal changes after each batch.
fn use_aggregation(player: Player) -> RwSignal<u64> {
    let revision = RwSignal::new(0_u64);
    let busy = StoredValue::new(false);
    Effect::new(move || {
        player.run_revision.track();
        if !busy.get_value() {
            untrack(|| aggregate_incrementally(player, revision, busy));
        }
    });
    revision
}

fn request_stats_by_cluster(
    latencies: &[LatencyView],
    final_metrics: &[MetricView],
) -> Vec<RequestStats> {
    let stale_reads = |name: &str| {
        let metric = final_metrics.iter().find(|metric| metric.matches("stale-reads", name));
        // Metric values are in millionths.
        (metric.map_or(0, |metric| metric.value) / 1_000_000) as u64
    };
    latencies.iter().map(|stats| request_stats(stats, stale_reads(&stats.name))).collect()
}

/// The results of another run, overlaid on the charts.
struct OverlayRun {
    latencies: Vec<LatencyView>,
    summary: String,
    name: String,
}

type OverlayData = RwSignal<Option<OverlayRun>>;

/// Runs a saved branch or another seed and publishes the result in `overlay`.
#[component]
fn Overlay(player: Player, name: String, text: String, overlay: OverlayData) -> impl IntoView {
    let overlay_player = player.open_with_same_files(&text);
    let revision = use_aggregation(overlay_player);
    Effect::new(move || {
        revision.track();
        let (latencies, final_metrics) =
            overlay_player.read(|session| (session.latencies(), session.final_metrics()));
        let mut summary =
            summary::summarize_requests(&request_stats_by_cluster(&latencies, &final_metrics));
        if let Some(halt) = overlay_player.halted_at.get() {
            summary += &format!(
                " These results end at {}, where the run halted before a long-running statement.",
                unit::timestamp(halt.0)
            );
        }
        overlay.set(Some(OverlayRun { latencies, summary, name: name.clone() }));
    });
    on_cleanup(move || {
        overlay.try_set(None);
    });
    // Start the animation-frame loop that computes the overlay's run.
    overlay_player.request_frames();
}

/// Offers the saved branches and the next two seeds as overlays.
#[component]
fn OverlayPicker(player: Player, overlay: OverlayData) -> impl IntoView {
    let branches = player.watch_whole_run(Session::branches);
    let seeds = player.watch_text(|session| {
        let seeds = [1, 2].map(|offset| session.scenario().seed.wrapping_add(offset));
        seeds.map(|seed| (format!("seed {seed}"), session.text_with_seed(seed)))
    });
    // The name and scenario source of the selected overlay.
    let selected = RwSignal::new(None::<(String, String)>);
    Effect::new(move || {
        // An edit invalidates a selected seed overlay.
        let is_offered =
            |option: &(String, String)| option.0 == FORK_LABEL || seeds.get().contains(option);
        seeds.track();
        if selected
            .with_untracked(|option| option.as_ref().is_some_and(|option| !is_offered(option)))
        {
            selected.set(None);
        }
    });
    let button = move |(name, text): (String, String), is_fork: bool| {
        let label = format!("Overlay {name}");
        let option = (if is_fork { FORK_LABEL.to_owned() } else { name }, text);
        let pressed = {
            let option = option.clone();
            Memo::new(move |_| selected.with(|it| it.as_ref() == Some(&option)))
        };
        let press = move |()| selected.set((!pressed.get_untracked()).then(|| option.clone()));
        let role = if is_fork { "overlay-branch" } else { "overlay-seed" };
        view! { <Button label=label class="small" data_role=role pressed=pressed on_press=press /> }
    };
    view! {
        <div class="button-row">
            <For each=move || branches.get().into_iter().enumerate() key=Clone::clone children=move |(_, branch)| button((branch.name, branch.source), true) />
            <For each=move || seeds.get() key=Clone::clone children=move |seed| button(seed, false) />
        </div>
        {move || selected.get().map(|(name, text)| view! { <Overlay player=player name=name text=text overlay=overlay /> })}
    }
}

#[component]
pub fn Results(player: Player, variance: SeedVariance) -> impl IntoView {
    let revision = use_aggregation(player);
    let overlay: OverlayData = RwSignal::new(None);
    let current_latencies = Memo::new(move |_| {
        revision.track();
        player.read(Session::latencies)
    });
    let latencies = Memo::new(move |_| {
        let mut latencies = current_latencies.get();
        overlay.with(|overlay| {
            let Some(OverlayRun { latencies: overlay_latencies, name: overlay_name, .. }) = overlay
            else {
                return;
            };
            if let [only] = &mut latencies[..] {
                only.name = "this run".to_owned();
            }
            let is_single_cluster = overlay_latencies.len() == 1;
            latencies.extend(overlay_latencies.iter().map(|stats| {
                let name = if is_single_cluster {
                    overlay_name.clone()
                } else {
                    format!("{}, {overlay_name}", stats.name)
                };
                LatencyView { name, ..stats.clone() }
            }));
        });
        latencies
    });
    let fault_intervals = Memo::new(move |_| {
        revision.track();
        player.read(|session| {
            let end = session.frontier_time().0;
            let span = |interval: &FaultInterval| {
                (interval.from.0 as f64, interval.until.map_or(end, |until| until.0) as f64)
            };
            session.fault_intervals().iter().map(span).collect::<Vec<_>>()
        })
    });
    let profile = Memo::new(move |_| {
        player.text.track();
        player.read(|session| select_comparison_spec(player.labs, session))
    });
    let cluster_names = player.watch_text(|session| {
        session.scenario().cluster_names().map(String::from).collect::<Vec<String>>()
    });
    let final_metrics = player.final_metrics();
    let expected_metrics = player.watch_text(|session| session.scenario().expected_metrics());
    let primary = Memo::new(move |_| {
        let primary_metrics = |metrics: &Vec<MetricView>, names: &Vec<String>| {
            expected_metrics.with(|expected_metrics| {
                let (primary, _others) =
                    compare_metrics(metrics, names, profile.get(), expected_metrics);
                primary
            })
        };
        final_metrics.with(|metrics| cluster_names.with(|names| primary_metrics(metrics, names)))
    });
    let expected_violation = player.watch_whole_run(|session| {
        let mut all = findings(session).into_iter();
        all.find(|it| it.verdict.outcome() == Outcome::ExpectedViolation).map(|it| it.sentence)
    });
    let all_passed = player.watch_whole_run(|session| {
        let verdicts = session.verdicts();
        !verdicts.is_empty() && verdicts.iter().all(|it| it.outcome() == Outcome::Held)
    });
    let complete = player.watch_whole_run(Session::is_complete);
    let headline = Memo::new(move |_| {
        let (primary, cluster_names, expected_metrics) =
            (&primary.get(), &cluster_names.get(), &expected_metrics.get());
        // The scenario's expectations take precedence over the default summary.
        let expectation_summary =
            summary::summarize_metrics_in_expectations(primary, cluster_names, expected_metrics);
        let (has_expectation_summary, has_overlay) =
            (!expectation_summary.is_empty(), overlay.with(Option::is_some));
        let input = SummaryInput {
            primary,
            cluster_names,
            expectation_metrics: expected_metrics,
            has_expectation_summary,
            has_overlay,
            has_expected_violation: expected_violation.get().is_some(),
        };
        if let Some(summary) = (profile.get().summarize)(&input) {
            return summary;
        }
        if has_expectation_summary && !has_overlay {
            let violation = expected_violation.get().map(|sentence| sentence + " ");
            return violation.unwrap_or_default() + &expectation_summary;
        }
        // A scenario that expects a violation exists to demonstrate it, so lead with that.
        if let Some(sentence) = expected_violation.get().filter(|_| overlay.with(Option::is_none)) {
            return sentence;
        }
        let cluster_stats = current_latencies.with(|current| {
            final_metrics.with(|final_metrics| request_stats_by_cluster(current, final_metrics))
        });
        // With too few responses for latency statistics, use the last caption, provided that all
        // expectations hold.
        let last_caption =
            player.timeline_lanes.with(|lanes| lanes.captions.last().map(|last| last.text.clone()));
        let has_few_samples =
            cluster_stats.iter().map(|stats| stats.succeeded + stats.failed).sum::<u64>()
                < summary::MIN_QUANTILE_SAMPLES;
        if let Some(caption) = last_caption
            .filter(|_| has_few_samples && all_passed.get() && overlay.with(Option::is_none))
        {
            return caption;
        }
        // Clusters look alike before the first fault, so a partial comparison would mislead.
        if !complete.get() && cluster_stats.len() > 1 {
            return "Measuring…".to_owned();
        }
        let summary = summary::summarize_requests(&cluster_stats);
        overlay.with(|overlay| match overlay {
            Some(OverlayRun { summary: overlay_summary, name, .. })
                if !overlay_summary.is_empty() =>
            {
                match name == FORK_LABEL {
                    true => format!("{summary} In the fork: {overlay_summary}"),
                    false => format!("{summary} With {name}: {overlay_summary}"),
                }
            }
            _ => summary,
        })
    });
    let quantile = RwSignal::new(P99_INDEX);
    let has_multiple_series = Memo::new(move |_| latencies.with(Vec::len) > 1);
    // A band shades the range that an `expect` allows. `scale` converts metric units to axis units.
    let bands_for = move |metric: &str, scale: f64| {
        cluster_names.with(|names| expectation_bands(player, names, metric, scale))
    };
    let latency = Memo::new(move |_| {
        // The metric for p99.9 is named `p999`. The scale converts seconds to microseconds.
        let bands = bands_for(
            &QUANTILES[if has_multiple_series.get() { quantile.get() } else { P99_INDEX }]
                .replace('.', ""),
            1e6,
        );
        latencies
            .with(|latencies| latency_plot(latencies, quantile.get(), fault_intervals.get(), bands))
    });
    let rate = Memo::new(move |_| {
        let bands = bands_for("throughput", 1.0);
        let plot = latencies.with(|latencies| {
            rate_plot(latencies, fault_intervals.get(), |it| &it.completed, "Responses per second")
        });
        Plot { bands, ..plot }
    });
    let failures = Memo::new(move |_| {
        latencies.with(|latencies| {
            rate_plot(latencies, fault_intervals.get(), |it| &it.failed, "Failures per second")
        })
    });
    let has_failures = Memo::new(move |_| {
        latencies
            .with(|latencies| latencies.iter().any(|it| it.failed.iter().any(|count| *count > 0)))
    });
    let latency_cdf = Memo::new(move |_| latencies.with(|latencies| latency_cdf(latencies)));
    let has_requests = Memo::new(move |_| !latencies.with(Vec::is_empty));
    // A handful of responses is not worth charting.
    let has_enough_samples = Memo::new(move |_| {
        latencies.with(|latencies| {
            latencies.iter().any(|stats| completed_count(stats) >= summary::MIN_QUANTILE_SAMPLES)
        })
    });
    let key_movement_plot = Memo::new(move |_| {
        primary.with(|primary| cluster_names.with(|names| movement_plot(primary, names)))
    });
    // Label partial results as such.
    let partial_notice = player.watch_whole_run(|session| {
        let [simulated, end] =
            [session.frontier_time().0, session.end().0].map(|at| unit::time(at as f64));
        (!session.is_complete())
            .then(|| format!("Partial results from the first {simulated} of {end}."))
    });
    // The last caption explains an expected violation.
    let conclusion = Memo::new(move |_| {
        let last =
            player.timeline_lanes.with(|lanes| lanes.captions.last().map(|last| last.text.clone()));
        last.filter(|_| {
            complete.get()
                && expected_violation.with(Option::is_some)
                && cluster_names.with(Vec::len) == 1
        })
    });
    let has_simulated_nodes = player.watch_text(|session| {
        session.scenario().key_holding_clusters().any(|spec| spec.lab_spec.lab().simulates_nodes())
    });
    // Sheets (a lab's HTML tables on the stage) do not fit next to the summary.
    let has_no_sheets = player.watch_text(move |session| {
        player.labs.used_by(session).all(|lab_ui| lab_ui.sheet.is_none())
    });
    // Warns when only a sample of the scenario's keys is loaded.
    let sampling_notice = player.watch_text(|session| session.scenario().sampling_notice());
    let has_scorecard = player.watch_text(move |session| {
        let scenario = session.scenario();
        scenario.scale.is_some()
            || scenario.clusters.len() > 1
                && player.labs.used_by(session).any(|it| it.compares_designs)
    });
    let is_design = player.watch_text(is_design);
    let is_parameter_sweep = player.watch_text(|session| session.scenario().vary.is_some());
    let used_lab_indices = player.watch_text(move |session| {
        let has_clusters =
            |index: &usize| !(player.labs.views[*index].clusters)(session).is_empty();
        (0..player.labs.views.len()).filter(has_clusters).collect::<Vec<_>>()
    });
    let shows_thumbnail = Memo::new(move |_| {
        cluster_names.with(Vec::len) <= MAX_THUMBNAIL_CLUSTERS
            && has_simulated_nodes.get()
            && has_no_sheets.get()
            && !is_parameter_sweep.get()
    });
    let is_comparison = Memo::new(move |_| {
        cluster_names.with(|names| names.len() > 1) && !primary.with(Vec::is_empty)
    });
    // Bars of expected metrics precede the latency charts, unless those metrics are latencies.
    let bars_first = Memo::new(move |_| {
        let first = primary.with(|primary| primary.first().map(|compared| compared.name.clone()));
        is_comparison.get()
            && first.is_some_and(|metric| {
                expected_metrics.with(|expected_metrics| expected_metrics.contains(&metric))
                    && !metric.contains("p50")
                    && !metric.contains("p99")
            })
    });
    view! {
        <div class="results" data-role="results" tabindex="-1">
            <div class="results-head">
                <Show when=move || !is_parameter_sweep.get() fallback=move || view! { <ParameterSweepResults player=player /> }>
                    <p class="results-summary" data-role="results-summary">
                        <Show when=move || is_design.get() && overlay.with(Option::is_none) fallback=move || move || headline.get()><DesignHeadline player /></Show>
                        {move || conclusion.get().map(|text| view! { <small class="muted">{text}</small> })}
                        {move || partial_notice.get().map(|text| view! { <small class="muted">{text}</small> })}
                    </p>
                </Show>
                <Show when=move || shows_thumbnail.get()>
                    <div class="results-stage"><Stage player=player thumbnail=true label="Cluster thumbnail" /></div>
                </Show>
            </div>
            <Show when=move || has_scorecard.get()><Scorecard player /></Show>
            {move || sampling_notice.get().map(|text| view! { <p class="muted" data-role="sampled">{text}</p> })}
            <Show when=move || !has_requests.get() && has_simulated_nodes.get() && !is_parameter_sweep.get()>
                <p class="muted" data-role="results-empty">"No client requests yet. Add a “traffic” statement to generate load."</p>
            </Show>
            <Show when=move || has_enough_samples.get() || overlay.with(Option::is_some)><OverlayPicker player=player overlay=overlay /></Show>
            <Show when=move || !is_comparison.get()><Verdicts player=player /></Show>
            <Show when=move || has_enough_samples.get() && !bars_first.get()><Latencies player=player latency=latency cdf=latency_cdf quantile=quantile has_multiple_series=has_multiple_series /></Show>
            <Show when=move || is_comparison.get()>
                <RunSeedsButton variance=variance role_name="seed-variance" explanation="Whiskers span the minimum to \
                 the maximum across seeds; the middle number is the median. The best is marked \
                 only if its range overlaps no other." />
                <Tables title="Cluster comparison (dashed line: mean)">
                    <div class="bars" data-role="bars">{move || variance.runs.results.with(|seed_results| {
                        let metrics = cluster_names.with(|names| variance.clear_insignificant_ranks(primary.get(), names));
                        let nonzero_metrics = metrics.iter().filter(|compared| compared.cells.iter().any(|cell| cell.millionths != 0));
                        nonzero_metrics.map(|compared| cluster_names.with(|names| bars(compared, names, seed_results))).collect_view()
                    })}</div>
                </Tables>
            </Show>
            <Show when=move || has_enough_samples.get() && bars_first.get()><Latencies player=player latency=latency cdf=latency_cdf quantile=quantile has_multiple_series=has_multiple_series /></Show>
            <div class="charts">
                <Show when=move || key_movement_plot.with(Option::is_some)>
                    <Chart player=player plot=Memo::new(move |_| key_movement_plot.get().unwrap_or_default()) />
                </Show>
                <For each=move || used_lab_indices.get() key=|index| *index children=move |index| untrack(|| (player.labs.views[index].charts)(player)) />
                <Show when=move || has_enough_samples.get()><Chart player=player plot=rate time_axis=true /></Show>
                <Show when=move || has_failures.get()><Chart player=player plot=failures time_axis=true /></Show>
                <LoadHeatMap player=player revision=revision />
                <Show when=move || has_enough_samples.get()><BeforeAfter player=player revision=revision /></Show>
            </div>
        </div>
    }
}

/// Latency over time, and its cumulative distribution.
#[component]
fn Latencies(
    player: Player,
    latency: Memo<Plot>,
    cdf: Memo<Plot>,
    quantile: RwSignal<usize>,
    has_multiple_series: Memo<bool>,
) -> impl IntoView {
    view! {
        <Show when=move || has_multiple_series.get()>
            <div class="switch quantiles" role="group" aria-label="Latency quantile">
                {QUANTILES.iter().enumerate().map(|(index, label)| view! {
                    <button type="button" data-quantile=*label aria-pressed=move || (quantile.get() == index).to_string() on:click=move |_| quantile.set(index)>{*label}</button>
                }).collect_view()}
            </div>
        </Show>
        <div class="charts">
            <Chart player=player plot=latency time_axis=true />
            <Chart player=player plot=cdf />
        </div>
    }
}

/// The CDF consists of (latency, cumulative count) steps, so its last step holds the total.
fn completed_count(stats: &LatencyView) -> u64 {
    stats.cdf.last().map_or(0, |(_, count)| *count)
}

/// The latency at a quantile, in microseconds.
fn latency_quantile(stats: &LatencyView, per_mille: u64) -> f64 {
    let total = completed_count(stats);
    let step = stats.cdf.iter().find(|(_, count)| count * 1_000 >= total * per_mille);
    step.map_or(0.0, |(latency, _)| latency.0 as f64)
}

fn request_stats(stats: &LatencyView, stale_reads: u64) -> RequestStats {
    RequestStats {
        name: stats.name.clone(),
        succeeded: completed_count(stats),
        // Overdue requests are still pending past their timeout, or are queued behind one that is.
        failed: stats.failed.iter().map(|count| u64::from(*count)).sum::<u64>() + stats.overdue,
        stale_reads,
        p50: latency_quantile(stats, 500),
        p99: latency_quantile(stats, 990),
        closed_loop: stats.closed_loop,
        // Set only if p99 is explained by requests that timed out and were retried.
        timeout_in_p99: stats.timeout_dominating_p99.map(|time| time.0 as f64),
    }
}

fn bucket_midpoint(bucket_width: Duration, index: usize) -> f64 {
    (index as f64 + 0.5) * bucket_width.0 as f64
}

/// Latency over time: one quantile for several clusters, or all quantiles for one.
fn latency_plot(
    latencies: &[LatencyView],
    quantile: usize,
    fault_intervals: Vec<(f64, f64)>,
    bands: Vec<ExpectedBand>,
) -> Plot {
    let line = |name: &str, palette_index: usize, stats: &LatencyView, quantile: usize| {
        let point = |(index, times): (usize, &Option<[Duration; 3]>)| {
            (
                bucket_midpoint(stats.bucket_width, index),
                times.map(|times| times[quantile].0 as f64),
            )
        };
        PlotSeries {
            name: name.to_owned(),
            palette_index,
            points: stats.percentiles.iter().enumerate().map(point).collect(),
        }
    };
    let (title, lines): (String, Vec<PlotSeries>) = match latencies {
        [cluster] => {
            // Highest quantile first, to match the order of the lines.
            let all = QUANTILES.iter().enumerate().rev();
            (
                "Latency".to_owned(),
                all.map(|(index, name)| line(name, index, cluster, index)).collect(),
            )
        }
        clusters => {
            let all = clusters.iter().enumerate();
            let lines =
                all.map(|(index, stats)| line(&stats.name, index, stats, quantile)).collect();
            (format!("Latency, {}", QUANTILES[quantile]), lines)
        }
    };
    let values = || lines.iter().flat_map(|line| &line.points).filter_map(|point| point.1);
    let (min, max) = values().fold((f64::MAX, 0.0_f64), |(min, max), y| (min.min(y), max.max(y)));
    let y_axis = AxisSpec { title: "latency", unit: "us", log: max > min * LOG_SCALE_RATIO };
    Plot { title, x_axis: TIME_AXIS, y_axis, lines, shaded_ranges: fault_intervals, bands }
}

/// Requests per second over time.
fn rate_plot(
    latencies: &[LatencyView],
    fault_intervals: Vec<(f64, f64)>,
    counts_of: fn(&LatencyView) -> &Vec<u32>,
    title: &str,
) -> Plot {
    let line = |(palette_index, stats): (usize, &LatencyView)| {
        let rate = |count: &u32| Some(f64::from(*count) * 1e6 / stats.bucket_width.0.max(1) as f64);
        let points = counts_of(stats).iter().enumerate();
        let points = points
            .map(|(index, count)| (bucket_midpoint(stats.bucket_width, index), rate(count)))
            .collect();
        PlotSeries { name: stats.name.clone(), palette_index, points }
    };
    let lines = latencies.iter().enumerate().map(line).collect();
    let y_axis = AxisSpec { title: "requests", unit: "/s", log: false };
    Plot {
        title: title.to_owned(),
        x_axis: TIME_AXIS,
        y_axis,
        lines,
        shaded_ranges: fault_intervals,
        bands: Vec::new(),
    }
}

fn latency_cdf(latencies: &[LatencyView]) -> Plot {
    let line = |(palette_index, stats): (usize, &LatencyView)| {
        let total = stats.cdf.last().map_or(1, |step| step.1) as f64;
        let points = stats
            .cdf
            .iter()
            .map(|(time, count)| (time.0.max(1) as f64, Some(*count as f64 / total)));
        PlotSeries { name: stats.name.clone(), palette_index, points: points.collect() }
    };
    Plot {
        title: "Latency CDF".to_owned(),
        x_axis: AxisSpec { title: "latency", unit: "us", log: true },
        y_axis: AxisSpec { title: "completed", unit: "%", log: false },
        lines: latencies.iter().enumerate().map(line).collect(),
        shaded_ranges: Vec::new(),
        bands: Vec::new(),
    }
}

/// A bar per cluster for one metric, with whiskers for its range across seeds.
fn bars(
    metric_row: &ComparedMetric,
    names: &[String],
    seeds: &[VariantResult],
) -> impl IntoView + use<> {
    // Each range is [minimum, median, maximum], as (metric, run). A run's `value` is its seed.
    let ranges = seed_ranges(metric_row, names, seeds);
    let max_over_seeds = ranges.iter().flatten().map(|[_, _, (max, _)]| *max).fold(0.0, f64::max);
    let max = metric_row
        .cells
        .iter()
        .map(MetricCell::in_base_units)
        .fold(max_over_seeds, f64::max)
        .max(f64::MIN_POSITIVE);
    let mean = metric_row.cells.iter().map(MetricCell::in_base_units).sum::<f64>()
        / names.len().max(1) as f64;
    let bar = |((name, cell), seed_range): ((&String, &MetricCell), &Option<SeedRange<'_>>)| {
        let is_best = cell.rank == Some(Rank::Best);
        let (class, symbol, label) =
            if is_best { ("bar best", "★", " (best)") } else { ("bar", "", "") };
        let percent = |value: f64| format!("{}%", format_px(value / max * 100.0));
        let whisker = seed_range.as_ref().map(|[(low, _), _, (high, _)]| {
            let (left, width) = (percent(*low), percent(high - low));
            view! { <span class="bar-range" style:left=left style:width=width></span> }
        });
        let range_links = seed_range.as_ref().map(|range| {
            let seed_link = |(index, (_, seed)): (usize, &(f64, &VariantResult))| {
                let formatted = seed.metric(&metric_row.name, name).map(|metric| metric.formatted.clone());
                let title = format!("{}: open seed {}", ["Minimum", "Median", "Maximum"][index], seed.value);
                view! { <a href=format!("#{}", encode_link(&seed.scenario)) title=title>{formatted}</a>{(index < 2).then_some(" – ")} }
            };
            let range_links = range.iter().enumerate().map(seed_link).collect_view();
            view! { <td class="bar-range-label">{range_links}</td> }
        });
        view! {
            <tr class=class data-cluster=name.clone() data-value=cell.in_base_units().to_string()>
                <th scope="row">{name.clone()}</th>
                <td class="bar-track"><span class="bar-fill" style:width=percent(cell.in_base_units())></span><span class="bar-mean" style:left=percent(mean)></span>{whisker}</td>
                <td><span class="rank" aria-hidden="true">{symbol}</span>{cell.formatted.clone()}<span class="visually-hidden">{label}</span></td>
                {range_links}
            </tr>
        }
    };
    let rows = names.iter().zip(&metric_row.cells).zip(&ranges).map(bar).collect_view();
    view! {
        <table class="bar-table" data-metric=metric_row.name.clone()>
            <caption><Term term=metric_row.title() definition=metric_row.description /></caption>
            <tbody>{rows}</tbody>
        </table>
    }
}
