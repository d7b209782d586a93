//! A replica on the stage. Shape shows its role, hue its term, an arc its election timer and an
//! arrow its vote.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::authority;
use super::face::{Face, State, crown, face, outline, sentence};
use super::replicas;
use shardlab_layout::group::arc;
use shardlab_layout::point::{Point, short};
use shardlab_layout::unit;
use shardlab_ui::cluster::plan::Plan;
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::badge::Badge;
use shardlab_ui::views::gauge::Gauge;
use shardlab_ui::views::word;

#[must_use]
pub fn hue(term: u32) -> String {
    format!("var(--node-{})", term.saturating_sub(1) % 8 + 1)
}

#[component]
pub fn ReplicaMark(player: Player, plan: Memo<Plan>, id: u32, small: bool) -> impl IntoView {
    let told: Memo<Option<(Face, String)>> = Memo::new(move |_| {
        player.scene.with(|scene| {
            replicas(player).with(|all| {
                let node = scene.nodes.iter().find(|node| node.id.0 == id)?;
                let fact = all.iter().find(|fact| fact.id.0 == id)?;
                let name = |other: u32| {
                    let of = all.iter().find(|fact| fact.id.0 == other);
                    of.map(|fact| fact.name.clone()).unwrap_or_default()
                };
                let face = face(node, fact, authority(all, fact.cluster as usize));
                let sentence = sentence(&face, fact, name);
                Some((face, sentence))
            })
        })
    });
    let state = Memo::new(move |_| {
        told.with(|told| told.as_ref().map_or(State::Outside, |told| told.0.state))
    });
    let out = Memo::new(move |_| told.with(|told| told.as_ref().is_some_and(|told| told.0.out)));
    let name = Memo::new(move |_| {
        told.with(|told| told.as_ref().map(|told| told.0.name.clone()).unwrap_or_default())
    });
    let term = Memo::new(move |_| told.with(|told| told.as_ref().map_or(0, |told| told.0.term)));
    let at = Memo::new(move |_| plan.with(|plan| plan.marks.get(&id).copied().unwrap_or_default()));
    let radius = Memo::new(move |_| at.get().1);
    let spot = Memo::new(move |_| {
        plan.with(|plan| {
            let place = plan.storage.iter().position(|one| *one == id)?;
            plan.place.nodes.get(place).copied()
        })
    });
    let roomy = Memo::new(move |_| !small && plan.with(|plan| plan.place.roomy));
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
    // Arcs show the remaining fraction of the election timeout or lease.
    let left = move |pick: fn(&Face) -> Option<(u64, u64)>| {
        let span = told.with(|told| told.as_ref().and_then(|told| pick(&told.0)));
        span.map_or(0.0, |(since, until)| {
            let now = player.scene_time();
            until.saturating_sub(now) as f64 / until.saturating_sub(since).max(1) as f64
        })
    };
    let wait = move || arc(radius.get() + 5.0, left(|face| face.wait));
    let lease = move || arc(radius.get() + 5.0, left(|face| face.lease));
    // The arrow points at the candidate that this replica voted for.
    let tip = move || {
        let to = told.with(|told| told.as_ref().and_then(|told| told.0.vote))?;
        let (to, _) = plan.with(|plan| plan.marks.get(&to).copied())?;
        let (from, radius) = at.get();
        let length = from.distance(to).max(1.0);
        let (x, y) = ((to.x - from.x) / length, (to.y - from.y) / length);
        let p = |along: f64, aside: f64| {
            format!("{} {}", short(x * along - y * aside), short(y * along + x * aside))
        };
        let near = radius + 2.0;
        Some(format!("M{}L{}L{}Z", p(near, -4.5), p(near + 8.0, 0.0), p(near, 4.5)))
    };
    let offset = move || {
        spot.get().map_or_else(Point::default, |spot| {
            Point::new(spot.words.x - spot.at.x, spot.words.y - spot.at.y)
        })
    };
    let words = move || told.with(|told| told.as_ref().map(|told| told.0.words.clone()));
    let ails = move || told.with(|told| told.as_ref().map(|told| told.0.ails.clone()));
    let clock = move || {
        let ahead = told.with(|told| told.as_ref().map_or(0, |told| told.0.ahead));
        (ahead.unsigned_abs() >= 1_000).then(|| {
            let sign = if ahead < 0 { "−" } else { "+" };
            format!("clock {sign}{}", unit::time(ahead.unsigned_abs() as f64))
        })
    };
    view! {
        <g
            class=move || format!("node replica {} {}{}", state.get().word(), state.get().meaning(), if chosen.get() { " chosen" } else { "" }) + if out.get() { " out" } else { "" }
            data-node=move || name.get()
            data-role="replica"
            data-state=move || state.get().word()
            data-term=move || term.get().to_string()
            role=(!small).then_some("button")
            tabindex=(!small).then_some("0")
            aria-pressed=move || (!small).then(|| chosen.get().to_string())
            style:transform=move || format!("translate({}px,{}px)", short(at.get().0.x), short(at.get().0.y))
            style=("--hue", move || hue(term.get()))
            on:click=click
            on:keydown=key
        >
            <title>{move || told.with(|told| told.as_ref().map(|told| told.1.clone()).unwrap_or_default())}</title>
            <circle class="node-halo" r=move || short(radius.get() + 9.0)></circle>
            <path class="node-disk" d=move || outline(state.get(), radius.get())></path>
            <path class="replica-wait" d=wait></path>
            <path class="replica-lease" d=lease></path>
            <path class="replica-vote" d=tip></path>
            <Show when=move || state.get() == State::Leader><path class="replica-crown" d=move || crown(radius.get())></path></Show>
            <text class="node-name" text-anchor="middle" dy="0.36em" style:font-size=move || format!("{}px", short((radius.get() * 0.66).clamp(7.0, 14.0)))>
                {move || name.with(|name| word::short_name(name).to_owned())}
            </text>
            {(!small).then(|| view! { <Gauge player=player id=id radius=radius /> })}
            <Badge radius=radius sign=Memo::new(move |_| match state.get().sign() {
                "" if told.with(|told| told.as_ref().is_some_and(|told| !told.0.ails.is_empty())) => "!",
                sign => sign,
            }) />
            <Show when=move || roomy.get()>
                <text
                    class="node-figure"
                    text-anchor=move || spot.get().map_or("start", |spot| spot.anchor)
                    x=move || short(offset().x)
                    y=move || short(offset().y)
                >
                    <tspan>{move || format!("term {}", term.get())}</tspan>
                    <tspan class="node-doing" x=move || short(offset().x) dy="1.25em">{words}</tspan>
                    <tspan class="node-doing" x=move || short(offset().x) dy=move || clock().map(|_| "1.25em")>{clock}</tspan>
                    <tspan class="node-ails" x=move || short(offset().x) dy="1.25em">{ails}</tspan>
                </text>
            </Show>
        </g>
    }
}
