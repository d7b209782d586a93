//! The placement toolbar: add a node, set the vnode count, zoom into rings.

use leptos::prelude::*;
use web_sys::{Event, MouseEvent, PointerEvent};

use super::StageState;
use super::placements;
use shardlab_layout::survey::RingZoom;
use shardlab_ui::player::fact::Edit;
use shardlab_ui::widgets::button::Button;

const VNODE_STOPS: [u32; 11] = [1, 2, 5, 10, 20, 50, 100, 150, 200, 500, 1000];

#[component]
pub fn PlacementToolbar(desk: StageState) -> impl IntoView {
    let player = desk.player;
    let dragger = desk.dragger;
    let name = player.watch_text(|session| session.next_node_name(None));
    let has_rings = Memo::new(move |_| {
        placements(player).with(|all| all.iter().any(|one| !one.1.points.is_empty()))
    });
    let vnodes = player.watch_text(|session| session.option("place", "vnodes"));
    let join = move || format!("join {}", name.get_untracked());
    view! {
        <div class="bench" role="group" aria-label="What applies to all">
            <button type="button" class="button small bench-node" data-role="add-node"
                title="Press, or drag it onto a picture"
                on:click=move |_: MouseEvent| if !dragger.was_drag() { player.inject(&join()) }
                on:pointerdown=move |event: PointerEvent| dragger.start(&event, join(), false)
                on:pointermove=move |event: PointerEvent| dragger.move_to(&event)
                on:pointerup=move |_: PointerEvent| dragger.release(player)
            >
                <span class="bench-disk" aria-hidden="true">"+"</span>
                {move || format!("Add {}", name.get())}
            </button>
            <Show when=move || vnodes.with(Option::is_some)>
                <VnodesSlider desk=desk vnodes=Signal::derive(move || vnodes.get().unwrap_or(1)) />
            </Show>
            <Show when=move || has_rings.get()>
                <span class="bench-lens" role="group" aria-label="Lens over the rings">
                    <Button label="Look from further" icon="minus" bare=true class="small" role_name="zoom-out" on_press=move |()| zoom_by(desk.lens, 0.5) />
                    <Button label="Look closer" icon="plus" bare=true class="small" role_name="zoom-in" on_press=move |()| zoom_by(desk.lens, 2.0) />
                    <output data-role="zoom">{move || format!("{}×", desk.lens.get().zoom.round() as i64)}</output>
                    <input type="range" class="bench-turn" min="0" max="359" aria-label="Where on the ring, in degrees"
                        prop:value=move || angle_degrees(desk.lens.get()).to_string()
                        on:input=move |event: Event| {
                            let degrees: i32 = event_target_value(&event).parse().unwrap_or(0);
                            desk.lens.update(|lens| lens.angle = f64::from(degrees).to_radians());
                        } />
                </span>
            </Show>
            {move || desk.dragger.drag.get().filter(|drag| drag.past_threshold).map(|drag| view! {
                <span class=if drag.can_drop { "drag-ghost ready" } else { "drag-ghost" } data-role="drag-ghost"
                    style:left=format!("{}px", drag.position.0 as i64) style:top=format!("{}px", drag.position.1 as i64)>
                    {if drag.can_drop { format!("Drop: {}", drag.statement) } else if drag.removes { "Drag it off the picture".to_owned() } else { "Drop it on a picture".to_owned() }}
                </span>
            })}
        </div>
    }
}

fn angle_degrees(lens: RingZoom) -> i64 {
    (lens.angle.to_degrees().round() as i64).rem_euclid(360)
}

fn zoom_by(lens: RwSignal<RingZoom>, factor: f64) {
    lens.update(|lens| *lens = lens.zoom_by(factor, lens.angle));
}

#[component]
fn VnodesSlider(desk: StageState, vnodes: Signal<u32>) -> impl IntoView {
    // The value under the thumb, until it is released and written to the scenario.
    let dragged = RwSignal::new(None);
    let value = move || dragged.get().unwrap_or_else(|| vnodes.get());
    let step = move || {
        VNODE_STOPS.iter().position(|count| *count >= value()).unwrap_or(VNODE_STOPS.len() - 1)
    };
    let label = move || format!("{} vnodes", value());
    let read = |event: &Event| {
        let index: usize = event_target_value(event).parse().unwrap_or(0);
        VNODE_STOPS[index.min(VNODE_STOPS.len() - 1)]
    };
    view! {
        <label class="bench-points">
            {label}
            <input type="range" data-role="vnodes" min="0" max=(VNODE_STOPS.len() - 1).to_string() step="1"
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
