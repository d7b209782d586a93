//! The network diagram: machines, controllers, clients and messages in flight.

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::point::{Frame, short};
use shardlab_ui::cluster::clients::Inside;
use shardlab_ui::cluster::cut::Cuts;
use shardlab_ui::cluster::flights::Flights;
use shardlab_ui::cluster::plan::Plan;
use shardlab_ui::player::fact::Power;
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::word;
use shardlab_ui::widgets::measure::size_of;
use web_sys::{KeyboardEvent, MouseEvent};

/// The diagram is never scaled, so that touch targets keep their size.
const FRAME: Frame = Frame { x: 0.0, y: 0.0, width: 560.0, height: 280.0 };
const NARROWEST: f64 = 240.0;

#[component]
pub(crate) fn Wires(player: Player, cluster: usize) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let room = size_of(node);
    let frame =
        Memo::new(move |_| Frame { width: room.get().0.clamp(NARROWEST, FRAME.width), ..FRAME });
    let plan = Plan::watch(player, cluster, frame, true);
    view! {
        <div class="wires-place" node_ref=node><svg class="wires" width=move || short(frame.get().width) height=short(FRAME.height) role="group" aria-label="Machines, and messages on their way" data-role="wires">
            <Cuts player=player plan=plan />
            <Inside player=player plan=plan small=false />
            <Flights bare=true player=player plan=plan small=false />
            <For each=move || plan.with(|plan| plan.storage.clone()) key=|id| *id let:id>
                <Machine player plan id />
            </For>
        </svg></div>
    }
}

#[component]
fn Machine(player: Player, plan: Memo<Plan>, id: u32) -> impl IntoView {
    let fact = player.see(move |scene| {
        let node = scene.nodes.iter().find(|node| node.id.0 == id)?;
        Some((node.name.clone(), node.power == Power::Up, word::sentence(node)))
    });
    let name = move || fact.with(|fact| fact.as_ref().map_or_else(String::new, |it| it.0.clone()));
    let is_up = move || fact.with(|fact| fact.as_ref().is_none_or(|it| it.1));
    let said = move || fact.with(|fact| fact.as_ref().map_or_else(String::new, |it| it.2.clone()));
    let at = Memo::new(move |_| plan.with(|plan| plan.marks.get(&id).copied().unwrap_or_default()));
    let chosen = move || player.is_chosen(&Chosen::Node(name()));
    let click = move |event: MouseEvent| {
        event.stop_propagation();
        player.choose(Chosen::Node(name()), event.shift_key());
    };
    let key = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            player.choose(Chosen::Node(name()), event.shift_key());
        }
    };
    let hue = move || format!("var(--node-{})", plan.with(|plan| plan.hue(id)));
    view! {
        <g
            class="node"
            class:fault=move || !is_up()
            class:chosen=chosen
            data-wire=name
            role="button"
            tabindex="0"
            aria-label=said
            style:transform=move || format!("translate({}px,{}px)", short(at.get().0.x), short(at.get().0.y))
            style=("--hue", hue)
            on:click=click
            on:keydown=key
        >
            <title>{said}</title>
            <circle class="node-halo" r=move || short(at.get().1 + 6.0)></circle>
            <circle class="node-disk" r=move || short(at.get().1)></circle>
            <text class="node-name" text-anchor="middle" dy="0.36em">
                {move || word::short_name(&name()).to_owned()}
            </text>
        </g>
    }
}
