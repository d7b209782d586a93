//! Reruns a scenario with other seeds to tell real differences between clusters from noise.
//!
//! One run may rank a cluster best by luck. So, on request, a web worker runs the scenario with ten
//! seeds, and a rank is kept only if the ranges of the values do not overlap. For example, if the
//! p99 latency of `a` lies between 4 and 6 ms and that of `b` between 5 and 9 ms, neither is marked
//! as best, even if `a` was faster in the run on the screen.

use leptos::prelude::*;

use super::variants::VariantRuns;
use crate::panels::worker_boundary::WorkerBoundary;
use shardlab_layout::comparison::{ComparedMetric, ValueRange, retain_robust_ranks};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::parameter_sweep::{VariantResult, Variants};

const SEED_COUNT: u32 = 10;

/// A metric's value with one seed, and the run that measured it.
#[derive(Clone, Copy)]
pub struct SeedSample<'m> {
    pub value: f64,
    pub run: &'m VariantResult,
}

/// The spread of one cluster's metric across seeds.
pub struct SeedRange<'m> {
    pub min: SeedSample<'m>,
    pub median: SeedSample<'m>,
    pub max: SeedSample<'m>,
}

/// Runs with other seeds, shared by the bar charts and the metrics table.
#[derive(Clone, Copy)]
pub struct SeedVariance {
    player: Player,
    /// Empty until the user starts the runs.
    pub runs: VariantRuns,
    /// False if the clusters only compute key placements, with no simulated machines or workload.
    /// Every seed then gives the same result.
    pub is_seed_dependent: Memo<bool>,
}

impl SeedVariance {
    #[must_use]
    pub fn new(player: Player) -> Self {
        let runs = VariantRuns::default();
        Effect::new(move || {
            // An edit invalidates the results.
            player.text.track();
            runs.clear();
        });
        let is_seed_dependent = player.watch_text(|session| {
            session.scenario().active_clusters().any(|spec| {
                spec.lab_spec.lab().simulates_nodes() || spec.capabilities().has_builtin_workload()
            })
        });
        Self { player, runs, is_seed_dependent }
    }

    /// Clears the marks that rank a cluster best or worst in a metric if the difference may be
    /// noise. Clears all marks until every seed has run, and none unless `is_seed_dependent`.
    #[must_use]
    pub fn clear_insignificant_ranks(
        self,
        mut metrics: Vec<ComparedMetric>,
        cluster_names: &[String],
    ) -> Vec<ComparedMetric> {
        if !self.is_seed_dependent.get() {
            return metrics;
        }
        for metric in &mut metrics {
            let ranges: Vec<_> = self.runs.results.with(|results| {
                // A few seeds would understate the ranges, so they count as none. A cluster
                // without a range keeps no mark.
                let has_all_seeds = results.len() >= SEED_COUNT as usize;
                let runs = if has_all_seeds { &results[..] } else { &[] };
                let bounds = |range: SeedRange<'_>| ValueRange {
                    min: range.min.value,
                    max: range.max.value,
                };
                let ranges = seed_ranges(metric, cluster_names, runs);
                ranges.into_iter().map(|range| range.map(bounds)).collect()
            });
            retain_robust_ranks(&mut metric.cells, &ranges);
        }
        metrics
    }
}

/// The range of a metric across seeds for each cluster, or `None` where no run has the metric.
#[must_use]
pub fn seed_ranges<'m>(
    metric: &ComparedMetric,
    cluster_names: &[String],
    seeds: &'m [VariantResult],
) -> Vec<Option<SeedRange<'m>>> {
    let range_of = |name: &String| {
        let sample = |run: &'m VariantResult| {
            Some(SeedSample { value: run.metric(&metric.name, name)?.value, run })
        };
        let mut samples: Vec<SeedSample<'m>> = seeds.iter().filter_map(sample).collect();
        samples.sort_by(|left, right| left.value.total_cmp(&right.value));
        let (min, max) = (*samples.first()?, *samples.last()?);
        Some(SeedRange { min, median: samples[samples.len() / 2], max })
    };
    cluster_names.iter().map(range_of).collect()
}

/// Starts the runs and shows their progress. It is hidden if the results do not depend on the seed.
#[component]
pub fn RunSeedsButton(
    variance: SeedVariance,
    /// The `data-role` attribute, for tests.
    role_name: &'static str,
    /// Explanation shown once there are results.
    explanation: &'static str,
) -> impl IntoView {
    let runs = variance.runs;
    let start = move |()| runs.start(variance.player, Variants::Seeds(SEED_COUNT));
    let label = Memo::new(move |_| match runs.total.get() {
        0 => format!("Check variance with {SEED_COUNT} seeds"),
        total => format!("{} of {total} seeds", runs.results.with(Vec::len)),
    });
    view! {
        <Show when=move || variance.is_seed_dependent.get()>
            <div class="button-row seed-variance">
                <Button label=label class="small" data_role=role_name
                    disabled=Memo::new(move |_| runs.is_pending()) on_press=start />
                <Show when=move || !runs.results.with(Vec::is_empty)>
                    <span class="muted">{explanation}</span>
                </Show>
            </div>
            <WorkerBoundary worker=runs.worker />
        </Show>
    }
}
