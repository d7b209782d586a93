//! Views of the storage lab: engine structure, and measured versus expected amplification.

pub mod levels;
pub mod pages;
pub mod word;

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_storage::fact::{EngineFact, Shape};
use shardlab_lab_storage::{Process, view_model};
use shardlab_ui::lab::Bench;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::Session;
use shardlab_ui::views::chart::Tables;

pub const BENCH: Bench = Bench {
    parties: Session::of::<Process>,
    sheet: Some(|player, cluster, small| view! { <Sheet player cluster small /> }.into_any()),
    courses: &["write-amplification", "space-amplification", "read-amplification"],
    until: &["stalled", "merged", "checkpointed", "flushed"],
    runs_on: true,
    first: "engine a: lsm levelled, 10000 keys, 8 workers, reads 50%",
    ..Bench::PLAIN
};

#[component]
fn Sheet(player: Player, cluster: usize, small: bool) -> impl IntoView {
    let engine = player.watch(move |session| view_model::engine(session, cluster));
    view! {
        <section class="sheet engine" data-sheet="engine">
            {move || engine.read().as_ref().map(|engine| overview(engine, small))}
            <Show when=move || !small && engine.read().is_some()>
                <Tables title="Costs">
                    <table class="metrics" data-role="engine-costs">
                        <thead><tr><th scope="col">"Amplification"</th><th scope="col">"Measured"</th><th scope="col">"Rule of thumb"</th></tr></thead>
                        <tbody>{move || engine.read().as_ref().map(cost_rows)}</tbody>
                    </table>
                </Tables>
            </Show>
        </section>
    }
}

fn overview(fact: &EngineFact, small: bool) -> impl IntoView + use<> {
    let (class, status) = word::state(fact);
    let (drawing, legend) = match &fact.shape {
        Some(Shape::Lsm(lsm)) => (Some(Either::Left(levels::drawing(lsm, fact.log))), levels::KEY),
        Some(Shape::Btree(tree)) => {
            (Some(Either::Right(pages::drawing(tree, fact.log))), pages::KEY)
        }
        None => (None, &[][..]),
    };
    let legend = legend.iter().map(|(class, label)| view! { <li class=*class>{*label}</li> });
    view! {
        <h3>{word::title(fact)}</h3>
        <p class=format!("state {class}") data-role="engine-state">{status}</p>
        {drawing}
        {fact.versions.filter(|_| !small).map(|(kept, behind)| view! {
            <p data-role="engine-versions">{format!("Versions kept: {kept}. Writes above the watermark: {behind}.")}</p>
        })}
        {(!small).then(|| view! { <ul class="engine-key" aria-label="What the drawing shows">{legend.collect_view()}</ul> })}
    }
}

fn cost_rows(fact: &EngineFact) -> impl IntoView + use<> {
    let rows = word::COSTS.iter().enumerate().map(|(index, (name, description))| {
        let (measured, expected) = word::cost(fact, index);
        view! { <tr><th scope="row" title=*description>{*name}</th><td>{measured}</td><td>{expected}</td></tr> }
    });
    rows.collect_view()
}

/// A labelled bar filled to `part / total`.
pub(crate) fn bar(
    at: u32,
    name: &str,
    (part, all): (u64, u64),
    class: &str,
    said: String,
) -> impl IntoView + use<> {
    let width = word::of(part, all, WIDTH);
    view! {
        <text x="0" y=at + 13>{name.to_owned()}</text>
        <rect class="bed" x=LEFT y=at width=WIDTH height="18" rx="2"></rect>
        <rect class=class.to_owned() x=LEFT y=at width=width height="18" rx="2"></rect>
        <text class="said" x=LEFT + WIDTH + 6 y=at + 13>{said}</text>
    }
}

pub(crate) const LEFT: u32 = 62;
pub(crate) const WIDTH: u32 = 220;
pub(crate) const ALL: u32 = 400;
