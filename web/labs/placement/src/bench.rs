//! The placement toolbar: add a node, set the vnode count, zoom into rings.

use leptos::prelude::*;
use web_sys::{Event, MouseEvent, PointerEvent};

use super::Desk;
use super::surveys;
use shardlab_layout::survey::Lens;
use shardlab_ui::player::fact::Edit;
use shardlab_ui::widgets::button::Button;

const VNODES: [u32; 11] = [1, 2, 5, 10, 20, 50, 100, 150, 200, 500, 1000];

#[component]
pub fn Bench(desk: Desk) -> impl IntoView {
    let player = desk.player;
    let hand = desk.hand;
    let name = player.watch_text(|session| session.next_name(None));
    let rings = Memo::new(move |_| {
        surveys(player).with(|all| all.iter().any(|one| !one.1.points.is_empty()))
    });
    let vnodes = player.watch_text(|session| session.option("place", "vnodes"));
    let join = move || format!("join {}", name.get_untracked());
    view! {
        <div class="bench" role="group" aria-label="What applies to all">
            <button type="button" class="button small bench-node" data-role="add-node"
                title="Press, or drag it onto a picture"
                on:click=move |_: MouseEvent| if !hand.was_drag() { player.act(&join()) }
                on:pointerdown=move |event: PointerEvent| hand.take(&event, join(), false)
                on:pointermove=move |event: PointerEvent| hand.follow(&event)
                on:pointerup=move |_: PointerEvent| hand.drop(player)
            >
                <span class="bench-disk" aria-hidden="true">"+"</span>
                {move || format!("Add {}", name.get())}
            </button>
            <Show when=move || vnodes.with(Option::is_some)>
                <VnodesSlider desk=desk vnodes=Signal::derive(move || vnodes.get().unwrap_or(1)) />
            </Show>
            <Show when=move || rings.get()>
                <span class="bench-lens" role="group" aria-label="Lens over the rings">
                    <Button label="Look from further" icon="minus" bare=true class="small" role_name="zoom-out" on_press=move |()| closer(desk.lens, 0.5) />
                    <Button label="Look closer" icon="plus" bare=true class="small" role_name="zoom-in" on_press=move |()| closer(desk.lens, 2.0) />
                    <output data-role="zoom">{move || format!("{}×", desk.lens.get().zoom.round() as i64)}</output>
                    <input type="range" class="bench-turn" min="0" max="359" aria-label="Where on the ring, in degrees"
                        prop:value=move || turn(desk.lens.get()).to_string()
                        on:input=move |event: Event| {
                            let degrees: i32 = event_target_value(&event).parse().unwrap_or(0);
                            desk.lens.update(|lens| lens.angle = f64::from(degrees).to_radians());
                        } />
                </span>
            </Show>
            {move || desk.hand.drag.get().filter(|drag| drag.far).map(|drag| view! {
                <span class=if drag.ready { "drag-ghost ready" } else { "drag-ghost" } data-role="drag-ghost"
                    style:left=format!("{}px", drag.at.0 as i64) style:top=format!("{}px", drag.at.1 as i64)>
                    {if drag.ready { format!("Drop: {}", drag.statement) } else if drag.out { "Drag it off the picture".to_owned() } else { "Drop it on a picture".to_owned() }}
                </span>
            })}
        </div>
    }
}

fn turn(lens: Lens) -> i64 {
    (lens.angle.to_degrees().round() as i64).rem_euclid(360)
}

fn closer(lens: RwSignal<Lens>, factor: f64) {
    lens.update(|lens| *lens = lens.closer(factor, lens.angle));
}

#[component]
fn VnodesSlider(desk: Desk, vnodes: Signal<u32>) -> impl IntoView {
    // The value under the thumb, until it is released and written to the scenario.
    let dragged = RwSignal::new(None);
    let value = move || dragged.get().unwrap_or_else(|| vnodes.get());
    let step =
        move || VNODES.iter().position(|count| *count >= value()).unwrap_or(VNODES.len() - 1);
    let label = move || format!("{} vnodes", value());
    let read = |event: &Event| {
        let place: usize = event_target_value(event).parse().unwrap_or(0);
        VNODES[place.min(VNODES.len() - 1)]
    };
    view! {
        <label class="bench-points">
            {label}
            <input type="range" data-role="vnodes" min="0" max=(VNODES.len() - 1).to_string() step="1"
                prop:value=move || step().to_string()
                aria-valuetext=label
                on:input=move |event: Event| dragged.set(Some(read(&event)))
                on:change=move |event: Event| {
                    dragged.set(None);
                    desk.player.rewrite(&Edit::Option("place", "vnodes", read(&event)));
                } />
        </label>
    }
}
