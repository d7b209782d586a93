//! The stage: draws each cluster in its own frame.

use leptos::html;
use leptos::prelude::*;

use super::sheet::Sheets;
use crate::panels::blank::Blank;
use shardlab_layout::point::{short, split};
use shardlab_ui::lab::{Bench, Ground};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::measure::size_of;

#[component]
pub fn Stage(
    player: Player,
    /// A non-interactive thumbnail without titles or node labels.
    #[prop(optional)]
    small: bool,
    /// Accessible name.
    #[prop(into, default = "Stage".to_owned())]
    label: String,
) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let size = size_of(node);
    let count = player.see(|scene| scene.clusters.len());
    // Height reserved under the drawings for a lab's own controls.
    let foot = Memo::new(move |_| {
        player.text.track();
        let (width, _) = size.get();
        player.read(|session| {
            let benches = player.labs.used_by(session).filter(|_| !small);
            benches.map(|bench| (bench.foot)(width)).fold(0.0, f64::max)
        })
    });
    let frames = Memo::new(move |_| {
        let ((width, height), foot) = (size.get(), foot.get());
        if width < 40.0 || height < 40.0 + foot {
            Vec::new()
        } else {
            split(width, height - foot, count.get())
        }
    });
    let shown = Memo::new(move |_| frames.with(Vec::len));
    let ground = |bench: &'static Bench| {
        let own = player.watch_text(bench.parties);
        let parties = Memo::new(move |_| {
            let shown = shown.get();
            own.with(|own| own.iter().copied().filter(|party| *party < shown).collect::<Vec<_>>())
        });
        Ground { player, small, parties, frames }
    };
    let layers: Vec<_> =
        player.labs.views.iter().copied().map(|bench| (bench.stage)(ground(bench))).collect();
    let (mut under, mut drawing, mut over) = (Vec::new(), Vec::new(), Vec::new());
    for layer in layers {
        under.push(layer.under);
        drawing.push(layer.drawing);
        over.push(layer.over);
    }
    view! {
        <div class="stage" class:small=small node_ref=node data-role="stage">
            {under}
            <svg
                class="stage-drawing"
                role=if small { "img" } else { "group" }
                aria-label=label
                width=move || short(size.get().0)
                height=move || short(size.get().1)
                on:click=move |_| player.let_go()
            >
                <Definitions />
                {drawing}
            </svg>
            {over}
            <Sheets player=player small=small />
            <Show when=move || !small><Blank player=player /></Show>
            <Preparing player=player />
            <Show when=move || size.get().0 == 0.0>
                <p class="hidden-words">"The stage is being laid out."</p>
            </Show>
        </div>
    }
}

/// Progress of the key placement or simulation needed to reach the seek target.
#[component]
pub fn Preparing(player: Player) -> impl IntoView {
    let progress = Memo::new(move |_| player.preparing.get());
    let waits = Memo::new(move |_| progress.with(Option::is_some) && player.halted.get().is_none());
    let hundredths =
        move || progress.with(|progress| progress.map_or(0, |one| one.done * 100 / one.all.max(1)));
    view! {
        <Show when=move || waits.get()>
            <div class="preparing" role="status" data-role="preparing">
                <p>"Working out the run …"</p>
                <progress aria-label="Worked out" max="100" value=hundredths></progress>
                <button type="button" class="button small" title="Cancel (Esc)" data-role="preparing-cancel" on:click=move |_| player.cancel()>"Cancel"</button>
            </div>
        </Show>
    }
}

/// The lab's explanation and controls while the run is halted.
#[component]
pub fn Halted(player: Player) -> impl IntoView {
    let whose = Memo::new(move |_| {
        player.halted.get()?;
        let is_it = |bench: &&Bench| bench.halted.is_some() && player.read(|it| bench.is_in(it));
        player.labs.views.iter().position(is_it)
    });
    move || player.labs.views[whose.get()?].halted.map(|view| untrack(|| view(player)))
}

/// SVG patterns that convey state without relying on color.
#[component]
fn Definitions() -> impl IntoView {
    view! {
        <defs>
            <pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
                <rect width="6" height="6" class="hatch-ground"></rect>
                <line x1="0" y1="0" x2="0" y2="6" class="hatch-line"></line>
            </pattern>
        </defs>
    }
}
