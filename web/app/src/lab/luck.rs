//! Reruns a scenario with other seeds to tell real differences between clusters from noise.

use leptos::prelude::*;

use super::family::Family;
use crate::panels::worker_boundary::WorkerBoundary;
use shardlab_layout::beside::{Figure, keep_sure};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::family::{Member, Variants};

const SEEDS: u32 = 10;

/// Minimum, median and maximum of a metric across seeds, each with its run.
pub type Reach<'m> = [(f64, &'m Member); 3];

/// Runs with other seeds, shared by the bar charts and the metrics table.
#[derive(Clone, Copy)]
pub struct Luck {
    player: Player,
    /// Empty until the user starts the runs.
    pub seeds: Family,
    /// False for static placement, which gives the same result with every seed.
    pub matters: Memo<bool>,
}

impl Luck {
    #[must_use]
    pub fn new(player: Player) -> Self {
        let seeds = Family::default();
        Effect::new(move || {
            // An edit invalidates the results.
            player.text.track();
            seeds.clear();
        });
        let matters = player.watch_text(|session| {
            session
                .scenario()
                .asked()
                .any(|spec| spec.kind.lab().has_machines || spec.kind.capabilities().is_busy())
        });
        Self { player, seeds, matters }
    }

    /// Clears the best and worst marks that may be noise. Clears all marks until every seed has
    /// run.
    #[must_use]
    pub fn sure(self, mut figures: Vec<Figure>, names: &[String]) -> Vec<Figure> {
        for figure in figures.iter_mut().filter(|_| self.matters.get()) {
            let spans: Vec<_> = self.seeds.members.with(|seeds| {
                let all = if seeds.len() < SEEDS as usize { &[] } else { &seeds[..] };
                let ends = |reach: Reach<'_>| (reach[0].0, reach[2].0);
                reaches(figure, names, all).into_iter().map(|it| it.map(ends)).collect()
            });
            keep_sure(&mut figure.cells, &spans);
        }
        figures
    }
}

/// The range of a metric across seeds, for each cluster.
#[must_use]
pub fn reaches<'m>(
    figure: &Figure,
    names: &[String],
    seeds: &'m [Member],
) -> Vec<Option<Reach<'m>>> {
    let over = |name: &String| {
        let values =
            seeds.iter().filter_map(|seed| Some((seed.metric(&figure.word, name)?.value, seed)));
        let mut values: Vec<(f64, &Member)> = values.collect();
        values.sort_by(|a, b| a.0.total_cmp(&b.0));
        Some([*values.first()?, values[values.len() / 2], *values.last()?])
    };
    names.iter().map(over).collect()
}

/// Hidden if the results do not depend on the seed.
#[component]
pub fn TryLuck(
    luck: Luck,
    /// The `data-role` attribute, for tests.
    role_name: &'static str,
    /// Explanation shown once there are results.
    told: &'static str,
) -> impl IntoView {
    let seeds = luck.seeds;
    let start = move |()| seeds.start(luck.player, Variants::Seeds(SEEDS));
    let label = Memo::new(move |_| match seeds.total.get() {
        0 => format!("Best, or lucky? Run {SEEDS} seeds"),
        total => format!("{} of {total} seeds", seeds.members.with(Vec::len)),
    });
    view! {
        <Show when=move || luck.matters.get()>
            <div class="button-row luck">
                <Button label=label class="small" role_name=role_name disabled=Memo::new(move |_| seeds.is_pending()) on_press=start />
                <Show when=move || !seeds.members.with(Vec::is_empty)><span class="quiet">{told}</span></Show>
            </div>
            <WorkerBoundary worker=seeds.worker />
        </Show>
    }
}
