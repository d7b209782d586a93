//! Draws a selectable storage node with its load and status.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::plan::Plan;
use crate::player::fact::{NodeFact, Standing};
use crate::player::{Chosen, Player};
use crate::views::badge::Badge;
use crate::views::gauge::Gauge;
use crate::views::word;
use shardlab_layout::point::{Point, short};
use shardlab_layout::ring;
use shardlab_layout::unit;

#[component]
pub fn NodeMark(player: Player, plan: Memo<Plan>, id: u32, small: bool) -> impl IntoView {
    let fact = player.see(move |scene| scene.nodes.iter().find(|node| node.id.0 == id).cloned());
    let fullest = player.see(move |scene| {
        let cluster = scene.nodes.iter().find(|node| node.id.0 == id).map(|node| node.cluster);
        scene
            .nodes
            .iter()
            .filter(|node| Some(node.cluster) == cluster)
            .map(|node| node.keys)
            .max()
            .unwrap_or(0)
    });
    let name = Memo::new(move |_| {
        fact.with(|fact| fact.as_ref().map(|node| node.name.clone()).unwrap_or_default())
    });
    let told =
        move |tell: fn(&NodeFact) -> &'static str| fact.with(|fact| fact.as_ref().map_or("", tell));
    let sentence = move || fact.with(|fact| fact.as_ref().map(word::sentence).unwrap_or_default());
    let spot = Memo::new(move |_| {
        plan.with(|plan| {
            plan.storage
                .iter()
                .position(|one| *one == id)
                .and_then(|index| plan.place.nodes.get(index).copied())
        })
    });
    let radius = Memo::new(move |_| plan.with(|plan| plan.place.node_radius));
    let written = Memo::new(move |_| {
        let size = |name: &String| plan.with(|plan| plan.place.name_size(word::short_name(name)));
        name.with(size)
    });
    let roomy = Memo::new(move |_| !small && plan.with(|plan| plan.place.roomy));
    let hue = Memo::new(move |_| plan.with(|plan| plan.hue(id)));
    let chosen =
        Memo::new(move |_| name.with(|name| player.is_chosen(&Chosen::Node(name.clone()))));
    let choose = move |beside: bool| player.choose(Chosen::Node(name.get_untracked()), beside);
    let click = move |event: MouseEvent| {
        event.stop_propagation();
        choose(event.shift_key() || event.ctrl_key() || event.meta_key());
    };
    let key = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            choose(event.shift_key());
        }
    };
    let class = move || {
        let outside =
            fact.with(|fact| fact.as_ref().is_some_and(|node| node.standing == Standing::Outside));
        format!(
            "node {}{}{}",
            told(word::meaning),
            if chosen.get() { " chosen" } else { "" },
            if outside { " outside" } else { "" }
        )
    };
    let load = move || {
        let most = fullest.get().max(1) as f64;
        let keys = fact.with(|fact| fact.as_ref().map_or(0, |node| node.keys)) as f64;
        let mut path = String::new();
        let turn = (keys / most).clamp(0.0, 1.0) * std::f64::consts::TAU;
        if turn > 0.01 {
            ring::sector(
                &mut path,
                Point::default(),
                radius.get() + 2.0,
                radius.get() + 5.0,
                0.0,
                turn,
            );
        }
        path
    };
    let offset = move || {
        spot.get().map_or_else(Point::default, |spot| {
            Point::new(spot.words.x - spot.at.x, spot.words.y - spot.at.y)
        })
    };
    let told_signs = move || {
        fact.with(|fact| {
            fact.as_ref()
                .map(|node| [&*node.ails, &*node.signs].concat().join(", "))
                .unwrap_or_default()
        })
    };
    let anchor = move || spot.get().map_or("middle", |spot| spot.anchor);
    view! {
        <g
            class=class
            data-node=move || name.get()
            data-role="storage"
            data-state=move || told(word::doing)
            role=(!small).then_some("button")
            tabindex=(!small).then_some("0")
            aria-pressed=move || (!small).then(|| chosen.get().to_string())
            style:transform=move || {
                spot.get().map_or_else(String::new, |spot| format!("translate({}px,{}px)", short(spot.at.x), short(spot.at.y)))
            }
            style=("--hue", move || format!("var(--node-{})", hue.get().max(1)))
            on:click=click
            on:keydown=key
        >
            <title>{sentence}</title>
            <circle class="node-halo" r=move || short(radius.get() + 9.0)></circle>
            <circle class="node-disk" r=move || short(radius.get())></circle>
            <path class="node-load" d=load></path>
            <text class="node-name" text-anchor="middle" dy="0.36em" style:font-size=move || format!("{}px", short(written.get().unwrap_or_default()))>
                {move || written.get().map(|_| name.with(|name| word::short_name(name).to_owned()))}
            </text>
            {(!small).then(|| view! { <Gauge player=player id=id radius=radius /> })}
            <Badge radius=radius sign=Memo::new(move |_| told(word::sign)) />
            <Show when=move || roomy.get()>
                <text
                    class="node-figure"
                    text-anchor=anchor
                    x=move || short(offset().x)
                    y=move || short(offset().y)
                >
                    <tspan>{move || fact.with(|fact| fact.as_ref().map(|node| unit::amount(node.keys as f64, "keys")))}</tspan>
                    <tspan class="node-doing" class:node-ails=move || told(word::sign) == "!" x=move || short(offset().x) dy="1.25em">
                        {move || {
                            let doing = told(word::doing);
                            let signs = told_signs();
                            let serves = fact.with(|fact| fact.as_ref().is_some_and(word::serves));
                            if serves && !signs.is_empty() {
                                signs
                            } else if serves {
                                fact.with(|fact| fact.as_ref().map(|node| format!("owns {}", unit::percent(f64::from(node.share) / 1e6))).unwrap_or_default())
                            } else {
                                doing.to_owned()
                            }
                        }}
                    </tspan>
                </text>
            </Show>
        </g>
    }
}
