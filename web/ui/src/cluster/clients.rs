//! Draws the clients and the controller inside the ring.

use leptos::either::Either;
use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::plan::Plan;
use crate::player::fact::Role;
use crate::player::{Chosen, Player};
use crate::views::word;
use shardlab_layout::point::{Point, short};

#[component]
pub fn Inside(player: Player, plan: Memo<Plan>, small: bool) -> impl IntoView {
    let crowd = Memo::new(move |_| {
        plan.with(|plan| plan.crowd.as_ref().map(|crowd| (crowd.0[0], crowd.0.len())))
    });
    view! {
        <g class="inside">
            <For
                each=move || plan.with(|plan| plan.inside.iter().map(|one| one.0).collect::<Vec<_>>())
                key=|id| *id
                let:id
            >
                <InnerMark player=player plan=plan id=id count=1 small=small />
            </For>
            {move || crowd.get().map(|(id, count)| view! { <InnerMark player=player plan=plan id=id count=count small=small /> })}
        </g>
    }
}

/// A controller, a client, or a group of `count` clients.
#[component]
fn InnerMark(
    player: Player,
    plan: Memo<Plan>,
    id: u32,
    count: usize,
    small: bool,
) -> impl IntoView {
    let fact = player.see(move |scene| scene.nodes.iter().find(|node| node.id.0 == id).cloned());
    let name = Memo::new(move |_| {
        fact.with(|fact| fact.as_ref().map(|node| node.name.clone()).unwrap_or_default())
    });
    let controller = Memo::new(move |_| {
        fact.with(|fact| fact.as_ref().is_some_and(|node| node.role == Role::Controller))
    });
    let at = Memo::new(move |_| {
        plan.with(|plan| plan.marks.get(&id).map_or((Point::default(), 8.0), |mark| *mark))
    });
    let chosen =
        Memo::new(move |_| name.with(|name| player.is_chosen(&Chosen::Node(name.clone()))));
    let sentence = move || {
        if count > 1 {
            format!("{count} clients; the first is {}", name.get())
        } else {
            fact.with(|fact| fact.as_ref().map(word::sentence).unwrap_or_default())
        }
    };
    let label = move || {
        if count > 1 {
            format!("{count} clients")
        } else {
            word::short_name(&name.get()).to_owned()
        }
    };
    let click = move |event: MouseEvent| {
        event.stop_propagation();
        player.choose(
            Chosen::Node(name.get_untracked()),
            event.shift_key() || event.ctrl_key() || event.meta_key(),
        );
    };
    let key = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            player.choose(Chosen::Node(name.get_untracked()), event.shift_key());
        }
    };
    view! {
        <g
            class=move || {
                let meaning = fact.with(|fact| fact.as_ref().map_or("", word::meaning));
                format!("inner {meaning}{}", if chosen.get() { " chosen" } else { "" })
            }
            data-node=move || name.get()
            data-role=move || if controller.get() { "controller" } else { "client" }
            role=(!small).then_some("button")
            tabindex=(!small).then_some("0")
            aria-label=move || (!small).then(sentence)
            aria-pressed=move || (!small).then(|| chosen.get().to_string())
            style:transform=move || format!("translate({}px,{}px)", short(at.get().0.x), short(at.get().0.y))
            on:click=click
            on:keydown=key
        >
            <title>{sentence}</title>
            <circle class="node-halo" r=move || short(at.get().1 + 7.0)></circle>
            {move || {
                let r = at.get().1;
                if controller.get() {
                    let (a, b) = (short(r), short(r * 0.62));
                    Either::Left(view! { <path class="inner-shape" d=format!("M0 -{a}L{a} 0L0 {a}L-{a} 0Z")></path><path class="inner-mark" d=format!("M-{b} 0H{b}")></path> })
                } else {
                    let (a, b) = (short(r * 0.86), short(r * 0.36));
                    Either::Right(view! {
                        <rect class="inner-shape" x=format!("-{a}") y=format!("-{a}") width=short(r * 1.72) height=short(r * 1.72) rx="3"></rect>
                        <path class="inner-mark" d=format!("M-{b} -{b}L{b} 0L-{b} {b}")></path>
                    })
                }
            }}
            <Show when=move || !small && plan.with(|plan| plan.place.roomy && (plan.grouped || plan.place.radius > 96.0))>
                <text class="inner-name" text-anchor="middle" y=move || short(at.get().1 + 14.0)>{label}</text>
            </Show>
        </g>
    }
}
