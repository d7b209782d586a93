//! The results view: a one-sentence summary of a run, followed by the charts that support it.
//!
//! `model` collects the measurements, and `headline` chooses the sentence. `requests` plots the
//! latency and throughput of client requests, and `bars` compares the clusters. This file
//! decides which of them a scenario gets, and in what order.
//!
//! `comparison` defines the *primary* metrics, and the crate root defines the other terms.

pub mod bars;
pub mod headline;
pub mod model;
pub mod requests;
mod stats;
pub mod time_series;

use leptos::prelude::*;

use self::bars::ClusterComparison;
use self::headline::Headline;
use self::model::RunResults;
use self::requests::{LatencyCharts, RequestPlots};
use self::time_series::TimeSeriesCharts;
use super::curves::ParameterSweepResults;
use super::load::LoadHeatMap;
use super::scorecard::Scorecard;
use super::seed_variance::SeedVariance;
use crate::panels::verdicts::Verdicts;
use shardlab_layout::placement_comparison::movement_plot;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::Chart;

#[component]
pub fn Results(player: Player, variance: SeedVariance) -> impl IntoView {
    let results = RunResults::watch(player);
    let RunResults { cluster_names, primary, .. } = results;
    let plots = RequestPlots::watch(results);
    let RequestPlots { has_requests, has_enough_samples, .. } = plots;
    let has_simulated_nodes = player.watch_text(|session| {
        session.scenario().key_holding_clusters().any(|spec| spec.lab_spec.lab().simulates_nodes())
    });
    let is_parameter_sweep = player.watch_text(|session| session.scenario().vary.is_some());
    // An example that names its results needs no traffic to answer its question.
    let has_claims = player.watch_text(|session| !session.scenario().evidence.claims.is_empty());
    let lacks_traffic = move || {
        let needs_traffic = has_simulated_nodes.get() && !has_claims.get();
        needs_traffic && !has_requests.get() && !is_parameter_sweep.get()
    };
    let has_scorecard = player.watch_text(move |session| {
        let scenario = session.scenario();
        let compares_designs = player.labs.used_by(session).any(|lab_ui| lab_ui.compares_designs);
        scenario.scale.is_some() || (scenario.clusters.len() > 1 && compares_designs)
    });
    // Warns when only a sample of the scenario's keys is loaded.
    let sampling_notice = player.watch_text(|session| session.scenario().sampling_notice());
    let is_comparison = Memo::new(move |_| {
        cluster_names.with(|names| names.len() > 1) && !primary.with(Vec::is_empty)
    });
    let bars_first = watch_bars_first(results, is_comparison);
    view! {
        <div class="results" data-role="results" tabindex="-1">
            <ResultsHead results is_parameter_sweep />
            <Show when=move || has_scorecard.get()><Scorecard player /></Show>
            {move || sampling_notice.get().map(|text| view! {
                <p class="muted" data-role="sampled">{text}</p>
            })}
            <Show when=lacks_traffic>
                <p class="muted" data-role="results-empty">
                    "No client requests yet. Add a “traffic” statement to generate load."
                </p>
            </Show>
            <Show when=move || !is_comparison.get()><Verdicts player /></Show>
            <Show when=move || has_enough_samples.get() && !bars_first.get()>
                <LatencyCharts player plots />
            </Show>
            <Show when=move || is_comparison.get()><ClusterComparison results variance /></Show>
            <Show when=move || has_enough_samples.get() && bars_first.get()>
                <LatencyCharts player plots />
            </Show>
            <OtherCharts results plots />
        </div>
    }
}

/// Whether the bars precede the latency charts. They do if the scenario's expectations are about
/// the leading metric, unless that is itself a latency.
fn watch_bars_first(results: RunResults, is_comparison: Memo<bool>) -> Memo<bool> {
    let RunResults { primary, expected_metrics, .. } = results;
    Memo::new(move |_| {
        let leading = primary.with(|primary| primary.first().map(|metric| metric.name.clone()));
        is_comparison.get()
            && leading.is_some_and(|name| {
                let is_expected = expected_metrics.with(|expected| expected.contains(&name));
                let is_latency = name.contains("p50") || name.contains("p99");
                is_expected && !is_latency
            })
    })
}

/// The headline, or else the results of a parameter sweep.
#[component]
fn ResultsHead(results: RunResults, is_parameter_sweep: Memo<bool>) -> impl IntoView {
    let player = results.player;
    let sweep_results = move || view! { <ParameterSweepResults player /> };
    view! {
        <div class="results-head">
            <Show when=move || !is_parameter_sweep.get() fallback=sweep_results>
                <Headline results />
            </Show>
        </div>
    }
}

/// The charts of key movement, throughput, failures and load, and each lab's own.
#[component]
fn OtherCharts(results: RunResults, plots: RequestPlots) -> impl IntoView {
    let RunResults { player, revision, cluster_names, primary, .. } = results;
    let RequestPlots { throughput, failures, has_enough_samples, has_failures, .. } = plots;
    let key_movement = Memo::new(move |_| {
        primary.with(|primary| cluster_names.with(|names| movement_plot(primary, names)))
    });
    let used_lab_indices = player.watch_text(move |session| {
        let is_used = |index: &usize| player.labs.view(*index).is_used_by(session);
        (0..player.labs.entries.len()).filter(is_used).collect::<Vec<_>>()
    });
    let lab_charts = move |index: usize| untrack(|| (player.labs.view(index).charts)(player));
    view! {
        <div class="charts">
            <Show when=move || key_movement.with(Option::is_some)>
                <Chart player plot=Memo::new(move |_| key_movement.get().unwrap_or_default()) />
            </Show>
            <For each=move || used_lab_indices.get() key=|index| *index children=lab_charts />
            <Show when=move || has_enough_samples.get()>
                <Chart player plot=throughput time_axis=true />
            </Show>
            <Show when=move || has_failures.get()>
                <Chart player plot=failures time_axis=true />
            </Show>
            <TimeSeriesCharts player />
            <LoadHeatMap player revision />
        </div>
    }
}
