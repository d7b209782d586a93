//! The results view: a one-sentence summary of a run, followed by the charts that support it.
//!
//! `model` collects the measurements, and `headline` chooses the sentence. `requests` plots the
//! latency and throughput of client requests, and `bars` compares the clusters. This file decides
//! which of them a scenario gets. The chart of an example's first claim leads, and the others
//! then open on demand.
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
use self::headline::{Headline, has_narrow_claims};
use self::model::RunResults;
use self::requests::{LatencyCharts, RequestPlots};
use self::time_series::TimeSeriesCharts;
use super::curves::ParameterSweepResults;
use super::load::LoadHeatMap;
use super::scorecard::Scorecard;
use super::seed_variance::SeedVariance;
use crate::panels::verdicts::Verdicts;
use shardlab_builder::lead_chart::{self, LeadChart};
use shardlab_layout::placement_comparison::movement_plot;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::Chart;
use shardlab_ui::widgets::button::Button;

/// A section of the view that can come first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    Scorecard,
    Latency,
    Bars,
    Throughput,
    Failures,
    /// The results of a parameter sweep, which take the place of the headline.
    Sweep,
}

/// Draws the sections, and knows which of them have data.
#[derive(Clone, Copy)]
struct Sections {
    results: RunResults,
    plots: RequestPlots,
    variance: SeedVariance,
    has_scorecard: Memo<bool>,
    is_comparison: Memo<bool>,
    is_parameter_sweep: Memo<bool>,
}

impl Sections {
    fn has_data(self, section: Section) -> bool {
        match section {
            Section::Scorecard => self.has_scorecard.get(),
            Section::Latency | Section::Throughput => self.plots.has_enough_samples.get(),
            Section::Bars => self.is_comparison.get(),
            Section::Failures => self.plots.has_failures.get(),
            Section::Sweep => self.is_parameter_sweep.get(),
        }
    }

    /// The section that plots the first claim. If a chart over time has no data, the values of the
    /// clusters stand in for it.
    fn lead(self, chart: LeadChart) -> Option<Section> {
        let wanted = match chart {
            LeadChart::Latency(_) => Section::Latency,
            LeadChart::Throughput => Section::Throughput,
            LeadChart::Failures => Section::Failures,
            LeadChart::Bars => Section::Scorecard,
            LeadChart::Sweep => Section::Sweep,
        };
        [wanted, Section::Scorecard, Section::Bars]
            .into_iter()
            .find(|section| self.has_data(*section))
    }

    fn view(self, section: Section) -> AnyView {
        let Self { results, plots, variance, .. } = self;
        let player = results.player;
        match section {
            Section::Scorecard => view! { <Scorecard player /> }.into_any(),
            Section::Latency => view! { <LatencyCharts player plots /> }.into_any(),
            Section::Bars => view! { <ClusterComparison results variance /> }.into_any(),
            Section::Throughput => {
                view! { <Chart player plot=plots.throughput time_axis=true /> }.into_any()
            }
            Section::Failures => {
                view! { <Chart player plot=plots.failures time_axis=true /> }.into_any()
            }
            Section::Sweep => ().into_any(),
        }
    }

    /// The section in its usual place, unless it leads or has no data.
    fn following(self, lead: Memo<Option<Section>>, section: Section) -> impl IntoView {
        let is_shown = move || lead.get() != Some(section) && self.has_data(section);
        view! { <Show when=is_shown>{self.view(section)}</Show> }
    }
}

/// `shows_all` is for a page whose text may mention any chart, as a lesson's does.
#[component]
pub fn Results(
    player: Player,
    variance: SeedVariance,
    #[prop(optional)] shows_all: bool,
) -> impl IntoView {
    let results = RunResults::watch(player);
    let RunResults { cluster_names, primary, .. } = results;
    let lead_chart = Memo::new(move |_| {
        player.text.track();
        player.read(|session| lead_chart::of(session.scenario()))
    });
    let plots = RequestPlots::watch(results, lead_chart.get_untracked());
    let has_simulated_nodes = player.watch_text(|session| {
        session.scenario().key_holding_clusters().any(|spec| spec.lab_spec.lab().simulates_nodes())
    });
    let is_parameter_sweep = player.watch_text(|session| session.scenario().vary.is_some());
    // An example that names its results needs no traffic to answer its question.
    let has_claims = player.watch_text(|session| !session.scenario().evidence.claims.is_empty());
    let lacks_traffic = move || {
        let needs_traffic = has_simulated_nodes.get() && !has_claims.get();
        needs_traffic && !plots.has_requests.get() && !is_parameter_sweep.get()
    };
    let has_scorecard = player.watch_text(move |session| {
        let scenario = session.scenario();
        let compares_designs = player.labs.used_by(session).any(|lab_ui| lab_ui.compares_designs);
        // The bars show only metrics of whole clusters.
        let needs_table = compares_designs || has_narrow_claims(session);
        scenario.scale.is_some() || (scenario.clusters.len() > 1 && needs_table)
    });
    // Warns when only a sample of the scenario's keys is loaded.
    let sampling_notice = player.watch_text(|session| session.scenario().sampling_notice());
    let is_comparison = Memo::new(move |_| {
        cluster_names.with(|names| names.len() > 1) && !primary.with(Vec::is_empty)
    });
    let sections =
        Sections { results, plots, variance, has_scorecard, is_comparison, is_parameter_sweep };
    let lead = Memo::new(move |_| sections.lead(lead_chart.get()?));
    let shows_all = RwSignal::new(shows_all);
    view! {
        <div class="results" data-role="results" tabindex="-1">
            <ResultsHead results is_parameter_sweep />
            {move || sampling_notice.get().map(|text| view! {
                <p class="muted" data-role="sampled">{text}</p>
            })}
            <Show when=lacks_traffic>
                <p class="muted" data-role="results-empty">
                    "No client requests yet. Add a “traffic” statement to generate load."
                </p>
            </Show>
            {move || lead.get().map(|section| untrack(|| sections.view(section)))}
            <Show when=move || lead.get().is_some()>
                <Button label="Show all charts" class="small all-charts" data_role="all-charts"
                    pressed=shows_all
                    on_press=move |()| shows_all.update(|is_shown| *is_shown = !*is_shown) />
            </Show>
            <Show when=move || lead.get().is_none() || shows_all.get()>
                {sections.following(lead, Section::Scorecard)}
                <Show when=move || !is_comparison.get()><Verdicts player /></Show>
                {sections.following(lead, Section::Latency)}
                {sections.following(lead, Section::Bars)}
                <OtherCharts sections lead />
            </Show>
        </div>
    }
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
fn OtherCharts(sections: Sections, lead: Memo<Option<Section>>) -> impl IntoView {
    let RunResults { player, revision, cluster_names, primary, .. } = sections.results;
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
            {sections.following(lead, Section::Throughput)}
            {sections.following(lead, Section::Failures)}
            <TimeSeriesCharts player />
            <LoadHeatMap player revision />
        </div>
    }
}
