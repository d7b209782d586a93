//! Reruns a scenario with other seeds to tell real differences between clusters from noise.

use leptos::prelude::*;

use super::variants::VariantRuns;
use crate::panels::worker_boundary::WorkerBoundary;
use shardlab_layout::comparison::{ComparedMetric, retain_robust_ranks};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::parameter_sweep::{VariantResult, Variants};

const SEED_COUNT: u32 = 10;

/// Minimum, median and maximum of a metric across seeds, each with its run.
pub type SeedRange<'m> = [(f64, &'m VariantResult); 3];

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
                spec.lab_spec.lab().simulates_nodes()
                    || spec.lab_spec.capabilities().has_builtin_workload()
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
        for metric in metrics.iter_mut().filter(|_| self.is_seed_dependent.get()) {
            let ranges: Vec<_> = self.runs.results.with(|results| {
                let runs = if results.len() < SEED_COUNT as usize { &[] } else { &results[..] };
                let bounds = |[(min, _), _, (max, _)]: SeedRange<'_>| (min, max);
                seed_ranges(metric, cluster_names, runs)
                    .into_iter()
                    .map(|it| it.map(bounds))
                    .collect()
            });
            retain_robust_ranks(&mut metric.cells, &ranges);
        }
        metrics
    }
}

/// The range of a metric across seeds, for each cluster.
#[must_use]
pub fn seed_ranges<'m>(
    metric: &ComparedMetric,
    cluster_names: &[String],
    seeds: &'m [VariantResult],
) -> Vec<Option<SeedRange<'m>>> {
    let range_of = |name: &String| {
        let values =
            seeds.iter().filter_map(|seed| Some((seed.metric(&metric.name, name)?.value, seed)));
        let mut values: Vec<(f64, &VariantResult)> = values.collect();
        values.sort_by(|a, b| a.0.total_cmp(&b.0));
        Some([*values.first()?, values[values.len() / 2], *values.last()?])
    };
    cluster_names.iter().map(range_of).collect()
}

/// Hidden if the results do not depend on the seed.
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
                <Button label=label class="small" data_role=role_name disabled=Memo::new(move |_| runs.is_pending()) on_press=start />
                <Show when=move || !runs.results.with(Vec::is_empty)><span class="muted">{explanation}</span></Show>
            </div>
            <WorkerBoundary worker=runs.worker />
        </Show>
    }
}
