//! Cluster drawing shared by the labs: the ring, nodes, clients, messages and partitions.

pub mod arcs;
pub mod clients;
pub mod crowd;
pub mod cut;
pub mod flights;
pub mod glow;
pub mod keys;
pub mod node;
pub mod plan;
pub mod streams;

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::MouseEvent;

use crate::lab::{Ground, Layers};
use crate::player::Player;
use glow::Glow;
use plan::{LOW, Plan};
use shardlab_layout::point::{Frame, Point, short};
use shardlab_layout::unit;

/// Approximate width of a title character, in pixels.
const LETTER: f64 = 8.0;

/// Metrics that ring-based labs plot over time.
pub const COURSES: [&str; 5] = ["latency", "throughput", "failed", "unavailable", "moved-bytes"];

/// A lab-specific drawing, layered between the keys and the nodes.
pub type Over = fn(Player, usize, Memo<Plan>) -> AnyView;

/// Draws each of a lab's clusters as a ring.
#[must_use]
pub fn stage_with(ground: Ground, over: Over) -> Layers {
    let Ground { player, small, parties, .. } = ground;
    let each = move || parties.get();
    Layers {
        under: glows(ground).into_any(),
        drawing: view! {
            <For each=each key=|party| *party let:party>
                <RingView player=player cluster=party frame=ground.frame(party) small=small over=over />
            </For>
        }.into_any(),
        ..Layers::default()
    }
}

pub fn glows(ground: Ground) -> impl IntoView {
    let Ground { player, small, parties, .. } = ground;
    view! {
        <For each=move || parties.get() key=|party| *party let:party>
            <Glow player=player cluster=party frame=ground.frame(party) small=small />
        </For>
    }
}

#[component]
pub fn RingView(
    player: Player,
    cluster: usize,
    frame: Memo<Frame>,
    /// Draws a non-interactive thumbnail.
    small: bool,
    /// Omitted in thumbnails.
    over: Over,
) -> impl IntoView {
    let plan = Plan::watch(player, cluster, frame, small);
    let title = player.see(move |scene| {
        scene.clusters.get(cluster).map(|fact| {
            (
                fact.name.clone(),
                fact.strategy.clone(),
                fact.vnodes,
                fact.replicas,
                fact.doing.clone(),
            )
        })
    });
    let figures = player.see(move |scene| {
        scene.clusters.get(cluster).map(|fact| (fact.keys, fact.moved, fact.unavailable, fact.lost))
    });
    let low = Memo::new(move |_| frame.get().height < LOW);
    let narrow = Memo::new(move |_| frame.get().width < 300.0);
    let words = move || {
        title.get().map_or_else(String::new, |(name, strategy, vnodes, replicas, doing)| {
            let points = if vnodes > 1 { format!(", {vnodes} vnodes") } else { String::new() };
            let copies = if replicas > 1 { format!(", {replicas} copies") } else { String::new() };
            let named = !name.is_empty() && name != strategy;
            let kind = if named { format!("{name} · {strategy}") } else { strategy.clone() };
            // Reserve space for the activity label.
            let room = (frame.get().width / LETTER) as usize;
            let room = room.saturating_sub(doing.map_or(0, |doing| doing.len() + 2));
            let fits = |words: &String| words.len() <= room;
            let short = if name.is_empty() { strategy } else { name };
            [format!("{kind}{points}{copies}"), kind].into_iter().find(fits).unwrap_or(short)
        })
    };
    let doing = move || title.get().and_then(|title| title.4);
    let second = move || {
        let (keys, moved, unavailable, lost) = figures.get().unwrap_or_default();
        let mut parts = vec![("rest", unit::amount(keys as f64, "keys"))];
        let mut tell = |count: u64, class: &'static str, word: &str| {
            if count > 0 {
                parts.push((class, format!(" · {} {word}", unit::count(count as f64))));
            }
        };
        tell(moved, "moved", "moved");
        tell(unavailable, "waiting", if narrow.get() { "away" } else { "unavailable" });
        tell(lost, "fault", "lost");
        // Drop the total first when space is short.
        if narrow.get() && parts.len() > 2 {
            parts.remove(0);
            parts[0].1 = parts[0].1.replace(" · ", "");
        }
        parts
    };
    let crowded = Memo::new(move |_| plan.with(|plan| plan.storage.len() > crowd::NODES_MAX));
    let alone =
        move || if crowded.get() { Vec::new() } else { plan.with(|plan| plan.storage.clone()) };
    view! {
        <g class="ring" data-role="ring" data-cluster=move || title.get().map(|title| title.0)>
            <Show when=move || !small>
                <text
                    class="ring-title"
                    x=move || short(plan.read().place.center.x)
                    y=move || short(plan.read().place.top - if low.get() { 8.0 } else { 28.0 })
                    text-anchor="middle"
                >
                    {words}
                    <tspan class="ring-doing" class:busy=move || doing().is_some()>
                        {move || doing().or_else(|| (!narrow.get()).then(|| "steady".to_owned())).map(|doing| format!("  {doing}"))}
                    </tspan>
                </text>
                <text
                    class="ring-second"
                    display=move || low.get().then_some("none")
                    x=move || short(plan.read().place.center.x)
                    y=move || short(plan.read().place.top - 10.0)
                    text-anchor="middle"
                >
                    {move || second().into_iter().map(|(class, words)| view! { <tspan class=class>{words}</tspan> }).collect_view()}
                </text>
            </Show>
            <arcs::Arcs player=player cluster=cluster plan=plan />
            <keys::Keys player=player cluster=cluster plan=plan />
            <streams::Streams player=player plan=plan small=small />
            <Show when=move || !small>{over(player, cluster, plan)}</Show>
            <cut::Cuts player=player plan=plan />
            <clients::Inside player=player plan=plan small=small />
            <Show when=move || crowded.get()><crowd::Crowd player=player plan=plan small=small /></Show>
            <For each=alone key=|id| *id let:id>
                <node::NodeMark player=player plan=plan id=id small=small />
            </For>
            <flights::Flights player=player plan=plan small=small />
        </g>
    }
}

/// The pointer position relative to the stage's SVG.
#[must_use]
pub fn pointer(event: &MouseEvent) -> Option<Point> {
    let drawing =
        event.target()?.dyn_into::<web_sys::Element>().ok()?.closest(".stage-drawing").ok()??;
    let bounds = drawing.get_bounding_client_rect();
    Some(Point::new(
        f64::from(event.client_x()) - bounds.left(),
        f64::from(event.client_y()) - bounds.top(),
    ))
}
