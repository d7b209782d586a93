//! Draws in-flight messages as SVG marks that move with simulated time.

use std::collections::BTreeSet;

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::plan::Plan;
use crate::player::fact::{FlightFact, Form};
use crate::player::{Chosen, Player};
use crate::views::form::shape;
use crate::views::word;
use shardlab_layout::chord::{Chord, flight_radius, progress};
use shardlab_layout::point::short;

/// Above this count, messages are painted on the canvas instead.
pub const MARKS_MAX: usize = 160;

#[component]
pub fn Flights(
    player: Player,
    plan: Memo<Plan>,
    small: bool,
    /// There is no canvas underneath, so marks are drawn in throttled mode too.
    #[prop(optional)]
    bare: bool,
) -> impl IntoView {
    let flights = Memo::new(move |_| {
        if !bare && player.rushed.get() {
            return Vec::new();
        }
        player.scene.with(|scene| {
            plan.with(|plan| {
                let mine = |flight: &&FlightFact| {
                    plan.marks.contains_key(&flight.from.0) && plan.marks.contains_key(&flight.to.0)
                };
                if scene.flights.iter().filter(mine).count() > MARKS_MAX {
                    return Vec::new();
                }
                // A duplicated message can coincide with its original, and keys must be unique.
                let mut keys = BTreeSet::new();
                let distinct = scene.flights.iter().filter(mine).filter(|it| keys.insert(key(it)));
                distinct.cloned().collect::<Vec<_>>()
            })
        })
    });
    view! {
        <g class="flights">
            <For each=move || flights.get() key=key let:flight>
                <FlightMark player=player plan=plan flight=flight small=small />
            </For>
        </g>
    }
}

fn key(flight: &FlightFact) -> (u32, u32, u32, u64, u64) {
    (flight.seq, flight.from.0, flight.to.0, flight.left.0, flight.due.0)
}

const ROOMY: f64 = 22.0;

#[component]
fn FlightMark(player: Player, plan: Memo<Plan>, flight: FlightFact, small: bool) -> impl IntoView {
    let seq = flight.seq;
    let (from, to) = (flight.from.0, flight.to.0);
    let (left, due) = (flight.left.0, flight.due.0);
    let chord = Memo::new(move |_| {
        plan.with(|plan| match (plan.marks.get(&from), plan.marks.get(&to)) {
            (Some(a), Some(b)) => Chord::between(a.0, a.1, b.0, b.1, 3.0),
            _ => Chord::default(),
        })
    });
    let form = flight.form;
    // Shrink messages along with the nodes so that they do not cover the names.
    let radius = move || {
        let scale = plan.with(|plan| (plan.place.node_radius / ROOMY).clamp(0.6, 1.0));
        flight_radius(u64::from(flight.bytes)) * scale
    };
    let chosen = Memo::new(move |_| player.is_chosen(&Chosen::Flight(seq)));
    let label = player.read(|session| {
        word::flight(&flight, &session.name(flight.from), &session.name(flight.to))
    });
    let title = label.clone();
    let choose = move |beside: bool| {
        player.pause();
        player.choose(Chosen::Flight(seq), beside);
    };
    let click = move |event: MouseEvent| {
        event.stop_propagation();
        choose(event.shift_key());
    };
    let key = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            choose(event.shift_key());
        }
    };
    let place = move || {
        let at = chord.get().at(progress(left, due, player.scene_time()));
        format!("translate({},{})", short(at.x), short(at.y))
    };
    let turn = move || {
        if matches!(form, Form::Tell | Form::Ask | Form::Yes) {
            format!("rotate({})", short(chord.get().turn()))
        } else {
            String::new()
        }
    };
    view! {
        <g
            class=format!("flight {}", form.word())
            class:chosen=move || chosen.get()
            data-flight=seq
            data-kind=flight.kind
            data-role="flight"
            role=(!small).then_some("button")
            tabindex=move || (!small).then(|| if player.playing.get() { "-1" } else { "0" })
            aria-label=(!small).then_some(label)
            transform=place
            on:click=click
            on:keydown=key
        >
            <title>{title}</title>
            <circle class="flight-reach" r="12"></circle>
            <path class="flight-shape" d=move || shape(form, radius()) transform=turn></path>
        </g>
    }
}
