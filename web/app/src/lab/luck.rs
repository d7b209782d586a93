//! Whether a difference is luck: the same text with other seeds. Bars and tables mark by the same ones.

use leptos::prelude::*;

use super::family::Family;
use crate::panels::worker_boundary::WorkerBoundary;
use shardlab_layout::beside::{Figure, keep_sure};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::family::{Member, Variants};

/// Seeds that say how much of a difference is luck.
const SEEDS: u32 = 10;

/// The least, the median and the most of a figure over seeds, each with its run.
pub type Reach<'m> = [(f64, &'m Member); 3];

/// The other seeds of a run.
#[derive(Clone, Copy)]
pub struct Luck {
    player: Player,
    /// Those that somebody has asked for.
    pub seeds: Family,
    /// Whether chance has a part: keys that are only placed lie the same way with every seed.
    pub matters: Memo<bool>,
}

impl Luck {
    /// None has been run.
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

    /// Figures of a whole run without the marks that may be luck: all of them, until every seed has run.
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

/// How far a figure of each party reaches over seeds.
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

/// The button that runs the seeds, where chance has a part.
#[component]
pub fn TryLuck(
    /// The seeds.
    luck: Luck,
    /// What tests find it by.
    role_name: &'static str,
    /// What is said once there are some.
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
